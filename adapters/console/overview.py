"""The overview page and wall display, which show open problems and today's traffic."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from adapters.console.naming import get_current_directory, make_office_lookup_by_id
from adapters.console.next_steps import NextStepLink, find_next_step
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse, redirect
from adapters.console.totals import build_stuck_totals
from axis import VIETNAM_TIMEZONE
from axis.delivery.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.values import OfficeLevel
from axis.errors import FaultCategory, Refusal, load_error_catalogue
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.stuck import DeliveryFilter
from axis.services.deliveries.totals import DeliveryGrouping
from axis.services.reports.statistics.traffic import TrafficTotals, load_traffic_overview

if TYPE_CHECKING:
    from axis.store.alarms import AlarmRecord
    from axis.store.statistics import TrafficCount

_MAX_ALARMS = 30
_MAX_CAUSES = 10
_MAX_REFUSALS = 5
#: Maximum number of causes on the wall display, which must be readable across a room.
_MAX_WALL_DISPLAY_CAUSES = 5


class AlarmRow(NamedTuple):
    """A table row with an alarm's message and a link to a page for resolving it."""

    record: AlarmRecord
    refusal: Refusal
    step: NextStepLink | None


def show_overview(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the overview page.

    Users with the viewer role are redirected to the search page.
    """
    if visit.person.kind is ConsoleAccountKind.VIEWER:
        return redirect(visit.link("/search"))
    return _render_overview(visit, "overview.html", most=_MAX_CAUSES)


def show_wall_display(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the overview as a self-refreshing wall display for an operations centre."""
    return _render_overview(visit, "wall.html", most=_MAX_WALL_DISPLAY_CAUSES)


def _render_overview(request: ConsoleRequest, template: str, *, most: int) -> ConsoleResponse:
    installation = request.installation
    days = WorkdayCalendar.from_settings(installation.settings.workdays)
    found = load_traffic_overview(installation.engine, now=request.now, days=days)
    name = make_office_lookup_by_id(get_current_directory(request), request.now)
    alarms = _build_alarm_rows(request, found.alarms)
    by_code: dict[str, list[AlarmRow]] = {}
    for alarm in alarms:
        by_code.setdefault(alarm.refusal.code, []).append(alarm)
    return render_page(
        request,
        template,
        found=found,
        totals=build_stuck_totals(
            request, DeliveryFilter(), DeliveryGrouping.CAUSE, most=most, is_brief=True
        ),
        may_act=request.person.kind is ConsoleAccountKind.OPERATOR,
        flows=aggregate_traffic(found.traffic),
        lanes=list(PriorityLane),
        is_working=days.is_working_day(request.now.astimezone(VIETNAM_TIMEZONE).date()),
        waiting=[(name(office_id), waiting) for office_id, waiting in found.waiting],
        alarms=alarms[:_MAX_ALARMS],
        more_alarms=max(0, len(alarms) - _MAX_ALARMS),
        alarms_by_code=list(by_code.values()),
        refusals=_list_top_refusal_reasons(request, found.refusals),
        refused=sum(count for _, count in found.refusals),
        other_refusals=sum(count for _, count in found.refusals[_MAX_REFUSALS:]),
    )


def _build_alarm_rows(request: ConsoleRequest, records: Iterable[AlarmRecord]) -> list[AlarmRow]:
    """Build the alarm table rows, ordered newest first with warnings at the end.

    The time of an alarm's last occurrence is ignored, so that the order is stable while users read.
    """
    rows = load_error_catalogue()

    def rank(record: AlarmRecord) -> tuple[bool, float, str]:
        row = rows.get(record.code)
        is_warning = row is not None and row.verdict == "warning"
        return is_warning, -record.first_at.timestamp(), record.subject

    found = []
    for record in sorted(records, key=rank):
        refusal = Refusal(code=record.code, fault=FaultCategory.OUTAGE, facts=record.facts)
        found.append(AlarmRow(record, refusal, find_next_step(request, refusal)))
    return found


def _list_top_refusal_reasons(
    request: ConsoleRequest, counts: Iterable[tuple[str, int]]
) -> list[dict[str, Any]]:
    """Return the most frequent reasons for refusing packages."""
    reasons = [(Refusal(code=code, fault=FaultCategory.INPUT), count) for code, count in counts]
    return [
        {"text": reason.title(request.lang), "count": count}
        for reason, count in reasons[:_MAX_REFUSALS]
    ]


def aggregate_traffic(rows: Iterable[TrafficCount]) -> dict[str, dict[str, TrafficTotals]]:
    """Sum the traffic by the sender's administrative level and by priority lane.

    Totals are stored under the key ``*``.
    """
    flows = {
        level: {lane: TrafficTotals() for lane in ("*", *PriorityLane)}
        for level in ("*", *OfficeLevel)
    }
    for row in rows:
        level = row.sender_level if row.sender_level in flows else "*"
        for key in {level, "*"}:
            for lane in (row.lane, "*"):
                flows[key][lane].add(row)
    return {level: lanes for level, lanes in flows.items() if level == "*" or lanes["*"].documents}
