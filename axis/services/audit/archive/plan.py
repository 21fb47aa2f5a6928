"""Decide which entries and checkpoints an audit file has."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

import sqlalchemy as sa
from msgspec import structs

from axis.errors import AxisError, Lang
from axis.services.audit.archive.layout import Position, SeriesPosition
from axis.services.audit.archive.references import Reference, read_link
from axis.services.audit.export_source import Span, load_signed_logs, locate_period
from axis.services.audit.rows import ExportFilter
from axis.services.ledger.gaps import list_gaps
from axis.store import checkpoints
from axis.store.checkpoints import SignedCheckpoint
from axis.store.engine import transaction
from axis.store.ledger import find_entry_by_index
from axis.store.ledger_spans import SPAN_ENTRIES, PeriodSpans


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditOrder:
    """A request for an audit file."""

    choice: ExportFilter
    why: str
    who: str | None = None  #: the auditor's console account; default: the operating system account
    lang: Lang = "vi"
    log: int | None = None  #: the only log to take rows from
    after: Reference | None = None  #: the earlier file of a series; it replaces the period
    references: Sequence[Reference] = ()  #: checkpoints that the auditor wants to compare
    part_rows: int = 500_000
    max_rows: int | None = None


@dataclass(slots=True, kw_only=True)
class ArchivePlan:
    """The part of the ledger that an audit file shows."""

    signed: Mapping[int, SignedCheckpoint]
    unsigned: int  #: the entries of the period that these checkpoints lack
    filters: dict[str, str]
    after: SeriesPosition | None
    spans: list[Span]  #: the entries to read
    next_start: Position
    boundaries: set[Position]  #: the sizes at which a verifier must be able to compute the root
    heads: dict[int, tuple[str, str]] = field(default_factory=dict)  #: notes and first entries
    files: dict[str, bytes] = field(default_factory=dict)  #: from witnesses and authorities


def plan_archive(
    engine: sa.Engine, order: AuditOrder, filters: dict[str, str], now: datetime
) -> ArchivePlan:
    """Fix the checkpoints of an audit file, and find its entries."""
    after = _continue_series(engine, order.after, filters) if order.after else None
    signed, unsigned = load_signed_logs(engine, order.choice, now)
    if order.log and order.log not in signed:
        raise AxisError("ledger.no-checkpoint", log=order.log)
    sizes = {log: each.size for log, each in signed.items()}
    found = locate_period(engine, sizes, order.choice, None if after or filters else order.max_rows)
    start = after.start if after else _find_start(found, sizes)
    if filters:
        spans = [(n, s) for n, each in found.items() for s in each.spans if (n, s.stop) > start]
        spans = [(log, span) for log, span in spans if order.log in (None, log)]
    else:
        stop = max(((log, each.stop) for log, each in found.items() if each.stop), default=(0, 0))
        spans = _list_unbroken_spans(sizes, start, stop, has_left_neighbour=after is None)
    until = order.choice.utc_bounds[1]
    later = locate_period(engine, sizes, ExportFilter(begin=until, end=until), None)
    plan = ArchivePlan(
        signed=signed,
        unsigned=unsigned,
        filters=filters,
        after=after,
        spans=spans,
        next_start=_find_start(later, sizes),
        boundaries={start, *(each.position for each in order.references)},
    )
    with transaction(engine) as connection:
        for checkpoint in signed.values():
            _add_log(connection, plan, checkpoint)
    return plan


def _continue_series(
    engine: sa.Engine, earlier: Reference, filters: Mapping[str, str]
) -> SeriesPosition:
    """Return where to continue. After a restore, this is the last entry that is sure to be kept."""
    if earlier.manifest is None:
        raise AxisError("audit.not-an-export", path=earlier.name)
    if _drop_names(earlier.manifest.filters) != _drop_names(filters):
        raise AxisError("audit.other-filters")
    position = earlier.manifest.build_series_position()
    for gap in list_gaps(engine):
        if gap.log > position.head[0] and not gap.is_dismissal:
            common = gap.common_log, gap.common_size
            start, head = min(position.start, common), min(position.head, common)
            position = structs.replace(position, start=start, head=head)
    return position


def _drop_names(filters: Mapping[str, str]) -> dict[str, list[str]]:
    """Return a filter without the names of its offices, which can change during a series."""
    return {key: re.findall(r"\(([^() ]+)\)", text) or [text] for key, text in filters.items()}


def _find_start(found: Mapping[int, PeriodSpans], sizes: Mapping[int, int]) -> Position:
    starts = ((log, each.start) for log, each in found.items() if each.start < sizes[log])
    return min(starts, default=max(sizes.items()))


def _list_unbroken_spans(
    sizes: Mapping[int, int], start: Position, stop: Position, *, has_left_neighbour: bool
) -> list[Span]:
    """Return a range across logs, with the neighbours that show where the period ends."""
    low, high = (
        sum(size if each < log else min(size, index) for each, size in sizes.items() if each <= log)
        for log, index in (start, stop)
    )
    low, high, spans = low - has_left_neighbour, high + 1, []
    for log, size in sizes.items():
        own = range(max(low, 0), min(high, size))
        spans += [(log, own[at : at + SPAN_ENTRIES]) for at in range(0, len(own), SPAN_ENTRIES)]
        low, high = low - size, high - size
    return spans


def _add_log(connection: sa.Connection, plan: ArchivePlan, signed: SignedCheckpoint) -> None:
    """Add a log's note and first entry, its newest cosignatures, and a timestamp."""
    log = signed.log
    if (first := find_entry_by_index(connection, log, 0)) is None:
        raise AxisError("audit.ledger-damaged", log=log)
    plan.heads[log] = checkpoints.select_cosigned_note(connection, signed), first.leaf.decode()
    if link := read_link(first.leaf.decode()):
        plan.boundaries.add(link.position)
    cosigned = checkpoints.find_last_cosigned_checkpoint(connection, log, at_least=1)
    if cosigned and cosigned.size < signed.size:
        note = checkpoints.select_cosigned_note(connection, cosigned)
        plan.files[f"witnessed-{log}.checkpoint"] = note.encode()
        plan.boundaries.add((log, cosigned.size))
    last = max((span.stop - 1 for each, span in plan.spans if each == log), default=0)
    stamp = checkpoints.find_covering_timestamp(connection, log, last)
    stamp = stamp or checkpoints.find_last_timestamp(connection, log, only_tokens=True)
    stamped = stamp and checkpoints.find_last_checkpoint(connection, log, below=stamp.size)
    if stamp and stamp.token and stamped and stamped.size <= signed.size:
        plan.files[f"stamped-{log}.checkpoint"] = stamped.note.encode()
        plan.files[f"stamped-{log}.tsr"] = stamp.token
        plan.boundaries.add((log, stamped.size))
