"""Offer, request, approve, reject and complete the enrollment of an office.

Each step is one idempotent transaction, so that it can be repeated when a response was lost. The
office generates the secret of its token and sends only the digest. Repeated or reordered requests
therefore refer to the same token. Agents of earlier versions get a token from the axis, and a new
token each time they collect it.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import NamedTuple

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
from axis.directory.snapshot import Directory
from axis.directory.systems import (
    NewSystem,
    SystemChangePlan,
    plan_new_system,
    plan_office_assignment,
)
from axis.directory.values import Office, ReceiveMethod
from axis.errors import AxisError
from axis.services.certificates.registry import plan_signing_right
from axis.services.systems.credentials import describe_credential
from axis.services.systems.enrollment.checks import (
    check_enrollment_offer,
    check_enrollment_office,
    check_enrollment_request,
)
from axis.services.systems.enrollment.request import (
    VerifiedEnrollmentRequest,
    generate_enrollment_code,
    parse_enrollment_code,
)
from axis.store.access import find_token, insert_token, mark_token_revoked
from axis.store.directory_changes import insert_directory_change, open_directory_for_change
from axis.store.engine import transaction
from axis.store.enrollment import (
    EnrollmentRecord,
    insert_enrollment,
    lock_enrollment,
    save_enrollment,
    select_enrollments,
)
from axis.store.review import review_change
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.access.tokens import GeneratedToken, derive_token_id, generate_token
from axis.trust.access.values import DEFAULT_SCOPES, CredentialValidity, StoredToken
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.effects import RightChange


class IssuedCredentials(NamedTuple):
    """The certificate and token that an office receives after its enrollment is approved."""

    certificate_der: bytes
    token: str  #: shown only once; empty if the office generated the token


def offer_enrollment(
    engine: sa.Engine,
    *,
    office_code: str,
    system_id: str,
    by: str,
    now: datetime,
    days: int,
) -> GeneratedToken:
    """Create a time-limited, single-use enrollment code for an office.

    Raises:
        OfficeUnknownError: there is no such office now.
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``enrollment.system``: the system acts for another office.
    """
    return offer_enrollments(engine, {office_code: system_id}, by=by, now=now, days=days)[
        office_code
    ]


def offer_enrollments(
    engine: sa.Engine, systems: Mapping[str, str], *, by: str, now: datetime, days: int
) -> dict[str, GeneratedToken]:
    """Do the same for several offices or for none. ``systems`` maps their codes to system ids."""
    codes = {office_code: generate_enrollment_code() for office_code in systems}
    with transaction(engine) as connection:
        directory = open_directory_for_change(connection, None, dry_run=False)
        records, rights = [], []
        for office_code, system_id in systems.items():
            office = check_enrollment_offer(directory, office_code, system_id, now)
            text = localize(
                "{name} ({code}) may enroll with the system {system_id}.",
                name=office.name,
                code=office.code,
                system_id=system_id,
            )
            rights.append(_describe_step("new", text, office.office_id, system_id))
            records.append(
                EnrollmentRecord(
                    id=codes[office_code].id,
                    digest=codes[office_code].digest,
                    office_code=office_code,
                    office_id=office.office_id,
                    system_id=system_id,
                    state="offered",
                    created_at=now,
                    created_by=by,
                    expires_at=now + timedelta(days=days),
                )
            )
        review_change(connection, *rights)
        for record in records:
            insert_enrollment(connection, record)
    return codes


def list_enrollments(engine: sa.Engine) -> list[EnrollmentRecord]:
    """Return all enrollments, newest first."""
    with transaction(engine) as connection:
        return select_enrollments(connection)


def get_display_state(enrollment: EnrollmentRecord, now: datetime) -> str:
    """Return an enrollment's state, or ``over`` if it expired before it was decided."""
    is_open = enrollment.state in {"offered", "requested"}
    return "over" if is_open and enrollment.expires_at <= now else enrollment.state


def submit_enrollment_request(
    engine: sa.Engine,
    code: str,
    read: Callable[[], VerifiedEnrollmentRequest],
    *,
    now: datetime,
    token_days: int,
) -> EnrollmentRecord | IssuedCredentials:
    """Store an office's enrollment request, or return its credentials if it was approved.

    ``read`` parses the request; it is called only if the one-time code is correct.

    Raises:
        AxisError: ``enrollment.unknown``: the code is wrong or has expired.
        AxisError: ``enrollment.request``: the request is not valid.
        AxisError: ``enrollment.used``: another key has used the code.
        AxisError: ``enrollment.rejected``: the request was rejected.
        AxisError: ``enrollment.ended``: the token of the enrollment was revoked.
    """
    presented = parse_enrollment_code(code)
    with transaction(engine) as connection:
        found = lock_enrollment(connection, presented.id)
        # Compare even if there is no such enrollment, so that the response time does not reveal it.
        expected = found.digest if found is not None else bytes(32)
        is_right = hmac.compare_digest(expected, presented.digest)
        if not is_right or found is None or now >= _get_code_expiry(found):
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
        return IssuedCredentials(found.certificate_der, token)


