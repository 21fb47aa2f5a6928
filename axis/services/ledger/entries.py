"""Read ledger entries by index or id."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.entry import LoggedEntry
from axis.store.engine import transaction
from axis.store.ledger import entries_in_bulk, entry_at, entry_by_id, head_size, latest_log

_CHUNK: Final = 2_000


def list_entries(
    engine: sa.Engine, *, log: int | None = None, start: int | None = None, limit: int = 50
) -> Iterator[LoggedEntry]:
    """Yield the entries of a log in order and in constant memory.

    The default is the newest log. Without a ``start`` index, the last ``limit`` entries are
    yielded.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = latest_log(connection) if log is None else log
        size = (head_size(connection, year) or 0) if year is not None else 0
    if year is None:
        return
    first = max(size - limit, 0) if start is None else start
    stop = min(first + limit, size)
    for low in range(first, stop, _CHUNK):
        # One short transaction per chunk: on SQLite a long one would block the relay.
        with transaction(engine) as connection:
            entries = entries_in_bulk(connection, year, low, min(low + _CHUNK, stop))
        yield from entries


def find_entry(engine: sa.Engine, name: int | UUID, *, log: int | None = None) -> LoggedEntry:
    """Return a ledger entry by id, or by index in a log (default: the newest log).

    Raises:
        AxisError: ``ledger.unknown``: no log has such an entry.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        entry = entry_named(connection, name, log=log)
    if entry is None:
        raise AxisError("ledger.unknown", name=str(name))
    return entry


def entry_named(
    connection: sa.Connection, name: int | UUID, *, log: int | None = None
) -> LoggedEntry | None:
    """Return a ledger entry by id or index within a transaction, or None."""
    if isinstance(name, UUID):
        return entry_by_id(connection, name)
    year = latest_log(connection) if log is None else log
    return entry_at(connection, year, name) if year is not None else None
