"""Authorise admin commands and record them as admin actions.

A command is recorded before it changes anything. A command that failed half-way is therefore on
record, and a command without a record did not run. A two-person command is requested once and
approved by another user. An approval is valid for one run with the same effect within a day.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID, uuid4

import msgspec
import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.addresses import ADDRESS_NAMES, is_plain_address, redact_refused_address, redact_values
from axis.bilingual import localize
from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import EntrySealer, LedgerEntry, StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.services.accounts.action_objects import add_objects
from axis.services.accounts.approvers import (
    can_act_on_server,
    get_removed_name,
    has_server_administrator,
    is_needed_nominee,
    is_related_approver,
    is_removal_without_approver,
    require_remaining_administrator,
)
from axis.services.accounts.os_account import has_os_account
from axis.store.administrators import (
    AdminAction,
    ApprovalRequest,
    delete_request_inputs,
    has_departed,
    insert_admin_action,
    insert_approval_request,
    list_account_roles,
    list_pending_approvals,
    list_unused_approvals,
    lock_approval_request,
    mark_approval_used,
    mark_request_carried_out,
    save_account_roles,
    save_action_failure,
    save_approval_decision,
    select_admin_actions,
    select_recorded_commands,
)
from axis.store.console import find_account
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries, list_package_entries
from axis.store.review import get_acting_console_account, review_change
from axis.trust.actions import get_action
from axis.trust.roles import CONSOLE_PREFIX, AdminRole, has_role, list_console_roles

if TYPE_CHECKING:
    from axis.trust.effects import RightChange

#: An unanswered request or an unused approval expires after this time.
APPROVAL_LIFETIME: Final = timedelta(days=1)
_BATCH_SIZE: Final = 500
_RECORDED: Final[ContextVar[list[UUID]]] = ContextVar("recorded actions")


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminCommand:
    """An admin command with its arguments and the account that runs it."""

    who: str  #: operating system account
    role: AdminRole  #: the role that the command requires
    command: str  #: such as ``cert revoke``
    arguments: Mapping[str, Any]  #: JSON values without floats; for files their digests
    why: str | None = None
    #: keyed digest of the passwords, keys and addresses that ``arguments`` leave out
    secrets: bytes = b""
    effect: bytes = b""  #: digest of the effect, if the command has a planned one
    is_console: bool = False  #: ``who`` is a console account
    preview: Mapping[str, Any] | None = None  #: by language, what an approver is shown
    form: Mapping[str, Any] | None = None  #: the input with which an approval carries it out
    delivery_ids: Collection[UUID] = ()  #: what its filter selects, for the record alone

    def __post_init__(self) -> None:
        """Refuse credentials in an address, which could never be removed from the ledger."""
        for name, value in {**self.arguments, "why": self.why}.items():
            if name in ADDRESS_NAMES and not is_plain_address(str(value)):
                code = get_action(self.command).address_error
                raise AxisError(code, field=name, url=redact_refused_address(str(value)))
            if redact_values(value) != value:
                raise AxisError("admin.address-password", field=name)

    @property
    def account(self) -> str:
        """The account's name, with a prefix if it is a console account."""
        return f"{CONSOLE_PREFIX}{self.who}" if self.is_console else self.who

    @property
    def digest(self) -> bytes:
        """The SHA-256 hash that ties an approval to this exact command.

        It covers the account, the command name, the arguments, any secrets and the effect.
        """
        fields = [self.who, self.command, dict(self.arguments)]
        if self.secrets:
            fields.append(self.secrets.hex())
        if self.effect:
            fields.append({"effect": self.effect.hex()})
        return hashlib.sha256(encode_canonical(fields)).digest()


@contextmanager
def note_failure(engine: sa.Engine) -> Iterator[None]:
    """Mark the actions that a block records, if the block ends with an error."""
    token = _RECORDED.set(recorded := list[UUID]())
    try:
        yield
    except Exception as error:
        if recorded and getattr(error, "exit_code", 1) in (1, 2):  # any exit is an exception
            code = error.code if isinstance(error, AxisError) else "failed"
            with suppress(AxisError, DBAPIError), transaction(engine) as connection:
                save_action_failure(connection, recorded, code)
        raise
    finally:
        _RECORDED.reset(token)


