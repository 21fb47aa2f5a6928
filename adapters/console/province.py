"""Decide whether a province's documents are flowing, and list what its administrator must do."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

from adapters.console.checklist import load_checklist
from adapters.console.request import ConsoleRequest
from adapters.console.totals import StuckTotalsTable
from axis.delivery.causes import FAILED_LINK_CAUSES, FAILURE_CAUSES, LinkCause
from axis.delivery.reach import SystemReachability
from axis.directory.placement import select_commune_ids
from axis.services.deliveries.backlog import list_largest_backlogs
from axis.services.ledger.rollback import find_rollback
from axis.services.peers.link_status import POLICY_NOTICE, LinkState, LinkStatus, list_link_statuses
from axis.services.reports.health import AxisHealth, ComponentState
from axis.services.systems.reachability import ConnectionSnapshot

_MAX_OFFICES: Final = 6


class FlowState(IntEnum):
    """What a finding means for the province's documents, from the worst to the best."""

    STOPPED = 0
    CUT_OFF = 1  #: only local documents flow
    UNCONNECTED = 2  #: the installation is not finished
    IDLE = 3  #: no local office is connected
    PARTIAL = 4
    UNKNOWN = 5
    FLOWING = 6


class ProvinceTask(NamedTuple):
    """A finding that needs an administrator. Its name selects its text and link in the template."""

    flow: FlowState
    name: str
    detail: Any = None
    link_id: str = ""


def load_province_summary(
    request: ConsoleRequest,
    found: ConnectionSnapshot,
    health: AxisHealth,
    totals: StuckTotalsTable,
    *,
    alerts: int,
) -> dict[str, Any]:
    """Return the template values for the top of a province's overview.

    ``found`` has only the province's own offices, and ``alerts`` counts the serious alerts.
    """
    engine = request.installation.engine
    own = frozenset(key for group in found.groups for key in group.office_ids)
    waiting = dict(list_largest_backlogs(engine, within=own, limit=len(own))) if own else {}
    communes = select_commune_ids(found.directory, own, request.now)
    by_state = {
        state: {key for group in found.select_groups(reach=state) for key in group.office_ids}
        for state in SystemReachability
    }
    levels = [
        {state.value: len(ids & members) for state, ids in by_state.items()}
        | {"all": len(members), "waiting": sum(waiting[key] for key in waiting.keys() & members)}
        for members in (own - communes, communes)
    ]
    silent = by_state[SystemReachability.SILENT]
    ranked = sorted({*silent, *waiting}, key=lambda k: (k not in silent, -waiting.get(k, 0), k))
    first = ranked[:_MAX_OFFICES]
    groups = [
        g._replace(office_ids=list({*first}.intersection(g.office_ids))) for g in found.groups
    ]
    offices = found.list_offices([group for group in groups if group.office_ids])
    offices.sort(key=lambda each: first.index(each.office.office_id))
    links = list_link_statuses(engine, request.now)
    steps = load_checklist(request, links) if request.scope is None else []
    tasks = [
        *_iter_axis_tasks(request, health, alerts),
        *(task for link in links for task in _iter_link_tasks(request, link)),
        *_iter_office_tasks(found),
        *_iter_delivery_tasks(totals),
    ]
    if pending := [step for step in steps if not step.is_done]:
        missing = [step for step in pending if step.name in ("link", "offices", "system")]
        flow = FlowState.UNCONNECTED if missing else FlowState.FLOWING
        tasks.append(ProvinceTask(flow, "checklist", pending))
    tasks.sort(key=lambda task: task.flow)
    return {
        "flow": (tasks[0].flow if tasks else FlowState.FLOWING).name.lower(),
        "tasks": tasks,
        "links": links,
        "levels": levels,
        "offices": offices,
        "waiting": waiting,
    }


def _iter_axis_tasks(
    request: ConsoleRequest, health: AxisHealth, alerts: int
) -> Iterator[ProvinceTask]:
    installation, states = request.installation, health.components
    if stop := find_rollback(installation.engine, installation.settings, is_stored=True):
        yield ProvinceTask(FlowState.STOPPED, "restored", stop.refusal)
    if failing := [name for name, state in states.items() if state is ComponentState.WRONG]:
        is_vital = not {"relay", "broker", "database"}.isdisjoint(failing)
        yield ProvinceTask(FlowState.STOPPED if is_vital else FlowState.PARTIAL, "failing", failing)
    elif ComponentState.UNKNOWN in (states["relay"], states["broker"]):
        yield ProvinceTask(FlowState.UNKNOWN, "unchecked")
    if alerts:
        yield ProvinceTask(FlowState.PARTIAL, "alerts", alerts)


def _iter_link_tasks(request: ConsoleRequest, link: LinkStatus) -> Iterator[ProvinceTask]:
    is_up, until = link.state is LinkState.UP, link.unsigned_until
    findings: Sequence[tuple[object, FlowState, str]] = (
        (link.state is LinkState.STOPPED, FlowState.CUT_OFF, "link-stopped"),
        (link.state is LinkState.DOWN, FlowState.CUT_OFF, "link-down"),
        (link.state is LinkState.NOT_TRIED, FlowState.UNKNOWN, "link-new"),
        (link.outgoing.refused, FlowState.PARTIAL, "refused"),
        (link.held, FlowState.PARTIAL, "held"),
        (is_up and link.is_delayed, FlowState.PARTIAL, "delayed"),
        (until is None, FlowState.PARTIAL, "policy-missing"),
        (until and until - request.now < POLICY_NOTICE, FlowState.FLOWING, "policy-ending"),
        (is_up and link.offices.failure, FlowState.FLOWING, "sync"),
    )
    for is_found, flow, name in findings:
        if is_found:
            yield ProvinceTask(flow, name, link, link.peer.system_id)


def _iter_office_tasks(found: ConnectionSnapshot) -> Iterator[ProvinceTask]:
    counts = found.count_offices(found.groups)
    has_working = counts[SystemReachability.REACHED] or counts[SystemReachability.UNKNOWN]
    trouble = FlowState.PARTIAL if has_working else FlowState.IDLE
    if silent := found.list_silent_systems():
        waiting, offices = sum(s.waiting for s in silent), sum(s.offices for s in silent)
        flow = FlowState.FLOWING if has_working and not waiting else trouble
        yield ProvinceTask(flow, "silent", (offices, waiting))
    unserved = found.select_groups(reach=SystemReachability.NO_SYSTEM)
    if paused := [group for group in unserved if group.system_id]:  # suspended, or not ready
        system_ids = sorted({group.system_id or "" for group in paused})
        yield ProvinceTask(trouble, "paused", (found.count_offices(paused).total(), system_ids))
    if count := sum(len(group.office_ids) for group in unserved if not group.system_id):
        yield ProvinceTask(FlowState.FLOWING, "unserved", count)


def _iter_delivery_tasks(totals: StuckTotalsTable) -> Iterator[ProvinceTask]:
    others = []
    for line in totals.lines:
        if line.group.code in FAILED_LINK_CAUSES and line.group.count.new:
            yield ProvinceTask(FlowState.PARTIAL, "failed", line)
        elif line.group.code not in {LinkCause.REFUSED, LinkCause.WAITING}:  # the link's own tasks
            others.append(line.group)
    if others:  # a delivery that failed on an earlier day says nothing about the present
        is_current = any(group.count.new or group.code not in FAILURE_CAUSES for group in others)
        count = sum(group.count.deliveries for group in others)
        yield ProvinceTask(FlowState.PARTIAL if is_current else FlowState.FLOWING, "stuck", count)
