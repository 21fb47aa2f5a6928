"""Find the ledger entries of a period through the times of each span of entries.

Times are texts in the form that entries have, in which they sort chronologically.
"""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX, LEDGER_SPAN

SPAN_ENTRIES: Final = 1024
#: Entries are canonical JSON, in which this key precedes the time. No fact has the same name.
_TIME_KEY: Final = b'"time":"'
_TIME_LENGTH: Final = len("2026-01-01T00:00:00.000Z")
_E, _S = LEDGER_ENTRY.c, LEDGER_SPAN.c


class PeriodSpans(NamedTuple):
    """Where a log has the entries of a period."""

    start: int  #: the first entry that is not before the period, or the log's size
    stop: int  #: the index after the last entry that is not after the period, or 0
    spans: list[range]  #: the parts between them that can have entries of the period
    certain: int  #: at least this many entries are in the period


def record_complete_spans(connection: sa.Connection, log: int, size: int) -> None:
    """Add the spans that are complete in a log of this size. Only the notary may call this."""
    found = _summarize(connection, log, size - size % SPAN_ENTRIES).add_columns(sa.literal(log))
    names = ("start", "earliest", "latest", "log")
    connection.execute(sa.insert(LEDGER_SPAN).from_select(names, found))


def find_period_spans(
    connection: sa.Connection, log: int, size: int, since: str, until: str
) -> PeriodSpans:
    """Return the place of a period among the first ``size`` entries. ``until`` is exclusive."""
    stored = sa.select(_S.start, _S.earliest, _S.latest).where(_is_stored(log, size))
    spans = sa.union_all(stored, _summarize(connection, log, size)).subquery().c
    time, low, high = _build_time(connection, _E.leaf), sa.func.min, sa.func.max

    def find_edge(choose: Any, is_near: Any, is_within: Any) -> int | None:
        start = connection.scalar(sa.select(choose(spans.start)).where(is_near))
        if start is None:
            return None
        is_in_span = _E.leaf_index.between(start, min(start + SPAN_ENTRIES, size) - 1)
        query = sa.select(choose(_E.leaf_index)).where(_E.log == log, is_in_span, is_within)
        return int(connection.execute(query).scalar_one())

    first = find_edge(low, spans.latest >= since, time >= since)
    last = find_edge(high, spans.earliest < until, time < until)
    start, stop = size if first is None else first, 0 if last is None else last + 1
    query = sa.select(*spans).where(spans.latest >= since, spans.earliest < until)
    parts, certain = [], 0
    for row in connection.execute(query.order_by(spans.start)):
        parts.append(range(max(row.start, start), min(row.start + SPAN_ENTRIES, stop)))
        certain += len(parts[-1]) * (since <= row.earliest and row.latest < until)
    return PeriodSpans(start, stop, list(filter(None, parts)), certain)


def count_unsigned_entries(
    connection: sa.Connection, signed: dict[int, int], since: str, until: str
) -> int:
    """Return how many entries of a period follow the given size of each log, or await a place."""
    tails = [(_E.log == log) & (_E.leaf_index >= size) for log, size in signed.items()]
    sources = [(LEDGER_INBOX, sa.true()), *((LEDGER_ENTRY, tail) for tail in tails)]
    # One statement sees each entry once, although the notary moves them.
    times = sa.union_all(
        *(
            sa.select(_build_time(connection, table.c.leaf).label("time")).where(is_unsigned)
            for table, is_unsigned in sources
        )
    ).subquery()
    query = sa.select(sa.func.count()).where(times.c.time >= since, times.c.time < until)
    return connection.scalar(query) or 0


def _summarize(connection: sa.Connection, log: int, size: int) -> sa.Select[Any, str, str]:
    """Build a query for the spans below ``size`` that are not stored."""
    last = connection.scalar(sa.select(sa.func.max(_S.start)).where(_is_stored(log, size)))
    start = _E.leaf_index - _E.leaf_index % sa.literal_column(str(SPAN_ENTRIES))
    time = _build_time(connection, _E.leaf)
    return (
        sa.select(start, sa.func.min(time), sa.func.max(time))
        .where(_E.log == log, _E.leaf_index < size)
        .where(_E.leaf_index >= (0 if last is None else last + SPAN_ENTRIES))
        .group_by(start)
    )


def _is_stored(log: int, size: int) -> sa.ColumnElement[bool]:
    return (_S.log == log) & (_S.start <= size - SPAN_ENTRIES)


def _build_time(connection: sa.Connection, leaf: sa.ColumnElement[bytes]) -> sa.ColumnElement[str]:
    is_sqlite = connection.dialect.name == "sqlite"
    find = sa.func.instr if is_sqlite else sa.func.pg_catalog.position
    start = find(leaf, sa.literal(_TIME_KEY, sa.LargeBinary)) + len(_TIME_KEY)
    time = sa.func.substr(leaf, start, _TIME_LENGTH)
    return sa.cast(time, sa.Text) if is_sqlite else sa.func.encode(time, "escape", type_=sa.Text)
