"""Issue, list and revoke the tokens, shared secrets and client certificates of systems.

``days`` is how long a credential is valid. With ``rotate``, the system's earlier credentials expire
after ``[access] overlap_days``. APIs refuse a revoked credential within a second.
"""

from __future__ import annotations

import secrets
from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.bilingual import localize
from axis.errors import AxisError
from axis.services.certificates.registry import list_certificate_users, require_unrevoked
from axis.services.installation.key_files import read_key_file
from axis.settings import Settings
from axis.store import access
from axis.store.directory import select_directory_version
from axis.store.engine import open_read_connection, transaction
from axis.store.enrollment import lock_enrollment_by_token
from axis.store.errors import DatabaseUnavailableError
from axis.store.review import review_change
from axis.store.systems import has_system, list_system_states
from axis.store.trust import find_certificate_by_prefix, find_first_holder, select_registry_version
from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.sealing import encrypt_secret, require_strong_secret
from axis.trust.access.tokens import generate_token
from axis.trust.access.values import (
    AccessScope,
    ClientCertificate,
    CredentialValidity,
    SharedSecret,
    StoredToken,
)
from axis.trust.effects import RightChange

#: While the database is unavailable, credentials that were read before are valid for this long.
MAX_CREDENTIAL_CACHE_AGE_S: Final = 30.0
_ACTION_TEXTS: Final = {
    "token new": localize("The system {} gets an access token {}"),
    "token revoke": localize("The system {} loses the access token {}"),
    "secret new": localize("The system {} gets a shared secret {}"),
    "secret revoke": localize("The system {} loses the shared secret {}"),
    "certificate bind": localize("The system {} authenticates with {}"),
    "certificate release": localize("The system {} stops using {}"),
}


class SystemCredentials(NamedTuple):
    """A snapshot of the credentials and states of all systems."""

    versions: tuple[int, int, int]
    credentials: CredentialSnapshot
    states: Mapping[str, str]
    read_at: float  #: in seconds of a monotonic clock


def load_credentials(
    engine: sa.Engine, known: SystemCredentials | None, *, elapsed: float
) -> SystemCredentials:
    """Return a snapshot of the currently valid credentials of all systems.

    ``elapsed`` is the current time on the monotonic clock.

    Raises:
        DatabaseUnavailableError: the database cannot be reached, and ``known`` is too old.
    """
    try:
        with open_read_connection(engine) as connection:
            versions = (
                access.select_access_version(connection),
                select_directory_version(connection),
                select_registry_version(connection),
            )
            if known is not None and known.versions == versions:
                return known._replace(read_at=elapsed)
            credentials, states = (
                access.select_all_credentials(connection),
                list_system_states(connection),
            )
            return SystemCredentials(versions, credentials, states, elapsed)
    except DatabaseUnavailableError:
        if known is None or elapsed - known.read_at > MAX_CREDENTIAL_CACHE_AGE_S:
            raise
        return known


