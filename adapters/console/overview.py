"""The overview page and wall display, which show the axis's health, problems and traffic."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import timedelta
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, NamedTuple

from adapters.console.admin.actions import build_command
from adapters.console.admin.approvals import list_visible_requests
from adapters.console.admin.system_access import list_visible_certificates, list_visible_enrollments
from adapters.console.connections import (
    summarize_connections,
)
from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_id,
    make_system_name_lookup,
)
from adapters.console.next_steps import NextStepLink, find_next_step
from adapters.console.province import load_province_summary
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.totals import link_stuck_totals
from adapters.console.trends import build_traffic_trends
from adapters.console.visibility import get_recipient_limit
from adapters.gateway.parameters import validate_field_value
from adapters.web.response import ConsoleResponse, redirect
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.values import OfficeLevel
from axis.errors import FaultCategory, Refusal
from axis.operations.overview import MAX_SILENT_SYSTEMS, OverviewAlarm, load_overview
from axis.operations.overview_texts import choose_headline, describe_task
from axis.services.accounts.admin_actions import begin_admin_action
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.backlog import list_largest_backlogs
from axis.services.deliveries.summary import summarize_all_deliveries
from axis.services.deliveries.totals import DeliveryGrouping
from axis.services.installation.alarms import acknowledge_alarm
from axis.services.reports.statistics.traffic import TrafficTotals, load_traffic_overview
from axis.services.systems.enrollment.steps import get_display_state
from axis.trust.registry import find_last_signing_times
from axis.trust.roles import requires_approval

if TYPE_CHECKING:
    from axis.store.alarms import AlarmRecord
    from axis.store.statistics import TrafficCount

_EXPIRY_NOTICE = timedelta(days=30)
_MAX_REFUSALS = 5
_MAX_LISTED_OFFICES = 8


class AlarmRow(NamedTuple):
    """A table row with an alarm's message and a link to a page for resolving it."""

    record: AlarmRecord
    refusal: Refusal
    step: NextStepLink | None
    is_warning: bool
    acknowledged_by: str | None = None


