"""Manage browser sessions, with a random secret in a cookie and its digest in the database.

A session expires after an idle timeout, and at the latest after a working day. It also ends when
the account is removed or reset, when the password is changed in another session, and when the user
signs out.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.accounts.approvers import list_issuers
from axis.services.accounts.console_accounts import ConsoleAccountKind, hash_session_secret
from axis.services.accounts.errors import SessionExpiredError
from axis.services.accounts.signin_log import record_signin_event
from axis.services.accounts.signin_policy import is_password_expired
from axis.store.access_log import SigninEvent
from axis.store.administrators import list_account_roles
from axis.store.console import (
    AccountRecord,
    delete_expired_sessions,
    delete_session,
    find_account,
    find_session,
    insert_session,
    touch_session,
)
from axis.store.engine import open_read_connection, transaction
from axis.trust.roles import CONSOLE_PREFIX, AdminRole, list_console_roles

#: How often the last use of a session is stored.
SESSION_TOUCH_INTERVAL: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionTimeouts:
    """The idle timeout and the maximum lifetime of a session."""

    idle: timedelta
    whole: timedelta
    password: timedelta | None = None  #: the age from which a password must be changed


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsoleUser:
    """The user who is signed in to the console."""

    name: str
    kind: ConsoleAccountKind
    office_id: str | None
    must_change: bool
    secret: str  #: the session secret
    #: for a viewer, the provinces whose accounts have issued its credentials
    issuing_province_ids: tuple[str, ...] = ()
    is_also_operator: bool = False  #: it is a registrar's account with the operator role
    has_expired_password: bool = False

    def has_kind(self, *kinds: ConsoleAccountKind) -> bool:
        """Return whether the user may open the pages for one of these kinds of account."""
        return self.kind in kinds or (
            self.is_also_operator and ConsoleAccountKind.OPERATOR in kinds
        )

    @property
    def province_id(self) -> str | None:
        """The province to which the account is limited. A viewer is limited to one office."""
        return None if self.kind is ConsoleAccountKind.VIEWER else self.office_id

    @property
    def form_token(self) -> str:
        """The CSRF token for this session."""
        return derive_csrf_token(self.secret)


def begin_session(
    engine: sa.Engine,
    name: str,
    *,
    terms: SessionTimeouts,
    now: datetime,
    address: str = "",
    method: str = "local",
) -> str:
    """Start a console session, record the sign-in, and return the session's secret.

    Expired sessions are deleted at the same time.

    Raises:
        AxisError: ``admin.not-recorded``: the sign-in cannot be recorded, so there is no session.
    """
    secret = secrets.token_urlsafe(32)
    with transaction(engine) as connection:
        delete_expired_sessions(connection, idle=now - terms.idle, whole=now - terms.whole)
        insert_session(connection, hash_session_secret(secret), name, at=now)
        details = f"method={method}"
        record_signin_event(connection, SigninEvent.SIGN_IN, name, address, details, now=now)
    return secret


def authenticate_session(
    engine: sa.Engine, secret: str | None, *, terms: SessionTimeouts, now: datetime
) -> ConsoleUser:
    """Return the signed-in user for a session secret.

    Raises:
        SessionExpiredError: there is no such session, or it has ended.
        DatabaseUnavailableError: this cannot be checked now.
    """
    if not secret:
        raise SessionExpiredError
    with open_read_connection(engine) as connection:
        session = find_session(connection, hash_session_secret(secret))
        account = find_account(connection, session.account) if session else None
        is_viewer = account is not None and account.kind == ConsoleAccountKind.VIEWER
        provinces = (
            _list_issuing_provinces(connection, account.name) if account and is_viewer else ()
        )
        is_also_operator = account is not None and _has_operator_role(connection, account)
    if session is None or account is None or account.removed_at is not None:
        raise SessionExpiredError
    if now - session.seen_at > terms.idle or now - session.created_at > terms.whole:
        raise SessionExpiredError
    if now - session.seen_at > SESSION_TOUCH_INTERVAL:
        with transaction(engine) as connection:
            touch_session(connection, hash_session_secret(secret), at=now)
    is_expired = is_password_expired(account, terms.password, now)
    return ConsoleUser(
        name=account.name,
        kind=ConsoleAccountKind(account.kind),
        office_id=account.office_id,
        must_change=account.must_change or is_expired,
        has_expired_password=is_expired,
        secret=secret,
        issuing_province_ids=provinces,
        is_also_operator=is_also_operator,
    )


def _has_operator_role(connection: sa.Connection, account: AccountRecord) -> bool:
    """Return whether a national registrar has been granted the operator role."""
    if account.kind != ConsoleAccountKind.REGISTRAR or account.office_id:
        return False
    return AdminRole.OPERATOR in list_console_roles(list_account_roles(connection), account.name)


def _list_issuing_provinces(connection: sa.Connection, name: str) -> tuple[str, ...]:
    issuers = list_issuers(connection, f"{CONSOLE_PREFIX}{name}")[1:]
    names = (key.removeprefix(CONSOLE_PREFIX) for key in issuers if key.startswith(CONSOLE_PREFIX))
    accounts = filter(None, (find_account(connection, key) for key in names))
    return tuple({account.office_id for account in accounts if account.office_id})


def sign_out(engine: sa.Engine, secret: str, *, address: str = "") -> None:
    """End a session and record that. The session ends even if the record fails."""
    with transaction(engine) as connection:
        session = find_session(connection, hash_session_secret(secret))
        delete_session(connection, hash_session_secret(secret))
    if session is not None:
        with transaction(engine) as connection:
            now = datetime.now(UTC)
            record_signin_event(connection, SigninEvent.SIGN_OUT, session.account, address, now=now)


def derive_csrf_token(secret: str) -> str:
    """Derive a CSRF token from the secret in the session cookie."""
    return hmac.new(secret.encode(), b"axis console form", hashlib.sha256).hexdigest()


def require_csrf_token(secret: str, token: str) -> None:
    """Check a form's CSRF token against the cookie's secret.

    Raises:
        AxisError: ``signin.form-forged``: the form was not sent from a page of this session.
    """
    if not secret or not hmac.compare_digest(derive_csrf_token(secret).encode(), token.encode()):
        raise AxisError("signin.form-forged")
