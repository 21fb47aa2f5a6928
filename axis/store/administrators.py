"""Store administrator roles, admin and operator actions, and approval requests."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.addresses import redact_values
from axis.store.records import select_record, upsert_record
from axis.store.tables.administrators import ADMIN_ACT, ADMIN_REQUEST, ADMINISTRATOR
from axis.store.tables.delivery_tracking import OPERATOR_ACT
from axis.trust.roles import AdminRole

_ACTIONS = sa.select(*(column for column in ADMIN_ACT.c if column.name != "is_logged"))
#: Starts the name of the installation record that says when a person has left.
DEPARTURE_PREFIX: Final = "departure "


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminAction:
    """A record of a command that an administrator ran."""

    id: UUID
    at: datetime
    who: str
    role: AdminRole
    command: str
    arguments: Mapping[str, Any]  #: JSON values; files and folders are replaced by their digests
    why: str | None
    approved_by: str | None = None
    is_console: bool | None = None  #: whether ``who`` is a console account; None if unknown
    failure: str | None = None  #: the code of the error that ended it


@dataclass(frozen=True, slots=True, kw_only=True)
class ApprovalRequest:
    """A request for a second administrator to approve a command.

    It includes the decision once one has been made.
    """

    id: UUID
    at: datetime
    who: str
    role: AdminRole
    command: str
    arguments: Mapping[str, Any]
    digest: bytes  #: SHA-256 that identifies the command, its arguments and the requester
    why: str | None
    answered_at: datetime | None = None
    answered_by: str | None = None
    approved: bool | None = None
    used_at: datetime | None = None
    preview: Mapping[str, Any] | None = None  #: by language, what the approver is shown
    #: for a request from the console, its account and the input that the approval carries out
    form: Mapping[str, Any] | None = None
    carried_out_at: datetime | None = None  #: when the approval has carried it out


def list_account_roles(connection: sa.Connection) -> Mapping[str, Collection[AdminRole]]:
    """Return the roles of every account that has at least one role."""
    query = sa.select(ADMINISTRATOR.c.account, ADMINISTRATOR.c.role).where(
        ADMINISTRATOR.c.taken_at.is_(None)
    )
    found: dict[str, set[AdminRole]] = {}
    for account, role in connection.execute(query):
        found.setdefault(account, set()).add(AdminRole(role))
    return found


def save_account_roles(
    connection: sa.Connection, account: str, roles: Collection[AdminRole], *, by: str, now: datetime
) -> None:
    """Replace the roles of an account with the given roles."""
    c = ADMINISTRATOR.c
    current = list_account_roles(connection).get(account, set())
    for role in sorted(set(current) - set(roles)):
        connection.execute(
            sa.update(ADMINISTRATOR)
            .where(c.account == account, c.role == role.value, c.taken_at.is_(None))
            .values(taken_at=now, taken_by=by)
        )
    for role in sorted(set(roles) - set(current)):
        row = {"account": account, "role": role.value, "given_at": now, "given_by": by}
        connection.execute(sa.insert(ADMINISTRATOR).values(row))


def has_held_roles(connection: sa.Connection, accounts: Collection[str]) -> bool:
    """Return whether one of some accounts has ever had a role."""
    query = sa.select(ADMINISTRATOR.c.role).where(ADMINISTRATOR.c.account.in_(accounts))
    return connection.scalar(query.limit(1)) is not None


def select_grantees(connection: sa.Connection, by: str) -> set[str]:
    """Return the accounts that still hold a role which a person has granted."""
    c = ADMINISTRATOR.c
    return {*connection.scalars(sa.select(c.account).where(c.given_by == by, c.taken_at.is_(None)))}


def save_departure(connection: sa.Connection, name: str, *, by: str, now: datetime) -> None:
    """Record that the access of an operating system account has ended."""
    upsert_record(connection, _name_departure(name), {"at": now.isoformat(), "by": by})


def has_departed(connection: sa.Connection, name: str) -> bool:
    """Return whether an operating system account's access has ended, and it has no new role."""
    is_recorded = bool(select_record(connection, _name_departure(name)))
    return is_recorded and name not in list_account_roles(connection)


