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
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.accounts.console_accounts import Kind, digest_of_session
from axis.services.accounts.errors import SessionOverError
from axis.store.console import (
    account_named,
    add_session,
    end_session,
    forget_sessions,
    session_of,
    touch_session,
)
from axis.store.engine import reading, transaction

#: How often the last use of a session is stored.
TOUCHED_EVERY: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class Terms:
    """The idle timeout and the maximum lifetime of a session."""

    idle: timedelta
    whole: timedelta


@dataclass(frozen=True, slots=True, kw_only=True)
class Person:
    """The user who is signed in to the console."""

    name: str
    kind: Kind
    office_id: str | None
    must_change: bool
    secret: str  #: the session secret

    @property
    def form_token(self) -> str:
        """The CSRF token of this session's forms."""
        return form_token(self.secret)


def begin_session(engine: sa.Engine, name: str, *, terms: Terms, now: datetime) -> str:
    """Start a session, delete expired sessions, and return the new session's secret."""
    secret = secrets.token_urlsafe(32)
    with transaction(engine) as connection:
        forget_sessions(connection, idle=now - terms.idle, whole=now - terms.whole)
        add_session(connection, digest_of_session(secret), name, at=now)
    return secret


def person_of(engine: sa.Engine, secret: str | None, *, terms: Terms, now: datetime) -> Person:
    """Return the signed-in user for a session secret.

    Raises:
        SessionOverError: there is no such session, or it has ended.
        DatabaseUnavailableError: this cannot be checked now.
    """
    if not secret:
        raise SessionOverError
    with reading(engine) as connection:
        session = session_of(connection, digest_of_session(secret))
        account = account_named(connection, session.account) if session else None
    if session is None or account is None or account.removed_at is not None:
        raise SessionOverError
    if now - session.seen_at > terms.idle or now - session.created_at > terms.whole:
        raise SessionOverError
    if now - session.seen_at > TOUCHED_EVERY:
        with transaction(engine) as connection:
            touch_session(connection, digest_of_session(secret), at=now)
    return Person(
        name=account.name,
        kind=Kind(account.kind),
        office_id=account.office_id,
        must_change=account.must_change,
        secret=secret,
    )


def sign_out(engine: sa.Engine, secret: str) -> None:
    """End a session."""
    with transaction(engine) as connection:
        end_session(connection, digest_of_session(secret))


def form_token(secret: str) -> str:
    """Return the CSRF token for forms, derived from the cookie's secret."""
    return hmac.new(secret.encode(), b"axis console form", hashlib.sha256).hexdigest()


def demand_token(secret: str, token: str) -> None:
    """Check a form's CSRF token against the cookie's secret.

    Raises:
        AxisError: ``signin.form-forged``: the form was not sent from a page of this session.
    """
    if not secret or not hmac.compare_digest(form_token(secret).encode(), token.encode()):
        raise AxisError("signin.form-forged")
