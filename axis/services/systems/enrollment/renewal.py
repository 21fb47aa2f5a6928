"""Renew the token and the certificate of an enrolled office before they end.

The office proves its token and the key that it enrolled with, and names the digest of its next
token. Repeating a call is idempotent; the former token stays valid for an hour, in which the office
can repeat a call whose response was lost. A token that somebody has revoked renews nothing.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.directory.values import SystemState
from axis.errors import AxisError
from axis.services.systems.enrollment.request import ValidRequest
from axis.services.systems.enrollment.steps import add_agent_token
from axis.store.access import find_token, revoke_token
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.enrollment import Enrollment, enrollment_of_token, save_enrollment
from axis.store.systems import system_states
from axis.store.trust import bind_certificate, list_certificates, register_certificate
from axis.trust.access.tokens import id_of, parse_token
from axis.trust.access.values import Term, Token
from axis.trust.certificates import Certificate, read_der
from axis.trust.registry import CertificateState

#: How long the former token is valid beside the new one.
OVERLAP: Final = timedelta(hours=1)
#: Renewed is what has less than this share of its time left.
_SHARE: Final = 3


class Renewed(NamedTuple):
    """The credentials that an office uses from now on."""

    is_new: bool  #: whether the token that the office named counts; otherwise the present one does
    certificate: Certificate


def renew(
    engine: sa.Engine,
    text: str,
    read: Callable[[], ValidRequest],
    *,
    now: datetime,
    token_days: int,
    certify: Callable[[Certificate, str], Certificate | None],
) -> Renewed:
    """Renew what an office's agent authenticates and signs with, if it ends soon.

    Args:
        engine: the database.
        text: the token in use.
        read: parses the request; it is called only if the token is correct.
        now: the current time.
        token_days: how long the new token is valid.
        certify: returns a new certificate in place of this one, for an office's code; None if
            there is no authority that may.

    Raises:
        AxisError: the token is not valid now.
        AxisError: ``enrollment.unknown``: it was not made by an enrolment.
        AxisError: ``enrollment.request``: the request is not valid, or names no token.
        AxisError: ``enrollment.used``: the office enrolled with another key.
        AxisError: ``enrollment.ended``: somebody has set an end to the token.
    """
    presented = parse_token(text)
    with transaction(engine) as connection:
        token = find_token(connection, presented.id)
        expected = token.digest if token is not None else bytes(32)
        if not hmac.compare_digest(expected, presented.digest) or token is None:
            raise AxisError("access.denied")
        token.term.demand(now, token.id)
        state = system_states(connection).get(token.system_id)
        if state != SystemState.ACTIVE.value:
            raise AxisError(
                "access.system-stopped", system_id=token.system_id, state=state or "closed"
            )
        asked = read()
        if asked.token_digest is None:
            raise AxisError("enrollment.request", reason="it names no token")
        enrollment = enrollment_of_token(connection, token.id)
        if enrollment is None or enrollment.certificate_der is None:
            raise AxisError("enrollment.unknown")
        if enrollment.spki != asked.spki:
            raise AxisError("enrollment.used")
        is_new = _renew_token(
            connection, enrollment, token, asked.token_digest, now=now, days=token_days
        )
        certificate = _renew_certificate(connection, enrollment, certify, now=now)
    return Renewed(is_new, certificate)


def _renew_token(
    connection: sa.Connection,
    enrollment: Enrollment,
    token: Token,
    digest: bytes,
    *,
    now: datetime,
    days: int,
) -> bool:
    if enrollment.token_id == id_of(digest):
        return True  # an earlier call did it
    if enrollment.token_id != token.id:
        raise AxisError("enrollment.used")  # it was renewed with another secret
    if token.term.revoked_at is not None:
        raise AxisError("enrollment.ended")  # somebody has set its end, to replace it
    if not _ends_soon(token.term.created_at, token.term.until, now):
        return False
    term = Term(created_at=now, expires_at=now + timedelta(days=days))
    add_agent_token(connection, replace(token, id=id_of(digest), digest=digest, term=term))
    revoke_token(connection, token.id, at=now + OVERLAP)
    new = replace(enrollment, token_id=id_of(digest), former_token_id=token.id)
    save_enrollment(connection, new)
    return True


def _renew_certificate(
    connection: sa.Connection,
    enrollment: Enrollment,
    certify: Callable[[Certificate, str], Certificate | None],
    *,
    now: datetime,
) -> Certificate:
    """Return the certificate of the office's key that is valid longest, made now if need be."""
    first = read_der(enrollment.certificate_der or b"")
    office_id = enrollment.office_id or _office_id(connection, enrollment.office_code, now)
    known = [
        certificate
        for certificate in list_certificates(connection, office_id=office_id)
        if certificate.spki_sha256 == first.spki_sha256
    ]
    active = [
        certificate
        for certificate in known
        if certificate.state(now) is CertificateState.ACTIVE
        and any(bound.holds(now) and bound.office_id == office_id for bound in certificate.bindings)
    ]
    if not active:
        return first
    newest = read_der(max(active, key=lambda certificate: certificate.not_after).der)
    is_key_revoked = any(certificate.revoked_at is not None for certificate in known)
    if is_key_revoked or not _ends_soon(newest.not_before, newest.not_after, now):
        return newest
    made = certify(newest, enrollment.office_code)
    if made is None:
        return newest
    register_certificate(connection, made, at=now)
    bind_certificate(connection, made.sha256, office_id, valid_from=now)
    return made


def _office_id(connection: sa.Connection, code: str, now: datetime) -> str:
    office = load_directory(connection).find(code, now)
    return office.office_id if office is not None else ""


def _ends_soon(since: datetime, until: datetime | None, now: datetime) -> bool:
    return until is not None and (until - now) * _SHARE < until - since