def _record_token(
    connection: sa.Connection,
    enrollment: EnrollmentRecord,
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
        mark_token_revoked(connection, before.id, at=now)
    minted = generate_token() if digest is None else None
    token = StoredToken(
        id=minted.id if minted else derive_token_id(digest or b""),
        system_id=enrollment.system_id,
        digest=minted.digest if minted else digest or b"",
        scopes=DEFAULT_SCOPES,
        term=CredentialValidity(created_at=now, expires_at=now + lasts),
        note=f"agent of {enrollment.office_code}",
        created_by=enrollment.decided_by or enrollment.created_by,
    )
    add_agent_token(connection, token)
    save_enrollment(connection, replace(enrollment, state="collected", token_id=token.id))
    return minted.text if minted else ""


def add_agent_token(connection: sa.Connection, token: StoredToken) -> None:
    """Store the access token of an office's agent.

    Raises:
        AxisError: ``enrollment.request``: its digest collides with that of another token.
    """
    if find_token(connection, token.id) is not None:
        raise AxisError(
            "enrollment.request",
            reason="the access token conflicts with an existing token; generate a new one",
        )
    insert_token(connection, token)


def approve_enrollment(
    engine: sa.Engine,
    enrollment_id: str,
    *,
    fingerprint: str,
    certify: Callable[[EnrollmentRecord], Certificate],
    by: str,
    now: datetime,
) -> EnrollmentRecord:
    """Approve an enrollment, which registers the office's certificate and connects its system.

    ``fingerprint`` is the key fingerprint that the office has read out. ``certify`` issues a
    certificate if the office has none.

    Raises:
        AxisError: ``enrollment.state``: there is no request yet, or it was decided before.
        AxisError: ``enrollment.fingerprint``: the fingerprint belongs to another key.
        AxisError: ``enrollment.certificate``: there is no certificate for this key.
        AxisError: ``enrollment.system``: its system acts for another office.
        OfficeUnknownError: the office no longer exists, or its code has passed to another one.
    """
    with transaction(engine) as connection:
        enrollment = lock_enrollment(connection, enrollment_id)
        if enrollment is None:
            raise AxisError("enrollment.unknown")
        certificate = check_enrollment_request(enrollment, fingerprint, certify)
        directory = open_directory_for_change(connection, None, dry_run=False)
        office, acts_for = check_enrollment_office(directory, enrollment, now)
        plan = None if acts_for else _plan_connection(directory, enrollment, office, now)
        signing = plan_signing_right(connection, certificate, office, (now, None))
        review_change(
            connection,
            # ``certify`` may issue another certificate for the same key after an approval.
            replace(signing, key=f"{fingerprint.strip().lower()} {certificate.subject}"),
            describe_credential("token new", enrollment.system_id),
            change=plan.change if plan else None,
        )
        insert_certificate(connection, certificate, at=now)
        insert_certificate_binding(connection, certificate.sha256, office.office_id, valid_from=now)
        enrollment = replace(
            enrollment,
            state="approved",
            certificate_der=certificate.der,
            decided_at=now,
            decided_by=by,
        )
        save_enrollment(connection, enrollment)
        if plan is not None and plan.change:
            facts = plan.summary()
            insert_directory_change(
                connection, plan.change, kind="system", by=by, at=now, facts=facts
            )
    return enrollment


def _plan_connection(
    directory: Directory, enrollment: EnrollmentRecord, office: Office, now: datetime
) -> SystemChangePlan:
    system_id, codes = enrollment.system_id, [enrollment.office_code]
    if directory.get_system(system_id) is not None:
        return plan_office_assignment(directory, system_id, codes, start=None, now=now)
    new = NewSystem(
        system_id=system_id,
        name=office.name,
        receives_by=ReceiveMethod.POLL,
        connected=True,
        codes=codes,
    )
    return plan_new_system(directory, new, now)


def _describe_step(
    action: str, text: BilingualText, office_id: str | None, system_id: str | None
) -> RightChange:
    return RightChange(
        commands=(f"enrollment {action}",),
        text=text,
        key=system_id or "",
        office_ids=(office_id,) if office_id else (),
        system_ids=(system_id,) if system_id else (),
    )


def reject_enrollment(
    engine: sa.Engine, enrollment_id: str, *, why: str, by: str, now: datetime
) -> Certificate | None:
    """Reject an enrollment in any state, and revoke its tokens.

    Return the certificate with which the office can still sign, if it was approved before.

    Raises:
        AxisError: ``enrollment.unknown``: there is no such enrollment.
    """
    with transaction(engine) as connection:
        found = lock_enrollment(connection, enrollment_id)
        if found is None:
            raise AxisError("enrollment.unknown")
        text = localize(
            "The enrollment of {office_code} is rejected.", office_code=found.office_code
        )
        rights = [_describe_step("reject", text, found.office_id, None)]
        if found.token_id is not None:
            rights.append(describe_credential("token revoke", found.system_id, found.token_id))
        review_change(connection, *rights)
        for token_id in (found.token_id, found.former_token_id):
            if token_id is not None:
                mark_token_revoked(connection, token_id, at=now)
        save_enrollment(
            connection,
            replace(found, state="rejected", why=why, decided_at=now, decided_by=by),
        )
    was_approved = found.state in {"approved", "collected"} and found.certificate_der is not None
    return (
        parse_der_certificate(found.certificate_der)
        if was_approved and found.certificate_der
        else None
    )


def list_other_active_enrollments(
    engine: sa.Engine, approved: EnrollmentRecord, *, now: datetime
) -> list[EnrollmentRecord]:
    """Return the other enrollments of the same system that still have a valid token."""
    with transaction(engine) as connection:
        return [
            enrollment
            for enrollment in select_enrollments(connection)
            if enrollment.system_id == approved.system_id
            and enrollment.id != approved.id
            and enrollment.token_id is not None
            and (token := find_token(connection, enrollment.token_id)) is not None
            and token.term.holds(now)
        ]


def _get_code_expiry(enrollment: EnrollmentRecord) -> datetime:
    """Return the time at which an enrollment code expires.

    Approving the enrollment restarts the code's validity period.
    """
    if enrollment.state not in {"approved", "collected"} or enrollment.decided_at is None:
        return enrollment.expires_at
    lifetime = enrollment.expires_at - enrollment.created_at
    return max(enrollment.expires_at, enrollment.decided_at + lifetime)
