"""Store contradicting checkpoints, gaps, and the list of what is missing after a restore."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime
from enum import StrEnum
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.restores import REPAIR_FACT, REPAIR_PERIOD, LostPeriod
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.model.values import Package
from axis.delivery.transport.causes import UNKNOWN_RECEPTION_CAUSE
from axis.delivery.transport.states import DeliveryState
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.gap import GapStatement, read_gap
from axis.ledger.logs import get_segment
from axis.store.bulk import build_upsert, upsert_rows
from axis.store.ledger import find_entry_by_index, list_logs
from axis.store.ledger_pages import list_entries_about
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.ledger import LEDGER_CHECKPOINT
from axis.store.tables.peers import PEER_SEND
from axis.store.tables.recovery import LEDGER_HOLDER, RECOVERY_ITEM

#: It returns a PostgreSQL cluster's system identifier, followed by the server's address.
SERVER_IDENTITY_QUERY: Final = (
    "select format('%s (%s, port %s)', system_identifier, "
    "coalesce(host(inet_server_addr()), 'local'), current_setting('port')) from pg_control_system()"
)


class ItemKind(StrEnum):
    """The kinds of things that may be missing after a restore."""

    SYSTEM = "system"  #: a system has not reported that it has resubmitted its packages
    LINK = "link"  #: packages from another axis may be lost, and packages to it sent twice
    DOCUMENT = "document"  #: a system has reported a document that it cannot resubmit
    CONTENT = "content"  #: an accepted package has no content; the subject is its ID


class RecoveryItem(NamedTuple):
    """An entry in the list of what may be missing."""

    id: UUID
    kind: str
    system_id: str
    log: int | None
    subject: str
    closed_at: datetime | None = None
    closed_by: str | None = None
    why: str | None = None


def find_held_checkpoint(connection: sa.Connection, system_id: str) -> tuple[int, int]:
    """Return the log and size of the newest checkpoint that a system has confirmed, or zeros."""
    c = LEDGER_HOLDER.c
    row = connection.execute(sa.select(c.log, c.size).where(c.system_id == system_id)).first()
    return (row.log, row.size) if row else (0, 0)


def save_held_checkpoint(connection: sa.Connection, system_id: str, log: int, size: int) -> None:
    """Record that a system holds a checkpoint of the database's history."""
    upsert_rows(connection, LEDGER_HOLDER, [{"system_id": system_id, "log": log, "size": size}])


def find_position_before(connection: sa.Connection, at: datetime) -> tuple[int, int]:
    """Return the log and size of the last checkpoint that was signed until a time, or zeros."""
    c = LEDGER_CHECKPOINT.c
    query = sa.select(c.log, c.size).where(c.signed_at <= at).order_by(c.log.desc(), c.size.desc())
    row = connection.execute(query.limit(1)).first()
    return (row.log, row.size) if row else (0, 0)


def count_accepted_packages(connection: sa.Connection, *, since: datetime) -> int:
    """Return how many packages were accepted after a time."""
    query = sa.select(sa.func.count()).where(PACKAGE.c.accepted, PACKAGE.c.decided_at > since)
    return connection.scalar(query) or 0


def identify_server(connection: sa.Connection) -> str:
    """Return the result of :data:`SERVER_IDENTITY_QUERY`."""
    return str(connection.scalar(sa.text(SERVER_IDENTITY_QUERY)))


def find_server_start(connection: sa.Connection) -> datetime | None:
    """Return when PostgreSQL was started, or None for SQLite."""
    query = sa.select(sa.func.pg_postmaster_start_time())
    return connection.scalar(query) if connection.dialect.name == "postgresql" else None


def insert_items(connection: sa.Connection, items: Sequence[RecoveryItem]) -> None:
    """Add items. An item that exists stays as it is."""
    if items:
        insert = build_upsert(connection, RECOVERY_ITEM).on_conflict_do_nothing()
        connection.execute(insert, [item._asdict() for item in items])


def save_item(connection: sa.Connection, item: RecoveryItem) -> None:
    """Add an item, or replace the one with its ID."""
    upsert_rows(connection, RECOVERY_ITEM, [item._asdict()])


def select_items(
    connection: sa.Connection, *, system_id: str | None = None, with_closed: bool = False
) -> list[RecoveryItem]:
    """Return the open items of one system or of all, optionally with the closed ones."""
    c = RECOVERY_ITEM.c
    query = sa.select(RECOVERY_ITEM).order_by(c.kind, c.log, c.system_id, c.subject)
    query = query if with_closed else query.where(c.closed_at.is_(None))
    query = query if system_id is None else query.where(c.system_id == system_id)
    return [RecoveryItem(*row) for row in connection.execute(query)]


