"""Manage the accounts of the web console, and authenticate people by password and one-time code.

The kind of an account only decides what the console shows; :mod:`axis.services.accounts` decides
what it may change, as for commands.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.accounts.admin_actions import replace_roles
from axis.services.accounts.errors import PasswordWeakError, SigninDeniedError
from axis.services.accounts.openid import Person
from axis.services.accounts.passwords import (
    LEAST,
    hash_password,
    is_password,
    new_password,
    new_totp,
    step_of_code,
)
from axis.store import console
from axis.store.administrators import roles_of_all
from axis.store.console import AccountRecord
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.trust.access.sealing import open_secret, seal_secret
from axis.trust.roles import Role

_SEAL: Final = "console"


class Kind(StrEnum):
    """The kind of an account: what the console shows it."""

    OPERATOR = "operator"  #: everything, and the actions
    AUDITOR = "auditor"  #: everything, read-only
    VIEWER = "viewer"  #: the documents of one office


@dataclass(frozen=True, slots=True, kw_only=True)
class NewSecrets:
    """New credentials, which are shown to their person once and cannot be read again."""

    name: str
    password: str
    totp: str  #: secret for the authenticator app, Base32


def add_account(
    engine: sa.Engine,
    name: str,
    kind: Kind,
    *,
    office: str | None,
    key: bytes | None,
    by: str,
    now: datetime,
) -> NewSecrets | None:
    """Create an account, and return the credentials for its person.

    Without a key to encrypt them it has none: it signs in only through the OpenID provider. A
    viewer sees the documents of ``office``, a code. Where people have roles, an operator gets the
    role operator under the same name.

    Raises:
        OfficeUnknownError: no office has this code now.
        AxisError: ``signin.account-taken``: there is an account of this name.
    """
    with transaction(engine) as connection:
        office_id = None
        if office is not None:
            office_id = load_directory(connection).office_with(office, now).office_id
        account = open_openid_account(connection, name, kind, office_id=office_id, by=by, now=now)
        given = _renew_credentials(connection, account, key) if key is not None else None
        named = roles_of_all(connection)
        if named and kind is Kind.OPERATOR and Role.OPERATOR not in named.get(name, ()):
            roles = {*named.get(name, ()), Role.OPERATOR}
            replace_roles(connection, name, roles, by=by, now=now)
    return given


def open_openid_account(
    connection: sa.Connection,
    name: str,
    kind: Kind,
    *,
    office_id: str | None,
    by: str,
    now: datetime,
) -> AccountRecord:
    """Create an account that can sign in only through the OpenID provider, and return it.

    Raises:
        AxisError: ``signin.account-taken``: there is one of this name.
    """
    before = console.account_named(connection, name)
    if before is not None and before.removed_at is None:
        raise AxisError("signin.account-taken", name=name)
    account = AccountRecord(
        name=name,
        kind=kind.value,
        office_id=office_id,
        password=None,
        totp=None,
        totp_step=None,
        must_change=False,
        created_at=now,
        created_by=by,
    )
    if before is None:
        console.add_account(connection, account)
        return account
    if not console.add_account_again(connection, account):
        raise AxisError("signin.account-taken", name=name)
    console.end_sessions(connection, name)  # one may have begun while the account was removed
    return account


def list_accounts(engine: sa.Engine) -> Sequence[AccountRecord]:
    """Return the accounts that may sign in, by name."""
    with transaction(engine) as connection:
        return console.list_accounts(connection)


def reset_account(engine: sa.Engine, name: str, *, key: bytes) -> NewSecrets:
    """Give an account a new password and authenticator secret, and end its sessions.

    Raises:
        AxisError: ``signin.account-unknown``: there is none of this name.
    """
    with transaction(engine) as connection:
        given = _renew_credentials(connection, _demand_account(connection, name), key)
        console.end_sessions(connection, name)
    return given


def close_account(engine: sa.Engine, name: str, *, by: str, now: datetime) -> None:
    """Delete an account's secrets and sessions; the record of the account itself is kept.

    Raises:
        AxisError: ``signin.account-unknown``: there is none of this name.
    """
    with transaction(engine) as connection:
        without = {"password": None, "totp": None}
        if not console.change_account(connection, name, removed_at=now, removed_by=by, **without):
            raise AxisError("signin.account-unknown", name=name)
        console.end_sessions(connection, name)


def openid_account(engine: sa.Engine, person: Person) -> AccountRecord:
    """Return the account of a person whom the OpenID provider has identified.

    The first sign-in binds the account to this person: at some providers people can change the
    name that the account is found by.

    Raises:
        AxisError: ``signin.openid-stranger``: the person has no account here that was made for the
            provider, or it is another person's.
        DatabaseUnavailableError: this cannot be checked now.
    """
    with transaction(engine) as connection:
        account = _demand_account(connection, person.name, "signin.openid-stranger")
        if not console.bind_person(
            connection, person.name, issuer=person.issuer, subject=person.subject
        ):
            raise AxisError("signin.openid-stranger", name=person.name)
    return account


def prove(
    engine: sa.Engine,
    name: str,
    password: str,
    code: str,
    *,
    key: Callable[[], bytes],
    now: datetime,
) -> AccountRecord:
    """Authenticate with a password and an unused one-time code, and return the account.

    Raises:
        SigninDeniedError: name, password or code is wrong.
        DatabaseUnavailableError: this cannot be checked now.
    """
    with transaction(engine) as connection:
        account = console.account_named(connection, name)
    kept = account.password if account is not None and account.removed_at is None else None
    # Check a password even if there is no account: the response time must not reveal names.
    right = is_password(kept, password)
    if account is None or account.totp is None or not right:
        raise SigninDeniedError
    secret = open_secret(key(), account.totp, secret_id=account.name, system_id=_SEAL).decode()
    step = step_of_code(secret, "".join(code.split()), now)
    if step is None:
        raise SigninDeniedError
    with transaction(engine) as connection:
        if not console.use_step(connection, account, step):
            raise SigninDeniedError  # the code was used before, perhaps by somebody who saw it
    return account


def change_password(
    engine: sa.Engine, name: str, before: str, after: str, *, session: str = ""
) -> None:
    """Replace an account's password by one that its person chose, and end the other sessions.

    Args:
        engine: the database.
        name: of the account.
        before: the current password.
        after: the new one.
        session: the secret of the session that goes on.

    Raises:
        SigninDeniedError: the current password is wrong, or was changed meanwhile.
        PasswordWeakError: the new password is too short, or the same as before.
    """
    with transaction(engine) as connection:
        kept = _demand_account(connection, name).password
    if kept is None or not is_password(kept, before):
        raise SigninDeniedError
    if secrets.compare_digest(before.encode(), after.encode()):
        raise PasswordWeakError(least=LEAST)
    hashed = hash_password(after)
    with transaction(engine) as connection:
        if not console.change_account(
            connection, name, if_password=kept, password=hashed, must_change=False
        ):
            raise SigninDeniedError
        console.end_sessions(connection, name, but=digest_of_session(session))


def digest_of_session(secret: str) -> bytes:
    """Return what is stored of a session's secret."""
    return hashlib.sha256(secret.encode()).digest()


def _demand_account(
    connection: sa.Connection, name: str, unknown: str = "signin.account-unknown"
) -> AccountRecord:
    found = console.account_named(connection, name)
    if found is None or found.removed_at is not None:
        raise AxisError(unknown, name=name)
    return found


def _renew_credentials(connection: sa.Connection, account: AccountRecord, key: bytes) -> NewSecrets:
    given = NewSecrets(name=account.name, password=new_password(), totp=new_totp())
    sealed = seal_secret(key, given.totp.encode(), secret_id=account.name, system_id=_SEAL)
    if not console.change_account(
        connection,
        account.name,
        password=hash_password(given.password),
        totp=sealed,
        totp_step=None,
        must_change=True,
    ):
        raise AxisError("signin.account-unknown", name=account.name)
    return given
