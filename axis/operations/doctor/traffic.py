"""Checks of the traffic: parked deliveries, late verdicts, silent systems, and the scheduler."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from datetime import datetime, time, timedelta
from itertools import pairwise
from typing import Any, Final

from axis import VIETNAM_TIMEZONE
from axis.broker.errors import BusUnavailableError
from axis.broker.topology import get_amqp_account_name
from axis.delivery.transport.causes import LinkCause
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.attachments.inspection.clamd import ClamdScanner
from axis.services.attachments.inspection.scanner_samples import build_samples
from axis.services.deliveries.invariants import FAILURE_CODE, VIOLATION_CODE
from axis.services.deliveries.stuck import compute_late_thresholds
from axis.services.deliveries.summary import summarize_all_deliveries
from axis.services.packages.dossier_calls import list_refused_calls
from axis.services.systems.reachability import SilentSystem, list_silent_systems
from axis.store.alarms import select_alarms
from axis.store.attachments import find_oldest_check_due_time, find_upgrade_time
from axis.store.checks import (
    count_parked_by_reason,
    find_oldest_unnotified,
    list_failing_systems,
    list_recent_send_times,
)
from axis.store.delivery_counts import count_unfetched_deliveries
from axis.store.engine import transaction
from axis.store.invariants import find_check_progress, find_next_position
from axis.store.notifications import select_systems_by_method
from axis.store.packages import count_signxml_outcomes
from axis.store.peers import select_vxp_link_ids
from axis.store.pending_packages import list_pending_packages
from axis.store.systems import (
    count_system_offices,
    find_systems,
    find_unconnected_offices,
    list_queued_systems,
)

#: The sample size for a system's usual sending rate, and the minimum sample size.
_RATE_SAMPLE_SIZE: Final = 200
_MIN_RATE_SAMPLE_SIZE: Final = 20
_HOUR: Final = timedelta(hours=1)
#: The maximum number of offices or systems listed by name; the others are only counted.
_MAX_NAMED: Final = 5
#: The working hours in which silence is measured.
_WORKDAY_START, _WORKDAY_END = time(7, 30), time(17, 0)
_MAX_COUNTED_DAYS: Final = 60
#: A package that waits longer than this for its verdict is reported.
_MAX_VALIDATION_DELAY: Final = timedelta(minutes=10)
#: A PDF file that waits longer than this for its signature check is reported.
_SCANNER_SETTINGS: Final = {"encrypted": "AlertEncryptedArchive", "oversized": "AlertExceedsMax"}
_MAX_PDF_CHECK_DELAY: Final = timedelta(hours=1)
_MAX_INVARIANT_DELAY_H: Final = 6


def check_deliveries(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no delivery is parked after a failure and no notification is overdue."""
    now, limits = context.now(), context.settings.doctor
    with transaction(context.engine) as connection:
        parked_groups = count_parked_by_reason(connection)
        systems = sorted(list_queued_systems(connection))
        unnotified = find_oldest_unnotified(connection, systems) if systems else {}
    findings.note(**asdict(summarize_all_deliveries(context.engine, context.settings, now=now)))
    # The check of the links reports what the national axis has refused.
    for group in (group for group in parked_groups if group.reason != LinkCause.REFUSED):
        hours = int((now - group.oldest).total_seconds() // 3600)
        findings.add(
            AxisError(
                "doctor.parked-deliveries", count=group.deliveries, reason=group.reason, hours=hours
            )
        )
    for lane, oldest in unnotified.items():
        waited = (now - oldest).total_seconds()
        findings.note(**{f"{lane.value}_untold_s": int(waited)})
        if waited > (limits.express_s if lane is PriorityLane.EXPRESS else limits.normal_s):
            findings.add(AxisError("doctor.untold", lane=lane.value, minutes=int(waited // 60)))


def check_attachments(context: CheckContext, findings: CheckFindings) -> None:
    """Check the virus scanner, the quarantine setting and the PDF verification backlog."""
    settings = context.settings.attachments
    with transaction(context.engine) as connection:
        is_upgraded = find_upgrade_time(connection) is not None
        oldest = find_oldest_check_due_time(connection)
    quarantines = settings.quarantines_executables(is_upgraded=is_upgraded)
    findings.note(executables="quarantine" if quarantines else "warn")
    if not quarantines and settings.executables == "auto":
        findings.add(AxisError("doctor.quarantine-off"))
    if oldest is not None and (waited := context.now() - oldest) > _MAX_PDF_CHECK_DELAY:
        minutes = int(waited.total_seconds() // 60)
        findings.add(AxisError("doctor.attachments-unchecked", minutes=minutes))
    if settings.clamd:
        scanner = _create_scanner(context)
        try:
            findings.note(scanner=scanner.read_version())
            scanner.scan([b"A daemon can answer and still be unable to scan."])
        except AxisError as error:
            findings.add(error)


def report_signxml_outcomes(context: CheckContext, findings: CheckFindings) -> None:
    """Report how many packages of the last 24 hours signxml has confirmed, and why not the rest."""
    with transaction(context.engine) as connection:
        totals = count_signxml_outcomes(connection, context.now())
    findings.note(agreed=totals.pop("agreed", 0), disagreed=totals.pop("disagreed", 0))
    if totals:
        findings.note(unchecked=", ".join(f"{count} {reason}" for reason, count in totals.items()))


def check_delivery_invariants(context: CheckContext, findings: CheckFindings) -> None:
    """Report the latest violations of the delivery invariants that the scheduler has found."""
    with transaction(context.engine) as connection:
        alarms = [a for a in select_alarms(connection) if a.code in (VIOLATION_CODE, FAILURE_CODE)]
    findings.note(violations=sum(alarm.code == VIOLATION_CODE for alarm in alarms))
    for alarm in sorted(alarms, key=lambda alarm: alarm.code != VIOLATION_CODE)[:_MAX_NAMED]:
        findings.add(AxisError(alarm.code, place=None, **alarm.facts))


def check_invariant_progress(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the scheduler's check of the delivery invariants has not stopped."""
    with transaction(context.engine) as connection:
        progress = find_check_progress(connection)
        if not progress or not (progress.due or find_next_position(connection, progress.position)):
            return
    if (hours := (context.now() - progress.checked_at) // _HOUR) >= _MAX_INVARIANT_DELAY_H:
        findings.add(AxisError("doctor.invariants-unchecked", hours=hours))


def check_scanner_formats(context: CheckContext, findings: CheckFindings) -> None:
    """Find out with harmless samples which kinds of files the virus scanner calls clean unseen."""
    if not context.settings.attachments.clamd:
        return
    scanner = _create_scanner(context)
    results = {kind: scanner.scan([sample]) for kind, sample in build_samples().items()}
    missed = [kind for kind, finding in results.items() if finding is None]
    findings.note(scans=", ".join(kind for kind in results if kind not in missed) or "–")
    if "plain" in missed:
        findings.add(AxisError("doctor.scanner-blind"))
        missed = [kind for kind in missed if kind in _SCANNER_SETTINGS]
    for kind in missed:
        if kind in _SCANNER_SETTINGS:
            findings.add(AxisError("doctor.scanner-setting", setting=_SCANNER_SETTINGS[kind]))
        else:
            findings.add(AxisError("doctor.scanner-format", format=kind.upper()))


def _create_scanner(context: CheckContext) -> ClamdScanner:
    settings = context.settings
    return ClamdScanner(settings.attachments.clamd, timeout_s=settings.doctor.answer_s / 4)


def check_pending_packages(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every received package is validated in time."""
    now = context.now()
    with transaction(context.engine) as connection:
        pending, refused = list_pending_packages(connection), list_refused_calls(connection, now)
    for system, count in Counter(call.system_id for call in refused).items():
        reason = next(c.refusal.code for c in refused if c.system_id == system and c.refusal)
        findings.add(AxisError("doctor.calls-refused", system=system, count=count, reason=reason))
    parked_causes = Counter(package.cause for package in pending if package.cause)
    since = [package.notice.received_at for package in pending if not package.cause]
    findings.note(unjudged=len(since), set_aside=parked_causes.total())
    for cause, count in sorted(parked_causes.items()):
        findings.add(AxisError("doctor.packages-set-aside", count=count, cause=cause))
    if since and now - min(since) > _MAX_VALIDATION_DELAY:
        minutes = int((now - min(since)).total_seconds() // 60)
        findings.add(AxisError("doctor.packages-unjudged", count=len(since), minutes=minutes))


def check_systems(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every system is reachable, accepts notifications and sends as usual."""
    now, limits = context.now(), context.settings.doctor
    days = WorkdayCalendar.from_settings(context.settings.workdays)
    least = timedelta(hours=limits.quiet_least_h)

    def is_idle(at: datetime) -> bool:
        return now - at > least and compute_working_time(at, now, days) > least

    with transaction(context.engine) as connection:
        failed = list_failing_systems(connection)
        sent = list_recent_send_times(connection, most=_RATE_SAMPLE_SIZE, is_idle=is_idle)
        silent = list_silent_systems(connection, context.settings.clock, now=now)
        offices = count_system_offices(connection, now) if silent else {}
        served = sum(offices[key] for key in offices.keys() - select_vxp_link_ids(connection))
        by_amqp = sorted(select_systems_by_method(connection, ReceiveMethod.AMQP))
        unfetched = count_unfetched_deliveries(
            connection, compute_late_thresholds(context.settings, now)
        )
        peers = select_systems_by_method(connection, ReceiveMethod.PEER)  # links have own alerts
        known = {
            *unfetched,
            *sent,
            *by_amqp,
            *(f.system_id for f in failed),
            *(s.system_id for s in silent),
        }
        names = {key: found.name or key for key, found in find_systems(connection, known).items()}

    connections = list(_iter_connection_problems(silent, names, served=served, now=now, days=days))
    reported = {system.system_id for system in silent}

    def add(code: str, system_id: str, **facts: Any) -> None:
        """Add a system's first problem only, because the later ones follow from it."""
        if system_id in reported:
            return
        reported.add(system_id)
        findings.add(
            AxisError(code, system=system_id, name=names.get(system_id, system_id), **facts)
        )

    for system_id in _find_missing_accounts(context, by_amqp):
        add("doctor.system-without-account", system_id)
    for system in failed:
        facts = {"way": system.way, "failures": system.failures, "reason": system.reason}
        add("doctor.system-failing", system.system_id, **facts)
    for system_id in sorted(unfetched.keys() - peers):
        add("doctor.system-not-fetching", system_id, count=unfetched[system_id])
    findings.note(systems=len(sent), silent_offices=sum(system.offices for system in silent))
    for problem in connections:
        findings.add(problem)
    for system_id, timestamps in sent.items():
        silence = find_unusual_silence(
            timestamps, now, factor=limits.quiet_factor, least=least, days=days
        )
        if silence is not None:
            quiet, usual = (round(length / timedelta(hours=1), 1) for length in silence)
            add("doctor.system-quiet", system_id, hours=str(quiet), usual=str(usual))


def _iter_connection_problems(
    silent: Sequence[SilentSystem],
    names: Mapping[str, str],
    *,
    served: int,
    now: datetime,
    days: WorkdayCalendar,
) -> Iterator[AxisError]:
    """Yield the findings for disconnected systems; ``served`` offices have a system.

    Many offices turn off their computers at night. Outside working hours, a disconnection is
    therefore only a remark, unless urgent documents wait or most offices are affected.
    """
    if not silent:
        return
    offices = sum(system.offices for system in silent)
    listed = ", ".join(names[system.system_id] for system in silent[:_MAX_NAMED])
    hours = [compute_working_time(system.since, now, days) // _HOUR for system in silent]
    has_own_alert = len(silent) == 1 and bool(silent[0].urgent or hours[0])
    is_general = 2 * offices > served and not has_own_alert
    yield AxisError(
        "doctor.most-disconnected" if is_general else "doctor.systems-disconnected",
        count=len(silent),
        offices=offices,
        total=served,
        names=listed + (", …" if len(silent) > _MAX_NAMED else ""),
    )
    # A system keeps the alert that it had before most others were disconnected, as every night.
    until = _find_outage_start(silent, served) if is_general else now
    for system, silent_hours in zip(silent, hours, strict=True):
        key, name = system.system_id, names[system.system_id]
        if system.urgent:
            yield AxisError("doctor.urgent-waiting", system=key, name=name, count=system.urgent)
        elif system.since < until and compute_working_time(system.since, until, days) >= _HOUR:
            yield AxisError(
                "doctor.system-unreached",
                system=key,
                name=name,
                hours=silent_hours,
                offices=system.offices,
            )


def _find_outage_start(silent: Sequence[SilentSystem], served: int) -> datetime:
    """Return the time since which more than half of the served offices have been disconnected."""
    offices = 0
    for system in sorted(silent, key=lambda system: system.since):
        if 2 * (offices := offices + system.offices) > served:
            break
    return system.since


def _find_missing_accounts(context: CheckContext, systems: Sequence[str]) -> Sequence[str]:
    """Return the systems that use the AMQP API but have no RabbitMQ account."""
    if not systems:
        return ()
    try:
        vhosts = context.broker.vhosts
    except BusUnavailableError:
        vhosts = None
    if vhosts is None:
        return ()  # the RabbitMQ check reports this error
    prefix = context.settings.hub.prefix
    return [name for name in systems if get_amqp_account_name(name, prefix) not in vhosts]


def check_offices(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every office has a system that receives its documents."""
    with transaction(context.engine) as connection:
        count, first = find_unconnected_offices(connection, context.now(), limit=_MAX_NAMED)
    findings.note(without_system=count)
    if count:
        names = ", ".join(f"{office.name} ({office.code})" for office in first)
        names += ", …" if count > len(first) else ""
        findings.add(AxisError("doctor.offices-unconnected", count=count, names=names))


def find_unusual_silence(
    sent: Sequence[datetime],
    now: datetime,
    *,
    factor: float,
    least: timedelta,
    days: WorkdayCalendar,
) -> tuple[timedelta, timedelta] | None:
    """Return a system's current and usual idle times if it has been idle unusually long.

    Args:
        sent: the times of the system's packages, newest first.
        now: the current time.
        factor: an idle time above this multiple of the usual idle time is too long.
        least: the minimum idle time to report.
        days: the working days.
    """
    if len(sent) < _MIN_RATE_SAMPLE_SIZE:
        return None
    gaps = sorted(compute_working_time(earlier, later, days) for later, earlier in pairwise(sent))
    usual = gaps[int(len(gaps) * 0.95)]
    quiet = compute_working_time(sent[0], now, days)
    return (quiet, usual) if quiet > max(least, usual * factor) else None


def compute_working_time(start: datetime, end: datetime, days: WorkdayCalendar) -> timedelta:
    """Return the working time between two timestamps.

    Only the first 60 days are counted.
    """
    start, end = start.astimezone(VIETNAM_TIMEZONE), end.astimezone(VIETNAM_TIMEZONE)
    total, day = timedelta(0), start.date()
    for _ in range(_MAX_COUNTED_DAYS):
        if day > end.date():
            break
        if days.is_working_day(day):
            begins = max(start, datetime.combine(day, _WORKDAY_START, VIETNAM_TIMEZONE))
            ends = min(end, datetime.combine(day, _WORKDAY_END, VIETNAM_TIMEZONE))
            total += max(timedelta(0), ends - begins)
        day += timedelta(days=1)
    return total
