"""The overview page and wall display, which show the axis's health, problems and traffic."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, NamedTuple

from adapters.console.admin.actions import build_command
from adapters.console.admin.approvals import list_visible_requests
from adapters.console.admin.system_access import list_visible_certificates, list_visible_enrollments
from adapters.console.connections import (
    find_own_office_ids,
    load_visible_connections,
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
from adapters.console.totals import build_stuck_totals
from adapters.console.trends import build_traffic_trends
from adapters.console.visibility import get_recipient_limit
from adapters.web.response import ConsoleResponse, redirect
from axis.delivery.causes import DELIVERY_CAUSES, WAITING_CAUSES
from axis.delivery.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.values import OfficeLevel
from axis.errors import FaultCategory, Refusal, load_error_catalogue
from axis.services.accounts.admin_actions import begin_admin_action
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.backlog import list_largest_backlogs
from axis.services.deliveries.stuck import DeliveryFilter
from axis.services.deliveries.summary import summarize_all_deliveries
from axis.services.deliveries.totals import DeliveryGrouping
from axis.services.installation.alarms import acknowledge_alarm, list_alarms
from axis.services.reports.health import load_axis_health
from axis.services.reports.statistics.traffic import TrafficTotals, load_traffic_overview
from axis.services.systems.enrollment.steps import get_display_state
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
    every_cause = len(DELIVERY_CAUSES) + len(WAITING_CAUSES)
    totals = build_stuck_totals(
        request, DeliveryFilter(), DeliveryGrouping.CAUSE, most=every_cause, is_brief=True
    )
    causes = {line.group.code: line.group.count for line in totals.lines}
    name = make_office_lookup_by_id(get_current_directory(request), request.now)
    health = load_axis_health(engine, installation.settings, now=request.now)
    own, national = find_own_office_ids(request), _load_national_values(request, backlog.pending)
    found, province = load_visible_connections(request, own), None
    largest = []
    if own is None:
        largest = list_largest_backlogs(engine, within=within, limit=_MAX_LISTED_OFFICES)
    else:
        alerts = sum(not row.is_warning for rows in national["alarms_by_code"] for row in rows)
        work = national.get("work") or _load_own_work(request)
        province = load_province_summary(request, found, health, totals, alerts=alerts) | work
    return render_page(
        request,
        template,
        health=health,
        province=province,
        is_new=not found.systems,
        system_name=make_system_name_lookup(found.directory),
        connections=summarize_connections(found),
        backlog=backlog,
        waiting=[(name(key), count) for key, count in largest],
        totals=totals,
        stuck_new=sum(count.new for count in causes.values()),
        refused_by_systems=causes.get("refused-by-system"),
        may_act=request.person.has_kind(ConsoleAccountKind.OPERATOR),
        **national,
    )


def _load_national_values(request: ConsoleRequest, backlog: int) -> dict[str, Any]:
    """Return the template values for traffic, alarms and approvals.

    These are not recorded by province, so an account that is limited to a province gets none.
    """
    if request.scope is not None:
        return {"found": None, "trends": {}, "alarms_by_code": [], "work": _load_own_work(request)}
    days = WorkdayCalendar.from_settings(request.installation.settings.workdays)
    found = load_traffic_overview(request.installation.engine, now=request.now, days=days)
    by_code: dict[str, list[AlarmRow]] = {}
    for alarm in _build_alarm_rows(request, found.alarms):
        by_code.setdefault(alarm.refusal.code, []).append(alarm)
    return {
        "found": found,
        "trends": build_traffic_trends(found, backlog),
        "flows": aggregate_traffic(found.traffic),
        "lanes": list(PriorityLane),
        "alarms_by_code": list(by_code.values()),
        "refusals": _list_top_refusal_reasons(request, found.refusals),
        "refused": sum(count for _, count in found.refusals),
        "other_refusals": sum(count for _, count in found.refusals[_MAX_REFUSALS:]),
    }


def _load_own_work(request: ConsoleRequest) -> dict[str, Any]:
    """Return a province's expiring certificates, and its waiting enrollments and approvals."""
    now, name = request.now, make_office_lookup_by_id(get_current_directory(request), request.now)
    last_days: dict[str, datetime] = {}
    for certificate in list_visible_certificates(request) if request.scope else ():
        for binding in () if certificate.revoked_at else certificate.bindings:
            if request.scope and binding.office_id in request.scope:
                end = min(certificate.not_after, binding.valid_to or certificate.not_after)
                last_days[binding.office_id] = max(end, last_days.get(binding.office_id, end))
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
    """Acknowledge an alarm, which stops its reminders until its cause is gone."""
    engine, code, subject = (
        request.installation.engine,
        request.text("code"),
        request.text("subject", most=512),
    )
    command = build_command(request, "alert ack", {"code": code, "subject": subject})
    two_persons = requires_approval(
        [command.command], request.installation.settings.people.two_persons
    )
    begin_admin_action(
        engine, request.installation.sealer, command, two_persons=two_persons, now=request.now
    )
    acknowledge_alarm(engine, code, subject, who=request.person.name, why=None, now=request.now)
    return redirect(request.link("/"))


def _build_alarm_rows(request: ConsoleRequest, records: Iterable[AlarmRecord]) -> list[AlarmRow]:
    """Build the alarm table rows, ordered newest first with warnings at the end.

    The time of an alarm's last occurrence is ignored, so that the order is stable while users read.
    """
    catalogue, rows = load_error_catalogue(), []
    known, _ = list_alarms(request.installation.engine, now=request.now)
    acknowledged = {(a.code, a.subject): state.acked_by for a, state in known if state}
    for record in records:
        refusal = Refusal(code=record.code, fault=FaultCategory.OUTAGE, facts=record.facts)
        step = find_next_step(request, refusal)
        if cause := DELIVERY_CAUSES.get(str(record.facts.get("cause"))):
            named = {"cause": f"“{cause.get_text(request.lang)}”"}
            refusal = replace(refusal, facts={**record.facts, **named})
        is_warning = record.code in catalogue and catalogue[record.code].verdict == "warning"
        rows.append(
            AlarmRow(
                record,
                refusal,
                step,
                is_warning,
                acknowledged.get((record.code, record.subject)),
            )
        )
    return sorted(
        rows, key=lambda row: (row.is_warning, -row.record.first_at.timestamp(), row.record.subject)
    )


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
