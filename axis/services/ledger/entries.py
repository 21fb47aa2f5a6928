"""Read ledger entries by index or id."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import StoredLedgerEntry
from axis.store.engine import transaction
from axis.store.ledger import (
    find_entry_by_id,
    find_entry_by_index,
    find_latest_log,
    find_log_size,
    select_entries_in_bulk,
)

_BATCH_SIZE: Final = 2_000


def count_entries(engine: sa.Engine, log: int | None) -> int:
    """Return the size of a log, by default of the newest.

    Raises:
        AxisError: ``ledger.no-checkpoint``: there is no log with this number.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = find_latest_log(connection) if log is None else log
        size = 0 if year is None else find_log_size(connection, year)
    if not size and log is not None:
        raise AxisError("ledger.no-checkpoint", log=log)
    return size or 0


def list_entries(
    engine: sa.Engine, *, log: int | None = None, start: int | None = None, limit: int = 50
) -> Iterator[StoredLedgerEntry]:
    """Yield a log's entries in order, without loading them all into memory.

    The default is the newest log. Without a ``start`` index, the last ``limit`` entries are
    yielded.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = find_latest_log(connection) if log is None else log
        size = (find_log_size(connection, year) or 0) if year is not None else 0
    if year is None:
        return
    first = max(size - limit, 0) if start is None else start
    stop = min(first + limit, size)
    for low in range(first, stop, _BATCH_SIZE):
        # One short transaction per chunk: on SQLite a long one would block the relay.
        with transaction(engine) as connection:
            entries = select_entries_in_bulk(connection, year, low, min(low + _BATCH_SIZE, stop))
        yield from entries


def find_entry(engine: sa.Engine, name: int | UUID, *, log: int | None = None) -> StoredLedgerEntry:
    """Return a ledger entry by id, or by index in a log (default: the newest log).

    Raises:
        AxisError: ``ledger.unknown``: no log has such an entry.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        entry = look_up_entry(connection, name, log=log)
    if entry is None:
        raise AxisError("ledger.unknown", name=str(name))
    return entry


def look_up_entry(
    connection: sa.Connection, name: int | UUID, *, log: int | None = None
) -> StoredLedgerEntry | None:
    """Look up a ledger entry by id or index, returning None if it does not exist."""
    if isinstance(name, UUID):
        return find_entry_by_id(connection, name)
    year = find_latest_log(connection) if log is None else log
    return find_entry_by_index(connection, year, name) if year is not None else None
