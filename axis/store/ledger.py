"""Append ledger entries, sequence them into the log, and read them.

Workers append to the inbox, in the transaction that the entry reports. Only the notary sequences:
one statement moves rows from the inbox to the log, as long as the notary's epoch is the current
one. Appending is idempotent, before and after an entry was sequenced.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from datetime import datetime
from operator import attrgetter
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import SealedLedgerEntry, StoredLedgerEntry
from axis.ledger.row_check import LedgerRowTuple, to_row_tuple
from axis.store.bulk import InsertBatch, run_frequent_statement
from axis.store.engine import open_read_connection
from axis.store.ledger_spans import SPAN_ENTRIES, record_complete_spans
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_HEAD, LEDGER_INBOX, LEDGER_NOTARY

_COLUMNS: Final = (
    "entry_id",
    "package_id",
    "delivery_id",
    "leaf",
    "leaf_hash",
    "salt",
    "opening",
)
_COLUMN_LIST: Final = ", ".join(_COLUMNS)
_COLUMN_TYPES: Final = dict(zip(_COLUMNS, ("uuid",) * 3 + ("bytea",) * 4, strict=True))
_VALUES_GETTER: Final = attrgetter(*_COLUMNS)

_APPEND_SQL: Final = f"""
insert into ledger_inbox ({_COLUMN_LIST}) select * from unnest(
  %b::uuid[], %b::uuid[], %b::uuid[], %b::bytea[], %b::bytea[], %b::bytea[], %b::bytea[]
) on conflict do nothing
"""  # noqa: S608  constants only

#: Moves the oldest rows of the inbox into the log; duplicates are dropped.
_SEQUENCE_SQL: Final = f"""
with taken as (
  delete from ledger_inbox where position in (
    select position from ledger_inbox order by position limit $1
  ) returning *
), fresh as (
  select *, row_number() over (order by position) - 1 as place from taken
  where not exists (select 1 from ledger_entry e where e.entry_id = taken.entry_id)
), moved as (
  insert into ledger_entry (log, leaf_index, {_COLUMN_LIST})
  select $2::int2, $3::int8 + place, {_COLUMN_LIST} from fresh order by place
  returning leaf_index, leaf
), grown as (
  update ledger_head set size = $3 + (select count(*) from moved)
  where log = $2 and exists (select 1 from moved)
)
select array(select leaf from moved order by leaf_index), (select count(*) from taken)
"""  # noqa: S608  constants only

#: Forces index scans for the rest of the transaction. The size of the inbox varies so much that its
#: statistics mislead PostgreSQL: it has read the whole log for each entry that it sequenced.
_FORCE_INDEX_SCAN_SQL: Final = """
set local enable_seqscan = off; set local enable_hashjoin = off; set local enable_mergejoin = off
"""

_LOG_COLUMNS: Final = ("log", "leaf_index", *_COLUMNS)

_SELECT_RANGE_SQL: Final = f"""
select {", ".join(_LOG_COLUMNS)} from ledger_entry
where log = %b and leaf_index >= %b and leaf_index < %b order by leaf_index
"""  # noqa: S608  constants only


#: Ids are read as text, in the form of ``str(UUID)``, because they are only compared.
_SELECT_RAW_RANGE_SQL: Final = """
select leaf_index, entry_id::text, package_id::text, delivery_id::text,
  leaf, leaf_hash, salt, opening
