"""Decide which alerts are due, given the alarms, earlier alerts, silences and the time.

=========  =======================================================================================
raised     the alarm has lasted longer than ``settle_s``, and no alert was sent yet
again      the alarm is still active and unacknowledged ``again_s`` after the last alert
escalated  the alarm is still active and unacknowledged ``escalate_after_s`` after the first alert
over       the alarm has ended, and an alert had been sent
=========  =======================================================================================

An alarm in ``IMMEDIATE_ALARMS`` does not wait for ``settle_s``.

An alarm in ``CONSEQUENCES`` waits while its cause is active, and for ``settle_s`` afterwards,
but no longer than ``again_s``.

An alarm that has given way to a worse stage of its problem is over only when that stage has ended.

A silenced alarm sends no alerts. If it is still active when the silence ends, they are sent then.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import Final

from axis.addresses import get_server_name
from axis.sections import AlertSettings
from axis.store.alarms import AlarmRecord, AlertState, SilenceRule

AlarmKey = tuple[str, str]

#: The codes of the alarms whose alert is sent as soon as they are raised.
IMMEDIATE_ALARMS: Final = frozenset({"doctor.urgent-waiting"})
#: What follows when the axis accepts no packages.
_INTAKE_STOPPED: Final = frozenset(
    {"doctor.peer-delayed", "doctor.peer-down", "doctor.system-quiet"}
)
_LEDGER_STOPPED: Final = _INTAKE_STOPPED | {"doctor.witness-late", "notary.cosigners-overdue"}
_PROCESSES_WAITING: Final = _LEDGER_STOPPED | {
    *("doctor.no-consumer", "doctor.process-away", "doctor.notary-behind"),
    *("doctor.backlog", "doctor.packages-unjudged", "doctor.untold"),
}
_OFFICES_AWAY: Final = frozenset(
    {"doctor.most-disconnected", "doctor.systems-disconnected", "doctor.system-unreached"}
    | {"doctor.system-not-fetching"}
)
#: What only seems to be late or expired while the clock is wrong.
_CLOCK_WRONG: Final = frozenset(
    {"clock.disagrees"}
    | {"clock.gap", "doctor.clock-differs", "doctor.notary-behind", "doctor.witness-late"}
    | {"ledger.folder-behind"}
    | {"doctor.backup-overdue", "doctor.system-quiet", "doctor.system-not-fetching"}
    | {"doctor.system-unreached", "doctor.systems-disconnected", "doctor.most-disconnected"}
    | {"doctor.certificate-ends", "doctor.certificate-urgent", "doctor.token-ends"}
    | {"doctor.tls-expired"}
    | {"doctor.list-stale", "doctor.list-ended", "doctor.path-invalid", "doctor.policy-ends"}
    | {"certificate.list-not-fetched", "certificate.answer-not-fetched"}
)
#: What follows when a supporting server does not answer, by the kind of server.
_SERVER_DOWN: Final[Mapping[str, frozenset[str]]] = {
    "mail": frozenset({"doctor.alert-undelivered", "alert.mail-unsent"}),
    "webhook": frozenset({"doctor.alert-undelivered"}),
    "witness": frozenset({"doctor.witness-late"}),
    "tsa": frozenset({"doctor.timestamps-failing"}),
    "revocation": frozenset({"certificate.list-not-fetched", "certificate.answer-not-fetched"}),
    "portal": frozenset(),  # its adapter has codes of its own, which _is_cause recognises
}
#: The alarms that follow from each cause, whose own alert is enough.
CONSEQUENCES: Final[Mapping[str, frozenset[str]]] = {
    "doctor.disk-full": _INTAKE_STOPPED
    | {"doctor.process-failed", "doctor.relay-failed", "doctor.notary-behind"}
    | {"body.store-unavailable", "doctor.backup-disk", "doctor.broker-alarm"}
    | {"doctor.backup-unreachable", "doctor.backup-overdue", "ledger.folder-behind"},
    "doctor.backup-unreachable": frozenset(
        {"doctor.backup-disk", "doctor.backup-overdue", "doctor.slot-behind"}
        | {"doctor.commits-blocked"}
    ),
    "doctor.commits-blocked": _LEDGER_STOPPED
    | {"doctor.backup-disk", "doctor.backup-overdue", "doctor.slot-behind", "doctor.notary-behind"}
    | {"doctor.backlog", "doctor.packages-unjudged", "doctor.untold"},
    "doctor.broker-alarm": _INTAKE_STOPPED | {"amqp.session-failing"},
    **dict.fromkeys(("clock.ahead", "clock.behind", "clock.jumped"), _CLOCK_WRONG),
    "doctor.process-failed": frozenset({"doctor.site-unreachable"}),
    "doctor.site-unreachable": frozenset({"doctor.most-disconnected", "doctor.system-unreached"}),
    "doctor.relay-failed": _INTAKE_STOPPED | {"doctor.no-consumer", "doctor.packages-unjudged"},
    "doctor.system-without-account": frozenset({"amqp.session-failing"}),
    "doctor.peer-down": frozenset(
        {"doctor.peer-delayed", "doctor.peer-offices", "doctor.system-quiet"}
    ),
    "doctor.list-ended": frozenset({"doctor.path-invalid", "doctor.packages-unjudged"}),
    **{f"doctor.{kind}-unreachable": codes for kind, codes in _SERVER_DOWN.items()},
    "doctor.proxy-unreachable": frozenset({"doctor.peer-down", "alert.heartbeat-failed"}).union(
        *_SERVER_DOWN.values()
    ),
    "attachment.scanner-unavailable": frozenset(
        {"doctor.packages-unjudged", "doctor.backlog", "doctor.peer-held"}
    ),
    "bus.unavailable": _INTAKE_STOPPED | {"doctor.packages-unjudged", "doctor.untold"},
    "doctor.witness-late": frozenset({"notary.cosigners-overdue"}),
    # The national axis returns the lost packages of local senders before these resubmit them.
    "recovery.items-open": frozenset({"doctor.peer-held", "doctor.peer-further-failure"}),
    "doctor.tls-expired": _INTAKE_STOPPED | _OFFICES_AWAY,
    "store.unavailable": _PROCESSES_WAITING | {"doctor.process-failed", "doctor.relay-failed"},
    **dict.fromkeys(
        ("notary.backup-ahead", "notary.backup-forked"),
        _PROCESSES_WAITING
        | {"doctor.backup-overdue", "doctor.slot-behind", "doctor.commits-blocked"},
    ),
    "notary.restored": _LEDGER_STOPPED,
    "notary.rewritten": _LEDGER_STOPPED,
    "notary.rolled-back": _LEDGER_STOPPED,
}
#: This alarm quotes its cause, which may have an alarm of its own.
_TASK_CODE: Final = "doctor.task-failing"
#: The codes that replace each other, with the same subject, while a problem gets worse.
STAGES: Final = (
    ("doctor.disk", "doctor.disk-full"),
    ("doctor.backup-disk", "doctor.backup-unreachable"),
    ("doctor.list-stale", "doctor.list-ended", "doctor.list-absent"),
    ("doctor.certificate-ends", "doctor.certificate-urgent", "doctor.tls-expired"),
    (
        *("doctor.system-quiet", "doctor.system-not-fetching", "doctor.system-failing"),
        *("doctor.system-unreached", "doctor.urgent-waiting"),
    ),
)
#: An alarm that began further in the future was raised under a wrong clock, and does not wait.
_MAX_CLOCK_SKEW: Final = timedelta(minutes=1)
#: The subject of an expiry ends with its warning threshold in days.
_EXPIRY_SUBJECT: Final = re.compile(r"(.*) (\d+) d")


class AlertKind(StrEnum):
    """The reason for an alert."""

    RAISED = "raised"
    AGAIN = "again"
    ESCALATED = "escalated"
    OVER = "over"
    TEST = "test"


@dataclass(slots=True)
class AlertDecision:
    """The alerts that are due and the updated notification state."""

    told: dict[AlertKind, list[AlarmRecord]] = field(default_factory=dict)
    cares: list[AlertState] = field(default_factory=list)
    forgotten: list[AlarmKey] = field(default_factory=list)

    def add_alert(self, kind: AlertKind, alarm: AlarmRecord) -> None:
        """Add an alarm to the outgoing alerts of the given kind."""
        self.told.setdefault(kind, []).append(alarm)


def decide_alerts(
    alarms: Iterable[AlarmRecord],
    states: Mapping[AlarmKey, AlertState],
    silences: Sequence[SilenceRule],
    settings: AlertSettings,
    *,
    now: datetime,
) -> AlertDecision:
    """Determine which alerts are due and compute the new notification state.

    Args:
        alarms: the active alarms and the ended alarms.
        states: the notification state of each alarm, including its acknowledgement.
        silences: the silences that are currently in force.
        settings: the alert settings, which define the delays.
        now: the current time.
    """
    decision, alarms = AlertDecision(), list(alarms)
    settle = timedelta(seconds=settings.settle_s)
    quoted = {alarm.facts.get("cause_code") for alarm in alarms if alarm.code == _TASK_CODE}
    causes = [
        alarm
        for alarm in alarms
        if alarm.code in CONSEQUENCES or alarm.code in quoted
        if not is_silenced(alarm, silences)
        if alarm.ended_at is None or abs(now - alarm.ended_at) < settle
    ]
    worst = dict(sorted(_get_stage(alarm) for alarm in alarms if alarm.ended_at is None))
    for alarm in alarms:
        key = (alarm.code, alarm.subject)
        state = states.get(key)
        is_known = state is not None and state.first_at == alarm.first_at
        if alarm.ended_at is not None:
            problem, stage = _get_stage(alarm)
            if state is not None and worst.get(problem, stage) <= stage:
                if state.told and not is_silenced(alarm, silences):
                    decision.add_alert(AlertKind.OVER, alarm)
                decision.forgotten.append(key)
            continue
        if is_silenced(alarm, silences):
            continue
        if state is None or not is_known:
            state = AlertState(code=alarm.code, subject=alarm.subject, first_at=alarm.first_at)
        may_wait = (
            state.told_at is None and abs(now - alarm.first_at).total_seconds() < settings.again_s
        )
        if may_wait and any(_is_cause(cause, alarm) for cause in causes):
            continue
        new_state = _decide_for_alarm(alarm, state, settings, now, decision)
        if new_state != state or not is_known:
            decision.cares.append(new_state)
    return decision


def _get_stage(alarm: AlarmRecord) -> tuple[AlarmKey, tuple[int, int]]:
    """Return a key that all stages of an alarm's problem share, and a rank that grows with them."""
    codes = next((codes for codes in STAGES if alarm.code in codes), (alarm.code,))
    expiry = _EXPIRY_SUBJECT.fullmatch(alarm.subject)
    subject, days = expiry.groups() if expiry else (alarm.subject, "0")
    return (codes[0], subject), (codes.index(alarm.code), -int(days))


