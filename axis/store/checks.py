"""Fast, read-only queries for ``axis doctor`` and the alerts."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

import msgspec
import sqlalchemy as sa

from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import SYSTEM_HEALTH
from axis.store.tables.detached_attachments import PART
from axis.store.tables.directory import SYSTEM
from axis.store.tables.ledger import (
    INSERT_ONLY_TABLES,
    LEDGER_CHECKPOINT,
    LEDGER_ENTRY,
    LEDGER_INBOX,
)
from axis.store.tables.webhooks import WEBHOOK_HEALTH
from axis.structs import prepare_struct_type

#: The name of the backup's replication slot, and of its receiver as a synchronous standby.
BACKUP_SLOT: Final = "axis_backup"


class PostgresServerInfo(NamedTuple):
    """The version, connection usage and settings of a PostgreSQL server."""

    version: int  #: such as 150010
    shown: str
    user: str
    is_superuser: bool
    connections: int  #: in use now
    most: int  #: available to normal users
    checksums: bool


def select_server_info(connection: sa.Connection) -> PostgresServerInfo | None:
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
    return PostgresServerInfo(**row._asdict())


def select_synchronous_standbys(connection: sa.Connection) -> str:
    """Return the setting that names the standbys for which a commit waits."""
    is_postgresql = connection.dialect.name == "postgresql"
    return connection.scalar(sa.text("show synchronous_standby_names")) if is_postgresql else ""


def select_slot_lags(connection: sa.Connection) -> dict[str, int | None]:
    """Return the bytes of WAL that each replication slot holds back, or None if it is broken."""
    if connection.dialect.name != "postgresql":
        return {}
    query = """select slot_name, case when active and wal_status <> 'lost' then
        coalesce(pg_current_wal_lsn() - restart_lsn, 0)::bigint end
        from pg_replication_slots where not temporary"""
    return {row[0]: row[1] for row in connection.execute(sa.text(query))}


class BackupSlotState(NamedTuple):
    """The progress of the backup's replication slot, as byte positions in the WAL."""

    written: int
    received: int
    is_bounded: bool  #: the server drops the slot's WAL before its disk is full


def select_backup_slot(connection: sa.Connection) -> BackupSlotState | None:
    """Return the state of the backup's slot in PostgreSQL, or None if it has none."""
    query = """select (pg_current_wal_flush_lsn() - '0/0')::bigint,
        coalesce(restart_lsn - '0/0', 0)::bigint, current_setting('max_slot_wal_keep_size') <> '-1'
        from pg_replication_slots where slot_name = :slot"""
    row = connection.execute(sa.text(query), {"slot": BACKUP_SLOT}).first()
    return BackupSlotState(*row) if row else None


def are_commits_blocked(connection: sa.Connection) -> bool:
    """Return whether commits are waiting for a standby, or would wait for an absent backup."""
    standbys = select_synchronous_standbys(connection)
    if standbys == BACKUP_SLOT and select_slot_lags(connection).get(BACKUP_SLOT) is None:
        return True
    return bool(standbys) and count_blocked_commits(connection) > 0


def count_blocked_commits(connection: sa.Connection) -> int:
    """Count the commits that have waited for a synchronous standby for over five seconds."""
    if connection.dialect.name != "postgresql":
        return 0
    query = """select count(*) from pg_stat_activity where datname = current_database()
        and wait_event = 'SyncRep' and query_start < clock_timestamp() - interval '5 s'"""
    return int(connection.scalar(sa.text(query)))


def select_server_time(connection: sa.Connection) -> datetime | None:
    """Return the current time on the database server, or None for SQLite."""
    if connection.dialect.name != "postgresql":
        return None
    at: datetime | None = connection.scalar(sa.text("select clock_timestamp()"))
    return at


#: Role → table → the required privileges. A role must have no others on these tables.
ROLE_PRIVILEGES: Final[Mapping[str, Mapping[str, frozenset[str]]]] = {
    "axis_worker": {
        "ledger_inbox": frozenset({"SELECT", "INSERT"}),
        "ledger_entry": frozenset({"SELECT"}),
        "ledger_checkpoint": frozenset({"SELECT"}),
    },
    "axis_notary": {
        "ledger_inbox": frozenset({"SELECT", "INSERT", "DELETE"}),
        "ledger_entry": frozenset({"SELECT", "INSERT"}),
        "ledger_checkpoint": frozenset({"SELECT", "INSERT"}),
        "ledger_span": frozenset({"SELECT", "INSERT"}),
    },
    "axis_auditor": {
        "ledger_entry": frozenset({"SELECT"}),
        "ledger_checkpoint": frozenset({"SELECT"}),
        "package": frozenset({"SELECT"}),
        "delivery": frozenset({"SELECT"}),
    },
}
#: Privileges that no role may have unless they are listed above.
_WRITE_PRIVILEGES: Final = ("INSERT", "UPDATE", "DELETE", "TRUNCATE")


class PrivilegeMismatch(NamedTuple):
    """A missing or excess privilege of a database role."""

    role: str
    table: str
    right: str
    lacks: bool