def note_partial_result(engine: sa.Engine, changed: int, selected: int) -> None:
    """Within :func:`note_failure`, record that an action has changed only some deliveries."""
    if recorded := _RECORDED.get([]):
        with suppress(AxisError, DBAPIError), transaction(engine) as connection:
            save_action_failure(connection, recorded, f"{changed}/{selected}")
        recorded.clear()


def authorize_command(engine: sa.Engine, order: AdminCommand) -> None:
    """Check that an account has the role that a command requires.

    The command is not recorded.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        DatabaseUnavailableError: the role cannot be checked now.
    """
    with transaction(engine) as connection:
        require_role(connection, order)


def require_role(connection: sa.Connection, order: AdminCommand) -> None:
    """Check an account's role for a command, using the caller's transaction."""
    if has_role(list_account_roles(connection), order.account, order.role):
        return
    is_root_alone = order.account == "root" and not has_server_administrator(connection)
    if not (is_root_alone and _appoints_server_administrator(order)):
        raise AxisError(
            "admin.not-permitted",
            problem="admin.none-on-server" if is_root_alone else None,
            account=order.who,
            command=order.command,
            role=order.role.value,
        )


def is_way_back(engine: sa.Engine, order: AdminCommand) -> bool:
    """Return whether root appoints an administrator for a server that has lost its last one."""
    if order.account != "root" or not _appoints_server_administrator(order):
        return False
    with transaction(engine) as connection:
        return bool(list_account_roles(connection)) and not has_server_administrator(connection)


def _appoints_server_administrator(order: AdminCommand) -> bool:
    given = order.arguments
    return (
        order.command == "admin add"
        and bool(given.get("all_roles") or AdminRole.ADMINISTRATOR in given.get("roles", ()))
        and can_act_on_server(str(given.get("account")))
    )


def begin_admin_action(
    engine: sa.Engine, sealer: EntrySealer, order: AdminCommand, *, two_persons: bool, now: datetime
) -> AdminAction:
    """Authorise an admin command and record it in the database and the ledger.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        AxisError: ``admin.approval-needed``: a second person must approve first; the request is
            recorded.
        DatabaseUnavailableError: nothing was recorded, and the command must not run.
    """
    with transaction(engine) as connection:
        if action := record_if_approved(connection, sealer, order, two_persons, now):
            return action
        since = now - APPROVAL_LIFETIME
        request = lock_approval_request(connection, order.digest, since=since)
        if request is None or request.carried_out_at is not None:
            delete_request_inputs(connection, before=since)
            request = _request_approval(connection, order, now)
    raise AxisError("admin.approval-needed", command=order.command, request=str(request.id))


def record_if_approved(
    connection: sa.Connection,
    sealer: EntrySealer,
    order: AdminCommand,
    two_persons: bool,
    now: datetime,
) -> AdminAction | None:
    """Record a command and use up its approval, or return None if it lacks one.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
    """
    require_role(connection, order)
    if not two_persons:
        return _record_admin_action(connection, sealer, order, None, now)
    request = lock_approval_request(connection, order.digest, since=now - APPROVAL_LIFETIME)
    if request is None or not request.approved or request.carried_out_at is not None:
        return None
    mark_approval_used(connection, request.id, now=now)
    return _record_admin_action(connection, sealer, order, request, now)


def begin_approved_action(
    engine: sa.Engine, sealer: EntrySealer, order: AdminCommand, *, now: datetime
) -> None:
    """Record a command that its approver carries out for the requester.

    Raises:
        AxisError: ``admin.request-lapsed``: no request with this effect is approved and unused.
        AxisError: ``admin.not-permitted``: the requester no longer has the role.
    """
    with transaction(engine) as connection:
        require_role(connection, order)
        request = lock_approval_request(connection, order.digest, since=now - APPROVAL_LIFETIME)
        if request is None or not request.approved or request.carried_out_at is not None:
            raise AxisError("admin.request-lapsed")
        mark_request_carried_out(connection, request.id, now)
        _record_admin_action(connection, sealer, order, request, now)


