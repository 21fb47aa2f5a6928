"""Run the ``axis doctor`` checks periodically, and turn problems into alarms and alerts.

1. Run the checks.
2. Store new problems as alarms, and end the alarms of problems that are gone.
3. Store the alerts that are due as messages, in one transaction with the state that they change.
4. Send the messages that are due, and mark them as sent.
5. Send the heartbeat.

After a crash between 3 and 4 the messages are still due. A message that was sent in 4 but not
marked is sent again with the same id, by which receivers can discard it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import uuid4

import sqlalchemy as sa

from axis.errors import AxisError
from axis.operations.alerts.compose import build_alert_messages, build_due_messages
from axis.operations.alerts.decide import AlertDecision, AlertKind, decide_alerts
from axis.operations.alerts.heartbeat import send_heartbeat
from axis.operations.alerts.recipients import copy_mail_settings, load_mail_settings
from axis.operations.alerts.send import AlertSender, wrap_exception
from axis.operations.alerts.targets import list_alert_targets, name_webhooks
from axis.operations.doctor.errors import CheckIncompleteError
from axis.operations.doctor.runner import run_watched_checks
from axis.operations.doctor.values import (
    CheckOutcome,
    CheckStatus,
    get_problem_status,
    get_problem_subject,
)
from axis.services.installation.alarms import add_alert_messages
from axis.settings import Settings
from axis.store.alarms import (
    AlertMessage,
    CheckResult,
    cancel_other_alert_messages,
    claim_alert_messages,
    delete_alert_states,
    insert_alert_messages,
    list_active_silences,
    list_alert_states,
    list_check_results,
    mark_alarms_ended,
    mark_alert_failed,
    mark_alert_sent,
    release_failed_alert_messages,
    rename_alert_target,
    save_alarm,
    save_alert_state,
    save_check_results,
    select_alarms,
)
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError

log = logging.getLogger(__name__)

#: A claimed but unsent message is due again after this time, which is longer than any send takes.
CLAIM_DURATION: Final = timedelta(minutes=5)
ALERT_BATCH_SIZE: Final = 50
_ALARM_STATUSES: Final = frozenset({CheckStatus.WARNING, CheckStatus.WRONG})
#: These describe one run of a check, so a later run ends them even if it does not finish.
_INTERRUPTIONS: Final = frozenset({DatabaseUnavailableError.code, CheckIncompleteError.code})


class HealthMonitor:
    """A monitor that runs the health checks, records alarms and sends alerts.

    ``axis clock`` calls :meth:`run_once` periodically.
    """

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        *,
        clock: Callable[[], datetime],
        look: Callable[[Settings], Sequence[CheckOutcome]] = run_watched_checks,
        record_round: Callable[[AxisError | None], None] = lambda _: None,
    ) -> None:
        """Initialise the health monitor.

        Args:
            engine: the database.
            settings: the settings of the installation.
            clock: returns the current time.
            look: runs the health checks.
            record_round: it is called after each round, with the cause if that has failed.
        """
        self._engine = engine
        self._settings = self._configured = settings
        self._clock = clock
        self._run_checks = look
        self._record_round = record_round

    async def run_once(self) -> None:
        """Run the health checks once, update the alarms and send any alerts that are due.

        Raises:
            DatabaseUnavailableError: the database is unreachable; the next run finishes the work.
        """
        outcomes: Sequence[CheckOutcome] = ()
        try:
            outcomes = await asyncio.to_thread(self._run_checks, self._configured)
            await asyncio.to_thread(self.record_alarms, outcomes)
            await asyncio.to_thread(self._load_recipients)
            await asyncio.to_thread(self.queue_alerts)
            await self.send_due_alerts()
        except Exception as error:
            full = (p for each in outcomes for p in each.troubles if p.code == "doctor.disk-full")
            self._record_round(next(full, None) or wrap_exception(error))
            raise
        self._record_round(None)
        await asyncio.to_thread(send_heartbeat, self._engine, self._settings, self._clock())

    def _load_recipients(self) -> None:
        """Load the console's settings, and drop the messages to recipients that were removed."""
        copy_mail_settings(self._engine, self._configured)
        self._settings = load_mail_settings(self._engine, self._configured)
        targets = list_alert_targets(self._settings.alerts, with_escalation=True)
        with transaction(self._engine) as connection:
            for name, url in name_webhooks(self._settings.alerts).items():
                rename_alert_target(connection, url, name)  # 1.1.0 stores the whole URL
            cancel_other_alert_messages(connection, [target for _, target in targets])

    def record_alarms(self, answers: Iterable[CheckOutcome]) -> None:
        """Raise or clear alarms based on the health check results.

        This is step 2 of :meth:`run_once`. A check that did not finish raises an alarm for that,
        and leaves its other alarms active.
        """
        now = self._clock()
        with transaction(self._engine) as connection:
            before = {result.name: result for result in list_check_results(connection)}
            results = []
            for outcome in answers:
                alarming = [
                    problem
                    for problem in outcome.troubles
                    if get_problem_status(problem) in _ALARM_STATUSES
                    or isinstance(problem, CheckIncompleteError)
                ]
                for problem in alarming:
                    save_alarm(connection, problem.refusal, get_problem_subject(problem), at=now)
                raised = {
                    (problem.code, get_problem_subject(problem)[:512]) for problem in alarming
                }
                old = before.get(outcome.check.name)
                known = {(code, subject) for code, subject in (old.troubles if old else ())}
                if outcome.verdict is CheckStatus.UNKNOWN or not outcome.is_complete:
                    raised |= {key for key in known if key[0] not in _INTERRUPTIONS}
                for code, subject in sorted(known - raised):
                    mark_alarms_ended(connection, code, [subject], at=now)
                results.append(
                    CheckResult(
                        name=outcome.check.name,
                        at=now,
                        verdict=outcome.verdict.value,
                        facts=dict(outcome.facts),
                        troubles=sorted(list(key) for key in raised),
                    )
                )
            save_check_results(connection, results)

    def queue_alerts(self) -> AlertDecision:
        """Queue the alerts that are due.

        The alerts and the new notification state are stored in one transaction. This is step 3 of
        :meth:`run_once`.
        """
        now, settings = self._clock(), self._settings.alerts
        if not list_alert_targets(settings):
            # Recipients that are configured later are alerted to all alarms active at that time.
            return AlertDecision()
        with transaction(self._engine) as connection:
            known = list_alert_states(connection)
            current = select_alarms(connection)
            if known or current:
                current = select_alarms(connection, over=True)
            decision = decide_alerts(
                current, known, list_active_silences(connection, at=now), settings, now=now
            )
            insert_alert_messages(connection, build_due_messages(decision, settings, now))
            for state in decision.cares:
                save_alert_state(connection, state)
            delete_alert_states(connection, decision.forgotten)
        for kind, reported in decision.told.items():
            for alarm in reported:
                log.warning(
                    "alarm",
                    extra={"kind": kind.value, "code": alarm.code, "subject": alarm.subject},
                )
        return decision

    async def send_due_alerts(self) -> None:
        """Send the queued alert messages that are due.

        Failures are retried with exponential back-off. This is step 4 of :meth:`run_once`.
        """
        now = self._clock()
        with transaction(self._engine) as connection:
            due = claim_alert_messages(
                connection, now=now, until=now + CLAIM_DURATION, limit=ALERT_BATCH_SIZE
            )
        if due:
            await self.send_messages(due)

    async def send_messages(self, due: Sequence[AlertMessage]) -> list[AxisError | None]:
        """Send the given alert messages and return one result per message.

        The messages must already be claimed. Each result is the error, or None on success.
        """
        results = await AlertSender(self._settings).send_all(due)
        # After a crash before these commits, a message is sent again with the same id.
        for message in due:
            if isinstance(result := results[message.id], AxisError):
                await asyncio.to_thread(self._record_failure, message, result)
            else:
                await asyncio.to_thread(self._record_success, message, result)
        return [None if isinstance(result := results[m.id], str) else result for m in due]

    def _record_success(self, message: AlertMessage, answer: str) -> None:
        with transaction(self._engine) as connection:
            mark_alert_sent(connection, message.id, at=self._clock(), answer=answer)
            release_failed_alert_messages(connection, self._clock(), message.target)

    def _record_failure(self, message: AlertMessage, error: AxisError) -> None:
        settings = self._settings.alerts
        pause = min(settings.retry_first_s * 2 ** min(message.tries, 20), settings.retry_most_s)
        due = self._clock() + timedelta(seconds=pause)
        is_invalid = error.code == "webhook.url"  # the check of the settings gives the reason
        answer = error.code if is_invalid else str(error.facts.get("reason") or error.code)
        with transaction(self._engine) as connection:
            mark_alert_failed(connection, message.id, due=due, answer=answer)


def send_test_alerts(
    engine: sa.Engine, settings: Settings
) -> list[tuple[AlertMessage, AxisError | None]]:
    """Send a test message to every recipient, and return each message with its error.

    Raises:
        AxisError: ``alert.nobody``: the settings name no recipient.
    """
    settings, now = load_mail_settings(engine, settings), datetime.now(UTC)
    targets = list_alert_targets(settings.alerts, with_escalation=True)
    if not targets:
        raise AxisError("alert.nobody")
    messages = [
        # They are claimed. After that time, the scheduler retries those that were not sent here.
        replace(message, due_at=now + CLAIM_DURATION)
        for message in build_alert_messages(
            AlertKind.TEST, (), targets, round_of=str(uuid4()), now=now
        )
    ]
    add_alert_messages(engine, messages)
    monitor = HealthMonitor(engine, settings, clock=lambda: datetime.now(UTC))
    return list(zip(messages, asyncio.run(monitor.send_messages(messages)), strict=True))
