"""Find the ledger entries of a period, and record exports even for read-only database users."""

from __future__ import annotations

from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.ledger.entry import SealedLedgerEntry
from axis.store.ledger import append_ledger_entries
from axis.store.tables.ledger import LEDGER_ENTRY

#: Entries are canonical JSON, in which this key precedes the time. No fact has the same name.
_TIME_KEY: Final = b'"time":"'
_TIME_LENGTH: Final = len("2026-01-01T00:00:00")


class EntryRange(NamedTuple):
    """The ledger indexes ``[start, stop)``, and how many of their entries are in a period."""

    start: int
    stop: int
    matches: int


def find_period_range(
    connection: sa.Connection, log: int, start: int, stop: int, *, since: datetime, until: datetime
) -> EntryRange:
    """Return the smallest range within ``[start, stop)`` that has all its entries of a period.

    ``since`` and the exclusive ``until`` are whole seconds in UTC.
    """
    c = LEDGER_ENTRY.c
    key = sa.literal(_TIME_KEY, sa.LargeBinary)
    find = sa.func.instr if connection.dialect.name == "sqlite" else sa.func.pg_catalog.position
    time = sa.func.substr(
        c.leaf, find(c.leaf, key) + len(_TIME_KEY), _TIME_LENGTH, type_=sa.LargeBinary
    )
    low, high = (at.isoformat().encode()[:_TIME_LENGTH] for at in (since, until))
    query = sa.select(sa.func.min(c.leaf_index), sa.func.max(c.leaf_index), sa.func.count()).where(
        c.log == log, c.leaf_index >= start, c.leaf_index < stop, time >= low, time < high
    )
    first, last, count = connection.execute(query).one()
    return EntryRange(first, last + 1, count) if count else EntryRange(stop, stop, 0)


def insert_export_entry(connection: sa.Connection, entry: SealedLedgerEntry) -> None:
    """Record an export in the ledger inbox, unless it is already recorded.

    On PostgreSQL this calls a function that runs with its owner's rights and accepts only such
    entries, so that an auditor needs no write access.
    """
    if connection.dialect.name != "postgresql":
        append_ledger_entries(connection, [entry])
        return
    connection.execute(
        sa.select(
            sa.func.ledger_record_export(
                entry.entry_id,
                entry.package_id,
                entry.leaf,
                entry.leaf_hash,
                entry.salt,
                entry.opening,
            )
        )
    )
