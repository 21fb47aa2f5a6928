"""Store contradicting checkpoints, and the list of what is missing after a restore."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime
from enum import StrEnum
from typing import Any, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.store.bulk import build_upsert, upsert_rows
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.ledger import LEDGER_CHECKPOINT
from axis.store.tables.peers import PEER_SEND
from axis.store.tables.recovery import LEDGER_CONTRADICTION, LEDGER_HOLDER, RECOVERY_ITEM


class Contradiction(NamedTuple):
    """Evidence that the database lacks signed entries, or cannot be shown to have them all."""

    log: int
    size: int
    source: str
    root: bytes | None
    note: str | None
    found_at: datetime
    common_log: int
    common_size: int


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


def insert_contradiction(connection: sa.Connection, found: Contradiction) -> None:
    """Store a contradiction, unless it is known."""
    insert = build_upsert(connection, LEDGER_CONTRADICTION).on_conflict_do_nothing()
    connection.execute(insert, found._asdict())


def select_contradictions(connection: sa.Connection, first_log: int = 0) -> list[Contradiction]:
    """Return the contradictions from a log on, the one with the newest checkpoint first."""
    c = LEDGER_CONTRADICTION.c
    query = sa.select(LEDGER_CONTRADICTION).where(c.log >= first_log)
    rows = connection.execute(query.order_by(c.log.desc(), c.size.desc(), c.note.is_(None)))
    return [Contradiction(*row) for row in rows]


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
