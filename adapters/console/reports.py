"""The console page of traffic charts.

Each chart has a table with the same data, which works without JavaScript.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from typing import Final

from adapters.console.naming import Named, by_id, directory_of
from adapters.console.render import UNITS, page
from adapters.console.request import Visit
from adapters.console.response import Answer
from axis.delivery.lanes import Lane
from axis.delivery.workdays import VIETNAM
from axis.directory.values import Level
from axis.errors import AxisError
from axis.services.reports.closing import closed
from axis.services.reports.daily import DayReport
from axis.services.reports.periods import Kind, period_of
from axis.services.reports.scope import By, Scope
from axis.services.reports.sheets import Sheet, day_sheet_of, shown
from axis.services.reports.statistics.traffic import Flow, traffic_between

MOST_DAYS: Final = 92
OFFICES: Final = 20
#: Number of shades in the heat map.
SHADES: Final = 6


@dataclass(frozen=True, slots=True, kw_only=True)
class Heat:
    """A heat map row with an office's peak backlog for each hour of the day.

    The peak is the maximum over the days shown.
    """

    name: Named
    hours: list[tuple[int, int]]  #: number of pending deliveries, and its shade


def reports(visit: Visit) -> Answer:
    """Show the traffic charts for a date range."""
    last = visit.day("to") or visit.now.astimezone(VIETNAM).date()
    first = visit.day("from") or last - timedelta(days=13)
    if not 0 <= (last - first).days < MOST_DAYS:
        raise AxisError("http.parameter", name="from", reason=f"1 … {MOST_DAYS} days")
    since, until = _begin(first), _begin(last + timedelta(days=1))
    rows, backlog, closing = traffic_between(visit.installation.engine, since, until, offices=OFFICES)
    days = {
        first + timedelta(days=n): {lane: Flow() for lane in ("*", *Lane)}
        for n in range((last - first).days + 1)
    }
    between: Counter[tuple[str, str]] = Counter()
    for row in rows:
        day = days[row.hour.astimezone(VIETNAM).date()]
        day[row.lane].add(row)
        day["*"].add(row)
        if row.bucket >= -2:
            between[row.sender_level, row.receiver_level] += row.deliveries
    name = by_id(directory_of(visit), visit.now)
    maximum = max(between.values(), default=0)
    five_on, at_five = _at_five(visit, last)
    return page(
        visit,
        "reports.html",
        first=first,
        last=last,
        days=days,
        lanes=list(Lane),
        units=json.dumps([(size, name[visit.lang == "en"]) for size, name in reversed(UNITS)]),
        at_five=at_five,
        five_on=five_on,
        at_closing={
            row.hour.astimezone(VIETNAM).date(): row.waiting
            for row in closing
            if row.hour.astimezone(VIETNAM).hour == 17
        },
        heats=heats_of(backlog, name),
        levels=_levels(between),
        between=between,
        shade=lambda count: shade_of(count, maximum),
        cell=lambda column, value: shown(column, value, visit.lang),
    )


def _at_five(request: Visit, last: date) -> tuple[date, Sheet | None]:
    """Return the latest finalised daily report (as of 17:00) by message type, and its date.

    Until 17:00 this is the report of the day before ``last``. The report is None if neither day has
    been finalised.
    """
    for day in (last, last - timedelta(days=1)):
        period = period_of(Kind.DAILY, day)
        report = closed(request.installation.engine, period.key, DayReport)
        if report is not None:
            sheet = day_sheet_of(report, period, scope=Scope(), by=By.TYPE, lang=request.lang)
            return day, sheet
    return last, None


def heats_of(left: Mapping[str, Mapping[int, int]], name: Callable[[str], Named]) -> list[Heat]:
    """Build the heat map rows that show each office's backlog by hour of the day."""
    maximum = max((max(hours.values()) for hours in left.values()), default=0)
    return [
        Heat(
            name=name(office_id),
            hours=[(hours.get(hour, 0), shade_of(hours.get(hour, 0), maximum)) for hour in range(24)],
        )
        for office_id, hours in left.items()
    ]


def shade_of(count: int, most: int) -> int:
    """Return the shade of a heat map cell, from 1 (lightest) up, or 0 for an empty cell."""
    if not count or not most:
        return 0
    return 1 + min(SHADES - 2, (SHADES - 1) * count // (most + 1))


def _levels(between: Counter[tuple[str, str]]) -> list[str]:
    known = {level for pair in between for level in pair}
    return [level for level in (*Level, "") if level in known]


def _begin(day: date) -> datetime:
    return datetime(day.year, day.month, day.day, tzinfo=VIETNAM).astimezone(UTC)