def _name_departure(name: str) -> str:
    return f"{DEPARTURE_PREFIX}{name}"[:100]  # the width of the column


def insert_admin_action(connection: sa.Connection, act: AdminAction) -> None:
    """Record a command that an administrator has run."""
    values = {name: value for name, value in _to_column_values(act).items() if value is not None}
    connection.execute(sa.insert(ADMIN_ACT).values(values))


def select_admin_actions(
    connection: sa.Connection,
    *,
    who: str | Collection[str] | None = None,
    command: str | Collection[str] | None = None,
    since: datetime | None = None,
    until: datetime | None = None,
    why: Collection[str] | None = None,
    limit: int | None = 100,
    as_stored: bool = False,
) -> Sequence[AdminAction]:
    """Return the commands that administrators have run, newest first."""
    c = ADMIN_ACT.c
    query = _ACTIONS.order_by(c.at.desc(), c.id).limit(limit)
    if who:
        query = query.where(c.who.in_([who] if isinstance(who, str) else who))
    if command:
        names = [command] if isinstance(command, str) else command
        groups = (c.command.startswith(f"{name} ", autoescape=True) for name in names)
        query = query.where(sa.or_(c.command.in_(names), *groups))
    if why is not None:
        query = query.where(c.why.in_(why))
    if until is not None:
        query = query.where(c.at < until)
    if since is not None:
        query = query.where(c.at >= since)
    return [_row_to_action(row, as_stored=as_stored) for row in connection.execute(query)]


def select_actions_by_id(
    connection: sa.Connection, ids: Collection[UUID]
) -> dict[UUID, AdminAction]:
    """Return some recorded actions by their ids."""
    rows = connection.execute(_ACTIONS.where(ADMIN_ACT.c.id.in_(ids))) if ids else ()
    return {r.id: _row_to_action(r) for r in rows}


def save_action_failure(connection: sa.Connection, ids: Collection[UUID], code: str) -> None:
    """Record that some actions ended with an error."""
    update = sa.update(ADMIN_ACT).where(ADMIN_ACT.c.id.in_(ids))
    connection.execute(update.values(failure=code, is_logged=None))


def select_unlogged_actions(connection: sa.Connection, *, limit: int) -> list[AdminAction]:
    """Return the oldest actions that are not in the process log, or have failed since."""
    query = _ACTIONS.where(ADMIN_ACT.c.is_logged.is_(None)).order_by(ADMIN_ACT.c.at)
    rows = connection.execute(query.limit(limit))
    return [_row_to_action(row, as_stored=True) for row in rows]


def mark_actions_logged(connection: sa.Connection, actions: Collection[AdminAction]) -> None:
    """Record that actions are in the process log, except those that have failed meanwhile."""
    for action in actions:
        same = ADMIN_ACT.c.id == action.id, ADMIN_ACT.c.failure == action.failure
        connection.execute(sa.update(ADMIN_ACT).where(*same).values(is_logged=True))


def select_recorded_commands(connection: sa.Connection) -> set[str]:
    """Return the commands that administrators have run."""
    return set(connection.scalars(sa.select(ADMIN_ACT.c.command).distinct()))


def insert_approval_request(connection: sa.Connection, request: ApprovalRequest) -> None:
    """Record a command that is awaiting approval."""
    connection.execute(sa.insert(ADMIN_REQUEST).values(_to_column_values(request)))


def find_approval_request(connection: sa.Connection, request_id: UUID) -> ApprovalRequest | None:
    """Return a request, also if it has ended."""
    row = connection.execute(
        sa.select(ADMIN_REQUEST).where(ADMIN_REQUEST.c.id == request_id)
    ).first()
    return _row_to_request(row) if row else None


def list_pending_approvals(
    connection: sa.Connection, *, since: datetime, lock: bool = False
) -> Sequence[ApprovalRequest]:
    """Return the pending approval requests made since ``since``, oldest first.

    Older requests have expired.
    """
    c = ADMIN_REQUEST.c
    query = sa.select(ADMIN_REQUEST).where(c.answered_at.is_(None), c.at >= since).order_by(c.at)
    query = query.with_for_update() if lock else query
    return [_row_to_request(row) for row in connection.execute(query)]


