"""Store and read the credentials of systems; every change increments their version."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.directory.agents import AgentReport
from axis.errors import AxisError
from axis.store.bulk import build_upsert
from axis.store.tables.access import (
    ACCESS_CERTIFICATE,
    ACCESS_SECRET,
    ACCESS_TOKEN,
    ACCESS_VERSION,
    CREDENTIAL_USE,
    IDEMPOTENCY_KEY,
)
from axis.store.tables.trust import CERTIFICATE
from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.values import (
    AccessScope,
    ClientCertificate,
    CredentialValidity,
    SharedSecret,
    StoredToken,
)

#: How long an idempotency key is kept.
IDEMPOTENCY_KEY_RETENTION: Final = timedelta(hours=48)


def select_access_version(connection: sa.Connection) -> int:
    """Return the credentials version, which is incremented on every change."""
    return connection.scalar(sa.select(ACCESS_VERSION.c.version)) or 0


def select_all_credentials(connection: sa.Connection) -> CredentialSnapshot:
    """Return a snapshot of all credentials.

    The version is read first, so it is never newer than the data.
    """
    version = select_access_version(connection)
    return CredentialSnapshot(
        version,
        tokens=select_tokens(connection),
        certificates=select_client_certificates(connection),
        secrets=select_secrets(connection),
    )


def insert_token(connection: sa.Connection, token: StoredToken) -> None:
    """Record a new token."""
    _increment_version(connection)
    connection.execute(
        sa.insert(ACCESS_TOKEN).values(
            id=token.id,
            system_id=token.system_id,
            digest=token.digest,
            scopes=_format_scopes(token.scopes),
            note=token.note,
            created_by=token.created_by,
            **_validity_to_columns(token.term),
        )
    )


def select_tokens(connection: sa.Connection, *, system_id: str | None = None) -> list[StoredToken]:
    """Return the access tokens, including expired and revoked tokens, oldest first."""
    return [
        _row_to_token(row)
        for row in connection.execute(_build_credentials_query(ACCESS_TOKEN, system_id))
    ]


def select_tokens_of_systems(
    connection: sa.Connection, system_ids: Collection[str]
) -> list[StoredToken]:
    """Return the access tokens of some systems, including expired and revoked tokens."""
    query = sa.select(ACCESS_TOKEN).where(ACCESS_TOKEN.c.system_id.in_(system_ids))
    return [_row_to_token(row) for row in connection.execute(query)]


def find_token(connection: sa.Connection, token_id: str) -> StoredToken | None:
    """Return an access token by its ID, even if it has expired or been revoked."""
    query = sa.select(ACCESS_TOKEN).where(ACCESS_TOKEN.c.id == token_id)
    row = connection.execute(query).first()
    return None if row is None else _row_to_token(row)


def mark_token_revoked(connection: sa.Connection, token_id: str, *, at: datetime) -> bool:
    """Revoke a token at a given time and return whether it was still valid then.

    Raises:
        AxisError: ``access.unknown``: there is no such token.
    """
    return _revoke_credential(connection, ACCESS_TOKEN, token_id, kind="token", at=at)


def revoke_system_tokens(
    connection: sa.Connection, system_id: str, *, at: datetime, but: str | None = None
) -> int:
    """Revoke a system's tokens at a given time and return the count.

    The token whose ID is ``but`` is kept.
    """
    return _revoke_all_credentials(connection, ACCESS_TOKEN, system_id, at=at, but=but)


def insert_secret(connection: sa.Connection, secret: SharedSecret) -> None:
    """Record a new shared secret."""
    _increment_version(connection)
    connection.execute(
        sa.insert(ACCESS_SECRET).values(
            id=secret.id,
            system_id=secret.system_id,
            sealed=secret.sealed,
            note=secret.note,
            created_by=secret.created_by,
            **_validity_to_columns(secret.term),
        )
    )


def select_secrets(
    connection: sa.Connection, *, system_id: str | None = None
) -> list[SharedSecret]:
    """Return the shared secrets, including expired and revoked secrets, oldest first."""
    return [
        SharedSecret(
            id=row.id,
            system_id=row.system_id,
            sealed=row.sealed,
            term=_row_to_validity(row),
            note=row.note,
            created_by=row.created_by,
        )
        for row in connection.execute(_build_credentials_query(ACCESS_SECRET, system_id))
    ]


def mark_secret_revoked(connection: sa.Connection, secret_id: str, *, at: datetime) -> bool:
    """Revoke a shared secret at a given time and return whether it was still valid then.

    Raises:
        AxisError: ``access.unknown``: there is no such secret.
    """
    return _revoke_credential(connection, ACCESS_SECRET, secret_id, kind="secret", at=at)


def revoke_system_secrets(
    connection: sa.Connection, system_id: str, *, at: datetime, but: str | None = None
) -> int:
    """Revoke a system's shared secrets at a given time and return the count.

    The secret whose ID is ``but`` is kept.
    """
    return _revoke_all_credentials(connection, ACCESS_SECRET, system_id, at=at, but=but)


def select_issued_credentials(
    connection: sa.Connection, by: Collection[str], now: datetime
) -> list[tuple[str, str, str]]:
    """Return the kind, id and system of the valid tokens and secrets with certain authors."""
    return [
        (kind, row.id, row.system_id)
        for kind, table in (("token", ACCESS_TOKEN), ("secret", ACCESS_SECRET))
        for row in connection.execute(
            _build_credentials_query(table, None).where(table.c.created_by.in_(by))
        )
        if all(end is None or end > now for end in (row.expires_at, row.revoked_at))
    ]


def insert_client_certificate(connection: sa.Connection, bound: ClientCertificate) -> bool:
    """Allow a system to authenticate with a registered certificate.

    Return False if the same binding already exists.
    """
    for certificate in select_client_certificates(connection, system_id=bound.system_id):
        same = certificate.sha256 == bound.sha256 and certificate.scopes == bound.scopes
        if same and certificate.term.until == bound.term.until:
            return False
    _increment_version(connection)
    connection.execute(
        sa.insert(ACCESS_CERTIFICATE).values(
            certificate_sha256=bound.sha256,
            system_id=bound.system_id,
            scopes=_format_scopes(bound.scopes),
            created_by=bound.created_by,
            **_validity_to_columns(bound.term),
        )
    )
    return True


def select_client_certificates(
    connection: sa.Connection, *, system_id: str | None = None
) -> list[ClientCertificate]:
    """Return the client certificates, including invalid ones, oldest first.

    A certificate that is revoked in the certificate registry counts as revoked here too.
    """
    query = (
        sa.select(ACCESS_CERTIFICATE, CERTIFICATE.c.revoked_at.label("withdrawn_at"))
        .join(CERTIFICATE, CERTIFICATE.c.sha256 == ACCESS_CERTIFICATE.c.certificate_sha256)
        .order_by(ACCESS_CERTIFICATE.c.created_at, ACCESS_CERTIFICATE.c.id)
    )
    if system_id is not None:
        query = query.where(ACCESS_CERTIFICATE.c.system_id == system_id)
    found = []
    for row in connection.execute(query):
        ends = [end for end in (row.revoked_at, row.withdrawn_at) if end is not None]
        term = CredentialValidity(
            created_at=row.created_at,
            expires_at=row.expires_at,
            revoked_at=min(ends, default=None),
        )
        found.append(
            ClientCertificate(
                sha256=row.certificate_sha256,
                system_id=row.system_id,
                scopes=_parse_scopes(row.scopes),
                term=term,
                created_by=row.created_by,
            )
        )
    return found


def mark_client_certificate_revoked(
    connection: sa.Connection, sha256: bytes, system_id: str, *, at: datetime
) -> bool:
    """Revoke a system's client certificate binding and return whether it existed."""
    _increment_version(connection)
    result = connection.execute(
        sa.update(ACCESS_CERTIFICATE)
        .where(
            ACCESS_CERTIFICATE.c.certificate_sha256 == sha256,
            ACCESS_CERTIFICATE.c.system_id == system_id,
            ACCESS_CERTIFICATE.c.revoked_at.is_(None),
        )
        .values(revoked_at=at)
    )
    return result.rowcount > 0


