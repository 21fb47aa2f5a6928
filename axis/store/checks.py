"""Fast, read-only queries for ``axis doctor`` and the alerts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

import msgspec
import sqlalchemy as sa

from axis.delivery.lanes import Lane
from axis.delivery.states import State
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import SYSTEM_HEALTH
from axis.store.tables.detached_attachments import PART
from axis.store.tables.directory import SYSTEM
from axis.store.tables.ledger import INSERT_ONLY, LEDGER_CHECKPOINT, LEDGER_ENTRY, LEDGER_INBOX
from axis.store.tables.webhooks import WEBHOOK_HEALTH
from axis.structs import ready


class Server(NamedTuple):
    """The version, connection usage and settings of a PostgreSQL server."""

    version: int  #: such as 150010
    shown: str
    user: str
    is_superuser: bool
    connections: int  #: in use now
    most: int  #: available to normal users
    checksums: bool


def server_of(connection: sa.Connection) -> Server | None:
    """Return information about the PostgreSQL server, or None for SQLite."""
    if connection.dialect.name != "postgresql":
        return None
    row = connection.execute(
        sa.text(
            "select current_setting('server_version_num')::int as version,"
            " current_setting('server_version') as shown, session_user::text as user,"
            " (select rolsuper from pg_roles where rolname = session_user) as is_superuser,"
            " (select count(*) from pg_stat_activity where backend_type = 'client backend')"
            "  as connections,"
            " current_setting('max_connections')::int"
            "  - current_setting('superuser_reserved_connections')::int as most,"
            " current_setting('data_checksums') = 'on' as checksums"
        )
    ).one()
    return Server(**row._asdict())


def time_of(connection: sa.Connection) -> datetime | None:
    """Return the current time on the database server, or None for SQLite."""
    if connection.dialect.name != "postgresql":
        return None
    at: datetime | None = connection.scalar(sa.text("select clock_timestamp()"))
    return at


#: Role → table → the required privileges. A role must have no others on these tables.
RIGHTS: Final[Mapping[str, Mapping[str, frozenset[str]]]] = {
    "axis_worker": {
        "ledger_inbox": frozenset({"SELECT", "INSERT"}),
        "ledger_entry": frozenset({"SELECT"}),
        "ledger_checkpoint": frozenset({"SELECT"}),
    },
    "axis_notary": {
        "ledger_inbox": frozenset({"SELECT", "INSERT", "DELETE"}),
        "ledger_entry": frozenset({"SELECT", "INSERT"}),
        "ledger_checkpoint": frozenset({"SELECT", "INSERT"}),
    },
    "axis_auditor": {
        "ledger_entry": frozenset({"SELECT"}),
        "ledger_checkpoint": frozenset({"SELECT"}),
        "package": frozenset({"SELECT"}),
        "delivery": frozenset({"SELECT"}),
    },
}
#: Privileges that no role may have unless they are listed above.
_CHANGES: Final = ("INSERT", "UPDATE", "DELETE", "TRUNCATE")


class RightGap(NamedTuple):
    """A privilege that a database role lacks, or has but must not have."""

    role: str
    table: str
    right: str
    lacks: bool


def right_gaps(connection: sa.Connection) -> list[RightGap] | None:
    """Return the missing and excess privileges of the database roles, or None if none exist."""
    if connection.dialect.name != "postgresql":
        return None
    existing = set(
        connection.scalars(
            sa.text("select rolname from pg_roles where rolname = any(:names)"),
            {"names": list(RIGHTS)},
        )
    )
    query = sa.text("select has_table_privilege(:role, :name, :right)")
    gaps = []
    for role in sorted(existing):
        for table, wanted in RIGHTS[role].items():
            for right in ("SELECT", *_CHANGES):
                is_granted = connection.scalar(query, {"role": role, "name": table, "right": right})
                if is_granted != (right in wanted):
                    gaps.append(RightGap(role, table, right, lacks=right in wanted))
    return gaps if existing else None


def unguarded(connection: sa.Connection) -> list[str]:
    """Return the insert-only tables whose protecting trigger is missing or disabled."""
    names = [table.name for table, _ in INSERT_ONLY]
    if connection.dialect.name != "postgresql":
        existing = set(connection.scalars(sa.text("select name from sqlite_master")))
        kinds = ("update", "delete", "replace")
        return [name for name in names if not {f"{name}_no_{kind}" for kind in kinds} <= existing]
    existing = set(
        connection.scalars(
            sa.text(
                "select c.relname from pg_trigger t join pg_class c on c.oid = t.tgrelid"
                " where t.tgname = c.relname || '_only_grows' and t.tgenabled <> 'D'"
                " and pg_table_is_visible(c.oid)"
            )
        )
    )
    return [name for name in names if name not in existing]


class Unsigned(NamedTuple):
    """The number and age of the ledger entries that no checkpoint covers yet."""

    entries: int
    oldest: datetime | None  #: when the oldest was written
    signed_at: datetime | None  #: when the last checkpoint was signed


def unsigned(connection: sa.Connection) -> Unsigned:
    """Return the backlog of ledger entries that the notary has not signed yet."""
    in_inbox = connection.scalar(sa.select(sa.func.count()).select_from(LEDGER_INBOX)) or 0
    last = connection.execute(
        sa.select(LEDGER_CHECKPOINT.c.log, LEDGER_CHECKPOINT.c.size, LEDGER_CHECKPOINT.c.signed_at)
        .order_by(LEDGER_CHECKPOINT.c.log.desc(), LEDGER_CHECKPOINT.c.size.desc())
        .limit(1)
    ).first()
    log, size = (last.log, last.size) if last else (0, 0)
    placed = sa.select(LEDGER_ENTRY.c.leaf).where(
        LEDGER_ENTRY.c.log == log, LEDGER_ENTRY.c.leaf_index >= size
    )
    beyond = connection.scalar(sa.select(sa.func.count()).select_from(placed.subquery())) or 0
    leaf = connection.scalar(placed.order_by(LEDGER_ENTRY.c.leaf_index).limit(1))
    if leaf is None:
        oldest = sa.select(LEDGER_INBOX.c.leaf).order_by(LEDGER_INBOX.c.position).limit(1)
        leaf = connection.scalar(oldest)
    return Unsigned(in_inbox + beyond, _time_of_leaf(leaf), last.signed_at if last else None)


class _Leaf(msgspec.Struct, frozen=True):
    time: datetime


def _time_of_leaf(leaf: Any) -> datetime | None:
    if leaf is None:
        return None
    try:
        return msgspec.json.decode(bytes(leaf), type=ready(_Leaf)).time
    except msgspec.MsgspecError:
        return None  # written by a newer release


class Parked(NamedTuple):
    """The number of parked deliveries with one reason, and the time of the oldest."""

    reason: str
    deliveries: int
    oldest: datetime


def parked(connection: sa.Connection, state: State = State.PARKED) -> list[Parked]:
    """Count the parked deliveries (or those in another given state) by reason."""
    query = (
        sa.select(DELIVERY.c.held_reason, sa.func.count(), sa.func.min(DELIVERY.c.routed_at))
        .where(DELIVERY.c.state == state.value)
        .group_by(DELIVERY.c.held_reason)
        .order_by(DELIVERY.c.held_reason)
    )
    found = _rows(connection, query)
    return [Parked(reason or "–", count, oldest) for reason, count, oldest in found]


def oldest_untold(connection: sa.Connection, systems: Sequence[str]) -> Mapping[Lane, datetime]:
    """Return, for each lane, the routing time of the oldest delivery without a notice."""
    query = (
        sa.select(DELIVERY.c.lane, sa.func.min(DELIVERY.c.routed_at))
        .where(
            DELIVERY.c.state == State.ROUTED.value,
            DELIVERY.c.offered_at.is_(None),
            DELIVERY.c.system_id.in_(systems),
        )
        .group_by(DELIVERY.c.lane)
    )
    return {Lane(lane): oldest for lane, oldest in _rows(connection, query)}


class Failing(NamedTuple):
    """A system whose queue or webhook does not accept notices."""

    system_id: str
    way: str
    failures: int
    reason: str


def failing(connection: sa.Connection) -> list[Failing]:
    """Return the systems whose queue or webhook is currently failing."""
    found = []
    for way, table in (("queue", SYSTEM_HEALTH), ("webhook", WEBHOOK_HEALTH)):
        query = sa.select(table.c.system_id, table.c.failures, table.c.reason)
        found += [
            Failing(system_id, way, times, why)
            for system_id, times, why in _rows(connection, query)
        ]
    return sorted(found)


def sent_lately(connection: sa.Connection, *, most: int) -> Mapping[str, list[datetime]]:
    """Return the times of the latest packages of each active system, newest first."""
    systems = connection.scalars(
        sa.select(SYSTEM.c.system_id)
        .where(SYSTEM.c.until_version.is_(None), SYSTEM.c.state == "active")
        .order_by(SYSTEM.c.system_id)
    )
    return {
        system_id: list(
            connection.scalars(
                sa.select(PACKAGE.c.decided_at)
                .where(PACKAGE.c.system_id == system_id)
                .order_by(PACKAGE.c.decided_at.desc())
                .limit(most)
            )
        )
        for system_id in list(systems)
    }


def bytes_since(connection: sa.Connection, since: datetime) -> int:
    """Return the total size of the packages and attachments received since a given time."""
    packages = sa.select(sa.func.sum(PACKAGE.c.size_bytes)).where(PACKAGE.c.decided_at >= since)
    attachments = sa.select(sa.func.sum(PART.c.size_bytes)).where(PART.c.received_at >= since)
    return int(connection.scalar(packages) or 0) + int(connection.scalar(attachments) or 0)


def _rows(connection: sa.Connection, query: sa.Select[Any]) -> list[Any]:
    return [tuple(row) for row in connection.execute(query)]
