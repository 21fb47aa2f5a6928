"""End all access of a person who leaves, and refuse that person's commands afterwards."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final
from unicodedata import normalize
from urllib.parse import quote
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.bilingual import localize
from axis.errors import AxisError
from axis.services.accounts.admin_actions import (
    APPROVAL_LIFETIME,
    AdminCommand,
    begin_approved_action,
    describe_role_change,
    note_failure,
)
from axis.services.accounts.approvers import require_other_administrator
from axis.services.accounts.os_groups import ADMIN_GROUP, is_machine_account, list_os_groups
from axis.services.installation.resources import use_database
from axis.settings import Settings
from axis.store import administrators, console
from axis.store.access_log import AccessLogEntry, SigninEvent, insert_access_log_entries
from axis.store.engine import open_read_only_engine, transaction
from axis.store.review import get_acting_scope, review_change
from axis.trust.actions import list_actions
from axis.trust.roles import CONSOLE_PREFIX, AdminRole, list_console_roles

if TYPE_CHECKING:
    from axis.ledger.entry import EntrySealer
    from axis.trust.effects import RightChange

#: A folder in the home with an empty file for each departure, for use while the database is down.
DEPARTED_FOLDER: Final = "departed"
_GRANTS: Final = list_actions(lambda action: action.grants_access)


@dataclass(frozen=True, slots=True, kw_only=True)
class Departure:
    """The access that a person loses by leaving."""

    name: str
    roles: Sequence[AdminRole]
    console_account: console.AccountRecord | None
    ends_commands: bool  #: the operating system account of this name is refused from now on
    requests: Sequence[UUID]  #: the open requests that the person made, approved or would gain from


def end_access(
    engine: sa.Engine,
    settings: Settings,
    account: str,
    *,
    by: str,
    now: datetime,
    dry_run: bool = False,
) -> Departure:
    """End a person's roles, commands, console account, sessions and open requests at once.

    The operation is idempotent, and keeps all records of the person's actions.

    Raises:
        AxisError: ``admin.unknown``: nobody has had access under this name.
        AxisError: ``admin.last``: nobody could grant roles afterwards.
    """
    from axis.store.directory_changes import lock_directory  # slow to import for every command

    with transaction(engine) as connection:
        lock_directory(connection)  # two administrators must not remove each other at the same time
        departure = _plan_departure(connection, settings, account, by, now)
        name = departure.name
        if dry_run or not (rights := list(_describe_departure(departure))):
            return departure
        review_change(connection, *rights)
        for key in (name, f"{CONSOLE_PREFIX}{name}"):
            administrators.save_account_roles(connection, key, (), by=by, now=now)
        without = {"password": None, "totp": None}
        console.update_account(connection, name, removed_at=now, removed_by=by, **without)
        console.delete_account_sessions(connection, name)
        for request_id in departure.requests:
            administrators.mark_approval_used(connection, request_id, now=now)
        if departure.ends_commands:
            administrators.save_departure(connection, name, by=by, now=now)
    _check_departure(engine, settings, name)  # after a crash, the person's next command does this
    return departure


def end_approved_access(
    engine: sa.Engine,
    settings: Settings,
    sealer: EntrySealer,
    request: administrators.ApprovalRequest,
    *,
    now: datetime,
) -> Departure:
    """Carry out a departure that was requested in the console, with the requester's rights.

    Raises:
        AxisError: ``admin.request-lapsed``: its effect is no longer the approved one.
    """
    from axis.directory.scope import build_province_scope  # slow to import for every command
    from axis.services.accounts.guard import EffectGuard
    from axis.store.directory import load_latest_directory

    fields = {key: getattr(request, key) for key in ("who", "role", "command", "arguments", "why")}
    command = AdminCommand(**fields, is_console=True)
    guard = EffectGuard(console_account=request.who, command=command, now=now)
    with transaction(engine) as connection:
        requester = console.find_account(connection, request.who)
        if requester is None or requester.removed_at or requester.created_at > request.at:
            raise AxisError("admin.request-lapsed")
        if province := requester.office_id:
            guard.scope = build_province_scope(load_latest_directory(connection), province, now)
    account = request.arguments["account"]
    apply = partial(end_access, engine, settings, account, by=request.who, now=now)
    digest = effect.digest if (effect := guard.rehearse(apply)) else b""
    with note_failure(engine):
        begin_approved_action(engine, sealer, replace(command, effect=digest), now=now)
        with guard.expect(digest):
            return apply()


def find_stored_name(connection: sa.Connection, account: str) -> str:
    """Return a person's name as it is stored, however a keyboard has composed its letters."""
    name = account.removeprefix(CONSOLE_PREFIX)
    spellings = (name, normalize("NFC", name), normalize("NFD", name))
    return next((each for each in spellings if console.find_account(connection, each)), name)


