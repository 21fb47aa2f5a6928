"""Authorise admin commands and record them as admin actions.

A command is recorded before it changes anything. A command that failed half-way is therefore on
record, and a command without a record did not run. A two-person command is requested once, approved
by another user, and then run again unchanged. An approval is valid for one run within a day.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID, uuid4

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import EntrySealer, LedgerEntry, StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.store.administrators import (
    AdminAction,
    ApprovalRequest,
    insert_admin_action,
    insert_approval_request,
    list_account_roles,
    list_pending_approvals,
    list_unused_approvals,
    lock_approval_request,
    mark_approval_used,
    save_account_roles,
    save_approval_decision,
    select_admin_actions,
)
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries, list_package_entries
from axis.trust.roles import AdminRole, has_role

#: An unanswered request or an unused approval expires after this time.
APPROVAL_LIFETIME: Final = timedelta(days=1)
#: Commands whose secrets earlier versions recorded; migration 0023 removed them.
_REDACTED_COMMANDS: Final = frozenset(
    {
        "cert register",
        "system secret new",
        "system webhook set",
        "admin approve",
        "admin refuse",
    }
)
_BATCH_SIZE: Final = 500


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

    @property
    def digest(self) -> bytes:
        """The SHA-256 hash that ties an approval to this exact command.

        It covers the account, the command name, the arguments and any secrets.
        """
        fields = [self.who, self.command, dict(self.arguments)]
        if self.secrets:
            fields.append(self.secrets.hex())
        return hashlib.sha256(encode_canonical(fields)).digest()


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
    if not has_role(list_account_roles(connection), order.who, order.role):
        raise AxisError(
            "admin.not-permitted", account=order.who, command=order.command, role=order.role.value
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
        require_role(connection, order)
        request = _consume_approval(connection, order, now) if two_persons else None
        if not two_persons or (request and request.approved):
            return _record_admin_action(connection, sealer, order, request, now)
        if request is None:
            request = _request_approval(connection, order, now)
    raise AxisError("admin.approval-needed", command=order.command, request=str(request.id))


def decide_approval_request(
    engine: sa.Engine,
    sealer: EntrySealer,
    request_id: UUID,
    *,
    approved: bool,
    who: str,
    why: str | None,
    now: datetime,
) -> ApprovalRequest:
    """Approve or reject another administrator's request and return the request.

    Raises:
        AxisError: ``admin.request-unknown``: no such request is open.
        AxisError: ``admin.own-request``: the approver made the request.
        AxisError: ``admin.not-permitted``: the approver does not have the command's role.
    """
    with transaction(engine) as connection:
        pending = list_pending_approvals(connection, since=now - APPROVAL_LIFETIME)
        request = next((request for request in pending if request.id == request_id), None)
        if request is None:
            raise AxisError("admin.request-unknown", request=str(request_id))
        if request.who == who:
            raise AxisError(
                "admin.own-request", account=who, request=str(request_id), role=request.role.value
            )
        command = "admin approve" if approved else "admin refuse"
        arguments = {"request": str(request_id), "digest": request.digest.hex()}
        invocation = AdminCommand(
            who=who, role=request.role, command=command, arguments=arguments, why=why
        )
        require_role(connection, invocation)
        save_approval_decision(connection, request_id, approved=approved, by=who, now=now)
        _record_admin_action(connection, sealer, invocation, None, now)
    return request


def list_admin_actions(
    engine: sa.Engine, *, who: str | None, command: str | None, since: datetime | None, limit: int
) -> Sequence[AdminAction]:
    """Return the recorded admin actions, newest first.

    A ``command`` of one word, such as ``cert``, selects all commands of that group.
    """
    with transaction(engine) as connection:
        return select_admin_actions(connection, who=who, command=command, since=since, limit=limit)


def list_approval_requests(engine: sa.Engine, now: datetime) -> Sequence[ApprovalRequest]:
    """Return the pending approval requests, oldest first."""
    with transaction(engine) as connection:
        return list_pending_approvals(connection, since=now - APPROVAL_LIFETIME)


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
    account that is left without roles is removed.

    Raises:
        AxisError: ``admin.unknown``: the account to remove has no roles.
        AxisError: ``admin.first``: the first account must be an administrator.
        AxisError: ``admin.last``: no administrator would be left.
    """
    with transaction(engine) as connection:
        if keep:
            roles = {*roles, *list_account_roles(connection).get(account, ())}
        replace_roles(connection, account, roles, by=by, now=now)
    return roles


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
    if not roles and account not in before:
        raise AxisError("admin.unknown", account=account)
    after = {**before, account: roles}
    if not any(AdminRole.ADMINISTRATOR in have for have in after.values()):
        raise AxisError("admin.last" if before else "admin.first", account=account)


def _consume_approval(
    connection: sa.Connection, invocation: AdminCommand, now: datetime
) -> ApprovalRequest | None:
    request = lock_approval_request(connection, invocation.digest, since=now - APPROVAL_LIFETIME)
    if request is not None and request.approved:
        mark_approval_used(connection, request.id, now=now)
    return request


def _request_approval(
    connection: sa.Connection, invocation: AdminCommand, now: datetime
) -> ApprovalRequest:
    request = ApprovalRequest(
        id=uuid4(),
        at=now,
        who=invocation.who,
        role=invocation.role,
        command=invocation.command,
        arguments=invocation.arguments,
        digest=invocation.digest,
        why=invocation.why,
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
        arguments=invocation.arguments,
        why=invocation.why,
        approved_by=request.answered_by if request else None,
    )
    insert_admin_action(connection, action)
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
        recorded = select_admin_actions(connection, limit=None)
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
    if action.command in _REDACTED_COMMANDS and _has_redacted_secret(action.arguments):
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
