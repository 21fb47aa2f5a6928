"""Read the ledger entries of an export in batches, across logs, skipping other periods."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.delivery.visibility import drop_confidential
from axis.errors import AxisError
from axis.ledger.entry import StoredLedgerEntry, format_entry_time
from axis.services.audit.rows import ExportFilter, ExportRow, build_export_row, list_values
from axis.store.checkpoints import SignedCheckpoint, list_final_checkpoints
from axis.store.engine import transaction
from axis.store.exports import list_package_indexes, select_indexes_in_states
from axis.store.ledger import list_logs, select_entries_in_bulk
from axis.store.ledger_spans import PeriodSpans, count_unsigned_entries, find_period_spans
from axis.store.packages import LedgerEntryContext, find_entry_contexts

#: The notary needs a fraction of this time to sign what was recorded just before an export.
_SIGNING_WAIT_S: Final = 1.0

ProgressCallback = Callable[[int, int], None]
Span = tuple[int, range]  #: a log and some of its indexes


class ExportStep(NamedTuple):
    """A ledger entry that an export has selected, with its row."""

    entry: StoredLedgerEntry
    context: LedgerEntryContext
    row: ExportRow


def load_signed_logs(
    engine: sa.Engine, choice: ExportFilter, now: datetime
) -> tuple[dict[int, SignedCheckpoint], int]:
    """Return the last checkpoint of each log, and how many entries of the period they lack.

    Raises:
        AxisError: ``ledger.no-checkpoint``: nothing is signed yet.
    """
    since, until = choice.time_bounds
    until, deadline = min(until, format_entry_time(now)), time.monotonic() + _SIGNING_WAIT_S
    while True:
        with transaction(engine) as connection:
            signed = {each.log: each for each in list_final_checkpoints(connection) if each.size}
            sizes = {log: signed[log].size if log in signed else 0 for log in list_logs(connection)}
            unsigned = count_unsigned_entries(connection, sizes, since, until)
        if not unsigned or time.monotonic() > deadline:
            break
        time.sleep(0.1)
    if not signed:
        raise AxisError("ledger.no-checkpoint", log=now.year)
    return signed, unsigned


def locate_period(
    engine: sa.Engine, sizes: Mapping[int, int], choice: ExportFilter, max_rows: int | None
) -> dict[int, PeriodSpans]:
    """Return where each log can have entries that a filter selects.

    Raises:
        AxisError: ``export.too-large``: the filter is sure to select more than ``max_rows``.
    """
    found = {}
    with transaction(engine) as connection:
        for log, size in sizes.items():
            found[log] = find_period_spans(connection, log, size, *choice.time_bounds)
            if (ids := choice.selection.package_ids) is not None:
                own = list_package_indexes(connection, log, ids)
                cuts = (
                    (bisect_left(own, span.start), bisect_left(own, span.stop))
                    for span in found[log].spans
                )
                spans = [range(own[low], own[high - 1] + 1) for low, high in cuts if low < high]
                found[log] = found[log]._replace(spans=spans)
    certain = sum(each.certain for each in found.values()) * choice.is_period_only
    check_row_limit(certain, max_rows)
    return found


def check_row_limit(count: int, limit: int | None) -> None:
    """Raise ``export.too-large`` if an export has more rows than its limit."""
    if limit is not None and count > limit:
        raise AxisError("export.too-large", limit=limit)


def iter_batches(
    engine: sa.Engine, spans: Iterable[Span], choice: ExportFilter, progress: ProgressCallback
) -> Iterator[tuple[list[StoredLedgerEntry], list[ExportStep]]]:
    """Yield the entries of each span, and those of them that match a filter.

    Raises:
        AxisError: ``audit.ledger-damaged``: the database lacks an entry that is signed.
    """
    spans = [(log, span) for log, span in spans if span]
    done, total = 0, sum(len(span) for _, span in spans)
    for log, span in spans:
        progress(done, total)
        with transaction(engine) as connection:
            chosen = entries = select_entries_in_bulk(connection, log, span.start, span.stop)
            if choice.state or choice.selection.states:
                states = choice.selection, list_values(choice.state)
                indexes = select_indexes_in_states(connection, log, span, *states)
                chosen = [entry for entry in entries if entry.leaf_index in indexes]
            deliveries = {entry.delivery_id for entry in chosen if entry.delivery_id}
            contexts = find_entry_contexts(connection, {e.package_id for e in chosen}, deliveries)
        if len(entries) != len(span):
            raise AxisError("audit.ledger-damaged", log=log)
        steps, is_restricted = [], choice.scope or (choice.branch and choice.branch.is_restricted)
        for entry in drop_confidential(chosen) if is_restricted else chosen:
            context = contexts.get(entry.delivery_id) or contexts.get(entry.package_id)
            context = context or LedgerEntryContext()
            if choice.matches(row := build_export_row(entry, context), context):
                steps.append(ExportStep(entry, context, row))
        yield entries, steps
        done += len(span)
    progress(done, max(total, 1))