def save_credential_uses(
    connection: sa.Connection,
    uses: Mapping[tuple[str, str], datetime],
    reports: Mapping[tuple[str, str], AgentReport] | None = None,
) -> None:
    """Record the last use of credentials, by system ID and credential ID.

    An older time never replaces a newer one. A use without a report keeps the stored report.
    """
    if not uses:
        return
    new, reports = build_upsert(connection, CREDENTIAL_USE), reports or {}
    is_kept = new.excluded.agent_version.is_(None)
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["system_id", "credential"],
            set_={"used_at": new.excluded.used_at}
            | {
                name: sa.case((is_kept, CREDENTIAL_USE.c[name]), else_=new.excluded[name])
                for name in ("agent_version", "backup_at")
            },
            where=new.excluded.used_at > CREDENTIAL_USE.c.used_at,
        ),
        [  # always in the same order, so that two processes do not deadlock
            {"system_id": system_id, "credential": credential, "used_at": at}
            | {"agent_version": report and report.version, "backup_at": report and report.backup_at}
            for (system_id, credential), at in sorted(uses.items())
            for report in [reports.get((system_id, credential))]
        ],
    )


def select_credential_uses(connection: sa.Connection, system_id: str) -> Mapping[str, datetime]:
    """Return the last use of a system's credentials, by credential ID."""
    query = sa.select(CREDENTIAL_USE).where(CREDENTIAL_USE.c.system_id == system_id)
    return {row.credential: row.used_at for row in connection.execute(query)}


