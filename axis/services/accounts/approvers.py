"""Decide which accounts count as different people, and ensure that an administrator remains."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime

import sqlalchemy as sa

from axis.errors import AxisError
from axis.privileges import has_login_shell
from axis.services.accounts import os_groups
from axis.services.accounts.os_account import has_os_account
from axis.store.administrators import (
    ApprovalRequest,
    list_account_roles,
    save_account_roles,
    select_grantees,
)
from axis.store.console import find_account, select_accounts
from axis.trust.roles import CONSOLE_PREFIX, AdminRole, has_role


def list_issuers(connection: sa.Connection, account: str) -> list[str]:
    """Return an account, and everyone who has issued its credentials or those of an issuer."""
    found = [account]
    for key in found:  # the list grows while it is iterated over
        is_console = key.startswith(CONSOLE_PREFIX)
        record = find_account(connection, key.removeprefix(CONSOLE_PREFIX)) if is_console else None
        if record is not None and record.issuers is not None:
            return list(dict.fromkeys([*found, *record.issuers]))
        if record is not None:  # earlier releases did not say what kind of account the creator was
            creator = record.created_by
            prefix = CONSOLE_PREFIX if find_account(connection, creator) else ""
            found += {creator, f"{prefix}{creator}"}.difference(found)
    return found


def is_related_approver(connection: sa.Connection, request: ApprovalRequest, approver: str) -> bool:
    """Return whether one person may hold the credentials of both the requester and the approver.

    A server administrator creates the accounts of many people, and is trusted not to keep them. So
    is a national administrator who creates the accounts of a province.
    """
    is_console = request.form is not None
    requester = f"{CONSOLE_PREFIX}{request.who}" if is_console else request.who
    theirs = list_issuers(connection, approver)
    shared = set(theirs).intersection(list_issuers(connection, requester))
    if all(_is_provincial(connection, key) for key in (requester, approver)):
        shared = {key for key in shared if _is_provincial(connection, key)}
    is_issuer = any(key.removeprefix(CONSOLE_PREFIX) == request.who for key in theirs)
    return is_issuer or any(key.startswith(CONSOLE_PREFIX) for key in shared)


def _is_provincial(connection: sa.Connection, account: str) -> bool:
    """Return whether an account is, or was, a console account of a province."""
    name = account.removeprefix(CONSOLE_PREFIX)
    record = find_account(connection, name) if name != account else None
    return record is not None and record.office_id is not None


def is_needed_nominee(connection: sa.Connection, request: ApprovalRequest, name: str) -> bool:
    """Return whether a request grants roles to an account, and no administrator could decide it."""
    nominee = str(request.arguments.get("account", "")).removeprefix(CONSOLE_PREFIX)
    if request.command not in ("admin add", "admin role") or nominee != name:
        return False
    others = list_national_administrators(connection)
    return all(is_related_approver(connection, request, key) for key in others)


def get_removed_name(request: ApprovalRequest) -> str | None:
    """Return the name of the person whose account a request would remove."""
    key = {"admin remove": "account", "console account remove": "name"}.get(request.command)
    return key and str(request.arguments.get(key, "")).removeprefix(CONSOLE_PREFIX)


def is_removal_without_approver(connection: sa.Connection, request: ApprovalRequest) -> bool:
    """Return whether a request removes a person, and no third administrator could decide it.

    Root may then decide it. That gives root nothing new, because root can assume any name.
    """
    name = get_removed_name(request) or ""
    appointed = select_grantees(connection, name)  # the person must not choose the only approver
    return request.command == "admin remove" and all(
        key.removeprefix(CONSOLE_PREFIX) == name or is_related_approver(connection, request, key)
        for key in list_national_administrators(connection)
        if key not in appointed
    )


def list_server_administrators(connection: sa.Connection) -> set[str]:
    """Return the administrators who can run commands on the server."""
    roles = list_account_roles(connection)
    names = {key for key in roles if AdminRole.ADMINISTRATOR in roles[key]}
    names = {key for key in names if not key.startswith(CONSOLE_PREFIX)}
    known = set(filter(has_os_account, names))
    # A container knows none of the accounts of its host.
    if not _is_packaged() and all(map(os_groups.is_machine_account, known)):
        return known | {name for name in names if not find_account(connection, name)}
    return set(filter(can_act_on_server, known))


def has_server_administrator(connection: sa.Connection) -> bool:
    """Return whether this machine is known to have an administrator who can run commands."""
    return any(map(has_os_account, list_server_administrators(connection)))


def can_act_on_server(name: str) -> bool:
    """Return whether a person can run ``axis`` with the operating system account of a name."""
    entry = os_groups.find_os_account(name)
    if entry and name != "root" and not has_login_shell(entry):
        return False
    groups = {os_groups.ADMIN_GROUP, "root", *os_groups.SUDO_GROUPS}
    is_permitted = not _is_packaged() or groups & os_groups.list_os_groups(name).keys()
    return has_os_account(name) and bool(is_permitted)


def _is_packaged() -> bool:
    """Return whether commands run as the service, on behalf of the administrators' group."""
    service = os_groups.find_os_account(os_groups.SERVICE_ACCOUNT)
    return bool(service and service.pw_uid == os.getuid() and os_groups.has_admin_group())


def require_other_administrator(connection: sa.Connection, name: str) -> None:
    """Raise ``admin.last`` if a person is the last administrator, or the last one on the server."""
    keys = list_server_administrators(connection) or set(list_national_administrators(connection))
    if keys and keys <= {name, f"{CONSOLE_PREFIX}{name}"}:
        raise AxisError("admin.last", account=name)


def list_national_administrators(connection: sa.Connection) -> list[str]:
    """Return the accounts with which somebody can grant roles, on the server or in the console."""
    roles = list_account_roles(connection)
    in_console = [
        f"{CONSOLE_PREFIX}{record.name}"
        for record in select_accounts(connection)
        if record.office_id is None and record.kind == "registrar"
        if record.password is None or record.totp is not None  # a restore may have disabled it
    ]
    accounts = (*filter(has_os_account, roles), *in_console)
    return [key for key in accounts if roles and has_role(roles, key, AdminRole.ADMINISTRATOR)]


def appoint_root_if_needed(connection: sa.Connection, *, by: str, now: datetime) -> list[str]:
    """Make root an administrator if the server has none, and return the appointed accounts.

    Root controls the database anyway. Without any role, every account could run every command.
    """
    roles, role = list_account_roles(connection), AdminRole.ADMINISTRATOR
    names = [key for key in roles if role in roles[key] and not key.startswith(CONSOLE_PREFIX)]
    if any(has_os_account(name) or not find_account(connection, name) for name in names):
        return []
    save_account_roles(connection, "root", {*roles.get("root", ()), role}, by=by, now=now)
    return ["root"]


@contextmanager
def require_remaining_administrator(connection: sa.Connection, name: str) -> Iterator[None]:
    """Raise ``admin.last`` if a block changes an account so that no administrator remains.

    One must remain on the server, because a console account can lose its second factor.
    """
    from axis.store.directory_changes import lock_directory  # slow to import for a role check

    lock_directory(connection)  # two administrators must not remove each other at the same time
    lists = (list_server_administrators, list_national_administrators)
    remaining = next(filter(lambda each: each(connection), lists), lists[0])
    before = set(remaining(connection))
    yield
    # A name that was not counted before, and that this machine lacks, may be a typing mistake.
    if before and not any(key in before or has_os_account(key) for key in remaining(connection)):
        raise AxisError("admin.last", account=name)