def select_gaps(connection: sa.Connection) -> list[tuple[GapStatement, StoredLedgerEntry]]:
    """Return each gap with its entry, oldest first."""
    gaps = []
    for log in filter(get_segment, list_logs(connection)):
        entry = find_entry_by_index(connection, log, 0)
        if entry is not None and (gap := read_gap(parse_leaf(entry.leaf), log)):
            gaps.append((gap, entry))
    return gaps


def select_losses(connection: sa.Connection) -> list[GapStatement]:
    """Return the gaps that restores have left, oldest first. A dismissal has lost nothing."""
    return [gap for gap, _ in select_gaps(connection) if not gap.is_dismissal]


def find_last_replayed_commit(connection: sa.Connection) -> datetime | None:
    """Return the time of the last transaction that PostgreSQL has replayed since its start."""
    at: datetime | None = connection.scalar(sa.select(sa.func.pg_last_xact_replay_timestamp()))
    return at


def find_lost_period(connection: sa.Connection, packages: Collection[Package]) -> LostPeriod | None:
    """Return the period of the latest gap, if any, with what is known about some packages.

    Earlier gaps add nothing, because the latest one casts doubt on every package before it.
    """
    if not (gaps := select_losses(connection)):
        return None
    gap = gaps[-1]
    later, limit = [p for p in packages if p.received_at > gap.until], gap.until + REPAIR_PERIOD
    times = _select_repair_times(connection, gap.log, {package.system_id for package in packages})
    entries = list_entries_about(connection, [(p.id, None) for p in later]) if later else ()
    return LostPeriod(
        since=gap.since,
        until=gap.until,
        repair_ends={system_id: min(at or limit, limit) for system_id, at in times.items()},
        repairs={e.package_id for e in entries if REPAIR_FACT in (parse_leaf(e.leaf).facts or ())},
    )


def _select_repair_times(
    connection: sa.Connection, log: int, system_ids: Collection[str]
) -> dict[str, datetime | None]:
    """Return when the item of each system or link for a gap was closed, or None if it is open."""
    c = RECOVERY_ITEM.c
    query = sa.select(c.system_id, c.closed_at).where(
        c.log == log, c.system_id.in_(system_ids), c.kind != ItemKind.DOCUMENT.value
    )
    return {row.system_id: row.closed_at for row in connection.execute(query)}


def select_stored_packages(
    connection: sa.Connection,
    *,
    before: tuple[datetime, UUID] | None = None,
    ids: Collection[UUID] | None = None,
    limit: int | None = None,
) -> Sequence[sa.Row[Any, Any, Any, Any]]:
    """Return the accepted packages whose content has not been purged, newest first."""
    c = PACKAGE.c
    query = sa.select(c.id, c.decided_at, c.system_id, c.digest).where(c.accepted, ~c.purged)
    if before is not None:
        is_earlier = (c.decided_at < before[0]) | (c.id < before[1])
        query = query.where(c.decided_at <= before[0], is_earlier)
    query = query if ids is None else query.where(c.id.in_(ids))
    return connection.execute(query.order_by(c.decided_at.desc(), c.id.desc()).limit(limit)).all()


def mark_possible_duplicates(connection: sa.Connection, since: datetime) -> None:
    """Count each upload of a link from a time on as a possible duplicate."""
    c = PEER_SEND.c
    is_counted = (c.started_at >= since) & (c.duplicates == 0) & ~c.is_refused
    connection.execute(sa.update(PEER_SEND).where(is_counted).values(duplicates=1))


def mark_stops_unknown(connection: sa.Connection, since: datetime) -> None:
    """Record that the offices may have the packages that withdrawals have stopped since a time."""
    c, d = CHANGE_REQUEST.c, DELIVERY.c
    is_stop = (c.outcome == ChangeOutcome.STOPPED.value) & (c.asked_at >= since)
    stopped = sa.update(DELIVERY).where(
        d.id.in_(sa.select(c.delivery_id).where(is_stop)), d.state == DeliveryState.RECALLED.value
    )
    connection.execute(stopped.values(held_reason=UNKNOWN_RECEPTION_CAUSE))
    requests = sa.update(CHANGE_REQUEST).where(is_stop)
    connection.execute(requests.values(outcome=ChangeOutcome.UNKNOWN.value))