def close_request(engine: sa.Engine, request_id: UUID, *, now: datetime) -> None:
    """End a request that has lapsed, or whose requester has seen that it was carried out."""
    with transaction(engine) as connection:
        mark_approval_used(connection, request_id, now=now)


def decide_approval_request(
    engine: sa.Engine,
    sealer: EntrySealer,
    request_id: UUID,
    *,
    approved: bool,
    who: str,
    why: str | None,
    now: datetime,
    is_console: bool = False,
) -> ApprovalRequest:
    """Approve or reject another administrator's request and return the request.

    Raises:
        AxisError: ``admin.request-unknown``: no such request is open.
        AxisError: ``admin.own-request``: the approver made the request.
        AxisError: ``admin.related-approver``: one person may have the credentials of both.
        AxisError: ``admin.not-permitted``: the approver does not have the command's role.
    """
    with transaction(engine) as connection:
        pending = list_pending_approvals(connection, since=now - APPROVAL_LIFETIME, lock=True)
        request = next((r for r in pending if r.id == request_id and r.used_at is None), None)
        if request is None:
            raise AxisError("admin.request-unknown", request=str(request_id))
        if request.who == who:
            raise AxisError(
                "admin.own-request", account=who, request=str(request_id), role=request.role.value
            )
        if not approved and get_removed_name(request) == who:
            raise AxisError("admin.own-removal", account=who)
        command = "admin approve" if approved else "admin refuse"
        arguments = {"request": str(request_id), "digest": request.digest.hex()}
        invocation = AdminCommand(
            who=who,
            role=request.role,
            command=command,
            arguments=arguments,
            why=why,
            is_console=is_console,
        )
        _require_approver_role(connection, request, invocation)
        if approved and is_related_approver(connection, request, invocation.account):
            raise AxisError("admin.related-approver", account=who, requester=request.who)
        save_approval_decision(connection, request_id, approved=approved, by=who, now=now)
        _record_admin_action(connection, sealer, invocation, None, now)
    return request


def authorize_approver(engine: sa.Engine, request: ApprovalRequest, order: AdminCommand) -> None:
    """Check that the account of ``order`` has the role that is needed to decide a request."""
    with transaction(engine) as connection:
        _require_approver_role(connection, request, order)


def _require_approver_role(
    connection: sa.Connection, request: ApprovalRequest, order: AdminCommand
) -> None:
    if is_needed_nominee(connection, request, order.who):
        return
    if has_departed(connection, order.account):
        raise AxisError("admin.departed", account=order.who)
    if order.account != "root" or not is_removal_without_approver(connection, request):
        require_role(connection, order)


def list_admin_actions(
    engine: sa.Engine,
    *,
    who: str | Collection[str] | None,
    command: str | Collection[str] | None,
    since: datetime | None,
    limit: int | None,
    until: datetime | None = None,
) -> Sequence[AdminAction]:
    """Return the recorded admin actions, newest first.

    A ``command`` of one word, such as ``cert``, selects all commands of that group.
    """
    with transaction(engine) as connection:
        return select_admin_actions(
            connection, who=who, command=command, since=since, until=until, limit=limit
        )


def list_recorded_commands(engine: sa.Engine) -> set[str]:
    """Return the commands that administrators have run."""
    with transaction(engine) as connection:
        return select_recorded_commands(connection)


def list_approval_requests(engine: sa.Engine, now: datetime) -> Sequence[ApprovalRequest]:
    """Return the pending approval requests, oldest first."""
    with transaction(engine) as connection:
        pending = list_pending_approvals(connection, since=now - APPROVAL_LIFETIME)
    return [request for request in pending if request.used_at is None]


def list_recent_approval_requests(engine: sa.Engine, now: datetime) -> Sequence[ApprovalRequest]:
    """Return the unexpired requests that have not been used, decided or not, oldest first."""
    with transaction(engine) as connection:
        return list_unused_approvals(connection, since=now - APPROVAL_LIFETIME)


def list_roles(engine: sa.Engine) -> Mapping[str, Collection[AdminRole]]:
    """Return the roles of each account.

    If no account has a role, every account may run every command.
    """
    with transaction(engine) as connection:
        return list_account_roles(connection)