def show_overview(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the overview page.

    Users with the viewer role are redirected to the search page.
    """
    if visit.person.kind is ConsoleAccountKind.VIEWER:
        return redirect(visit.link("/search"))
    return _render_overview(visit, "overview.html")


def show_wall_display(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the overview as a self-refreshing wall display for an operations centre."""
    return _render_overview(visit, "wall.html")


def _render_overview(request: ConsoleRequest, template: str) -> ConsoleResponse:
    installation = request.installation
    engine, within = installation.engine, get_recipient_limit(request)
    backlog = summarize_all_deliveries(
        engine, installation.settings, now=request.now, within=within
    )
    directory = get_current_directory(request)
    overview = load_overview(
        engine,
        installation.settings,
        directory,
        now=request.now,
        lang=request.lang,
        scope=request.scope,
    )
    is_wall = template == "wall.html"
    if overview.packages and not is_wall:
        request.log_access(*overview.packages)
    every_cause = len(overview.totals.groups)
    totals = link_stuck_totals(
        request, overview.totals, DeliveryGrouping.CAUSE, {"need": "yes"}, every_cause
    )
    causes = {line.group.code: line.group.count for line in totals.lines}
    name = make_office_lookup_by_id(directory, request.now)
    by_code: dict[str, list[AlarmRow]] = {}
    for alarm in overview.alarms:
        row = _build_alarm_row(request, alarm, is_anonymous=is_wall)
        by_code.setdefault(alarm.refusal.code, []).append(row)
    largest = []
    if overview.own is None:
        largest = list_largest_backlogs(engine, within=within, limit=_MAX_LISTED_OFFICES)
    is_national = overview.own is None and request.scope is None
    return render_page(
        request,
        template,
        overview=overview,
        max_silent=MAX_SILENT_SYSTEMS,
        flow=overview.flow.name.lower(),
        headline_of_flow=request.say(choose_headline(overview.flow, overview.health)),
        describe_task=lambda task: describe_task(task, request.lang),
        health=overview.health,
        province=None if overview.own is None else load_province_summary(request, overview),
        work=None if is_national else _load_own_work(request),
        alarms_by_code=list(by_code.values()),
        system_name=make_system_name_lookup(directory),
        connections=summarize_connections(overview.connections),
        backlog=backlog,
        waiting=[(name(key), count) for key, count in largest],
        backlogs=dict(largest),
        totals=totals,
        stuck_new=sum(count.new for count in causes.values()),
        refused_by_systems=causes.get("refused-by-system"),
        may_act=request.person.has_kind(ConsoleAccountKind.OPERATOR),
        **_load_national_values(request, backlog.pending),
    )


def _load_national_values(request: ConsoleRequest, backlog: int) -> dict[str, Any]:
    """Return the template values for traffic and approvals.

    These are not recorded by province, so an account that is limited to a province gets none.
    """
    if request.scope is not None:
        return {"found": None, "trends": {}}
    days = WorkdayCalendar.from_settings(request.installation.settings.workdays)
    found = load_traffic_overview(request.installation.engine, now=request.now, days=days)
    return {
        "found": found,
        "trends": build_traffic_trends(found, backlog),
        "flows": aggregate_traffic(found.traffic),
        "lanes": list(PriorityLane),
        "refusals": _list_top_refusal_reasons(request, found.refusals),
        "refused": sum(count for _, count in found.refusals),
        "other_refusals": sum(count for _, count in found.refusals[_MAX_REFUSALS:]),
    }


def _load_own_work(request: ConsoleRequest) -> dict[str, Any]:
    """Return a province's expiring certificates, and its waiting enrollments and approvals."""
    now, name = request.now, make_office_lookup_by_id(get_current_directory(request), request.now)
    own = request.scope.office_ids if request.scope else frozenset()
    times = find_last_signing_times(list_visible_certificates(request) if own else ())
    last_days = {key: times[key] for key in own & times.keys()}
    return {
        "expiring": sorted(
            (end, name(key)) for key, end in last_days.items() if abs(end - now) < _EXPIRY_NOTICE
        ),
        "enrollments": sum(
            get_display_state(e, now) == "requested" for e in list_visible_enrollments(request)
        ),
        "approvals": sum(
            each.approved is None
            or (each.approved and each.who == request.person.name and not each.carried_out_at)
            for each in list_visible_requests(request)
        ),
    }


def handle_acknowledgement(request: ConsoleRequest) -> ConsoleResponse:
    """Acknowledge one or more alarms, which stops their reminders until their causes are gone."""
    engine, sealer, now = request.installation.engine, request.installation.sealer, request.now
    two_persons = requires_approval(["alert ack"], request.installation.settings.people.two_persons)
    codes, subjects = (request.form.get(name) or [""] for name in ("code", "subject"))
    for typed_code, typed_subject in zip_longest(codes[:20], subjects[:20], fillvalue=""):
        code = validate_field_value("code", typed_code, 200).strip()
        subject = validate_field_value("subject", typed_subject, 512).strip()
        command = build_command(request, "alert ack", {"code": code, "subject": subject})
        begin_admin_action(engine, sealer, command, two_persons=two_persons, now=now)
        acknowledge_alarm(engine, code, subject, who=request.person.name, why=None, now=now)
    return redirect(request.link("/"))


def _build_alarm_row(
    request: ConsoleRequest, alarm: OverviewAlarm, *, is_anonymous: bool
) -> AlarmRow:
    """Add the link to an alarm's remedy. A wall display does not name its document."""
    stored = replace(alarm.refusal, facts=alarm.record.facts)
    cause = {name: value for name, value in alarm.refusal.facts.items() if name == "cause"}
    shown = replace(stored, facts={**stored.facts, **cause}) if is_anonymous else alarm.refusal
    step = find_next_step(request, stored)
    return AlarmRow(alarm.record, shown, step, alarm.is_warning, alarm.acknowledged_by)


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
