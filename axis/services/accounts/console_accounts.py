"""Manage web console accounts, and authenticate users by password and one-time code.

The kind of an account only decides which pages the console shows. As for commands,
:mod:`axis.services.accounts` decides which changes the account may make.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.directory.scope import require_province
from axis.errors import AxisError
from axis.services.accounts.approvers import list_issuers, require_remaining_administrator
from axis.services.accounts.errors import SigninDeniedError
from axis.services.accounts.openid import OpenIDIdentity
from axis.services.accounts.os_account import get_os_account
from axis.services.accounts.passwords import (
    find_totp_step,
    generate_password,
    generate_totp_secret,
    hash_password,
    verify_password,
)
from axis.services.accounts.signin_log import record_signin_event
from axis.services.accounts.signin_policy import (
    DEFAULT_POLICY,
    count_failure,
    get_lockout_end,
    validate_new_password,
)
from axis.settings import ConsoleSettings
from axis.store import console
from axis.store.access_log import SigninEvent
from axis.store.administrators import close_console_requests, list_account_roles, save_account_roles
from axis.store.console import AccountRecord
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.review import get_acting_console_account, get_acting_scope, review_change
from axis.trust.access.sealing import decrypt_secret, encrypt_secret
from axis.trust.effects import RightChange
from axis.trust.roles import CONSOLE_PREFIX, AdminRole, list_console_roles

MAX_NAME_LENGTH: Final = 64
#: Counting a failure takes at least this long, so that its commit does not reveal the account.
_COUNTING_S: Final = 0.05
_SECRET_OWNER: Final = "console"  # noqa: S105


class ConsoleAccountKind(StrEnum):
    """The console account type, which determines the pages that a user can see."""

    OPERATOR = "operator"  #: sees everything and can run operator actions
    REGISTRAR = "registrar"  #: sees everything and can use the administration pages
    AUDITOR = "auditor"  #: everything, read-only
    VIEWER = "viewer"  #: the documents of one office


_DEFAULT_ROLES: Final = {
    ConsoleAccountKind.OPERATOR: AdminRole.OPERATOR,
    ConsoleAccountKind.REGISTRAR: AdminRole.REGISTRAR,
}
_ACTION_TEXTS: Final = {
    "add": localize("The account {} ({}) is created."),
    "reset": localize("The account {} ({}) gets a new password."),
    "remove": localize("The account {} ({}) is removed."),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class AccountCredentials:
    """Newly generated console credentials, which are shown to the user only once."""

    name: str
    password: str
    totp: str  #: secret for the authenticator app, Base32


def add_account(
    engine: sa.Engine,
    name: str,
    kind: ConsoleAccountKind,
    *,
    office: str | None,
    province: str | None = None,
    key: bytes | None,
    by: str,
    now: datetime,
    policy: ConsoleSettings = DEFAULT_POLICY,
) -> AccountCredentials | None:
    """Create a console account and return its initial credentials.

    Without a key to encrypt them, the account has no credentials and can sign in only through the
    OpenID provider. A viewer sees the documents of the office with the code ``office``. Any
    other account can be limited to the province with the code ``province``. If roles are in use, an
    operator or registrar account also gets the role of that name, for the console only.

    Raises:
        OfficeUnknownError: no office has this code now.
        AxisError: ``signin.not-a-province``: the office is not a province.
        AxisError: ``signin.account-taken``: there is an account of this name.
    """
    if not name.isprintable() or not 0 < len(name) <= MAX_NAME_LENGTH or name != name.strip():
        raise AxisError("signin.bad-name", limit=MAX_NAME_LENGTH)
    with transaction(engine) as connection:
        office_id = None
        if office is not None:
            office_id = load_latest_directory(connection).require_office(office, now).office_id
        elif province is not None:
            office_id = require_province(load_latest_directory(connection), province, now).office_id
        all_roles, role = list_account_roles(connection), _DEFAULT_ROLES.get(kind)
        known = console.find_account(connection, name)
        # A province must not take over the name, and with it the roles, of a role holder.
        has_roles = get_acting_scope() is not None and list_console_roles(all_roles, name) - {role}
        if has_roles or name.startswith(CONSOLE_PREFIX) or (known and known.removed_at is None):
            raise AxisError("signin.account-taken", name=name)
        if get_acting_scope() is not None and name in all_roles:
            raise AxisError("signin.account-taken", name=name)
        roles = list_console_roles(all_roles, name) | ({role} if role and all_roles else set())
        _review(connection, "add", name, kind, office_id, roles)
        account = create_openid_account(connection, name, kind, office_id=office_id, by=by, now=now)
        credentials = (
            None if key is None else _renew_credentials(connection, account, key, policy, now)
        )
        console.update_account(connection, name, issuers=_list_issuers(connection, by))
        if roles:
            own = roles.difference(all_roles.get(name, ()))
            save_account_roles(connection, f"{CONSOLE_PREFIX}{name}", own, by=by, now=now)
    return credentials


def create_openid_account(
    connection: sa.Connection,
    name: str,
    kind: ConsoleAccountKind,
    *,
    office_id: str | None,
    by: str,
    now: datetime,
) -> AccountRecord:
    """Create and return a console account that can sign in only through OpenID.

    Raises:
        AxisError: ``signin.account-taken``: an account with this name exists.
    """
    before = console.find_account(connection, name)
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
        console.insert_account(connection, account)
        return account
    if not console.replace_removed_account(connection, account):
        raise AxisError("signin.account-taken", name=name)
    console.delete_account_sessions(
        connection, name
    )  # a session may have started during the removal
    return account


def list_accounts(engine: sa.Engine) -> Sequence[AccountRecord]:
    """Return the active console accounts, ordered by name."""
    with transaction(engine) as connection:
        return console.select_accounts(connection)


def reset_account(
    engine: sa.Engine,
    name: str,
    *,
    key: bytes,
    by: str | None = None,
    address: str = "",
    policy: ConsoleSettings = DEFAULT_POLICY,
) -> AccountCredentials:
    """Give an account a new password and authenticator secret, and end its sessions and lockout.

    The access log records ``by`` with their network ``address``, which a command does not have.

    Raises:
        AxisError: ``signin.account-unknown``: no account has this name.
    """
    with transaction(engine) as connection:
        account = _require_account(connection, name)
        roles = list_console_roles(list_account_roles(connection), name)
        _review(connection, "reset", name, account.kind, account.office_id, roles)
        by, now = by or get_os_account(), datetime.now(UTC)
        issuers = _list_issuers(connection, by)
        if get_acting_console_account() == name:  # its former issuers may be the ones who act
            issuers = issuers[1:]
        credentials = _renew_credentials(connection, account, key, policy, now)
        console.update_account(connection, name, issuers=issuers)
        if get_acting_console_account() != name:  # its former holder may have made them
            close_console_requests(connection, name, now)
        console.delete_account_sessions(connection, name)
        event = SigninEvent.CREDENTIALS_RESET
        record_signin_event(connection, event, name, address, f"by={by}", now=now)
    return credentials


def close_account(engine: sa.Engine, name: str, *, by: str, now: datetime) -> None:
    """Deactivate a console account and delete its credentials and sessions.

    The account record is kept.

    Raises:
        AxisError: ``signin.account-unknown``: no account has this name.
        AxisError: ``admin.last``: nobody could grant roles afterwards.
    """
    with transaction(engine) as connection, require_remaining_administrator(connection, name):
        account = _require_account(connection, name)
        _review(connection, "remove", name, account.kind, account.office_id, set())
        close_console_requests(connection, name, now)
        without = {"password": None, "totp": None}
        if not console.update_account(connection, name, removed_at=now, removed_by=by, **without):
            raise AxisError("signin.account-unknown", name=name)
        console.delete_account_sessions(connection, name)


def resolve_openid_account(engine: sa.Engine, person: OpenIDIdentity) -> AccountRecord:
    """Return the console account of a user whom the OpenID provider has authenticated.

    The first sign-in binds the account to this user, because some providers let users change the
    name by which the account is found.

    Raises:
        AxisError: ``signin.openid-stranger``: the user has no OpenID account here, or the account
            is bound to another user.
        DatabaseUnavailableError: this cannot be checked now.
    """
    with transaction(engine) as connection:
        account = _require_account(connection, person.name, "signin.openid-stranger")
        if not console.bind_openid_identity(
            connection, person.name, issuer=person.issuer, subject=person.subject
        ):
            raise AxisError("signin.openid-stranger", name=person.name)
    return account


def authenticate_with_password(
    engine: sa.Engine,
    name: str,
    password: str,
    code: str,
    *,
    key: Callable[[], bytes],
    now: datetime,
    address: str = "",
    policy: ConsoleSettings = DEFAULT_POLICY,
) -> AccountRecord:
    """Verify a user's password and one-time code, and return the account.

    Each one-time code can be used only once.

    Raises:
        SigninDeniedError: name, password or code is wrong, or the account is locked.
        DatabaseUnavailableError: this cannot be checked now.
    """
    with transaction(engine) as connection:
        account = console.find_account(connection, name)
    password_hash = account.password if account is not None and account.removed_at is None else None
    # Check a password even if there is no account: the response time must not reveal names.
    is_correct = verify_password(password_hash, password)
    if account is not None and account.totp is not None and is_correct:
        secret = decrypt_secret(
            key(), account.totp, secret_id=account.name, system_id=_SECRET_OWNER
        ).decode()
        step = find_totp_step(secret, "".join(code.split()), now)
        if step is not None:
            with transaction(engine) as connection:
                is_open = _find_unlocked_account(connection, name, now) is not None
                if is_open and console.mark_totp_step_used(connection, account, step):
                    console.update_account(connection, name, failures=0, locked_until=None)
                    return account
    _count_failed_attempt(engine, policy, name, address, now)
    raise SigninDeniedError


def _find_unlocked_account(
    connection: sa.Connection, name: str, now: datetime
) -> AccountRecord | None:
    """Return an account that has a password and no lockout, and hold its row until the commit.

    Every attempt calls this after hashing, so concurrent attempts are decided one at a time.
    """
    account = console.find_account(connection, name, for_update=True)
    return account if account and account.password and not get_lockout_end(account, now) else None


def _count_failed_attempt(
    engine: sa.Engine, policy: ConsoleSettings, name: str, address: str, now: datetime
) -> None:
    """Count a failed attempt towards the account's lockout."""
    if policy.lockout_failures:
        deadline = time.monotonic() + _COUNTING_S
        with transaction(engine) as connection:
            if account := _find_unlocked_account(connection, name, now):
                failures, until = count_failure(policy, account, now)
                console.update_account(
                    connection, name, failures=failures, failed_at=now, locked_until=until
                )
                if until is not None:
                    end = until.astimezone(VIETNAM_TIMEZONE).isoformat(timespec="seconds")
                    event = SigninEvent.ACCOUNT_LOCKED
                    record_signin_event(connection, event, name, address, f"until={end}", now=now)
        time.sleep(max(0, deadline - time.monotonic()))