def set_roles(
    engine: sa.Engine,
    account: str,
    roles: Collection[AdminRole],
    *,
    keep: bool = False,
    by: str,
    now: datetime,
) -> Collection[AdminRole]:
    """Set an account's roles and return the resulting roles.

    If ``keep`` is true, the roles are added to the existing ones instead of replacing them. An
    account that is left without roles is removed. New roles go to the console account of that name
    alone if it is limited to a province, was created in the console, or is changed there.

    Raises:
        AxisError: ``admin.unknown``: the account to remove has no roles.
        AxisError: ``admin.first``: the first account must be an administrator.
        AxisError: ``admin.last``: no national administrator would be left.
        AxisError: ``admin.ambiguous-name``: an operating system account has the name too.
    """
    with transaction(engine) as connection, require_remaining_administrator(connection, account):
        before = list_account_roles(connection)
        name = account.removeprefix(CONSOLE_PREFIX)
        console_key, old = f"{CONSOLE_PREFIX}{name}", list_console_roles(before, name)
        roles = {*roles, *(old if keep else ())}
        check_role_change(before, name, roles)
        on_server = set(before.get(name, ()))
        if name != account or _is_console_only(connection, name, has_server_roles=bool(on_server)):
            on_server &= roles
            is_on_server = name == account and get_acting_console_account() is None
            if is_on_server and roles - old and has_os_account(name):
                raise AxisError("admin.ambiguous-name", account=name)
        else:
            on_server = roles - set(before.get(console_key, ()))
        review_change(connection, *describe_role_change(name, old, roles))
        save_account_roles(connection, name, on_server, by=by, now=now)
        save_account_roles(connection, console_key, roles - on_server, by=by, now=now)
        if not any(_is_national(connection, key) for key in _list_administrators(connection)):
            raise AxisError("admin.last" if before else "admin.first", account=name)
    return roles


def _list_administrators(connection: sa.Connection) -> list[str]:
    roles = list_account_roles(connection)
    return [key for key in roles if AdminRole.ADMINISTRATOR in roles[key]]


def _is_national(connection: sa.Connection, account: str) -> bool:
    """Return whether an account is on the server, or in the console without a province."""
    if not account.startswith(CONSOLE_PREFIX):
        return True
    record = find_account(connection, account.removeprefix(CONSOLE_PREFIX))
    return record is not None and record.office_id is None and record.removed_at is None


def _is_console_only(connection: sa.Connection, name: str, *, has_server_roles: bool) -> bool:
    record = find_account(connection, name)
    if record is None or record.removed_at is not None:
        return False
    is_from_console = any(key.startswith(CONSOLE_PREFIX) for key in record.issuers or ())
    is_limited = record.office_id is not None or is_from_console
    return get_acting_console_account() is not None or (is_limited and not has_server_roles)


def describe_role_change(
    name: str, old: set[AdminRole], new: set[AdminRole]
) -> Iterator[RightChange]:
    """Yield the effect of replacing an account's roles."""
    from axis.trust.effects import RightChange  # slow to import for a role check

    for command, roles, text in (
        ("admin add", new - old, localize("{name} gets the roles: {roles}.")),
        ("admin remove", old - new, localize("{name} loses the roles: {roles}.")),
    ):
        if named := ", ".join(sorted(roles)):
            yield RightChange(
                commands=(command, "admin role"),
                text=text.format(name=name, roles=named),
                key=f"{name} {named}",
                is_national=True,
            )


def replace_roles(
    connection: sa.Connection, account: str, roles: Collection[AdminRole], *, by: str, now: datetime
) -> None:
    """Replace the roles of an account within a transaction.

    See :func:`set_roles` for the errors.
    """
    check_role_change(list_account_roles(connection), account, roles)
    save_account_roles(connection, account, roles, by=by, now=now)


def check_role_change(
    before: Mapping[str, Collection[AdminRole]], account: str, roles: Collection[AdminRole]
) -> None:
    """Check that an account's roles may be replaced. See :func:`set_roles` for the errors."""
    if not roles and not list_console_roles(before, account):
        raise AxisError("admin.unknown", account=account)
    after = {**before, f"{CONSOLE_PREFIX}{account}": (), account: roles}
    if not any(AdminRole.ADMINISTRATOR in have for have in after.values()):
        raise AxisError("admin.last" if before else "admin.first", account=account)


