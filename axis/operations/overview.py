"""Decide whether documents are flowing, and list each problem once.

The console's overview and ``axis status`` both show this.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import IntEnum
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.transport.causes import (
    DELIVERY_CAUSES,
    FAILED_LINK_CAUSES,
    FAILURE_CAUSES,
    LinkCause,
    UnroutedCause,
)
from axis.delivery.transport.deadlines import LateThresholds
from axis.directory.placement import list_own_office_ids
from axis.directory.reach import SystemReachability
from axis.directory.scope import ProvinceScope
from axis.directory.selection import build_office_set
from axis.directory.snapshot import Directory
from axis.errors import FaultCategory, Lang, Refusal, load_error_catalogue
from axis.formats.periods import describe_time
from axis.operations.checklist import load_checklist
from axis.operations.health import AxisHealth, ComponentState, load_axis_health
from axis.services.deliveries.stuck import DeliveryFilter, compute_late_thresholds, find_deliveries
from axis.services.deliveries.totals import (
    DeliveryGrouping,
    StuckDeliveryTotals,
    count_stuck_deliveries,
)
from axis.services.installation.alarms import list_alarms
from axis.services.ledger.stops import find_stop
from axis.services.peers.link_status import (
    LinkState,
    LinkStatus,
    iter_link_findings,
    list_link_statuses,
)
from axis.services.peers.links import list_vxp_links
from axis.services.search.unrouted import UnroutedPackage, list_unrouted_packages
from axis.services.systems.reachability import (
    ConnectionSnapshot,
    ReachabilityQuery,
    load_connections,
)
from axis.settings import Settings
from axis.store.alarms import AlarmRecord
from axis.store.engine import read_transaction
from axis.store.packages import find_packages

#: The overview lists this many disconnected systems, and names this many documents of a problem.
MAX_SILENT_SYSTEMS: Final = 6
_MAX_NAMED_DOCUMENTS: Final = 3
_UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class FlowState(IntEnum):
    """What a finding means for the documents, from the worst to the best."""

    STOPPED = 0
    CUT_OFF = 1  #: only local documents flow
    UNCONNECTED = 2  #: the installation is not finished
    IDLE = 3  #: no local office is connected
    PARTIAL = 4
    UNKNOWN = 5
    FLOWING = 6


class ProvinceTask(NamedTuple):
    """A finding that needs an administrator. Its name selects its text and its remedy."""

    flow: FlowState
    name: str
    detail: Any = None
    link_id: str = ""
    facts: Mapping[str, object] = {}  #: for its text
    documents: Sequence[Package] = ()  #: the first of those that it concerns


class OverviewAlarm(NamedTuple):
    """An active alarm with its message."""

    record: AlarmRecord
    refusal: Refusal
    is_warning: bool
    acknowledged_by: str | None = None


#: The findings that say the same as an alarm, by the alarm's code.
_COVERING_TASKS: Final = {
    "doctor.parked-deliveries": ("stuck",),
    "doctor.peer-delayed": ("delayed",),
    "doctor.peer-down": ("link-down", "link-stopped", "peer-down"),
    "doctor.peer-further-failure": ("refused", "held", "failed", "unknown", "stuck"),
    "doctor.peer-held": ("held",),
    "doctor.peer-offices": ("sync",),
    "doctor.peer-policy": ("policy-missing", "policy-ending"),
    "doctor.peer-refused": ("refused", "failed", "unknown"),
    "doctor.peer-undelivered": ("held",),
}
#: What a link's findings mean for the documents, unless they are a partial failure.
_LINK_FLOWS: Final = {
    "link-stopped": FlowState.CUT_OFF,
    "link-down": FlowState.CUT_OFF,
    "link-new": FlowState.UNKNOWN,
    "policy-ending": FlowState.FLOWING,
    "sync": FlowState.FLOWING,
}
#: The causes of the deliveries for which a link has findings of its own.
_LINK_TASK_CAUSES: Final = frozenset({LinkCause.REFUSED, LinkCause.WAITING, UnroutedCause.HELD})
_SILENCE_CODES: Final = frozenset(
    {"doctor.system-not-fetching", "doctor.system-unreached", "doctor.urgent-waiting"}
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """The state of an axis, or of one province's part of it."""

    own: frozenset[str] | None  #: the offices of the province whose own axis this is
    health: AxisHealth
    connections: ConnectionSnapshot
    totals: StuckDeliveryTotals  #: by cause
    links: Sequence[LinkStatus]
    tasks: Sequence[ProvinceTask]  #: the worst first
    alarms: Sequence[OverviewAlarm]  #: those that no task and no disconnected system stands for
    #: the other alarms, by the index of their task or the id of their system
    covered: Mapping[int | str, Sequence[OverviewAlarm]]
    packages: Sequence[Package]  #: the documents that tasks and alarms name

    @property
    def flow(self) -> FlowState:
        """The overall verdict."""
        return self.tasks[0].flow if self.tasks else FlowState.FLOWING