def change_password(
    engine: sa.Engine,
    name: str,
    before: str,
    after: str,
    *,
    session: str = "",
    address: str = "",
    policy: ConsoleSettings = DEFAULT_POLICY,
) -> None:
    """Set a password chosen by the user, and end the account's other sessions.

    Args:
        engine: the database.
        name: the name of the account.
        before: the current password.
        after: the new password.
        session: the secret of the session that stays open.
        address: the client's network address, for the access log.
        policy: the settings for passwords and lockout.

    Raises:
        SigninDeniedError: the current password is wrong or outdated, or the account is locked.
        PasswordWeakError: the new password is too short, easy to guess, or the same as before.
    """
    with transaction(engine) as connection:
        password_hash = _require_account(connection, name).password
    is_correct, now = verify_password(password_hash, before), datetime.now(UTC)
    with transaction(engine) as connection:
        is_open = _find_unlocked_account(connection, name, now) is not None
    if not (is_correct and is_open):
        _count_failed_attempt(engine, policy, name, address, now)
        raise SigninDeniedError
    validate_new_password(policy, name, before, after)
    hashed = hash_password(after)
    with transaction(engine) as connection:
        if not console.update_account(
            connection,
            name,
            if_password=password_hash,
            password=hashed,
            must_change=False,
            password_set_at=now,
        ):
            raise SigninDeniedError
        console.delete_account_sessions(connection, name, but=hash_session_secret(session))
        record_signin_event(connection, SigninEvent.PASSWORD_CHANGED, name, address, now=now)


