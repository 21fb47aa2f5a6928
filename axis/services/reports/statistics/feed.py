"""Provide hourly statistics by office or level, as rows or CSV."""

from __future__ import annotations

import io
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from itertools import chain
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


class StatisticsGrouping(StrEnum):
    """Whether the statistics feed is grouped by office or by administrative level.

    Rows are always grouped by hour and message type as well.
    """

    OFFICE = "office"
    LEVEL = "level"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """One row of the statistics feed, with the columns defined in docs/integrate/statistics.md."""

    hour: str  #: start of the hour, in UTC
    level: str  #: central, provincial, commune; empty where the office is not known
    office: str  #: office code; empty when grouped by level
    name: str
    type: str  #: message type; empty where the package could not be read
    sent: int
    refused: int
    came: int
    express: int
    confirmed: int
    ended: int
    waiting: int


_COUNT_FIELDS: Final = ("sent", "refused", "came", "express", "confirmed", "ended", "waiting")
FEED_COLUMNS: Final = ("hour", "level", "office", "name", "type", *_COUNT_FIELDS)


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
    """Return the rows of the hourly statistics feed for a range of whole hours.

    Args:
        engine: the database.
        directory: provides the codes, names and levels of offices; loaded if None.
        since: start of the first hour.
        until: end of the last hour.
        by: the grouping of the rows.
        kind: one message type only.
        code: only the office that has this code.
        at: the time at which ``code`` is looked up; by default the end of the last hour.

    Raises:
        OfficeUnknownError: no office has the code then.
        AxisError: ``statistics.period``: more than 31 days, or more than two with rows for every
            office.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if directory is None:
        with transaction(engine) as connection:
            directory = load_directory(connection)
    at = at or until
    office = directory.require_office(code, at) if code else None
    is_summed = by is StatisticsGrouping.LEVEL or office is not None
    longest = MAX_PERIOD if is_summed else MAX_PERIOD_ALL_OFFICES
    if not timedelta(0) < until - since <= longest + HOUR:
        raise AxisError("statistics.period", days=longest.days)
    with transaction(engine) as connection:
        if by is StatisticsGrouping.LEVEL and office is None:
            spans = _split_by_directory_changes(directory, since, until)
            hourly_counts = count_hourly_by_level(connection, spans=spans, kind=kind)
        else:
            hourly_counts = count_hourly_by_office(
                connection,
                since=since,
                until=until,
                kind=kind,
                office_id=office.office_id if office else None,
                code=code,  # refused packages are stored with the code only
            )
    return build_statistics_rows(hourly_counts, directory, by=by)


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


def build_statistics_rows(
    counts: Iterable[HourlyCount], directory: Directory, *, by: StatisticsGrouping
) -> list[Row]:
    """Convert hourly counts to rows of the statistics feed.

    Each row shows the code, name and level that the office had in that hour.
    """
    sums: dict[tuple[str, str, str, str, str], dict[str, int]] = {}
    offices: dict[tuple[str, int], Office | None] = {}  # cached while the directory does not change
    hours: dict[datetime, tuple[str, int]] = {}
    for count in counts:
        at = count.hour + HOUR
        if count.hour not in hours:
            text = f"{count.hour.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
            hours[count.hour] = (text, directory.get_period_index(at))
        hour, period = hours[count.hour]
        known = (count.office_id, period)
        if count.level is None and known not in offices:
            # A refused package is stored without office, only with the code in it.
            office_found = directory.get_office(count.office_id, at) or directory.find(
                count.office_id, at
            )
            offices[known] = office_found
        office = offices.get(known)
        level = count.level if count.level is not None else (office.level.value if office else "")
        code, name = (office.code, office.name) if office else (count.office_id, "")
        if by is StatisticsGrouping.LEVEL:
            code = name = ""
        key = (hour, level, code, name, count.type)
        numbers = sums.setdefault(key, dict.fromkeys(_COUNT_FIELDS, 0))
        for number in _COUNT_FIELDS:
            numbers[number] += getattr(count, number)
    return [
        Row(hour=hour, level=level, office=code, name=name, type=kind, **numbers)
        for (hour, level, code, name, kind), numbers in sorted(sums.items())
    ]


def format_statistics_csv(rows: Iterable[Row]) -> bytes:
    """Return statistics rows as UTF-8 CSV with a header line."""
    file = io.StringIO()
    write_csv(
        file, chain([FEED_COLUMNS], ([getattr(row, name) for name in FEED_COLUMNS] for row in rows))
    )
    return file.getvalue().encode()


def extend_to_whole_hours(since: datetime, until: datetime) -> tuple[datetime, datetime]:
    """Round a time range outward to whole hours."""
    begin = since.replace(minute=0, second=0, microsecond=0)
    end = until.replace(minute=0, second=0, microsecond=0)
    return begin, end if end == until and end > begin else end + timedelta(hours=1)
