"""Accounts of the web console and their browser sessions."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.store.tables.administrators import CONSOLE_ACCOUNT, CONSOLE_SESSION


@dataclass(frozen=True, slots=True, kw_only=True)
class AccountRecord:
    """A web console account."""

    name: str
    kind: str
    office_id: str | None
    password: str | None  #: Argon2id
    totp: bytes | None  #: the encrypted TOTP secret
    totp_step: int | None
    must_change: bool
    created_at: datetime
    created_by: str
    removed_at: datetime | None = None
    removed_by: str | None = None
    openid_issuer: str | None = None  #: with the subject, the identity of the first OpenID sign-in
    openid_subject: str | None = None
    #: whoever issued its credentials, and whoever issued theirs; None for an earlier release
    issuers: Sequence[str] | None = None
    password_set_at: datetime | None = None
    failures: int = 0  #: consecutive failed attempts, of which the last was at ``failed_at``
    failed_at: datetime | None = None
    locked_until: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionRecord:
    """A signed-in browser session."""

    account: str
    created_at: datetime
    seen_at: datetime


def find_account(
    connection: sa.Connection, name: str, *, for_update: bool = False
) -> AccountRecord | None:
    """Return a console account by name, even if it was removed."""
    query = sa.select(CONSOLE_ACCOUNT).where(CONSOLE_ACCOUNT.c.name == name)
    row = connection.execute(query.with_for_update() if for_update else query).first()
    return AccountRecord(**row._asdict()) if row else None


def select_accounts(connection: sa.Connection) -> list[AccountRecord]:
    """Return the console accounts that have not been removed."""
    query = sa.select(CONSOLE_ACCOUNT).where(CONSOLE_ACCOUNT.c.removed_at.is_(None))
    rows = connection.execute(query.order_by(CONSOLE_ACCOUNT.c.name))
    return [AccountRecord(**row._asdict()) for row in rows]


def insert_account(connection: sa.Connection, account: AccountRecord) -> None:
    """Record a new account."""
    connection.execute(sa.insert(CONSOLE_ACCOUNT).values(_to_column_values(account)))


def replace_removed_account(connection: sa.Connection, account: AccountRecord) -> bool:
    """Replace a removed account with a new account of the same name.

    Return False if there is no removed account of that name.
    """
    c = CONSOLE_ACCOUNT.c
    removed = sa.update(CONSOLE_ACCOUNT).where(c.name == account.name, c.removed_at.is_not(None))
    return connection.execute(removed.values(_to_column_values(account))).rowcount == 1


def update_account(
    connection: sa.Connection, name: str, *, if_password: str | None = None, **values: object
) -> bool:
    """Update the given columns of a console account.

    Return False if the account has been removed. If ``if_password`` (an Argon2id hash) is given,
    also return False if the password has changed.
    """
    c = CONSOLE_ACCOUNT.c
    changed = sa.update(CONSOLE_ACCOUNT).where(c.name == name, c.removed_at.is_(None))
    if if_password is not None:
        changed = changed.where(c.password == if_password)
    return connection.execute(changed.values(values)).rowcount == 1


def bind_openid_identity(
    connection: sa.Connection, name: str, *, issuer: str, subject: str
) -> bool:
    """Link a passwordless account to a user's OpenID identity.

    Return False if the account is bound to another identity, has a password, or was removed.
    """
    c = CONSOLE_ACCOUNT.c
    same = sa.and_(c.openid_issuer == issuer, c.openid_subject == subject)
    bound = connection.execute(
        sa.update(CONSOLE_ACCOUNT)
        .where(c.name == name, c.removed_at.is_(None), c.password.is_(None))
        .where(sa.or_(c.openid_subject.is_(None), same))
        .values(openid_issuer=issuer, openid_subject=subject)
    )
    return bound.rowcount == 1


def mark_totp_step_used(connection: sa.Connection, account: AccountRecord, step: int) -> bool:
    """Mark a TOTP time step as used so that its code cannot be replayed.

    Return False if this or a later step was already used, or if the account was removed or its
    password changed since it was read.
    """
    c = CONSOLE_ACCOUNT.c
    result = connection.execute(
        sa.update(CONSOLE_ACCOUNT)
        .where(c.name == account.name, c.removed_at.is_(None), c.password == account.password)
        .where(sa.or_(c.totp_step.is_(None), c.totp_step < step))
        .values(totp_step=step)
    )
    return result.rowcount == 1


def insert_session(connection: sa.Connection, digest: bytes, account: str, *, at: datetime) -> None:
    """Insert a new browser session for an account."""
    row = {"digest": digest, "account": account, "created_at": at, "seen_at": at}
    connection.execute(sa.insert(CONSOLE_SESSION).values(row))


def find_session(connection: sa.Connection, digest: bytes) -> SessionRecord | None:
    """Return the browser session with the given digest, or None."""
    c = CONSOLE_SESSION.c
    query = sa.select(c.account, c.created_at, c.seen_at).where(c.digest == digest)
    row = connection.execute(query).first()
    return SessionRecord(**row._asdict()) if row else None


def touch_session(connection: sa.Connection, digest: bytes, *, at: datetime) -> None:
    """Update the time at which a session was last used, unless another request is doing so."""
    key = CONSOLE_SESSION.c.digest
    unlocked = sa.select(key).where(key == digest).with_for_update(skip_locked=True)
    connection.execute(sa.update(CONSOLE_SESSION).where(key.in_(unlocked)).values(seen_at=at))


def delete_session(connection: sa.Connection, digest: bytes) -> None:
    """Delete a browser session."""
    connection.execute(sa.delete(CONSOLE_SESSION).where(CONSOLE_SESSION.c.digest == digest))


def delete_account_sessions(connection: sa.Connection, account: str, *, but: bytes = b"") -> None:
    """Delete an account's browser sessions.

    The session whose digest is ``but`` is kept.
    """
    c = CONSOLE_SESSION.c
    connection.execute(sa.delete(CONSOLE_SESSION).where(c.account == account, c.digest != but))


def delete_expired_sessions(connection: sa.Connection, *, idle: datetime, whole: datetime) -> None:
    """Delete the sessions that have been idle too long or have reached their maximum age.

    These are the sessions last used before ``idle`` or created before ``whole``.
    """
    c = CONSOLE_SESSION.c
    connection.execute(
        sa.delete(CONSOLE_SESSION).where(sa.or_(c.seen_at < idle, c.created_at < whole))
    )


def _to_column_values(account: AccountRecord) -> dict[str, object]:
    return {name: getattr(account, name) for name in AccountRecord.__slots__}