def hash_session_secret(secret: str) -> bytes:
    """Return the SHA-256 hash under which a session secret is stored."""
    return hashlib.sha256(secret.encode()).digest()


def _list_issuers(connection: sa.Connection, by: str) -> list[str]:
    acting = get_acting_console_account()
    return list_issuers(connection, f"{CONSOLE_PREFIX}{acting}" if acting else by)


def _review(
    connection: sa.Connection,
    action: str,
    name: str,
    kind: str,
    office_id: str | None,
    roles: set[AdminRole],
) -> None:
    """Submit a change of an account to the guard.

    Whoever issues an account's credentials can use its roles. A province's account may therefore do
    that only for roles that it has itself, or that come with the account's kind.
    """
    own = list_console_roles(list_account_roles(connection), get_acting_console_account() or "")
    usual = {AdminRole.READER, _DEFAULT_ROLES.get(ConsoleAccountKind(kind)), *own}
    details = ", ".join([str(kind), *sorted(roles - {kind})])
    # Otherwise, one administrator could shut out the other, and then choose the next approver.
    held = list_console_roles(list_account_roles(connection), name)
    implied = ("admin remove",) if action == "remove" and AdminRole.ADMINISTRATOR in held else ()
    right = RightChange(
        commands=(f"console account {action}", *implied),
        text=_ACTION_TEXTS[action].map(lambda text: text.format(name, details)),
        key=f"{name} {details}",
        office_ids=(office_id,) if office_id else (),
        is_national=office_id is None or not roles <= usual,
    )
    review_change(connection, right)


def _require_account(
    connection: sa.Connection, name: str, unknown: str = "signin.account-unknown"
) -> AccountRecord:
    found = console.find_account(connection, name)
    if found is None or found.removed_at is not None:
        raise AxisError(unknown, name=name)
    return found


def _renew_credentials(
    connection: sa.Connection,
    account: AccountRecord,
    key: bytes,
    policy: ConsoleSettings,
    now: datetime,
) -> AccountCredentials:
    credentials = AccountCredentials(
        name=account.name,
        password=generate_password(policy.password_min_length),
        totp=generate_totp_secret(),
    )
    sealed = encrypt_secret(
        key, credentials.totp.encode(), secret_id=account.name, system_id=_SECRET_OWNER
    )
    if not console.update_account(
        connection,
        account.name,
        password=hash_password(credentials.password),
        totp=sealed,
        totp_step=None,
        must_change=True,
        password_set_at=now,
        failures=0,
        locked_until=None,
    ):
        raise AxisError("signin.account-unknown", name=account.name)
    return credentials
