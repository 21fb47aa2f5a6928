"""Provide hourly statistics by office or level, as rows or CSV."""

from __future__ import annotations

import io
from collections.abc import Callable, Container, Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from itertools import chain, groupby
from operator import add, attrgetter
from typing import Final

import sqlalchemy as sa

from axis.directory.snapshot import Directory
from axis.directory.values import Office
from axis.errors import AxisError
from axis.formats.writing import write_csv
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.statistics import (
    MAX_PERIOD,
    MAX_PERIOD_ALL_OFFICES,
    HourlyCount,
    TimeSpan,
    count_hourly_by_level,
    count_hourly_by_office,
)

HOUR: Final = timedelta(hours=1)
MAX_STATISTICS_DAYS: Final = MAX_PERIOD.days
#: The period whose counts are held in memory if they are counted for every office.
OFFICE_WINDOW: Final = timedelta(hours=3)


class StatisticsGrouping(StrEnum):
    """Whether the statistics feed is grouped by office or by administrative level.

    Rows are always grouped by hour and message type as well.
    """

    OFFICE = "office"
    LEVEL = "level"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """One row of the statistics feed, with the columns defined in docs/reference/statistics.md."""

    hour: str  #: The start of the hour, in UTC.
    level: str  #: `central`, `provincial` or `commune`. It is empty for an unknown office.
    office: str  #: The office's code. It is empty if the rows are grouped by level.
    name: str  #: The office's name at that time.
    type: str  #: The message type. It is empty for unreadable packages.
    sent: int  #: The accepted packages from the office.
    refused: int  #: The refused packages from the office.
    came: int  #: The new deliveries to the office.
    express: int  #: The urgent documents and statuses in `came`.
    confirmed: int  #: The deliveries in `came` that have since been confirmed.
    ended: int  #: Those that have since expired, or been refused, recalled or redirected.
    waiting: int  #: Those that are still pending.


_COUNT_FIELDS: Final = ("sent", "refused", "came", "express", "confirmed", "ended", "waiting")
FEED_COLUMNS: Final = ("hour", "level", "office", "name", "type", *_COUNT_FIELDS)
get_row_values: Final = attrgetter(*FEED_COLUMNS)
_get_counts: Final = attrgetter(*_COUNT_FIELDS)


def load_hourly_statistics(
    engine: sa.Engine,
    directory: Directory | None,
    *,
    since: datetime,
    until: datetime,
    by: StatisticsGrouping,
    kind: str | None = None,
    code: str | None = None,
    at: datetime | None = None,
) -> list[Row]:
    """Return the rows of :func:`stream_hourly_statistics` as a list.

    Raises:
        AxisError: as :func:`require_short_period` and :func:`stream_hourly_statistics`.
    """
    require_short_period(since, until, by=by, code=code)
    return list(
        stream_hourly_statistics(
            engine, directory, since=since, until=until, by=by, kind=kind, code=code, at=at
        )
    )


def require_short_period(
    since: datetime, until: datetime, *, by: StatisticsGrouping, code: str | None
) -> None:
    """Check that the rows of a period are few enough to be held in memory.

    Raises:
        AxisError: ``statistics.period``: more than two days with rows for every office.
    """
    if by is StatisticsGrouping.OFFICE and not code:
        _require_period(since, until, MAX_PERIOD_ALL_OFFICES)


