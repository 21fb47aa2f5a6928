"""The overview page and wall display, which show open problems and today's traffic."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from adapters.console.naming import by_id, directory_of
from adapters.console.next_steps import NextStep, next_step
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer, redirect
from adapters.console.totals import totals_of
from axis.delivery.lanes import Lane
from axis.delivery.workdays import VIETNAM, Workdays
from axis.directory.values import Level
from axis.errors import Fault, Refusal, catalogue
from axis.services.accounts.console_accounts import Kind
from axis.services.deliveries.stuck import Filter
from axis.services.deliveries.totals import By
from axis.services.reports.statistics.traffic import Flow
from axis.services.reports.statistics.traffic import overview as read_overview

if TYPE_CHECKING:
    from axis.store.alarms import AlarmRecord
    from axis.store.statistics import Traffic

_MOST_ALARMS = 30
_MOST_CAUSES = 10
_MOST_REFUSALS = 5
#: Maximum number of causes on the wall display, which must be readable across a room.
_ON_THE_WALL = 5


class Alarm(NamedTuple):
    """An alarm with its message and a link to the page that helps to resolve it."""

    record: AlarmRecord
    refusal: Refusal
    step: NextStep | None


def overview(visit: Visit) -> Answer:
    """Show the overview page, or redirect users with the viewer role to the search page."""
    if visit.person.kind is Kind.VIEWER:
        return redirect(visit.link("/search"))
    return _show(visit, "overview.html", most=_MOST_CAUSES)


def wall(visit: Visit) -> Answer:
    """Show the overview as a self-refreshing wall display for an operations centre."""
    return _show(visit, "wall.html", most=_ON_THE_WALL)


def _show(request: Visit, template: str, *, most: int) -> Answer:
    installation = request.installation
    days = Workdays.of(installation.settings.workdays)
    found = read_overview(installation.engine, now=request.now, days=days)
    name = by_id(directory_of(request), request.now)
    alarms = _alarms(request, found.alarms)
    by_code: dict[str, list[Alarm]] = {}
    for alarm in alarms:
        by_code.setdefault(alarm.refusal.code, []).append(alarm)
    return page(
        request,
        template,
        found=found,
        totals=totals_of(request, Filter(), By.CAUSE, most=most, is_brief=True),
        may_act=request.person.kind is Kind.OPERATOR,
        flows=flows_of(found.traffic),
        lanes=list(Lane),
        is_working=days.is_working(request.now.astimezone(VIETNAM).date()),
        waiting=[(name(office_id), waiting) for office_id, waiting in found.waiting],
        alarms=alarms[:_MOST_ALARMS],
        more_alarms=max(0, len(alarms) - _MOST_ALARMS),
        alarms_by_code=list(by_code.values()),
        refusals=_refusals(request, found.refusals),
        refused=sum(count for _, count in found.refusals),
        other_refusals=sum(count for _, count in found.refusals[_MOST_REFUSALS:]),
    )


def _alarms(request: Visit, records: Iterable[AlarmRecord]) -> list[Alarm]:
    """Return the alarms sorted newest first, with warnings after all other alarms.

    The time of an alarm's last occurrence is ignored, so that the order is stable while users read.
    """
    rows = catalogue()

    def rank(record: AlarmRecord) -> tuple[bool, float, str]:
        row = rows.get(record.code)
        is_warning = row is not None and row.verdict == "warning"
        return is_warning, -record.first_at.timestamp(), record.subject

    found = []
    for record in sorted(records, key=rank):
        refusal = Refusal(code=record.code, fault=Fault.OUTAGE, facts=record.facts)
        found.append(Alarm(record, refusal, next_step(request, refusal)))
    return found


def _refusals(request: Visit, counts: Iterable[tuple[str, int]]) -> list[dict[str, Any]]:
    """Return the most frequent reasons for refusing packages."""
    reasons = [(Refusal(code=code, fault=Fault.INPUT), count) for code, count in counts]
    return [
        {"text": reason.title(request.lang), "count": count}
        for reason, count in reasons[:_MOST_REFUSALS]
    ]


def flows_of(rows: Iterable[Traffic]) -> dict[str, dict[str, Flow]]:
    """Sum up traffic by sender level and priority lane, with totals under the key ``*``."""
    flows = {level: {lane: Flow() for lane in ("*", *Lane)} for level in ("*", *Level)}
    for row in rows:
        level = row.sender_level if row.sender_level in flows else "*"
        for key in {level, "*"}:
            for lane in (row.lane, "*"):
                flows[key][lane].add(row)
    return {level: lanes for level, lanes in flows.items() if level == "*" or lanes["*"].documents}