def issue_token(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    *,
    scopes: frozenset[AccessScope],
    days: int | None,
    rotate: bool,
    note: str,
    by: str,
    now: datetime,
) -> tuple[StoredToken, str]:
    """Issue a bearer token and return its record and its secret, which is never stored.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    minted, lifetime = generate_token(), timedelta(days=days or settings.access.token_days)
    token = StoredToken(
        id=minted.id,
        system_id=system_id,
        digest=minted.digest,
        scopes=scopes,
        term=CredentialValidity(created_at=now, expires_at=now + lifetime),
        note=note,
        created_by=by,
    )
    with transaction(engine) as connection:
        _require_system(connection, system_id)
        review_change(connection, *_describe_issue("token", system_id, scopes, rotate=rotate))
        if rotate:
            overlap = timedelta(days=settings.access.overlap_days)
            access.revoke_system_tokens(connection, system_id, at=now + overlap)
        access.insert_token(connection, token)
    return token, minted.text


def list_tokens(engine: sa.Engine, system_id: str | None) -> list[StoredToken]:
    """Return the tokens of one system or all systems, oldest first.

    Expired and revoked tokens are included.
    """
    with transaction(engine) as connection:
        return access.select_tokens(connection, system_id=system_id)


def revoke_token(engine: sa.Engine, token_id: str, now: datetime) -> bool:
    """Revoke a token immediately and return whether it was still valid.

    If an agent has just renewed the token, the new token is revoked too, because anyone who holds
    one of them holds both.

    Raises:
        AxisError: ``access.unknown``: there is no such token.
    """
    with transaction(engine) as connection:
        if (token := access.find_token(connection, token_id)) is not None:
            review_change(
                connection, describe_credential("token revoke", token.system_id, token_id)
            )
        has_changed = access.mark_token_revoked(connection, token_id, at=now)
        enrollment = lock_enrollment_by_token(connection, token_id) if has_changed else None
        if enrollment is not None and enrollment.token_id:
            access.mark_token_revoked(connection, enrollment.token_id, at=now)
        return has_changed


def add_shared_secret(
    engine: sa.Engine,
    settings: Settings,
    system_id: str,
    secret: bytes,
    *,
    days: int | None,
    rotate: bool,
    note: str,
    by: str,
    now: datetime,
) -> SharedSecret:
    """Encrypt and store a shared secret with which a system signs its requests.

    Raises:
        AxisError: ``access.secret-weak``: the secret is too short.
        AxisError: the encryption key cannot be used.
        AxisError: ``system.unknown``: there is no such system.
    """
    require_strong_secret(secret)
    secret_id, key = secrets.token_hex(8), read_key_file(settings.path(settings.access.key))
    record = SharedSecret(
        id=secret_id,
        system_id=system_id,
        sealed=encrypt_secret(key, secret, secret_id=secret_id, system_id=system_id),
        term=CredentialValidity(
            created_at=now, expires_at=now + timedelta(days=days) if days else None
        ),
        note=note,
        created_by=by,
    )
    with transaction(engine) as connection:
        _require_system(connection, system_id)
        review_change(connection, *_describe_issue("secret", system_id, (), rotate=rotate))
        if rotate:
            overlap = timedelta(days=settings.access.overlap_days)
            access.revoke_system_secrets(connection, system_id, at=now + overlap)
        access.insert_secret(connection, record)
    return record


def list_secrets(engine: sa.Engine, system_id: str | None) -> list[SharedSecret]:
    """Return the shared secrets of one system or all systems, oldest first.

    Inactive secrets are included.
    """
    with transaction(engine) as connection:
        return access.select_secrets(connection, system_id=system_id)


def revoke_secret(engine: sa.Engine, secret_id: str, now: datetime) -> bool:
    """Revoke a shared secret immediately and return whether it was still valid.

    Raises:
        AxisError: ``access.unknown``: there is no such secret.
    """
    with transaction(engine) as connection:
        for secret in access.select_secrets(connection, system_id=None):
            if secret.id == secret_id:
                right = describe_credential("secret revoke", secret.system_id, secret_id)
                review_change(connection, right)
        return access.mark_secret_revoked(connection, secret_id, at=now)


def bind_client_certificate(
    engine: sa.Engine,
    system_id: str,
    digest: str,
    *,
    scopes: frozenset[AccessScope],
    days: int | None,
    by: str,
    now: datetime,
) -> tuple[bytes, bool]:
    """Allow a system to authenticate with a registered certificate.

    ``digest`` is a prefix of the certificate's SHA-256. Return the full SHA-256, and False if the
    certificate was already bound to the system.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        AxisError: ``certificate.not-found``: the prefix matches no certificate, or several.
        AxisError: ``console.certificate-revoked``: it has been revoked on the axis.
    """
    with transaction(engine) as connection:
        _require_system(connection, system_id)
        certificate = find_certificate_by_prefix(connection, digest)
        require_unrevoked(certificate)
        _, systems = list_certificate_users(connection, certificate, now)
        right = describe_credential("certificate bind", system_id, certificate.subject, scopes)
        holder = find_first_holder(connection, certificate.sha256, now)
        review_change(
            connection,
            replace(
                right,
                key=f"{right.key} {certificate.sha256.hex()} {systems}",
                # Only a national account registers a certificate without an office.
                is_national=right.is_national or holder is None,
                first_holder_id=holder or "",
                other_system_ids=systems,
                subject=certificate.subject,
            ),
        )
        expires_at = now + timedelta(days=days) if days else certificate.not_after
        bound = ClientCertificate(
            sha256=certificate.sha256,
            system_id=system_id,
            scopes=scopes,
            term=CredentialValidity(created_at=now, expires_at=expires_at),
            created_by=by,
        )
        return certificate.sha256, access.insert_client_certificate(connection, bound)


def list_client_certificates(engine: sa.Engine, system_id: str | None) -> list[ClientCertificate]:
    """Return the client certificates of one system or all systems.

    Inactive certificates are included.
    """
    with transaction(engine) as connection:
        return access.select_client_certificates(connection, system_id=system_id)


def release_client_certificate(
    engine: sa.Engine, system_id: str, digest: str, now: datetime
) -> tuple[bytes, bool]:
    """Stop accepting a certificate for a system's authentication, without affecting signing.

    Return the full SHA-256, and False if the certificate was not bound to the system.

    Raises:
        AxisError: ``certificate.not-found``: the prefix matches no certificate, or several.
    """
    with transaction(engine) as connection:
        certificate = find_certificate_by_prefix(connection, digest)
        sha256, subject = certificate.sha256, certificate.subject
        review_change(connection, describe_credential("certificate release", system_id, subject))
        return sha256, access.mark_client_certificate_revoked(connection, sha256, system_id, at=now)


def list_credential_uses(engine: sa.Engine, system_id: str) -> Mapping[str, datetime]:
    """Return when each credential of a system was last used, by credential id.

    The id of a client certificate is the first 12 digits of its SHA-256.
    """
    with transaction(engine) as connection:
        return access.select_credential_uses(connection, system_id)


def describe_credential(
    action: str, system_id: str, name: str = "", scopes: Collection[AccessScope] = ()
) -> RightChange:
    """Return the effect of an action on a system's credential, such as ``token new``."""
    details = f"{name} ({', '.join(sorted(scopes))})".strip() if scopes else name
    text = _ACTION_TEXTS[action].map(lambda each: each.format(system_id, details).rstrip() + ".")
    return RightChange(
        commands=(f"system {action}",),
        text=text,
        key=f"{system_id} {details}",
        system_ids=(system_id,),
        is_national=AccessScope.STATISTICS in scopes,  # it covers all provinces
    )


def _describe_issue(
    kind: str, system_id: str, scopes: Collection[AccessScope], *, rotate: bool
) -> list[RightChange]:
    ended = [describe_credential(f"{kind} revoke", system_id, "(*)")] if rotate else []
    return [describe_credential(f"{kind} new", system_id, scopes=scopes), *ended]


def _require_system(connection: sa.Connection, system_id: str) -> None:
    if not has_system(connection, system_id):
        raise AxisError("system.unknown", system_id=system_id)