def _request_approval(
    connection: sa.Connection, invocation: AdminCommand, now: datetime
) -> ApprovalRequest:
    ids = invocation.delivery_ids
    request = ApprovalRequest(
        id=uuid4(),
        at=now,
        who=invocation.who,
        role=invocation.role,
        command=invocation.command,
        arguments=add_objects(connection, invocation.arguments, ids)
        if ids
        else invocation.arguments,
        digest=invocation.digest,
        why=invocation.why,
        preview=invocation.preview,
        form=(invocation.form or {}) if invocation.is_console else None,
    )
    insert_approval_request(connection, request)
    return request


def record_system_action(
    connection: sa.Connection, sealer: EntrySealer, order: AdminCommand, *, now: datetime
) -> AdminAction:
    """Record a change that a registered system made to its own configuration.

    The system's credential authorises the change. No operating system account is involved.
    """
    return _record_admin_action(connection, sealer, order, None, now)


def _record_admin_action(
    connection: sa.Connection,
    sealer: EntrySealer,
    invocation: AdminCommand,
    request: ApprovalRequest | None,
    now: datetime,
) -> AdminAction:
    action = AdminAction(
        id=uuid4(),
        at=now,
        who=invocation.who,
        role=invocation.role,
        command=invocation.command,
        arguments=add_objects(connection, invocation.arguments, invocation.delivery_ids),
        why=invocation.why,
        approved_by=request.answered_by if request else None,
        is_console=invocation.is_console,
    )
    insert_admin_action(connection, action)
    _RECORDED.get([]).append(action.id)
    append_ledger_entries(connection, [sealer.seal(build_admin_action_entry(action))])
    return action


def build_admin_action_entry(act: AdminAction) -> LedgerEntry:
    """Build the ledger entry for an admin action.

    Private values appear in the entry only as commitments.
    """
    fields = [
        str(act.id),
        act.at.isoformat(timespec="microseconds"),
        act.who,
        act.role.value,
        act.command,
        dict(act.arguments),
        act.why or "",
        act.approved_by or "",
    ]
    return LedgerEntry(
        event=LedgerEvent.ADMINISTRATIVE_ACT,
        at=act.at,
        package_id=act.id,
        body_sha256=hashlib.sha256(encode_canonical(fields)).digest(),
        facts={"command": act.command, "role": act.role.value},
        who=act.who,
        why=act.why,
    )


def find_tampered_admin_actions(engine: sa.Engine) -> Iterator[tuple[str, UUID]]:
    """Yield (problem code, id) for each admin action that does not match the ledger.

    An earlier version recorded secrets with a few commands, and those secrets have since been
    removed. For these commands, everything except the arguments is compared.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        recorded = select_admin_actions(connection, limit=None, as_stored=True)
    for start in range(0, len(recorded), _BATCH_SIZE):
        chunk = recorded[start : start + _BATCH_SIZE]
        with transaction(engine) as connection:
            entries = {
                entry.package_id: entry
                for entry in list_package_entries(connection, [action.id for action in chunk])
            }
        for action in chunk:
            entry = entries.get(action.id)
            if entry is None:
                yield "act-without-evidence", action.id
            elif not _matches_ledger_entry(action, entry):
                yield "act-changed", action.id


def _matches_ledger_entry(action: AdminAction, entry: StoredLedgerEntry) -> bool:
    expected, opened = (
        build_admin_action_entry(action),
        msgspec.json.decode(entry.opening, type=dict[str, str]),
    )
    if get_action(action.command).was_redacted and _has_redacted_secret(action.arguments):
        facts = parse_leaf(entry.leaf).facts
        return (facts, opened.get("who"), opened.get("why")) == (
            expected.facts,
            expected.who,
            expected.why,
        )
    return (
        expected.body_sha256 is not None
        and opened.get("body") == f"sha256:{expected.body_sha256.hex()}"
    )


def _has_redacted_secret(arguments: object) -> bool:
    """Return whether the arguments contain the marker ``{"removed": true}`` at any depth."""
    if not isinstance(arguments, Mapping):
        return False
    return arguments.get("removed") is True or any(map(_has_redacted_secret, arguments.values()))