def find_own_offices(
    engine: sa.Engine,
    settings: Settings,
    directory: Directory,
    now: datetime,
    scope: ProvinceScope | None,
) -> frozenset[str] | None:
    """Return the offices of the province whose own axis this is, or None for another axis.

    The result is also None for an account that is limited to another province.
    """
    if not (settings.console.province or list_vxp_links(engine)):
        return None
    own = list_own_office_ids(directory, settings.console.province, now)
    if scope is None:
        return own
    return own & scope.office_ids if scope.province.office_id in own else None


def load_overview(
    engine: sa.Engine,
    settings: Settings,
    directory: Directory,
    *,
    now: datetime,
    lang: Lang,
    scope: ProvinceScope | None = None,
    with_urgent: bool = False,
) -> Overview:
    """Return the overview. An account that is limited to a province gets no alarms or documents.

    With ``with_urgent``, the task about stuck deliveries names overdue urgent documents.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    own, within = (
        find_own_offices(engine, settings, directory, now, scope),
        scope.office_ids if scope else None,
    )
    query = ReachabilityQuery(
        clock=settings.clock,
        now=now,
        directory=directory,
        office_ids=within if own is None else own,
        has_all_local=own is not None and scope is None,
    )
    connections = load_connections(engine, query)
    health = load_axis_health(engine, settings, now=now)
    chosen = DeliveryFilter(within=within)
    offices = build_office_set(directory, within) if within is not None else None
    unrouted = list_unrouted_packages(engine, settings, offices=offices, is_brief=True)
    totals = count_stuck_deliveries(
        engine, chosen, settings, DeliveryGrouping.CAUSE, now=now, is_brief=True, unrouted=unrouted
    )
    sees_links = scope is None or own is not None
    peers = list_link_statuses(engine, now, vxp_only=scope is not None) if sees_links else []
    links = [link for link in peers if link.peer.vxp_system_id is not None]
    tasks = [
        *_iter_axis_tasks(engine, health),
        *(task for link in peers for task in _iter_link_tasks(link, now, lang)),
        *_iter_office_tasks(connections),
        *_iter_delivery_tasks(totals, lang, has_links=bool(links)),
    ]
    alarms, named = list[OverviewAlarm](), list[Package]()
    if scope is None:
        late = compute_late_thresholds(settings, now) if with_urgent else None
        tasks = [_add_documents(engine, unrouted, task, late) for task in tasks]
        steps = load_checklist(engine, settings, directory, own, links, now=now)
        if pending := [step for step in steps if not step.is_done]:
            is_missing = any(step.name in ("link", "offices", "system") for step in pending)
            flow = FlowState.UNCONNECTED if is_missing else FlowState.FLOWING
            tasks.append(ProvinceTask(flow, "checklist", pending, facts={"count": len(pending)}))
        alarms, named = _list_alarms(engine, now, lang)
    silent = {each.system_id for each in connections.list_silent_systems()[:MAX_SILENT_SYSTEMS]}
    others = [alarm for alarm in alarms if _find_cover(alarm, tasks, silent) is None]
    if count := sum(not alarm.is_warning for alarm in others):
        tasks.append(ProvinceTask(FlowState.PARTIAL, "alerts", facts={"count": count}))
    covers = ((_find_cover(alarm, tasks, silent), alarm) for alarm in alarms)
    if any(key is not None and not alarm.is_warning for key, alarm in covers):
        tasks = [_worsen(task) if task.name == "silent" else task for task in tasks]
    tasks.sort(key=lambda task: task.flow)
    covered: dict[int | str, list[OverviewAlarm]] = {}
    for alarm in alarms:
        if (key := _find_cover(alarm, tasks, silent)) is not None:
            covered.setdefault(key, []).append(alarm)
    return Overview(
        own=own,
        health=health,
        connections=connections,
        totals=totals,
        links=links,
        tasks=tasks,
        alarms=others,
        covered=covered,
        packages=[*named, *(package for task in tasks for package in task.documents)],
    )


def _worsen(task: ProvinceTask) -> ProvinceTask:
    return task._replace(flow=min(task.flow, FlowState.PARTIAL))


def _find_cover(
    alarm: OverviewAlarm, tasks: Sequence[ProvinceTask], silent: set[str]
) -> int | str | None:
    code, system_id = alarm.record.code, str(alarm.record.facts.get("system"))
    if code in _SILENCE_CODES:
        return system_id if system_id in silent else None
    for name in _COVERING_TASKS.get(code, ()):
        for index, task in enumerate(tasks):
            if task.name == name and task.link_id in ("", system_id):
                return index
    return None


def _list_alarms(
    engine: sa.Engine, now: datetime, lang: Lang
) -> tuple[list[OverviewAlarm], list[Package]]:
    """Return the alarms, newest first with warnings at the end, and the documents that they name.

    The time of an alarm's last occurrence is ignored, so that the order is stable while users read.
    """
    catalogue, (known, _) = load_error_catalogue(), list_alarms(engine, now=now)
    texts = (str(text) for record, _ in known for text in (record.subject, *record.facts.values()))
    ids = {UUID(text) for text in texts if _UUID.fullmatch(text)}
    with read_transaction(engine) as connection:
        packages = [p for p in find_packages(connection, ids).values() if p.sign] if ids else []
    numbers = {str(package.id): package.sign for package in packages}
    alarms = []
    for record, state in known:
        facts = dict(record.facts)
        for name, value in record.facts.items():
            if number := numbers.get(str(value)):  # an advised command keeps the ID
                facts |= {name: number, f"{name}:id": value}
        if cause := DELIVERY_CAUSES.get(str(facts.get("cause"))):
            facts["cause"] = f"“{cause.get_text(lang)}”"
        facts = facts or {"subject": numbers.get(record.subject, record.subject)}
        is_warning = record.code in catalogue and catalogue[record.code].verdict == "warning"
        refusal = Refusal(code=record.code, fault=FaultCategory.OUTAGE, facts=facts)
        alarms.append(OverviewAlarm(record, refusal, is_warning, state.acked_by if state else None))
    alarms.sort(key=lambda a: (-a.record.first_at.timestamp(), a.record.subject))
    alarms.sort(key=lambda a: (a.is_warning, _get_days_left(a.record)))
    return alarms, packages


def _get_days_left(record: AlarmRecord) -> float:
    """Return a key that puts expiring certificates after other alarms, the soonest first."""
    days = record.facts.get("days") if record.code.startswith("doctor.certificate") else None
    return days if isinstance(days, int) else -math.inf


def _add_documents(
    engine: sa.Engine,
    unrouted: Sequence[UnroutedPackage],
    task: ProvinceTask,
    late: LateThresholds | None,
) -> ProvinceTask:
    ids: Iterable[UUID | None] = ()
    filters = {
        "refused": DeliveryFilter(system_id=task.link_id, cause=LinkCause.REFUSED.value),
        "stuck": late and DeliveryFilter(overdue=late, is_urgent=True),
    }
    if chosen := filters.get(task.name):
        ids = (match.delivery.package_id for match in find_deliveries(engine, chosen, limit=50))
    elif task.name == "held":
        ids = (item.package_id for item in task.detail.held)
    if not (first := list(filter(None, dict.fromkeys(ids)))[:_MAX_NAMED_DOCUMENTS]):
        return task
    with read_transaction(engine) as connection:
        found = {each.package.id: each.package for each in unrouted}
        found |= find_packages(connection, first)
    return task._replace(
        documents=[found[key] for key in first if key in found and found[key].sign]
    )


def _iter_axis_tasks(engine: sa.Engine, health: AxisHealth) -> Iterator[ProvinceTask]:
    states = health.components
    with read_transaction(engine) as connection:
        stop = find_stop(connection)
    if stop:
        yield ProvinceTask(FlowState.STOPPED, "restored", stop.refusal)
    if failing := [name for name, state in states.items() if state is ComponentState.WRONG]:
        is_vital = not {"relay", "broker", "database"}.isdisjoint(failing)
        flow = FlowState.STOPPED if is_vital else FlowState.PARTIAL
        yield ProvinceTask(flow, "failing", failing, facts={"names": ", ".join(failing)})
    elif not health.is_relay_observed:
        yield ProvinceTask(FlowState.UNKNOWN, "unchecked")


def _iter_link_tasks(link: LinkStatus, now: datetime, lang: Lang) -> Iterator[ProvinceTask]:
    system_id = link.peer.system_id
    for finding in iter_link_findings(link):
        name, value = finding.name, finding.value
        if link.peer.vxp_system_id is None:  # the other texts are about the national axis
            name = "" if link.state is LinkState.NOT_TRIED else "peer-down"
        if name in ("", "unlisted"):  # a remark needs no administrator
            continue
        facts: dict[str, object] = {"count": value}
        if isinstance(value, datetime):
            facts = {"at": describe_time(value, now, lang), "names": system_id}
        if cause := finding.deliveries.cause if finding.deliveries else None:
            facts["names"] = DELIVERY_CAUSES[cause].get_text(lang)
        flow = _LINK_FLOWS.get(name, FlowState.PARTIAL)
        yield ProvinceTask(flow, name, cause or link, system_id, facts)


def _iter_office_tasks(found: ConnectionSnapshot) -> Iterator[ProvinceTask]:
    counts = found.count_offices(found.groups)
    has_working = counts[SystemReachability.REACHED] or counts[SystemReachability.UNKNOWN]
    trouble = FlowState.PARTIAL if has_working else FlowState.IDLE
    if silent := found.list_silent_systems():
        waiting, offices = sum(s.waiting for s in silent), sum(s.offices for s in silent)
        flow = FlowState.FLOWING if has_working and not waiting else trouble
        yield ProvinceTask(flow, "silent", facts={"count": offices, "waiting": waiting})
    unserved = found.select_groups(reach=SystemReachability.NO_SYSTEM)
    if paused := [group for group in unserved if group.system_id]:  # suspended, or not ready
        ids = sorted({group.system_id or "" for group in paused})
        names = ", ".join(ids[:3]) + (", …" if ids[3:] else "")
        facts = {"count": found.count_offices(paused).total(), "names": names}
        yield ProvinceTask(trouble, "paused", ids, facts=facts)
    if count := sum(len(group.office_ids) for group in unserved if not group.system_id):
        yield ProvinceTask(FlowState.FLOWING, "unserved", facts={"count": count})


def _iter_delivery_tasks(
    totals: StuckDeliveryTotals, lang: Lang, *, has_links: bool
) -> Iterator[ProvinceTask]:
    others = []
    for group in totals.groups:
        if group.code in FAILED_LINK_CAUSES and group.count.new and group.cause:
            if has_links:  # their findings include these deliveries
                continue
            facts = {"count": group.count.new, "names": group.cause.get_text(lang)}
            yield ProvinceTask(FlowState.PARTIAL, "failed", group.code, facts=facts)
        elif not has_links or group.code not in _LINK_TASK_CAUSES:
            others.append(group)
    if others:  # a delivery that failed on an earlier day says nothing about the present
        is_current = any(group.count.new or group.code not in FAILURE_CAUSES for group in others)
        facts = {"count": sum(group.count.deliveries for group in others)}
        yield ProvinceTask(
            FlowState.PARTIAL if is_current else FlowState.FLOWING, "stuck", facts=facts
        )
