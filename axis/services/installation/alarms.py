"""Raise, list, acknowledge, silence and resolve alarms.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.errors import AxisError, Refusal
from axis.store import alarms
from axis.store.alarms import AlarmRecord, AlertMessage, AlertState, CheckResult, SilenceRule
from axis.store.engine import transaction


def raise_alarm(engine: sa.Engine, refusal: Refusal, subject: str, *, now: datetime) -> None:
    """Raise an operator alarm, or increment its count if it is already active."""
    with transaction(engine) as connection:
        alarms.save_alarm(connection, refusal, subject, at=now)


def clear_alarm(engine: sa.Engine, code: str, subject: str, *, now: datetime) -> None:
    """End an alarm whose cause is gone. Nothing happens if it is not active."""
    with transaction(engine) as connection:
        alarms.mark_alarms_ended(connection, code, [subject], at=now)


def clear_other_alarms(
    engine: sa.Engine, code: str, subjects: Collection[str], *, now: datetime
) -> None:
    """End the active alarms with a code, except those about the given subjects."""
    with transaction(engine) as connection:
        active = {alarm.subject for alarm in alarms.select_alarms(connection) if alarm.code == code}
        alarms.mark_alarms_ended(connection, code, active.difference(subjects), at=now)


def replace_alarms(
    engine: sa.Engine,
    codes: Collection[str],
    problems: Iterable[tuple[AxisError, str]],
    *,
    now: datetime,
) -> bool:
    """Raise an alarm for each problem and subject, and end the other alarms with these codes.

    Return whether any alarm has ended.
    """
    with transaction(engine) as connection:
        ended = {(a.code, a.subject) for a in alarms.select_alarms(connection) if a.code in codes}
        for problem, subject in problems:
            alarms.save_alarm(connection, problem.refusal, subject, at=now)
            ended.discard((problem.code, subject))
        for code, subject in ended:
            alarms.mark_alarms_ended(connection, code, [subject], at=now)
    return bool(ended)


def list_alarms(
    engine: sa.Engine, *, now: datetime, over: bool = False
) -> tuple[list[tuple[AlarmRecord, AlertState | None]], list[SilenceRule]]:
    """Return the active alarms, their notification states and the active silence rules.

    With ``over``, resolved alarms are included.
    """
    with transaction(engine) as connection:
        alert_states, silences = (
            alarms.list_alert_states(connection),
            alarms.list_active_silences(connection, at=now),
        )
        listed = alarms.select_alarms(connection, over=over)
    return [(alarm, _find_alert_state(alarm, alert_states)) for alarm in listed], silences


def list_alert_messages(engine: sa.Engine, limit: int | None = 100) -> list[AlertMessage]:
    """Return the most recent alert messages, newest first."""
    with transaction(engine) as connection:
        return alarms.select_alert_messages(connection, limit=limit)


def find_check_result(engine: sa.Engine, name: str) -> CheckResult | None:
    """Return the scheduler's latest result of a health check."""
    with transaction(engine) as connection:
        results = alarms.list_check_results(connection)
    return next((result for result in results if result.name == name), None)


def acknowledge_alarm(
    engine: sa.Engine, code: str, subject: str, *, who: str, why: str | None, now: datetime
) -> None:
    """Acknowledge an alarm, which stops its alerts until it is resolved.

    Raises:
        AxisError: ``alert.unknown``: no such alarm is active.
    """
    with transaction(engine) as connection:
        alarm = _require_active_alarm(connection, code, subject)
        alert_state = _find_alert_state(alarm, alarms.list_alert_states(connection))
        alert_state = alert_state or AlertState(code=code, subject=subject, first_at=alarm.first_at)
        alarms.save_alert_state(
            connection, replace(alert_state, acked_at=now, acked_by=who, why=why)
        )


def resolve_alarm(engine: sa.Engine, code: str, subject: str, *, now: datetime) -> None:
    """Mark an alarm as resolved.

    It is raised again if its cause persists.

    Raises:
        AxisError: ``alert.unknown``: no such alarm is active.
    """
    with transaction(engine) as connection:
        _require_active_alarm(connection, code, subject)
        alarms.mark_alarms_ended(connection, code, [subject], at=now)


def silence_alarms(
    engine: sa.Engine,
    code: str,
    subject: str,
    *,
    until: datetime,
    who: str,
    why: str | None,
    now: datetime,
) -> UUID:
    """Suppress matching alerts until a given time and return the silence rule's id.

    ``code`` and ``subject`` are patterns with ``*``.
    """
    silence = SilenceRule(
        id=uuid4(), code=code, subject=subject, until=until, made_at=now, made_by=who, why=why
    )
    with transaction(engine) as connection:
        alarms.insert_silence_rule(connection, silence)
    return silence.id


def end_silence(engine: sa.Engine, silence_id: UUID, *, now: datetime) -> bool:
    """End a silence rule and return whether it was active."""
    with transaction(engine) as connection:
        return alarms.end_silence_rule(connection, silence_id, at=now)


def add_alert_messages(engine: sa.Engine, messages: Iterable[AlertMessage]) -> None:
    """Store alert messages for the scheduler to send when they are due."""
    with transaction(engine) as connection:
        alarms.insert_alert_messages(connection, messages)


def retry_alert_messages(engine: sa.Engine, now: datetime) -> None:
    """End the retry delay of all failed alert messages."""
    with transaction(engine) as connection:
        alarms.release_failed_alert_messages(connection, now)


def _require_active_alarm(connection: sa.Connection, code: str, subject: str) -> AlarmRecord:
    for alarm in alarms.select_alarms(connection):
        if (alarm.code, alarm.subject) == (code, subject):
            return alarm
    raise AxisError("alert.unknown", name=f"{code} {subject}")


def _find_alert_state(
    alarm: AlarmRecord, cares: Mapping[tuple[str, str], AlertState]
) -> AlertState | None:
    """Return the notification state for an alarm's current occurrence, or None."""
    alert_state = cares.get((alarm.code, alarm.subject))
    return (
        alert_state if alert_state is not None and alert_state.first_at == alarm.first_at else None
    )