def select_agent_reports(
    connection: sa.Connection,
) -> Mapping[tuple[str, str], tuple[datetime, AgentReport]]:
    """Return the last use and report of all credentials, by system ID and credential ID."""
    return {
        (r.system_id, r.credential): (r.used_at, AgentReport(r.agent_version or "", r.backup_at))
        for r in connection.execute(sa.select(CREDENTIAL_USE))
    }


def claim_idempotency_key(
    connection: sa.Connection, system_id: str, key: str, package_id: UUID, *, at: datetime
) -> UUID:
    """Claim an idempotency key and return the ID of the package that owns it."""
    known: UUID | None = connection.scalar(
        sa.select(IDEMPOTENCY_KEY.c.package_id).where(
            IDEMPOTENCY_KEY.c.system_id == system_id, IDEMPOTENCY_KEY.c.key == key
        )
    )
    if known is not None:
        return known
    connection.execute(
        sa.delete(IDEMPOTENCY_KEY).where(IDEMPOTENCY_KEY.c.used_at < at - IDEMPOTENCY_KEY_RETENTION)
    )
    connection.execute(
        sa.insert(IDEMPOTENCY_KEY).values(
            system_id=system_id, key=key, package_id=package_id, used_at=at
        )
    )
    return package_id


def _row_to_token(row: sa.Row[Any]) -> StoredToken:
    return StoredToken(
        id=row.id,
        system_id=row.system_id,
        digest=row.digest,
        scopes=_parse_scopes(row.scopes),
        term=_row_to_validity(row),
        note=row.note,
        created_by=row.created_by,
    )


def _build_credentials_query(table: sa.Table, system_id: str | None) -> sa.Select[Any]:
    query = sa.select(table).order_by(table.c.created_at, table.c.id)
    return query if system_id is None else query.where(table.c.system_id == system_id)


def _revoke_credential(
    connection: sa.Connection, table: sa.Table, credential: str, *, kind: str, at: datetime
) -> bool:
    row = connection.execute(
        sa.select(table.c.expires_at, table.c.revoked_at).where(table.c.id == credential)
    ).first()
    if row is None:
        raise AxisError("access.unknown", kind=kind, credential=credential)
    if any(end is not None and end <= at for end in row):
        return False
    _increment_version(connection)
    connection.execute(sa.update(table).where(table.c.id == credential).values(revoked_at=at))
    return True


def _revoke_all_credentials(
    connection: sa.Connection, table: sa.Table, system_id: str, *, at: datetime, but: str | None
) -> int:
    _increment_version(connection)
    query = sa.update(table).where(
        table.c.system_id == system_id,
        sa.or_(table.c.revoked_at.is_(None), table.c.revoked_at > at),
        sa.or_(table.c.expires_at.is_(None), table.c.expires_at > at),
    )
    if but is not None:
        query = query.where(table.c.id != but)
    return connection.execute(query.values(revoked_at=at)).rowcount


def _increment_version(connection: sa.Connection) -> None:
    """Increment the credentials version.

    The row lock serialises concurrent changes.
    """
    result = connection.execute(
        sa.update(ACCESS_VERSION).values(version=ACCESS_VERSION.c.version + 1)
    )
    if result.rowcount == 0:
        connection.execute(sa.insert(ACCESS_VERSION).values(id=1, version=1))


def _format_scopes(scopes: Iterable[AccessScope]) -> str:
    return " ".join(sorted(scope.value for scope in scopes))


def _parse_scopes(words: str) -> frozenset[AccessScope]:
    """Parse space-separated scopes, ignoring unknown scopes from newer releases."""
    return frozenset(scope for scope in AccessScope if scope.value in words.split())


def _validity_to_columns(term: CredentialValidity) -> Mapping[str, datetime | None]:
    return {
        "created_at": term.created_at,
        "expires_at": term.expires_at,
        "revoked_at": term.revoked_at,
    }


def _row_to_validity(row: sa.Row[Any]) -> CredentialValidity:
    return CredentialValidity(
        created_at=row.created_at, expires_at=row.expires_at, revoked_at=row.revoked_at
    )
