"""Renew the token and the certificate of an enrolled office before they expire.

The office proves that it holds its token and the key that it enrolled with, and sends the digest of
its next token. Renewal is idempotent. The former token stays valid for an hour, so that the office
can repeat a request whose response was lost. A revoked token cannot be renewed.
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
from axis.services.systems.enrollment.request import VerifiedEnrollmentRequest
from axis.services.systems.enrollment.steps import add_agent_token
from axis.store.access import find_token, mark_token_revoked
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.enrollment import EnrollmentRecord, lock_enrollment_by_token, save_enrollment
from axis.store.systems import list_system_states
from axis.store.trust import (
    insert_certificate,
    insert_certificate_binding,
    select_registered_certificates,
)
from axis.trust.access.tokens import derive_token_id, parse_token
from axis.trust.access.values import CredentialValidity, StoredToken
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.registry import CertificateState

#: How long the former token stays valid alongside the new token.
TOKEN_OVERLAP: Final = timedelta(hours=1)
#: A credential is renewed when less than its lifetime divided by this number remains.
_RENEWAL_LIFETIME_DIVISOR: Final = 3


class RenewedCredentials(NamedTuple):
    """The credentials that an office uses after a renewal."""

    is_new: bool  #: True if the new token is valid; False if the current token stays in use
    certificate: Certificate


def renew_credentials(
    engine: sa.Engine,
    text: str,
    read: Callable[[], VerifiedEnrollmentRequest],
    *,
    now: datetime,
    token_days: int,
    certify: Callable[[Certificate, str], Certificate | None],
) -> RenewedCredentials:
    """Renew the token and signing certificate of an office's agent if they expire soon.

    Args:
        engine: the database.
        text: the token in use.
        read: parses the request; it is called only if the token is correct.
        now: the current time.
        token_days: how long the new token is valid.
        certify: takes a certificate and an office code, and returns a replacement certificate, or
            None if no authority may issue it.

    Raises:
        AxisError: the token is not valid now.
        AxisError: ``enrollment.unknown``: the token was not issued by an enrollment.
        AxisError: ``enrollment.request``: the request is not valid, or names no token.
        AxisError: ``enrollment.used``: the office enrolled with another key.
        AxisError: ``enrollment.ended``: a revocation time has been set for the token.
    """
    presented = parse_token(text)
    with transaction(engine) as connection:
        token = find_token(connection, presented.id)
        expected = token.digest if token is not None else bytes(32)
        if not hmac.compare_digest(expected, presented.digest) or token is None:
            raise AxisError("access.denied")
        token.term.demand(now, token.id)
        state = list_system_states(connection).get(token.system_id)
        if state != SystemState.ACTIVE.value:
            raise AxisError(
                "access.system-stopped", system_id=token.system_id, state=state or "closed"
            )
        request = read()
        if request.token_digest is None:
            raise AxisError(
                "enrollment.request",
                reason="the request does not include the digest of a new access token",
            )
        enrollment = lock_enrollment_by_token(connection, token.id)
        if enrollment is None or enrollment.certificate_der is None:
            raise AxisError("enrollment.unknown")
        if enrollment.spki != request.spki:
            raise AxisError("enrollment.used")
        is_new = _renew_token(
            connection, enrollment, token, request.token_digest, now=now, days=token_days
        )
        certificate = _renew_certificate(connection, enrollment, certify, now=now)
    return RenewedCredentials(is_new, certificate)


def _renew_token(
    connection: sa.Connection,
    enrollment: EnrollmentRecord,
    token: StoredToken,
    digest: bytes,
    *,
    now: datetime,
    days: int,
) -> bool:
    if enrollment.token_id == derive_token_id(digest):
        return True  # an earlier request already renewed the token
    if enrollment.token_id != token.id:
        raise AxisError("enrollment.used")  # it was renewed with another secret
    if token.term.revoked_at is not None:
        raise AxisError("enrollment.ended")  # the token is being revoked so that it can be replaced
    if not _is_expiring_soon(token.term.created_at, token.term.until, now):
        return False
    term = CredentialValidity(created_at=now, expires_at=now + timedelta(days=days))
    add_agent_token(
        connection, replace(token, id=derive_token_id(digest), digest=digest, term=term)
    )
    mark_token_revoked(connection, token.id, at=now + TOKEN_OVERLAP)
    new = replace(enrollment, token_id=derive_token_id(digest), former_token_id=token.id)
    save_enrollment(connection, new)
    return True


def _renew_certificate(
    connection: sa.Connection,
    enrollment: EnrollmentRecord,
    certify: Callable[[Certificate, str], Certificate | None],
    *,
    now: datetime,
) -> Certificate:
    """Return the certificate for an office's key that expires last, issuing one if needed."""
    first = parse_der_certificate(enrollment.certificate_der or b"")
    office_id = enrollment.office_id or _find_office_id(connection, enrollment.office_code, now)
    known = [
        certificate
        for certificate in select_registered_certificates(connection, office_id=office_id)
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
    newest = parse_der_certificate(max(active, key=lambda certificate: certificate.not_after).der)
    is_key_revoked = any(certificate.revoked_at is not None for certificate in known)
    if is_key_revoked or not _is_expiring_soon(newest.not_before, newest.not_after, now):
        return newest
    issued = certify(newest, enrollment.office_code)
    if issued is None:
        return newest
    insert_certificate(connection, issued, at=now)
    insert_certificate_binding(connection, issued.sha256, office_id, valid_from=now)
    return issued


def _find_office_id(connection: sa.Connection, code: str, now: datetime) -> str:
    office = load_latest_directory(connection).find(code, now)
    return office.office_id if office is not None else ""


def _is_expiring_soon(since: datetime, until: datetime | None, now: datetime) -> bool:
    return until is not None and (until - now) * _RENEWAL_LIFETIME_DIVISOR < until - since