def _plan_departure(
    connection: sa.Connection, settings: Settings, account: str, by: str, now: datetime
) -> Departure:
    name = find_stored_name(connection, account)
    is_person = not account.startswith(CONSOLE_PREFIX)
    roles = administrators.list_account_roles(connection)
    record = console.find_account(connection, name)
    has_departed = administrators.has_departed(connection, name)
    has_held_roles = administrators.has_held_roles(connection, (name, f"{CONSOLE_PREFIX}{name}"))
    is_listed = name in settings.audit.people or ADMIN_GROUP in list_os_groups(name)
    if not (record or has_departed or has_held_roles or is_listed):
        raise AxisError("admin.unknown", account=name)
    if not roles and name == by:
        raise AxisError("admin.last", account=name)
    require_other_administrator(connection, name)
    # A province chooses the names of its accounts, and must not lock out a namesake on the server.
    is_on_server = name in roles or (is_person and get_acting_scope() is None)
    since = now - APPROVAL_LIFETIME
    administrators.list_pending_approvals(connection, since=since, lock=True)  # awaits decisions
    unused = administrators.list_unused_approvals(connection, since=since)
    return Departure(
        name=name,
        roles=sorted(list_console_roles(roles, name)),
        console_account=record if record and record.removed_at is None else None,
        ends_commands=is_on_server and not has_departed and not is_machine_account(name),
        requests=[request.id for request in unused if _depends_on_person(request, name)],
    )


def _depends_on_person(request: administrators.ApprovalRequest, name: str) -> bool:
    if request.approved is False or request.carried_out_at is not None:
        return False
    target = str(request.arguments.get("account") or request.arguments.get("name"))
    if (
        request.command in (*_GRANTS, "admin remove")
        and target.removeprefix(CONSOLE_PREFIX) == name
    ):
        return request.command in _GRANTS  # the removal itself uses up its approval
    return name in (request.who, request.answered_by)


def _describe_departure(departure: Departure) -> Iterator[RightChange]:
    """Yield the effect. Its keys omit what the person could change to void an approval."""
    from axis.trust.effects import RightChange  # slow to import for every command

    name, record = departure.name, departure.console_account
    office_ids = (record.office_id,) if record and record.office_id else ()
    is_national = not office_ids or departure.ends_commands or is_machine_account(name)
    for right in describe_role_change(name, set(departure.roles), set()):
        yield replace(right, key=name, office_ids=office_ids, is_national=is_national)
    if record or departure.ends_commands or (departure.requests and not departure.roles):
        yield RightChange(
            commands=("admin remove", "console account remove") if record else ("admin remove",),
            text=localize("{name} loses all access.", name=name),
            key=f"{name} {record and record.created_at.timestamp()}",
            office_ids=office_ids,
            is_national=is_national,
        )


def refuse_departed_account(
    settings: Settings, name: str, open_current: Callable[[Settings], sa.Engine], command: str = ""
) -> None:
    """Record and raise ``admin.departed`` if the access of an operating system account has ended.

    ``open_current`` applies lost revocations, so that a rollback is not taken for a return.
    """
    if os.access(_get_marker(settings, name), os.F_OK):
        engine = open_current(settings)
    else:
        engine = open_read_only_engine(settings.database_url, answer_s=2)
    try:
        has_departed = _check_departure(engine, settings, name)
    finally:
        engine.dispose()
    if has_departed:
        event, now = SigninEvent.COMMAND_REFUSED, datetime.now(UTC)
        entry = AccessLogEntry(
            id=uuid4(), at=now, who=name, action=event.value, criteria=f"address= {command}"
        )
        with (
            suppress(AxisError, sa.exc.SQLAlchemyError),  # the command is refused in any case
            use_database(settings.database_url) as writable,
            transaction(writable) as connection,
        ):
            insert_access_log_entries(connection, [entry])
        raise AxisError("admin.departed", account=name)


def _get_marker(settings: Settings, name: str) -> Path:
    return settings.path(DEPARTED_FOLDER) / quote(name, safe="")


def _check_departure(engine: sa.Engine, settings: Settings, name: str) -> bool:
    """Return whether a person has left, and keep the answer for an outage of the database."""
    marker = _get_marker(settings, name)
    try:
        with engine.connect() as connection:
            has_departed = administrators.has_departed(connection, name)
    except (AxisError, sa.exc.SQLAlchemyError):  # everyone else must be able to repair the axis
        return os.access(marker, os.F_OK)
    with suppress(OSError):
        if has_departed:
            marker.parent.mkdir(exist_ok=True)
            marker.touch()
        else:
            marker.unlink()
    return has_departed
