"""Run the ``axis doctor`` checks periodically, and turn problems into alarms and alerts.

1. Run the checks.
2. Store new problems as alarms, and end the alarms of problems that are gone.
3. Store the alerts that are due as messages, in one transaction with the state that they change.
4. Send the messages that are due, and mark them as sent.

After a crash between 3 and 4 the messages are still due. A message that was sent in 4 but not
marked is sent again with the same id, by which receivers can discard it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.metrics import count
from axis.operations.alerts.compose import MAIL, write
from axis.operations.alerts.decide import Decision, Kind, decide
from axis.operations.alerts.send import Sender, check_settings, targets
from axis.operations.doctor.runner import examine
from axis.operations.doctor.values import Answer, Verdict, subject_of, verdict_of
from axis.settings import Settings
from axis.store.alarms import (
    AlarmRecord,
    CheckResult,
    Message,
    add_messages,
    alarms,
    cares,
    check_results,
    claim_messages,
    end_alarms,
    forget_cares,
    mark_sent,
    mark_unsent,
    raise_alarm,
    save_care,
    save_check_results,
    silences,
)
from axis.store.engine import transaction

log = logging.getLogger(__name__)

#: A claimed but unsent message is due again after this time, which is longer than any send takes.
LEASE: Final = timedelta(minutes=5)
AT_ONCE: Final = 50
_ALARMING: Final = frozenset({Verdict.WARNING, Verdict.WRONG})


class Watch:
    """A monitor that runs the health checks, records alarms and sends alerts.

    ``axis clock`` calls :meth:`round` periodically.
    """

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        *,
        clock: Callable[[], datetime],
        look: Callable[[Settings], Sequence[Answer]] = examine,
    ) -> None:
        """Store the dependencies.

        Args:
            engine: the database.
            settings: the settings of the installation.
            clock: returns the current time.
            look: runs the health checks.
        """
        self._engine = engine
        self._settings = settings
        self._clock = clock
        self._look = look

    async def round(self) -> None:
        """Run the health checks once, update the alarms and send the due alerts.

        Raises:
            DatabaseUnavailableError: the database is unreachable; the next run finishes the work.
            AxisError: alerts cannot be sent with these settings.
        """
        check_settings(self._settings.alerts)
        outcomes = await asyncio.to_thread(self._look, self._settings)
        await asyncio.to_thread(self.record, outcomes)
        await asyncio.to_thread(self.decide)
        await self.send()

    def record(self, answers: Iterable[Answer]) -> None:
        """Raise and end alarms according to the check results (step 2).

        A check that could not run leaves its alarms unchanged.
        """
        now = self._clock()
        with transaction(self._engine) as connection:
            before = {result.name: result for result in check_results(connection)}
            results = []
            for outcome in answers:
                alarming = [
                    problem for problem in outcome.troubles if verdict_of(problem) in _ALARMING
                ]
                for problem in alarming:
                    raise_alarm(connection, problem.refusal, subject_of(problem), at=now)
                raised = {(problem.code, subject_of(problem)[:512]) for problem in alarming}
                old = before.get(outcome.check.name)
                known = {(code, subject) for code, subject in (old.troubles if old else ())}
                if outcome.verdict is Verdict.UNKNOWN:
                    raised |= known
                for code, subject in sorted(known - raised):
                    end_alarms(connection, code, [subject], at=now)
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

    def decide(self) -> Decision:
        """Store the due alerts and the new notification state in one transaction (step 3)."""
        now, settings = self._clock(), self._settings.alerts
        if not targets(settings):
            # Recipients that are configured later are alerted to all alarms active at that time.
            return Decision()
        with transaction(self._engine) as connection:
            known = cares(connection)
            current = alarms(connection)
            if known.keys() - {(alarm.code, alarm.subject) for alarm in current}:
                current = alarms(connection, over=True)
            decision = decide(current, known, silences(connection, at=now), settings, now=now)
            all_targets = targets(settings)
            for kind, reported in decision.told.items():
                recipients = (
                    [(MAIL, address) for address in settings.escalate_to]
                    if kind is Kind.ESCALATED
                    else all_targets
                )
                name = _round_of(kind, reported, decision)
                add_messages(connection, write(kind, reported, recipients, round_of=name, now=now))
            for state in decision.cares:
                save_care(connection, state)
            forget_cares(connection, decision.forgotten)
        for kind, reported in decision.told.items():
            for alarm in reported:
                log.warning(
                    "alarm",
                    extra={"kind": kind.value, "code": alarm.code, "subject": alarm.subject},
                )
        return decision

    async def send(self) -> None:
        """Send the due alert messages, retrying failures with exponential back-off (step 4)."""
        now = self._clock()
        with transaction(self._engine) as connection:
            due = claim_messages(connection, now=now, until=now + LEASE, limit=AT_ONCE)
        if due:
            await self.send_these(due)

    async def send_these(self, due: Sequence[Message]) -> list[AxisError | None]:
        """Send claimed alert messages and return the error of each, or None on success."""
        sender = Sender(self._settings)
        try:
            return [await self._send_one(sender, message) for message in due]
        finally:
            await sender.close()

    async def _send_one(self, sender: Sender, message: Message) -> AxisError | None:
        try:
            if message.channel == MAIL:
                answer = await asyncio.to_thread(sender.mail, message)
            else:
                answer = await sender.push(message)
        except AxisError as error:
            count("axis_alert_messages", channel=message.channel, outcome="failed")
            log.warning("a message was not taken", extra={"code": error.code})
            await asyncio.to_thread(self._unsent, message, error)
            return error
        count("axis_alert_messages", channel=message.channel, outcome="sent")
        # After a crash before this line the message is sent again, with the same id.
        await asyncio.to_thread(self._sent, message, answer)
        return None

    def _sent(self, message: Message, answer: str) -> None:
        with transaction(self._engine) as connection:
            mark_sent(connection, message.id, at=self._clock(), answer=answer)

    def _unsent(self, message: Message, error: AxisError) -> None:
        settings = self._settings.alerts
        pause = min(settings.retry_first_s * 2 ** min(message.tries, 20), settings.retry_most_s)
        due = self._clock() + timedelta(seconds=pause)
        answer = str(error.facts.get("reason") or error.code)
        with transaction(self._engine) as connection:
            mark_unsent(connection, message.id, due=due, answer=answer)


def _round_of(kind: Kind, reported: Sequence[AlarmRecord], decision: Decision) -> str:
    times = {(state.code, state.subject): state.told for state in decision.cares}
    return "|".join(
        f"{alarm.code} {alarm.subject} {alarm.first_at.isoformat()}"
        f" {times.get((alarm.code, alarm.subject), 0)}"
        for alarm in reported
    )
