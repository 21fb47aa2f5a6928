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

from adapters.console.connections import load_visible_connections, summarize_connections
from adapters.console.naming import OfficeLabel, get_current_directory, make_office_lookup_by_id
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import get_recipient_limit
from adapters.web.rendering import DURATION_UNITS
from adapters.web.response import ConsoleResponse
from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.lanes import PriorityLane
from axis.directory.values import OfficeLevel
from axis.errors import AxisError
from axis.services.reports.closing import find_closed_report
from axis.services.reports.daily import DailyReport
from axis.services.reports.periods import PeriodKind, get_period_containing
from axis.services.reports.scope import ReportGrouping, ReportScope
from axis.services.reports.sheets import ReportSheet, build_daily_sheet, format_cell
from axis.services.reports.statistics.counting import MAX_BACKLOG_OFFICES
from axis.services.reports.statistics.traffic import TrafficTotals, load_period_traffic

MAX_REPORT_DAYS: Final = 92
MAX_HEAT_MAP_OFFICES: Final = 20
#: Number of shades in the heat map.
HEAT_MAP_SHADES: Final = 6


@dataclass(frozen=True, slots=True, kw_only=True)
class HeatMapRow:
    """A heat map row with an office's peak backlog for each hour of the day.

    The peak is the maximum over the days shown.
    """

    name: OfficeLabel
    hours: list[tuple[int, int]]  #: number of pending deliveries, and its shade


def show_traffic_reports(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the traffic charts for a date range."""
    first, last = visit.get_days("from", "to")
    last = last or visit.now.astimezone(VIETNAM_TIMEZONE).date()
    first = first or last - timedelta(days=13)
    if not 0 <= (last - first).days < MAX_REPORT_DAYS:
        raise AxisError(
            "http.parameter",
            name="from",
            reason=f"the period must be 1 to {MAX_REPORT_DAYS} days long",
        )
    since, until = _get_start_of_day(first), _get_start_of_day(last + timedelta(days=1))
    rows, backlog, closing = load_period_traffic(
        visit.installation.engine,
        since,
        until,
        offices=MAX_HEAT_MAP_OFFICES,
        within=get_recipient_limit(visit),
    )
    days = {
        first + timedelta(days=n): {lane: TrafficTotals() for lane in ("*", *PriorityLane)}
        for n in range((last - first).days + 1)
    }
    between: Counter[tuple[str, str]] = Counter()
    for row in rows:
        day = days[row.hour.astimezone(VIETNAM_TIMEZONE).date()]
        day[row.lane].add(row)
        day["*"].add(row)
        if row.bucket >= -2:
            between[row.sender_level, row.receiver_level] += row.deliveries
    name = make_office_lookup_by_id(get_current_directory(visit), visit.now)
    maximum = max(between.values(), default=0)
    five_on, at_five = _find_latest_daily_report(visit, last)
    return render_page(
        visit,
        "reports.html",
        connections=summarize_connections(load_visible_connections(visit)),
        first=first,
        last=last,
        days=days,
        lanes=list(PriorityLane),
        units=json.dumps(
            [(size, name.in_language(visit.lang)) for size, name in reversed(DURATION_UNITS)]
        ),
        at_five=at_five,
        five_on=five_on,
        at_closing={
            row.hour.astimezone(VIETNAM_TIMEZONE).date(): row.waiting
            for row in closing
            if row.hour.astimezone(VIETNAM_TIMEZONE).hour == 17
        },
        recorded_offices=MAX_BACKLOG_OFFICES,
        heats=build_heat_map_rows(backlog, name),
        levels=_list_levels_with_traffic(between),
        between=between,
        shade=lambda count: compute_shade(count, maximum),
        cell=lambda column, value: format_cell(column, value, visit.lang),
    )


def _find_latest_daily_report(
    request: ConsoleRequest, last: date
) -> tuple[date, ReportSheet | None]:
    """Return the latest finalised daily report and its date.

    Until 17:00 this is the report of the day before ``last``. The report is None if neither day has
    been finalised.
    """
    scope = ReportScope(province_id=request.scope.province.office_id if request.scope else "")
    for day in (last, last - timedelta(days=1)):
        period = get_period_containing(PeriodKind.DAILY, day)
        report = find_closed_report(request.installation.engine, period.key, DailyReport)
        if report is not None:
            sheet = build_daily_sheet(
                report, period, scope=scope, by=ReportGrouping.TYPE, lang=request.lang
            )
            return day, sheet
    return last, None


def build_heat_map_rows(
    left: Mapping[str, Mapping[int, int]], name: Callable[[str], OfficeLabel]
) -> list[HeatMapRow]:
    """Build the heat map rows that show each office's backlog by hour of the day."""
    maximum = max((max(hours.values()) for hours in left.values()), default=0)
    return [
        HeatMapRow(
            name=name(office_id),
            hours=[
                (hours.get(hour, 0), compute_shade(hours.get(hour, 0), maximum))
                for hour in range(24)
            ],
        )
        for office_id, hours in left.items()
    ]


def compute_shade(count: int, most: int) -> int:
    """Return the shade of a heat map cell as an integer.

    An empty cell is 0. Other cells start at 1, the lightest shade.
    """
    if not count or not most:
        return 0
    return 1 + min(HEAT_MAP_SHADES - 2, (HEAT_MAP_SHADES - 1) * count // (most + 1))


def _list_levels_with_traffic(between: Counter[tuple[str, str]]) -> list[str]:
    known = {level for pair in between for level in pair}
    return [level for level in (*OfficeLevel, "") if level in known]


def _get_start_of_day(day: date) -> datetime:
    return datetime(day.year, day.month, day.day, tzinfo=VIETNAM_TIMEZONE).astimezone(UTC)