def stream_hourly_statistics(
    engine: sa.Engine,
    directory: Directory | None,
    *,
    since: datetime,
    until: datetime,
    by: StatisticsGrouping,
    kind: str | None = None,
    code: str | None = None,
    at: datetime | None = None,
    offices: Container[str] | None = None,
    progress: Callable[[int, int], None] = lambda done, total: None,
) -> Iterator[Row]:
    """Return the rows of the hourly statistics feed for a range of whole hours, sorted by hour.

    The arguments are checked at once. The rows are counted while they are read, a few hours in each
    transaction, so memory use does not depend on the length of the period.

    Args:
        engine: the database.
        directory: provides the codes, names and levels of offices; loaded if None.
        since: start of the first hour.
        until: end of the last hour.
        by: the grouping of the rows.
        kind: one message type only.
        code: only the office that has this code.
        at: the time at which ``code`` is looked up; by default the end of the last hour.
        offices: only the offices with these ids.
        progress: called with the number of counted hours and the total.

    Raises:
        OfficeUnknownError: no office has the code then.
        AxisError: ``statistics.period``: more than 31 days.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if directory is None:
        with transaction(engine) as connection:
            directory = load_directory(connection)
    office = directory.require_office(code, at or until) if code else None
    _require_period(since, until, MAX_PERIOD)
    is_by_level = by is StatisticsGrouping.LEVEL and office is None and offices is None
    window = MAX_PERIOD_ALL_OFFICES if is_by_level or office else OFFICE_WINDOW

    def count(connection: sa.Connection, begin: datetime, end: datetime) -> list[HourlyCount]:
        if is_by_level:
            spans = _split_by_directory_changes(directory, begin, end)
            return count_hourly_by_level(connection, spans=spans, kind=kind)
        office_id = office.office_id if office else None
        # Refused packages are stored with the code only.
        return count_hourly_by_office(
            connection, since=begin, until=end, kind=kind, office_id=office_id, code=code
        )

    def iter_rows() -> Iterator[Row]:
        lookup, begin = _OfficeLookup(directory), since
        while begin < until:
            end = begin + min(window, until - begin)
            with transaction(engine) as connection:
                counts = count(connection, begin, end)
            yield from _sum_counts(counts, lookup, by, offices)
            progress((end - since) // HOUR, (until - since) // HOUR)
            begin = end

    return iter_rows()


def _require_period(since: datetime, until: datetime, longest: timedelta) -> None:
    if not timedelta(0) < until - since <= longest + HOUR:
        raise AxisError("statistics.period", days=longest.days)


def _split_by_directory_changes(
    directory: Directory, since: datetime, until: datetime
) -> list[TimeSpan]:
    """Split a time range into spans during which the office directory did not change."""
    hours = int((until - since) / HOUR)
    periods = [directory.get_period_index(since + HOUR * (n + 1)) for n in range(hours)]
    spans, begin = [], 0
    for n in range(1, hours + 1):
        if n == hours or periods[n] != periods[begin]:
            spans.append((since + HOUR * begin, since + HOUR * n))
            begin = n
    return spans


class _OfficeLookup:
    """Finds the office of a count, and remembers it while the directory does not change."""

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._period = -1
        self._at = datetime.min.replace(tzinfo=UTC)
        self._offices: dict[str, Office | None] = {}

    def move_to(self, at: datetime) -> None:
        """Set the time as of which offices are found."""
        period = self._directory.get_period_index(at)
        if period != self._period:
            self._offices.clear()
        self._period, self._at = period, at

    def find(self, id_or_code: str) -> Office | None:
        """Return an office by its id, or by the code that a refused package names."""
        if id_or_code not in self._offices:
            directory, at = self._directory, self._at
            found = directory.get_office(id_or_code, at) or directory.find(id_or_code, at)
            self._offices[id_or_code] = found
        return self._offices[id_or_code]


def _sum_counts(
    counts: Iterable[HourlyCount],
    lookup: _OfficeLookup,
    by: StatisticsGrouping,
    offices: Container[str] | None,
) -> Iterator[Row]:
    """Convert counts to rows, with the code, name and level that each office had in the hour."""
    get_hour = attrgetter("hour")
    for start, of_hour in groupby(sorted(counts, key=get_hour), get_hour):
        lookup.move_to(start + HOUR)
        sums: dict[tuple[str, str, str, str], tuple[int, ...]] = {}
        for count in of_hour:
            office = lookup.find(count.office_id) if count.level is None else None
            if offices is not None and (office is None or office.office_id not in offices):
                continue
            level = office.level.value if office else count.level or ""
            code, name = (office.code, office.name) if office else (count.office_id, "")
            if by is StatisticsGrouping.LEVEL:
                code = name = ""
            key, numbers = (level, code, name, count.type), _get_counts(count)
            sums[key] = tuple(map(add, sums[key], numbers)) if key in sums else numbers
        hour = f"{start.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
        for key in sorted(sums):
            level, code, name, kind = key
            sent, refused, came, express, confirmed, ended, waiting = sums[key]
            yield Row(
                hour=hour, level=level, office=code, name=name, type=kind, sent=sent,
                refused=refused, came=came, express=express, confirmed=confirmed, ended=ended,
                waiting=waiting,
            )  # fmt: skip


def format_statistics_csv(rows: Iterable[Row]) -> bytes:
    """Return statistics rows as UTF-8 CSV with a header line."""
    file = io.StringIO()
    write_csv(file, chain([FEED_COLUMNS], map(get_row_values, rows)))
    return file.getvalue().encode()


def extend_to_whole_hours(since: datetime, until: datetime) -> tuple[datetime, datetime]:
    """Round a time range outward to whole hours."""
    begin = since.replace(minute=0, second=0, microsecond=0)
    end = until.replace(minute=0, second=0, microsecond=0)
    return begin, end if end == until and end > begin else end + timedelta(hours=1)
