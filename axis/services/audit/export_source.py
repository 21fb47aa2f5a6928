"""Read the ledger entries of an export in batches, skipping those outside its period."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final

import sqlalchemy as sa

from axis.delivery.visibility import drop_confidential
from axis.services.audit.rows import ExportFilter, ExportRow, build_export_row
from axis.store.engine import transaction
from axis.store.exports import EntryRange, find_period_range
from axis.store.ledger import select_entries_in_bulk
from axis.store.packages import LedgerEntryContext, find_entry_contexts

#: Number of entries that are held in memory.
_BATCH_SIZE: Final = 2_000
#: Number of entries that the database searches for a period in one statement.
_SEARCH_SIZE: Final = 100_000

ProgressCallback = Callable[[int, int], None]


def iter_entry_ranges(
    engine: sa.Engine, log: int, start: int, stop: int, choice: ExportFilter
) -> Iterator[EntryRange]:
    """Yield the index ranges within ``[start, stop)`` that contain the filter's period.

    Entries are not appended in the order of their times, so the whole log is searched. Ranges can
    be empty, and can include entries outside the period.
    """
    if choice.begin is None and choice.end is None:
        yield EntryRange(start, stop, stop - start)
        return
    since, until = choice.utc_bounds
    for low in range(start, stop, _SEARCH_SIZE):
        high = min(low + _SEARCH_SIZE, stop)
        with transaction(engine) as connection:
            found = find_period_range(connection, log, low, high, since=since, until=until)
        yield found


def iter_matching_rows(
    engine: sa.Engine,
    log: int,
    ranges: Sequence[EntryRange],
    choice: ExportFilter,
    progress: ProgressCallback,
) -> Iterator[ExportRow]:
    """Yield the rows in the given ranges that match a filter."""
    done, total = 0, sum(each.stop - each.start for each in ranges)
    for start, stop, _ in ranges:
        for low in range(start, stop, _BATCH_SIZE):
            high = min(low + _BATCH_SIZE, stop)
            yield from filter(choice.matches, _load_rows(engine, log, low, high, choice))
            done += high - low
            progress(done, total)


def _load_rows(
    engine: sa.Engine, log: int, start: int, stop: int, choice: ExportFilter
) -> Iterator[ExportRow]:
    with transaction(engine) as connection:
        entries = select_entries_in_bulk(connection, log, start, stop)
        contexts = find_entry_contexts(connection, {entry.package_id for entry in entries})
    is_restricted = choice.branch is not None and choice.branch.is_restricted
    for entry in drop_confidential(entries) if is_restricted else entries:
        context = contexts.get(entry.delivery_id) or contexts.get(entry.package_id)
        yield build_export_row(entry, context or LedgerEntryContext())