def find_privilege_mismatches(connection: sa.Connection) -> list[PrivilegeMismatch] | None:
    """Return the privileges that the database roles lack or should not have.

    Return None on SQLite, or if none of the roles exists.
    """
    if connection.dialect.name != "postgresql":
        return None
    existing = set(
        connection.scalars(
            sa.text("select rolname from pg_roles where rolname = any(:names)"),
            {"names": list(ROLE_PRIVILEGES)},
        )
    )
    query = sa.text("select has_table_privilege(:role, :name, :right)")
    gaps = []
    for role in sorted(existing):
        for table, wanted in ROLE_PRIVILEGES[role].items():
            for right in ("SELECT", *_WRITE_PRIVILEGES):
                is_granted = connection.scalar(query, {"role": role, "name": table, "right": right})
                if is_granted != (right in wanted):
                    gaps.append(PrivilegeMismatch(role, table, right, lacks=right in wanted))
    return gaps if existing else None


def find_tables_without_trigger(connection: sa.Connection) -> list[str]:
    """Return the insert-only tables whose protecting trigger is missing or disabled."""
    names = [table.name for table, _ in INSERT_ONLY_TABLES]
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


class NotaryBacklog(NamedTuple):
    """The number and age of the ledger entries that no checkpoint covers yet."""

    entries: int
    oldest: datetime | None  #: when the oldest was written
    signed_at: datetime | None  #: when the last checkpoint was signed


def select_notary_backlog(connection: sa.Connection) -> NotaryBacklog:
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
    return NotaryBacklog(
        in_inbox + beyond, _parse_leaf_time(leaf), last.signed_at if last else None
    )


class _LeafTimestamp(msgspec.Struct, frozen=True):
    time: datetime


def _parse_leaf_time(leaf: Any) -> datetime | None:
    if leaf is None:
        return None
    try:
        return msgspec.json.decode(bytes(leaf), type=prepare_struct_type(_LeafTimestamp)).time
    except msgspec.MsgspecError:
        return None  # written by a newer release


class ParkedDeliveryGroup(NamedTuple):
    """A summary of the deliveries that are parked for the same reason."""

    reason: str
    deliveries: int
    oldest: datetime


def count_parked_by_reason(
    connection: sa.Connection, state: DeliveryState = DeliveryState.PARKED
) -> list[ParkedDeliveryGroup]:
    """Count the parked deliveries by reason.

    Pass ``state`` to count the deliveries in another state instead.
    """
    query = (
        sa.select(DELIVERY.c.held_reason, sa.func.count(), sa.func.min(DELIVERY.c.routed_at))
        .where(DELIVERY.c.state == state.value)
        .group_by(DELIVERY.c.held_reason)
        .order_by(DELIVERY.c.held_reason)
    )
    found = _fetch_tuples(connection, query)
    return [ParkedDeliveryGroup(reason or "–", count, oldest) for reason, count, oldest in found]


def find_oldest_unnotified(
    connection: sa.Connection, systems: Sequence[str]
) -> Mapping[PriorityLane, datetime]:
    """Return the routing time of the oldest unnotified delivery in each priority lane."""
    query = (
        sa.select(DELIVERY.c.lane, sa.func.min(DELIVERY.c.routed_at))
        .where(
            DELIVERY.c.state == DeliveryState.ROUTED.value,
            DELIVERY.c.offered_at.is_(None),
            DELIVERY.c.system_id.in_(systems),
        )
        .group_by(DELIVERY.c.lane)
    )
    return {PriorityLane(lane): oldest for lane, oldest in _fetch_tuples(connection, query)}


class FailingSystem(NamedTuple):
    """A system whose queue or webhook is rejecting delivery notifications."""

    system_id: str
    way: str
    failures: int
    reason: str


def list_failing_systems(connection: sa.Connection) -> list[FailingSystem]:
    """Return the systems whose queue or webhook is currently failing."""
    found = []
    for way, table in (("queue", SYSTEM_HEALTH), ("webhook", WEBHOOK_HEALTH)):
        query = sa.select(table.c.system_id, table.c.failures, table.c.reason)
        found += [
            FailingSystem(system_id, way, times, why)
            for system_id, times, why in _fetch_tuples(connection, query)
        ]
    return sorted(found)


def list_recent_send_times(
    connection: sa.Connection, *, most: int, is_idle: Callable[[datetime], bool] = bool
) -> Mapping[str, list[datetime]]:
    """Return the times at which each active system sent its latest packages, newest first.

    A system gets only its newest time unless ``is_idle`` is true for that time. The others need no
    query of their own.
    """
    times = sa.select(PACKAGE.c.decided_at).order_by(PACKAGE.c.decided_at.desc())
    newest = times.where(PACKAGE.c.system_id == SYSTEM.c.system_id).limit(1).scalar_subquery()
    systems = connection.execute(
        sa.select(SYSTEM.c.system_id, newest)
        .where(SYSTEM.c.until_version.is_(None), SYSTEM.c.state == "active")
        .order_by(SYSTEM.c.system_id)
    )
    found = {system_id: [at] if at else [] for system_id, at in systems}
    for system_id, sent in found.items():
        if sent and is_idle(sent[0]):
            sent[:] = connection.scalars(times.where(PACKAGE.c.system_id == system_id).limit(most))
    return found


def count_bytes_received(connection: sa.Connection, since: datetime) -> int:
    """Return the total size of the packages and attachments received since a given time."""
    packages = sa.select(sa.func.sum(PACKAGE.c.size_bytes)).where(PACKAGE.c.decided_at >= since)
    attachments = sa.select(sa.func.sum(PART.c.size_bytes)).where(PART.c.received_at >= since)
    return int(connection.scalar(packages) or 0) + int(connection.scalar(attachments) or 0)


def _fetch_tuples(connection: sa.Connection, query: sa.Select[*tuple[Any, ...]]) -> list[Any]:
    return [tuple(row) for row in connection.execute(query)]
