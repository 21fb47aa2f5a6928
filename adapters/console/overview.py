"""The start page and the wall screen: what needs a person first, then how documents flow today."""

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
#: Causes that can be read across a room.
_ON_THE_WALL = 5


class Alarm(NamedTuple):
    """An alarm with its text and the page that helps."""

    record: AlarmRecord
    refusal: Refusal
    step: NextStep | None


def overview(visit: Visit) -> Answer:
    """Show the state of the axis; viewers are sent to the search page instead."""
    if visit.person.kind is Kind.VIEWER:
        return redirect(visit.link("/search"))
    return _show(visit, "overview.html", most=_MOST_CAUSES)


def wall(visit: Visit) -> Answer:
    """Show the same for the wall of an operations centre; the page renews itself."""
    return _show(visit, "wall.html", most=_ON_THE_WALL)


def _show(visit: Visit, template: str, *, most: int) -> Answer:
    installation = visit.installation
    days = Workdays.of(installation.settings.workdays)
    found = read_overview(installation.engine, now=visit.now, days=days)
    name = by_id(directory_of(visit), visit.now)
    alarms = _alarms(visit, found.alarms)
    by_code: dict[str, list[Alarm]] = {}
    for alarm in alarms:
        by_code.setdefault(alarm.refusal.code, []).append(alarm)
    return page(
        visit,
        template,
        found=found,
        totals=totals_of(visit, Filter(), By.CAUSE, most=most, is_brief=True),
        may_act=visit.person.kind is Kind.OPERATOR,
        flows=flows_of(found.traffic),
        lanes=list(Lane),
        is_working=days.is_working(visit.now.astimezone(VIETNAM).date()),
        waiting=[(name(office_id), waiting) for office_id, waiting in found.waiting],
        alarms=alarms[:_MOST_ALARMS],
        more_alarms=max(0, len(alarms) - _MOST_ALARMS),
        alarms_by_code=list(by_code.values()),
        refusals=_refusals(visit, found.refusals),
        refused=sum(count for _, count in found.refusals),
        other_refusals=sum(count for _, count in found.refusals[_MOST_REFUSALS:]),
    )


def _alarms(visit: Visit, records: Iterable[AlarmRecord]) -> list[Alarm]:
    """Return the alarms, warnings last, then the newest first.

    When an alarm was last seen does not count, so that the order stays while people read.
    """
    rows = catalogue()

    def rank(record: AlarmRecord) -> tuple[bool, float, str]:
        row = rows.get(record.code)
        is_warning = row is not None and row.verdict == "warning"
        return is_warning, -record.first_at.timestamp(), record.subject

    found = []
    for record in sorted(records, key=rank):
        refusal = Refusal(code=record.code, fault=Fault.OUTAGE, facts=record.facts)
        found.append(Alarm(record, refusal, next_step(visit, refusal)))
    return found


def _refusals(visit: Visit, counts: Iterable[tuple[str, int]]) -> list[dict[str, Any]]:
    """Return the most frequent reasons for which packages were refused."""
    reasons = [(Refusal(code=code, fault=Fault.INPUT), count) for code, count in counts]
    return [
        {"text": reason.title(visit.lang), "count": count}
        for reason, count in reasons[:_MOST_REFUSALS]
    ]


def flows_of(rows: Iterable[Traffic]) -> dict[str, dict[str, Flow]]:
    """Return the traffic by the sender's level and by lane; ``*`` is the total."""
    flows = {level: {lane: Flow() for lane in ("*", *Lane)} for level in ("*", *Level)}
    for row in rows:
        level = row.sender_level if row.sender_level in flows else "*"
        for key in {level, "*"}:
            for lane in (row.lane, "*"):
                flows[key][lane].add(row)
    return {level: lanes for level, lanes in flows.items() if level == "*" or lanes["*"].documents}