from ledger_entry where log = %b and leaf_index >= %b and leaf_index < %b order by leaf_index
"""

#: The last column is the order in the inbox. One statement sees each entry once.
_SELECT_BY_PACKAGE_SQL: Final = f"""
select {", ".join(_LOG_COLUMNS)}, leaf_index from ledger_entry where package_id = any(%b::uuid[])
union all
select null, null, {_COLUMN_LIST}, position from ledger_inbox where package_id = any(%b::uuid[])
order by 1 nulls last, {len(_LOG_COLUMNS) + 1}
"""  # noqa: S608  constants only

#: These are built once, because a request may be waiting for the notary's round.
_SELECT_ANY_PENDING: Final = sa.select(LEDGER_INBOX.c.position).limit(1)
_LOCK_EPOCH: Final = sa.select(LEDGER_NOTARY.c.epoch).with_for_update()
_SELECT_LATEST_LOG: Final = sa.select(sa.func.max(LEDGER_HEAD.c.log))
_SELECT_SIZE: Final = sa.select(LEDGER_HEAD.c.size).where(LEDGER_HEAD.c.log == sa.bindparam("of"))

_SELECT_LEAVES_SQL: Final = """
select leaf_index, leaf from ledger_entry
where log = %b and leaf_index >= %b and leaf_index < %b order by leaf_index
"""


class SequencingResult(NamedTuple):
    """The result of moving entries from the ledger inbox to the log."""

    taken: int  #: rows removed from the inbox, duplicates included; 0 if it was empty
    placed: int  #: entries added to the log
    size: int  #: entries in the log now
    leaves: Sequence[bytes] = ()  #: those of the added entries


def build_ledger_rows(entries: Sequence[SealedLedgerEntry]) -> InsertBatch:
    """Build the rows for bulk-inserting new packages' ledger entries into PostgreSQL.

    These entries cannot be in the inbox yet, so the duplicate check of
    :func:`append_ledger_entries` is not needed.
    """
    return InsertBatch(
        LEDGER_INBOX.name, _COLUMN_TYPES, [_VALUES_GETTER(entry) for entry in entries]
    )


def append_ledger_entries(connection: sa.Connection, entries: Sequence[SealedLedgerEntry]) -> None:
    """Append entries to the ledger inbox, in order and idempotently.

    The entries are written in the caller's transaction.
    """
    if not entries:
        return
    if connection.dialect.name == "postgresql":
        columns = [[getattr(entry, name) for entry in entries] for name in _COLUMNS]
        connection.exec_driver_sql(_APPEND_SQL, tuple(columns))
        return
    rows = [{name: getattr(entry, name) for name in _COLUMNS} for entry in entries]
    connection.execute(sa.insert(LEDGER_INBOX).prefix_with("or ignore"), rows)


def claim_notary_role(connection: sa.Connection, holder: str, now: datetime) -> int:
    """Make the caller the active notary and return its epoch.

    The previous notary is fenced off.
    """
    current = connection.scalar(_LOCK_EPOCH)
    if current is None:
        connection.execute(
            sa.insert(LEDGER_NOTARY).values(id=1, epoch=1, holder=holder, taken_at=now)
        )
        return 1
    connection.execute(
        sa.update(LEDGER_NOTARY).values(epoch=current + 1, holder=holder, taken_at=now)
    )
    return int(current) + 1


def require_notary_epoch(connection: sa.Connection, epoch: int) -> None:
    """Check that the caller is still the active notary.

    The notary's row stays locked until the transaction ends, so no other notary can take over.

    Raises:
        AxisError: ``notary.fenced``: another notary has taken over already.
    """
    current = connection.scalar(_LOCK_EPOCH)
    if current != epoch:
        raise AxisError("notary.fenced", expected=epoch, got=current)


def sequence_entries(
    connection: sa.Connection, *, log: int, epoch: int, limit: int
) -> SequencingResult:
    """Move up to ``limit`` entries from the ledger inbox to the log, oldest first.

    Duplicates are dropped.

    Raises:
        AxisError: ``notary.fenced``: another notary has taken over.
    """
    require_notary_epoch(connection, epoch)
    size = find_log_size(connection, log)
    if size is None:
        connection.execute(sa.insert(LEDGER_HEAD).values(log=log, size=0))
        size = 0
    if connection.dialect.name == "postgresql":
        connection.exec_driver_sql(_FORCE_INDEX_SCAN_SQL)
        ((leaves, taken),) = run_frequent_statement(connection, _SEQUENCE_SQL, (limit, log, size))
    else:
        leaves, taken = _sequence_in_steps(connection, log, size, limit)
    placed = len(leaves)
    if size % SPAN_ENTRIES + placed >= SPAN_ENTRIES:
        record_complete_spans(connection, log, size + placed)
    return SequencingResult(taken, placed, size + placed, leaves)


def find_log_size(connection: sa.Connection, log: int) -> int | None:
    """Return the number of entries in a log, or None if the log does not exist."""
    size: int | None = connection.scalar(_SELECT_SIZE, {"of": log})
    return size


def find_latest_log(connection: sa.Connection) -> int | None:
    """Return the number of the newest ledger log, or None if there is none."""
    log: int | None = connection.scalar(_SELECT_LATEST_LOG)
    return log


def list_logs(connection: sa.Connection) -> list[int]:
    """Return the numbers of all logs, oldest first."""
    return list(connection.scalars(sa.select(LEDGER_HEAD.c.log).order_by(LEDGER_HEAD.c.log)))


def count_inbox_entries(connection: sa.Connection) -> int:
    """Return the number of entries in the ledger inbox."""
    return connection.scalar(sa.select(sa.func.count()).select_from(LEDGER_INBOX)) or 0


def has_inbox_entries(connection: sa.Connection) -> bool:
    """Return whether the ledger inbox contains any entries."""
    return connection.scalar(_SELECT_ANY_PENDING) is not None


def list_package_entries(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[StoredLedgerEntry]:
    """Return all ledger entries for the given packages.

    Entries in the log come first, in order, followed by entries that are still in the inbox.
    """
    if connection.dialect.name == "postgresql":
        ids = list(package_ids)
        rows = connection.exec_driver_sql(_SELECT_BY_PACKAGE_SQL, (ids, ids)).fetchall()
        # An entry that was appended again after it was sequenced is in both tables for a moment.
        found: dict[UUID, StoredLedgerEntry] = {}
        for row in rows:
            entry = StoredLedgerEntry(**dict(zip(_LOG_COLUMNS, row, strict=False)))
            found.setdefault(entry.entry_id, entry)
        return list(found.values())
    # Read the inbox first: an entry that moves between the queries is then seen twice, not never.
    query = (
        sa.select(
            sa.null().label("log"),
            sa.null().label("leaf_index"),
            *(LEDGER_INBOX.c[name] for name in _COLUMNS),
        )
        .where(LEDGER_INBOX.c.package_id.in_(package_ids))
        .order_by(LEDGER_INBOX.c.position)
    )
    pending = [_row_to_entry(row) for row in connection.execute(query)]
    logged = [
        _row_to_entry(row)
        for row in connection.execute(
            sa.select(LEDGER_ENTRY)
            .where(LEDGER_ENTRY.c.package_id.in_(package_ids))
            .order_by(LEDGER_ENTRY.c.log, LEDGER_ENTRY.c.leaf_index)
        )
    ]
    known = {entry.entry_id for entry in logged}
    return logged + [entry for entry in pending if entry.entry_id not in known]


def find_entry_by_index(
    connection: sa.Connection, log: int, leaf_index: int
) -> StoredLedgerEntry | None:
    """Return the entry at an index of a log, or None if the log is shorter."""
    row = connection.execute(
        sa.select(LEDGER_ENTRY).where(
            LEDGER_ENTRY.c.log == log, LEDGER_ENTRY.c.leaf_index == leaf_index
        )
    ).first()
    return _row_to_entry(row) if row else None


def find_entry_by_id(connection: sa.Connection, entry_id: UUID) -> StoredLedgerEntry | None:
    """Return a ledger entry by its ID, or None if it is not in the log yet."""
    row = connection.execute(
        sa.select(LEDGER_ENTRY).where(LEDGER_ENTRY.c.entry_id == entry_id)
    ).first()
    return _row_to_entry(row) if row else None


def list_entries_in_range(
    connection: sa.Connection, log: int, start: int, stop: int, *, chunk: int = 2000
) -> Iterator[StoredLedgerEntry]:
    """Stream the log entries in the index range ``[start, stop)``."""
    for low in range(start, stop, chunk):
        rows = connection.execute(
            sa.select(LEDGER_ENTRY)
            .where(
                LEDGER_ENTRY.c.log == log,
                LEDGER_ENTRY.c.leaf_index >= low,
                LEDGER_ENTRY.c.leaf_index < min(low + chunk, stop),
            )
            .order_by(LEDGER_ENTRY.c.leaf_index)
        ).all()
        yield from map(_row_to_entry, rows)


def select_entries_in_bulk(
    connection: sa.Connection, log: int, start: int, stop: int
) -> list[StoredLedgerEntry]:
    """Return the log entries in the index range ``[start, stop)`` using a single query."""
    if connection.dialect.name != "postgresql":
        return list(list_entries_in_range(connection, log, start, stop, chunk=stop - start or 1))
    driver: Any = connection.connection.driver_connection
    with driver.cursor(binary=True) as cursor:
        cursor.execute(_SELECT_RANGE_SQL, (log, start, stop))
        return [StoredLedgerEntry(**dict(zip(_LOG_COLUMNS, row, strict=True))) for row in cursor]


def select_raw_entries(
    connection: sa.Connection, log: int, start: int, stop: int
) -> list[LedgerRowTuple]:
    """Return the raw log rows in the index range ``[start, stop)`` for verification.

    The rows are the input of :func:`check_ledger_rows`.
    """
    if connection.dialect.name != "postgresql":
        return [to_row_tuple(row) for row in select_entries_in_bulk(connection, log, start, stop)]
    driver: Any = connection.connection.driver_connection
    with driver.cursor(binary=True) as cursor:
        found: list[LedgerRowTuple] = cursor.execute(
            _SELECT_RAW_RANGE_SQL, (log, start, stop)
        ).fetchall()
        return found


def list_leaves_in_range(
    engine: sa.Engine, log: int, start: int, stop: int, *, chunk: int
) -> Iterator[bytes]:
    """Yield the Merkle leaves in the index range ``[start, stop)``, stopping at the first gap."""
    expected = start
    for low in range(start, stop, chunk):
        high = min(low + chunk, stop)
        with open_read_connection(engine) as connection:
            rows = _select_leaves(connection, log, low, high)
        for index, leaf in rows:
            if index != expected:
                return
            yield bytes(leaf)
            expected += 1


def _select_leaves(
    connection: sa.Connection, log: int, start: int, stop: int
) -> Sequence[tuple[int, bytes]]:
    if connection.dialect.name == "postgresql":
        driver: Any = connection.connection.driver_connection
        with driver.cursor(binary=True) as cursor:
            found: Sequence[tuple[int, bytes]] = cursor.execute(
                _SELECT_LEAVES_SQL, (log, start, stop)
            ).fetchall()
            return found
    return [
        (row.leaf_index, row.leaf)
        for row in connection.execute(
            sa.select(LEDGER_ENTRY.c.leaf_index, LEDGER_ENTRY.c.leaf)
            .where(
                LEDGER_ENTRY.c.log == log,
                LEDGER_ENTRY.c.leaf_index >= start,
                LEDGER_ENTRY.c.leaf_index < stop,
            )
            .order_by(LEDGER_ENTRY.c.leaf_index)
        )
    ]


def insert_log(connection: sa.Connection, log: int, first: SealedLedgerEntry | None) -> None:
    """Create a ledger log with an optional first entry.

    The caller must hold the notary lock.
    """
    connection.execute(sa.insert(LEDGER_HEAD).values(log=log, size=0 if first is None else 1))
    if first is not None:
        row = {name: getattr(first, name) for name in _COLUMNS}
        connection.execute(sa.insert(LEDGER_ENTRY).values(log=log, leaf_index=0, **row))


def _sequence_in_steps(
    connection: sa.Connection, log: int, size: int, limit: int
) -> tuple[list[bytes], int]:
    """Move inbox entries to the log with several statements, as SQLite requires.

    This is equivalent to :data:`_SEQUENCE_SQL`; SQLite cannot insert the rows that a statement
    deletes.
    """
    taken = connection.execute(
        sa.select(LEDGER_INBOX).order_by(LEDGER_INBOX.c.position).limit(limit)
    ).all()
    if not taken:
        return [], 0
    known = set(
        connection.scalars(
            sa.select(LEDGER_ENTRY.c.entry_id).where(
                LEDGER_ENTRY.c.entry_id.in_(
                    sa.select(LEDGER_INBOX.c.entry_id)
                    .order_by(LEDGER_INBOX.c.position)
                    .limit(limit)
                )
            )
        )
    )
    fresh = [row for row in taken if row.entry_id not in known]
    if fresh:
        connection.execute(
            sa.insert(LEDGER_ENTRY),
            [
                {
                    "log": log,
                    "leaf_index": size + place,
                    **{name: getattr(row, name) for name in _COLUMNS},
                }
                for place, row in enumerate(fresh)
            ],
        )
        head = sa.update(LEDGER_HEAD).where(LEDGER_HEAD.c.log == log)
        connection.execute(head.values(size=size + len(fresh)))
    connection.execute(sa.delete(LEDGER_INBOX).where(LEDGER_INBOX.c.position <= taken[-1].position))
    return [row.leaf for row in fresh], len(taken)


def _row_to_entry(row: sa.Row[Any]) -> StoredLedgerEntry:
    return StoredLedgerEntry(
        log=row.log,
        leaf_index=row.leaf_index,
        entry_id=row.entry_id,
        package_id=row.package_id,
        delivery_id=row.delivery_id,
        leaf=bytes(row.leaf),
        leaf_hash=bytes(row.leaf_hash),
        salt=bytes(row.salt),
        opening=bytes(row.opening),
    )


def find_attachment_digests(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, str]:
    """Return the attachment digests of each package that has attachments, as one string."""
    found: dict[UUID, str] = {}
    for table in (LEDGER_INBOX, LEDGER_ENTRY):
        query = sa.select(table.c.package_id, table.c.opening).where(
            table.c.package_id.in_(package_ids), table.c.delivery_id.is_(None)
        )
        for row in connection.execute(query):
            digests = json.loads(row.opening).get("parts")
            if digests is not None:
                found[row.package_id] = digests
    return found
