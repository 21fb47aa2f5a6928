"""Offer, request, approve, reject and complete the enrollment of an office.

Each step is one idempotent transaction, so that it can be repeated when a response was lost. The
office generates the secret of its token and sends only the digest. Repeated or reordered requests
therefore refer to the same token. Agents of earlier versions get a token from the axis, and a new
token each time they collect it.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime, timedelta
from typing import NamedTuple

import sqlalchemy as sa

from axis.directory.errors import OfficeUnknownError
from axis.directory.snapshot import Directory
from axis.directory.values import Office, ReceivesBy, State
from axis.errors import AxisError
from axis.services.systems.enrollment.request import (
    ValidRequest,
    fingerprint_of,
    mint_code,
    parse_code,
)
from axis.services.systems.registry import assign_offices
from axis.store.access import add_token, find_token, revoke_token
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.enrollment import Enrollment, add_enrollment, enrollment_by_id, save_enrollment
from axis.store.enrollment import list_enrollments as all_enrollments
from axis.store.systems import connect_system, has_system
from axis.store.trust import bind_certificate, register_certificate
from axis.trust.access.tokens import Minted, id_of, mint
from axis.trust.access.values import ALL_SCOPES, Term, Token
from axis.trust.certificates import Certificate, read_der
from axis.trust.links import link_of
from axis.trust.path import check_usage


class Collected(NamedTuple):
    """The certificate and token that an office receives after its enrollment is approved."""

    certificate_der: bytes
    token: str  #: shown only once; empty if the office generated the token


def offer(
    engine: sa.Engine,
    *,
    office_code: str,
    system_id: str,
    by: str,
    now: datetime,
    days: int,
) -> Minted:
    """Create a one-time enrollment code for an office, valid for a number of days.

    Raises:
        OfficeUnknownError: there is no such office now.
        AxisError: ``enrollment.system``: the system acts for another office.
    """
    code = mint_code()
    with transaction(engine) as connection:
        directory = load_directory(connection)
        office = directory.office_with(office_code, now)
        _demand_no_other(directory, system_id, office, now)
        add_enrollment(
            connection,
            Enrollment(
                id=code.id,
                digest=code.digest,
                office_code=office_code,
                office_id=office.office_id,
                system_id=system_id,
                state="offered",
                created_at=now,
                created_by=by,
                expires_at=now + timedelta(days=days),
            ),
        )
    return code


def list_enrollments(engine: sa.Engine) -> list[Enrollment]:
    """Return all enrollments, newest first."""
    with transaction(engine) as connection:
        return all_enrollments(connection)


def submit_request(
    engine: sa.Engine,
    code: str,
    read: Callable[[], ValidRequest],
    *,
    now: datetime,
    token_days: int,
) -> Enrollment | Collected:
    """Store an office's enrollment request, or return its credentials if it was approved.

    ``read`` parses the request; it is called only if the one-time code is correct.

    Raises:
        AxisError: ``enrollment.unknown``: the code is wrong or has expired.
        AxisError: ``enrollment.request``: the request is not valid.
        AxisError: ``enrollment.used``: another key has used the code.
        AxisError: ``enrollment.rejected``: the request was rejected.
        AxisError: ``enrollment.ended``: the token of the enrollment was revoked.
    """
    presented = parse_code(code)
    with transaction(engine) as connection:
        found = enrollment_by_id(connection, presented.id)
        # Compare even if there is no such enrollment, so that the response time does not reveal it.
        expected = found.digest if found is not None else bytes(32)
        is_right = hmac.compare_digest(expected, presented.digest)
        if not is_right or found is None or now >= _ends_at(found):
            raise AxisError("enrollment.unknown")
        request = read()
        if found.state == "offered":
            # 1. Bind the code to the first key that uses it; other keys are refused from here on.
            found = replace(
                found,
                state="requested",
                spki=request.spki,
                request_pem=request.request_pem,
                certificate_der=request.certificate.der if request.certificate else None,
                requested_at=now,
            )
            save_enrollment(connection, found)
        if found.spki != request.spki:
            raise AxisError("enrollment.used")
        if found.state == "rejected":
            raise AxisError("enrollment.rejected", why=found.why or "–")
        if found.state == "requested" or found.certificate_der is None:
            return found
        # 2. Approved: record the token, or replace one whose secret the office has lost.
        token = _record_token(
            connection, found, request.token_digest, now=now, lasts=timedelta(days=token_days)
        )
        return Collected(found.certificate_der, token)


def _record_token(
    connection: sa.Connection,
    enrollment: Enrollment,
    digest: bytes | None,
    *,
    now: datetime,
    lasts: timedelta,
) -> str:
    """Store the token of an approved agent, and revoke its previous token.

    ``digest`` is the digest of a token that the agent generated, and the result is then "". If it
    is None, a token is generated here and its text is returned.
    """
    before = find_token(connection, enrollment.token_id) if enrollment.token_id else None
    if before is not None and before.term.revoked_at is not None:
        raise AxisError("enrollment.ended")
    if before is not None and before.digest == digest:
        return ""
    if before is not None:
        revoke_token(connection, before.id, at=now)
    minted = mint() if digest is None else None
    token = Token(
        id=minted.id if minted else id_of(digest or b""),
        system_id=enrollment.system_id,
        digest=minted.digest if minted else digest or b"",
        scopes=ALL_SCOPES,
        term=Term(created_at=now, expires_at=now + lasts),
        note=f"agent of {enrollment.office_code}",
        created_by=enrollment.decided_by or enrollment.created_by,
    )
    add_agent_token(connection, token)
    save_enrollment(connection, replace(enrollment, state="collected", token_id=token.id))
    return minted.text if minted else ""


def add_agent_token(connection: sa.Connection, token: Token) -> None:
    """Store the access token of an office's agent.

    Raises:
        AxisError: ``enrollment.request``: its digest collides with that of another token.
    """
    if find_token(connection, token.id) is not None:
        raise AxisError("enrollment.request", reason="make another token")
    add_token(connection, token)


def approve(
    engine: sa.Engine,
    enrollment_id: str,
    *,
    fingerprint: str,
    certify: Callable[[Enrollment], Certificate],
    by: str,
    now: datetime,
) -> Enrollment:
    """Approve an enrollment, register and bind the office's certificate, and connect its system.

    ``fingerprint`` is the key fingerprint that the office has read out. ``certify`` issues a
    certificate if the office has none.

    Raises:
        AxisError: ``enrollment.state``: there is no request yet, or it was decided before.
        AxisError: ``enrollment.fingerprint``: the fingerprint belongs to another key.
        AxisError: ``enrollment.certificate``: there is no certificate for this key.
        AxisError: ``enrollment.system``: its system acts for another office.
        OfficeUnknownError: the office no longer exists, or its code has passed to another one.
    """
    # 1. Approve. From here the agent can collect its certificate and token.
    with transaction(engine) as connection:
        enrollment = enrollment_by_id(connection, enrollment_id)
        if enrollment is None:
            raise AxisError("enrollment.unknown")
        if enrollment.state != "requested" or enrollment.spki is None:
            raise AxisError(
                "enrollment.state", id=enrollment.id, got=enrollment.state, expected="requested"
            )
        expected = fingerprint_of(enrollment.spki)
        if not hmac.compare_digest(expected, fingerprint.strip().lower()):
            raise AxisError("enrollment.fingerprint", expected=expected, got=fingerprint)
        own_certificate = enrollment.certificate_der
        certificate = (
            read_der(own_certificate) if own_certificate is not None else certify(enrollment)
        )
        if _spki(certificate) != enrollment.spki:
            raise AxisError("enrollment.certificate", reason="it is for another key")
        check_usage(link_of(certificate.x509))
        directory = load_directory(connection)
        office = directory.find(enrollment.office_code, now)
        if office is None or enrollment.office_id not in (None, office.office_id):
            raise OfficeUnknownError(code=enrollment.office_code, at=now.isoformat())
        acts_for = _demand_no_other(directory, enrollment.system_id, office, now)
        register_certificate(connection, certificate, at=now)
        bind_certificate(connection, certificate.sha256, office.office_id, valid_from=now)
        enrollment = replace(
            enrollment,
            state="approved",
            certificate_der=certificate.der,
            decided_at=now,
            decided_by=by,
        )
        save_enrollment(connection, enrollment)
        is_new = not has_system(connection, enrollment.system_id)
    # 2. Connect its system. Until then its deliveries are held; after a crash here, an operator
    # connects it (axis system add, axis system assign).
    if is_new:
        connect_system(
            engine,
            enrollment.system_id,
            [enrollment.office_code],
            name=f"agent of {enrollment.office_code}",
            receives_by=ReceivesBy.POLL,
            by=by,
            at=now,
        )
    elif not acts_for:
        assign_offices(
            engine,
            enrollment.system_id,
            [enrollment.office_code],
            start=None,
            by=by,
            now=now,
        )
    return enrollment


def reject(
    engine: sa.Engine, enrollment_id: str, *, why: str, by: str, now: datetime
) -> Certificate | None:
    """Reject an enrollment in any state, and revoke its tokens.

    Return the certificate with which the office can still sign, if it was approved before.

    Raises:
        AxisError: ``enrollment.unknown``: there is no such enrollment.
    """
    with transaction(engine) as connection:
        found = enrollment_by_id(connection, enrollment_id)
        if found is None:
            raise AxisError("enrollment.unknown")
        for token_id in (found.token_id, found.former_token_id):
            if token_id is not None:
                revoke_token(connection, token_id, at=now)
        save_enrollment(
            connection,
            replace(found, state="rejected", why=why, decided_at=now, decided_by=by),
        )
    was_approved = found.state in {"approved", "collected"} and found.certificate_der is not None
    return read_der(found.certificate_der) if was_approved and found.certificate_der else None


def earlier_agents(engine: sa.Engine, approved: Enrollment, *, now: datetime) -> list[Enrollment]:
    """Return the other enrollments of the same system that still have a valid token."""
    with transaction(engine) as connection:
        return [
            enrollment
            for enrollment in all_enrollments(connection)
            if enrollment.system_id == approved.system_id
            and enrollment.id != approved.id
            and enrollment.token_id is not None
            and (token := find_token(connection, enrollment.token_id)) is not None
            and token.term.holds(now)
        ]


def _ends_at(enrollment: Enrollment) -> datetime:
    """Return when an enrollment code expires; an approval restarts its validity period."""
    if enrollment.state not in {"approved", "collected"} or enrollment.decided_at is None:
        return enrollment.expires_at
    lifetime = enrollment.expires_at - enrollment.created_at
    return max(enrollment.expires_at, enrollment.decided_at + lifetime)


def _demand_no_other(
    directory: Directory, system_id: str, office: Office, now: datetime
) -> list[Office]:
    """Check that a system acts for no other office, and return the offices it acts for.

    Raises:
        AxisError: ``enrollment.system``: the system acts for another office, or did or will do so
            without acting for this office now. This office's agent would receive the other office's
            documents.
    """
    acts_for = [
        found for found in directory.offices_of(system_id, now) if found.state is not State.CLOSED
    ]
    for other in acts_for:
        if other.office_id != office.office_id:
            raise AxisError("enrollment.system", system_id=system_id, office=other.code)
    for record in directory.every_office_of(system_id) if not acts_for else ():
        if record.office_id != office.office_id:
            code = record.codes[-1].code if record.codes else record.office_id
            raise AxisError("enrollment.system", system_id=system_id, office=code)
    return acts_for


def _spki(certificate: Certificate) -> bytes:
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    return certificate.key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