def _is_cause(cause: AlarmRecord, alarm: AlarmRecord) -> bool:
    if alarm.code == _TASK_CODE:
        return cause.code in (alarm.facts.get("cause_code"), "doctor.disk-full")
    is_portal = "servers" in cause.facts and alarm.code.startswith("portal.")
    if not is_portal and alarm.code not in CONSEQUENCES.get(cause.code, ()):
        return False
    if alarm.code == "doctor.path-invalid" and "certificate.revocation-" not in alarm.subject:
        return False
    if "servers" in cause.facts and alarm.code != "alert.heartbeat-failed":
        places = (alarm.subject, alarm.facts.get("url"), alarm.facts.get("host"))
        names = {get_server_name(str(place)) for place in places} | {alarm.subject}
        if names.isdisjoint(str(cause.facts["servers"]).split(", ")):
            return False
    if cause.code == "doctor.process-failed":
        return cause.subject.startswith("gateway")
    is_about_system = cause.code in ("doctor.peer-down", "doctor.system-without-account")
    return not is_about_system or cause.subject == alarm.subject


def _decide_for_alarm(
    alarm: AlarmRecord,
    state: AlertState,
    settings: AlertSettings,
    now: datetime,
    decision: AlertDecision,
) -> AlertState:
    if state.acked_at is not None:
        return state
    delay_s = 0 if alarm.code in IMMEDIATE_ALARMS else settings.settle_s
    settled = alarm.first_at + timedelta(seconds=delay_s)
    if state.told_at is None:
        if alarm.first_at - _MAX_CLOCK_SKEW < now < settled:
            return state
        decision.add_alert(AlertKind.RAISED, alarm)
        return replace(state, told_at=now, told=1)
    can_escalate = bool(settings.escalate_to) and state.escalated_at is None
    if can_escalate and now >= settled + timedelta(seconds=settings.escalate_after_s):
        decision.add_alert(AlertKind.ESCALATED, alarm)
        return replace(state, escalated_at=now)
    if abs(now - state.told_at) >= timedelta(seconds=settings.again_s):
        decision.add_alert(AlertKind.AGAIN, alarm)
        return replace(state, told_at=now, told=state.told + 1)
    return state


def is_silenced(alarm: AlarmRecord, silences: Iterable[SilenceRule]) -> bool:
    """Return whether an alarm matches one of the silence rules."""
    return any(
        fnmatchcase(alarm.code, silence.code) and fnmatchcase(alarm.subject, silence.subject)
        for silence in silences
    )
