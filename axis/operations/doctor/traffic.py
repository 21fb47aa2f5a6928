"""Checks of the traffic: parked deliveries, late verdicts, silent systems, and the scheduler."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from datetime import datetime, time, timedelta
from itertools import pairwise
from typing import Any, Final

from axis.broker.errors import BusUnavailableError
from axis.broker.topology import account_of
from axis.delivery.lanes import Lane
from axis.delivery.states import State
from axis.delivery.workdays import VIETNAM, Workdays
from axis.directory.values import ReceivesBy
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, Findings
from axis.services.attachments.inspection.clamd import ClamdScanner
from axis.services.systems.reachability import silent_systems
from axis.store.attachments import find_oldest_unchecked, find_upgrade_time
from axis.store.checks import failing, oldest_untold, parked, sent_lately
from axis.store.engine import transaction
from axis.store.lock import is_held
from axis.store.notifications import systems_receiving_by
from axis.store.pending_packages import unjudged
from axis.store.systems import queued_systems, systems_named, unconnected_offices

#: Packages from which a system's usual rate is computed, and the fewest that suffice.
_PACKAGES: Final = 200
_HABIT: Final = 20
#: Offices that are named; the others are only counted.
_NAMED: Final = 5
#: The working hours in which silence is measured.
_BEGINS, _ENDS = time(7, 30), time(17, 0)
_DAYS_MOST: Final = 60
#: A package that waits longer than this for its verdict is reported.
_SOON: Final = timedelta(minutes=10)
#: A PDF file that waits longer than this for its signature check is reported.
_CHECK_DELAY: Final = timedelta(hours=1)


def clock(context: CheckContext, findings: Findings) -> None:
    """``axis clock`` runs: it retries, expires, reminds, and sends alerts."""
    runs = is_held(context.engine, "clock")
    findings.note(runs="yes" if runs else "no")
    if not runs:
        findings.add(AxisError("doctor.process-away", process="clock"))


def deliveries(context: CheckContext, findings: Findings) -> None:
    """No delivery is parked, and every receiver is notified in time."""
    now, limits = context.now(), context.settings.doctor
    with transaction(context.engine) as connection:
        aside = parked(connection)
        held = parked(connection, State.HELD)
        systems = sorted(queued_systems(connection))
        untold = oldest_untold(connection, systems) if systems else {}
    findings.note(
        parked=sum(group.deliveries for group in aside),
        held=sum(group.deliveries for group in held),
    )
    for group in aside:
        hours = int((now - group.oldest).total_seconds() // 3600)
        findings.add(
            AxisError(
                "doctor.parked-deliveries", count=group.deliveries, reason=group.reason, hours=hours
            )
        )
    for lane, oldest in untold.items():
        waited = (now - oldest).total_seconds()
        findings.note(**{f"{lane.value}_untold_s": int(waited)})
        if waited > (limits.express_s if lane is Lane.EXPRESS else limits.normal_s):
            findings.add(AxisError("doctor.untold", lane=lane.value, minutes=int(waited // 60)))


def attachments(context: CheckContext, findings: Findings) -> None:
    """Executables are quarantined, the virus scanner answers, and PDF files are checked in time."""
    settings = context.settings.attachments
    with transaction(context.engine) as connection:
        is_upgraded = find_upgrade_time(connection) is not None
        oldest = find_oldest_unchecked(connection)
    quarantines = settings.quarantines_executables(is_upgraded=is_upgraded)
    findings.note(executables="quarantine" if quarantines else "warn")
    if not quarantines and settings.executables == "auto":
        findings.add(AxisError("doctor.quarantine-off"))
    if oldest is not None and (waited := context.now() - oldest) > _CHECK_DELAY:
        minutes = int(waited.total_seconds() // 60)
        findings.add(AxisError("doctor.attachments-unchecked", minutes=minutes))
    if settings.clamd:
        scanner = ClamdScanner(settings.clamd, timeout_s=context.settings.doctor.answer_s / 2)
        try:
            findings.note(scanner=scanner.read_version())
        except AxisError as error:
            findings.add(error)


def packages(context: CheckContext, findings: Findings) -> None:
    """Every accepted package gets its verdict in time."""
    now = context.now()
    with transaction(context.engine) as connection:
        waiting = unjudged(connection)
    aside = Counter(package.cause for package in waiting if package.cause)
    since = [package.notice.received_at for package in waiting if not package.cause]
    findings.note(unjudged=len(since), set_aside=aside.total())
    for cause, count in sorted(aside.items()):
        findings.add(AxisError("doctor.packages-set-aside", count=count, cause=cause))
    if since and now - min(since) > _SOON:
        minutes = int((now - min(since)).total_seconds() // 60)
        findings.add(AxisError("doctor.packages-unjudged", count=len(since), minutes=minutes))


def systems(context: CheckContext, findings: Findings) -> None:
    """Every system can be reached, accepts its notifications, and sends about as usual."""
    now, limits = context.now(), context.settings.doctor
    with transaction(context.engine) as connection:
        failed = failing(connection)
        sent = sent_lately(connection, most=_PACKAGES)
        silent = silent_systems(connection, context.settings.clock, now=now)
        by_amqp = sorted(systems_receiving_by(connection, ReceivesBy.AMQP))
        known = {*sent, *by_amqp, *(f.system_id for f in failed), *(s.system_id for s in silent)}
        directory = systems_named(connection, known)

    def add(code: str, system_id: str, **facts: Any) -> None:
        name = directory[system_id].name if system_id in directory else ""
        findings.add(AxisError(code, system=system_id, name=name or system_id, **facts))

    for system in failed:
        add(
            "doctor.system-failing",
            system.system_id,
            way=system.way,
            failures=system.failures,
            reason=system.reason,
        )
    for system_id in _without_account(context, by_amqp):
        add("doctor.system-without-account", system_id)
    findings.note(systems=len(sent), silent_offices=sum(system.offices for system in silent))
    days = Workdays.of(context.settings.workdays)
    for away in silent:
        hours = worked(away.since, now, days) // timedelta(hours=1)
        if hours:  # at night, many offices turn off their computers
            add("doctor.system-unreached", away.system_id, hours=hours, offices=away.offices)
    for system_id, instants in sent.items():
        silence = silent_for(
            instants,
            now,
            factor=limits.quiet_factor,
            least=timedelta(hours=limits.quiet_least_h),
            days=days,
        )
        if silence is not None:
            quiet, usual = (round(length / timedelta(hours=1), 1) for length in silence)
            add("doctor.system-quiet", system_id, hours=str(quiet), usual=str(usual))


def _without_account(context: CheckContext, systems: Sequence[str]) -> Sequence[str]:
    """Return the systems of the AMQP API that RabbitMQ has no account for."""
    if not systems:
        return ()
    try:
        vhosts = context.broker.vhosts
    except BusUnavailableError:
        vhosts = None
    if vhosts is None:
        return ()  # the check of the broker says so
    prefix = context.settings.hub.prefix
    return [name for name in systems if account_of(name, prefix) not in vhosts]


def offices(context: CheckContext, findings: Findings) -> None:
    """Every office has a system that receives its documents."""
    with transaction(context.engine) as connection:
        count, first = unconnected_offices(connection, context.now(), limit=_NAMED)
    findings.note(without_system=count)
    if count:
        names = ", ".join(f"{office.name} ({office.code})" for office in first)
        names += ", …" if count > len(first) else ""
        findings.add(AxisError("doctor.offices-unconnected", count=count, names=names))


def silent_for(
    sent: Sequence[datetime],
    now: datetime,
    *,
    factor: float,
    least: timedelta,
    days: Workdays,
) -> tuple[timedelta, timedelta] | None:
    """Return how long a system has been silent, and its usual silence; None if that is normal.

    Args:
        sent: times of its packages, newest first.
        now: the current time.
        factor: the silence is too long from this multiple of the usual one.
        least: a shorter silence is always normal.
        days: the working days.
    """
    if len(sent) < _HABIT:
        return None
    gaps = sorted(worked(earlier, later, days) for later, earlier in pairwise(sent))
    usual = gaps[int(len(gaps) * 0.95)]
    quiet = worked(sent[0], now, days)
    return (quiet, usual) if quiet > max(least, usual * factor) else None


def worked(start: datetime, end: datetime, days: Workdays) -> timedelta:
    """Return the working time between two times; time after 60 days is not counted."""
    start, end = start.astimezone(VIETNAM), end.astimezone(VIETNAM)
    total, day = timedelta(0), start.date()
    for _ in range(_DAYS_MOST):
        if day > end.date():
            break
        if days.is_working(day):
            begins = max(start, datetime.combine(day, _BEGINS, VIETNAM))
            ends = min(end, datetime.combine(day, _ENDS, VIETNAM))
            total += max(timedelta(0), ends - begins)
        day += timedelta(days=1)
    return total