def list_unused_approvals(
    connection: sa.Connection, *, since: datetime
) -> Sequence[ApprovalRequest]:
    """Return the approval requests made since ``since`` that have not been used, oldest first."""
    c = ADMIN_REQUEST.c
    query = sa.select(ADMIN_REQUEST).where(c.used_at.is_(None), c.at >= since).order_by(c.at)
    return [_row_to_request(row) for row in connection.execute(query)]


def lock_approval_request(
    connection: sa.Connection, digest: bytes, *, since: datetime
) -> ApprovalRequest | None:
    """Lock and return the newest usable approval request with the given digest.

    A request is usable if it has been neither used nor rejected.
    """
    c = ADMIN_REQUEST.c
    row = connection.execute(
        sa.select(ADMIN_REQUEST)
        .where(c.digest == digest, c.at >= since, c.used_at.is_(None))
        .where(sa.or_(c.approved.is_(None), c.approved))
        .order_by(c.at.desc())
        .limit(1)
        .with_for_update()
    ).first()
    return _row_to_request(row) if row else None


def save_approval_decision(
    connection: sa.Connection, request_id: UUID, *, approved: bool, by: str, now: datetime
) -> None:
    """Record the second administrator's decision on an approval request."""
    connection.execute(
        sa.update(ADMIN_REQUEST)
        .where(ADMIN_REQUEST.c.id == request_id)
        .values(approved=approved, answered_by=by, answered_at=now)
    )


def mark_approval_used(connection: sa.Connection, request_id: UUID, *, now: datetime) -> None:
    """Mark an approval as used so that it cannot be used again."""
    connection.execute(
        sa.update(ADMIN_REQUEST).where(ADMIN_REQUEST.c.id == request_id).values(used_at=now)
    )


def mark_request_carried_out(connection: sa.Connection, request_id: UUID, now: datetime) -> None:
    """Record that an approval has carried out a request."""
    changed = sa.update(ADMIN_REQUEST).where(ADMIN_REQUEST.c.id == request_id)
    connection.execute(changed.values(carried_out_at=now))


def close_console_requests(connection: sa.Connection, name: str, now: datetime) -> None:
    """End the open requests of a console account."""
    c = ADMIN_REQUEST.c
    own = sa.update(ADMIN_REQUEST).where(c.who == name, c.form.is_not(None), c.used_at.is_(None))
    connection.execute(own.values(used_at=now))


def delete_request_inputs(connection: sa.Connection, *, before: datetime) -> None:
    """Delete the uploaded files and other inputs of the requests that have expired."""
    c = ADMIN_REQUEST.c
    expired = sa.update(ADMIN_REQUEST).where(c.at < before, c.form.is_not(None))
    connection.execute(expired.values(form=sa.null()))


def _row_to_action(row: sa.Row[Any], *, as_stored: bool = False) -> AdminAction:
    """Hide the passwords that earlier releases recorded. The ledger covers the stored values."""
    values = row._asdict() if as_stored else redact_values(row._asdict())
    return AdminAction(**dict[str, Any](values, role=AdminRole(row.role)))


def _row_to_request(row: sa.Row[Any]) -> ApprovalRequest:
    return ApprovalRequest(**dict[str, Any](row._asdict(), role=AdminRole(row.role)))


def _to_column_values(record: AdminAction | ApprovalRequest) -> dict[str, Any]:
    values = {name: getattr(record, name) for name in record.__slots__}
    return values | {"role": record.role.value, "arguments": dict(record.arguments)}


def insert_operator_action(
    connection: sa.Connection,
    *,
    act_id: UUID,
    at: datetime,
    act: str,
    who: str,
    why: str,
    chosen: dict[str, Any],
    deliveries: int,
) -> None:
    """Record an operator action."""
    connection.execute(
        sa.insert(OPERATOR_ACT).values(
            id=act_id, at=at, act=act, who=who, why=why, chosen=chosen, deliveries=deliveries
        )
    )
