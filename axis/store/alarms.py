"""Store alarms, health check results, silence rules and alert messages."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.errors import Fact, Refusal
from axis.store.bulk import build_upsert
from axis.store.scheduler import build_due_filter
from axis.store.tables.alarms import ALARM
from axis.store.tables.operations import ALARM_CARE, ALERT_MESSAGE, ALERT_SILENCE, CHECK_RESULT


@dataclass(frozen=True, slots=True, kw_only=True)
class AlarmRecord:
    """A stored alarm.

    Its code refers to an entry in the error catalogue.
    """

    code: str
    subject: str
    facts: Mapping[str, Fact]
    first_at: datetime
    last_at: datetime
    times: int
    ended_at: datetime | None


def save_alarm(connection: sa.Connection, refusal: Refusal, subject: str, *, at: datetime) -> None:
    """Raise an alarm for a subject, or count another occurrence if it is already active."""
    new = build_upsert(connection, ALARM).values(
        code=refusal.code,
        subject=subject[:512],
        facts=dict(refusal.facts),
        first_at=at,
        last_at=at,
        times=1,
        ended_at=None,
    )
    has_ended = ALARM.c.ended_at.is_not(None)
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["code", "subject"],
            set_={
                "facts": new.excluded.facts,
                "first_at": sa.case((has_ended, new.excluded.first_at), else_=ALARM.c.first_at),
                "last_at": new.excluded.last_at,
                "times": sa.case((has_ended, 1), else_=ALARM.c.times + 1),
                "ended_at": None,
            },
        )
    )


def mark_alarms_ended(
    connection: sa.Connection, code: str, subjects: Collection[str], *, at: datetime
) -> None:
    """End the active alarms that match the given code and subjects."""
    if subjects:
        connection.execute(
            sa.update(ALARM)
            .where(
                ALARM.c.code == code, ALARM.c.subject.in_([subject[:512] for subject in subjects])
            )
            .where(ALARM.c.ended_at.is_(None))
            .values(ended_at=at)
        )


def select_alarms(connection: sa.Connection, *, over: bool = False) -> list[AlarmRecord]:
    """Return the active alarms, newest first.

    Ended alarms are included if ``over`` is true.
    """
    query = sa.select(ALARM).order_by(ALARM.c.last_at.desc(), ALARM.c.code, ALARM.c.subject)
    if not over:
        query = query.where(ALARM.c.ended_at.is_(None))
    return [_row_to_alarm(row) for row in connection.execute(query)]


def select_subject_alarms(
    connection: sa.Connection, codes: Collection[str], subjects: Collection[str]
) -> list[AlarmRecord]:
    """Return the active and ended alarms with one of some codes and one of some subjects."""
    query = sa.select(ALARM).where(ALARM.c.code.in_(codes), ALARM.c.subject.in_(subjects))
    return [_row_to_alarm(row) for row in connection.execute(query.order_by(ALARM.c.subject))]


def _row_to_alarm(row: sa.Row[Any]) -> AlarmRecord:
    return AlarmRecord(**row._asdict())


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckResult:
    """The latest result of a scheduled health check."""

    name: str
    at: datetime
    verdict: str
    facts: Mapping[str, Fact]
    troubles: Sequence[Sequence[str]]  #: code and subject of each alarm that it raised


@dataclass(frozen=True, slots=True, kw_only=True)
class AlertState:
    """The notification and acknowledgement state of an alarm."""

    code: str
    subject: str
    first_at: datetime  #: the start of the alarm occurrence that this state belongs to
    told_at: datetime | None = None
    told: int = 0
    escalated_at: datetime | None = None
    acked_at: datetime | None = None
    acked_by: str | None = None
    why: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class SilenceRule:
    """A rule that temporarily suppresses alerts."""

    id: UUID
    code: str
    subject: str
    until: datetime
    made_at: datetime
    made_by: str
    why: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class AlertMessage:
    """An alert message to one recipient."""

    id: UUID
    channel: str
    target: str
    kind: str
    alarms: Sequence[Mapping[str, Any]]
    made_at: datetime
    due_at: datetime | None
    tries: int = 0
    sent_at: datetime | None = None
    answer: str | None = None


def save_check_results(connection: sa.Connection, results: Iterable[CheckResult]) -> None:
    """Save health check results, replacing the earlier results of the same checks."""
    rows = [_to_column_values(result) for result in results]
    if rows:
        names = [row["name"] for row in rows]
        connection.execute(sa.delete(CHECK_RESULT).where(CHECK_RESULT.c.name.in_(names)))
        connection.execute(sa.insert(CHECK_RESULT), rows)


def list_check_results(connection: sa.Connection) -> list[CheckResult]:
    """Return the latest result of each health check, sorted by name."""
    query = sa.select(CHECK_RESULT).order_by(CHECK_RESULT.c.name)
    return [CheckResult(**row._asdict()) for row in connection.execute(query)]


def list_alert_states(connection: sa.Connection) -> Mapping[tuple[str, str], AlertState]:
    """Return the notification state of all alarms, keyed by code and subject."""
    return {
        (row.code, row.subject): AlertState(**row._asdict())
        for row in connection.execute(sa.select(ALARM_CARE))
    }


def save_alert_state(connection: sa.Connection, state: AlertState) -> None:
    """Save the notification and acknowledgement state of an alarm."""
    connection.execute(
        sa.delete(ALARM_CARE).where(
            ALARM_CARE.c.code == state.code, ALARM_CARE.c.subject == state.subject
        )
    )
    connection.execute(sa.insert(ALARM_CARE).values(**_to_column_values(state)))


def delete_alert_states(connection: sa.Connection, keys: Collection[tuple[str, str]]) -> None:
    """Delete the notification state of ended alarms whose recipients have been notified."""
    for code, subject in keys:
        connection.execute(
            sa.delete(ALARM_CARE).where(ALARM_CARE.c.code == code, ALARM_CARE.c.subject == subject)
        )


def insert_silence_rule(connection: sa.Connection, silence: SilenceRule) -> None:
    """Insert a rule that silences alerts."""
    connection.execute(sa.insert(ALERT_SILENCE).values(**_to_column_values(silence)))


def list_active_silences(connection: sa.Connection, *, at: datetime) -> list[SilenceRule]:
    """Return the silence rules that are active at a given time, sorted by end time."""
    query = (
        sa.select(ALERT_SILENCE)
        .where(ALERT_SILENCE.c.until > at)
        .order_by(ALERT_SILENCE.c.until, ALERT_SILENCE.c.id)
    )
    return [SilenceRule(**row._asdict()) for row in connection.execute(query)]


def end_silence_rule(connection: sa.Connection, silence_id: UUID, *, at: datetime) -> bool:
    """End an active silence rule and return whether it existed."""
    result = connection.execute(
        sa.update(ALERT_SILENCE)
        .where(ALERT_SILENCE.c.id == silence_id, ALERT_SILENCE.c.until > at)
        .values(until=at)
    )
    return result.rowcount == 1


def insert_alert_messages(connection: sa.Connection, messages: Iterable[AlertMessage]) -> None:
    """Insert alert messages, skipping messages that already exist."""
    rows = [_to_column_values(message) for message in messages]
    if not rows:
        return
    insert = build_upsert(connection, ALERT_MESSAGE)
    connection.execute(insert.on_conflict_do_nothing(index_elements=["id"]), rows)


def claim_alert_messages(
    connection: sa.Connection, *, now: datetime, until: datetime, limit: int
) -> list[AlertMessage]:
    """Claim the alert messages that are due to be sent.

    No other process can claim them before ``until``.
    """
    query = (
        sa.select(ALERT_MESSAGE)
        .where(build_due_filter(ALERT_MESSAGE.c.due_at, now))
        .order_by(ALERT_MESSAGE.c.due_at, ALERT_MESSAGE.c.id)
        .limit(limit)
        .with_for_update(skip_locked=True)
    )
    messages = [AlertMessage(**row._asdict()) for row in connection.execute(query)]
    if messages:
        connection.execute(
            sa.update(ALERT_MESSAGE)
            .where(ALERT_MESSAGE.c.id.in_([message.id for message in messages]))
            .values(due_at=until, tries=ALERT_MESSAGE.c.tries + 1)
        )
    return messages


def mark_alert_sent(
    connection: sa.Connection, message_id: UUID, *, at: datetime, answer: str
) -> None:
    """Record that an alert message was delivered."""
    connection.execute(
        sa.update(ALERT_MESSAGE)
        .where(ALERT_MESSAGE.c.id == message_id)
        .values(due_at=None, sent_at=at, answer=answer)
    )


def mark_alert_failed(
    connection: sa.Connection, message_id: UUID, *, due: datetime, answer: str
) -> None:
    """Record that an alert message was not delivered, and schedule its retry."""
    connection.execute(
        sa.update(ALERT_MESSAGE)
        .where(ALERT_MESSAGE.c.id == message_id, ALERT_MESSAGE.c.sent_at.is_(None))
        .values(due_at=due, answer=answer)
    )


def release_failed_alert_messages(
    connection: sa.Connection, now: datetime, target: str | None = None
) -> None:
    """Make the failed messages to one recipient, or to all, due now."""
    c = ALERT_MESSAGE.c
    update = sa.update(ALERT_MESSAGE).where(c.due_at > now, c.answer.is_not(None))
    connection.execute((update.where(c.target == target) if target else update).values(due_at=now))


def rename_alert_target(connection: sa.Connection, old: str, new: str) -> None:
    """Change the recipient's name in all of its messages."""
    connection.execute(sa.update(ALERT_MESSAGE).filter_by(target=old).values(target=new))


def cancel_other_alert_messages(connection: sa.Connection, targets: Collection[str]) -> None:
    """Stop retrying the messages to everyone but the given recipients."""
    c = ALERT_MESSAGE.c
    update = sa.update(ALERT_MESSAGE).where(c.due_at.is_not(None), c.target.not_in(targets))
    connection.execute(update.values(due_at=None))


def select_alert_messages(
    connection: sa.Connection, *, limit: int | None = 100
) -> list[AlertMessage]:
    """Return the alert messages, newest first."""
    query = sa.select(ALERT_MESSAGE).order_by(ALERT_MESSAGE.c.made_at.desc(), ALERT_MESSAGE.c.id)
    return [AlertMessage(**row._asdict()) for row in connection.execute(query.limit(limit))]


def count_pending_alerts(connection: sa.Connection) -> int:
    """Return the number of alert messages that have not been sent yet."""
    query = sa.select(sa.func.count()).where(ALERT_MESSAGE.c.due_at.is_not(None))
    return int(connection.scalar(query) or 0)


def _to_column_values(record: Any) -> dict[str, Any]:
    return {name: getattr(record, name) for name in record.__dataclass_fields__}
