"""Run the checks of ``axis doctor`` periodically, and turn what they find into alarms and alerts.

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

#: A claimed message that was not sent is due again after this; longer than any sending takes.
LEASE: Final = timedelta(minutes=5)
AT_ONCE: Final = 50
_ALARMING: Final = frozenset({Verdict.WARNING, Verdict.WRONG})


class Watch:
    """Runs the steps above; ``axis clock`` calls :meth:`round` periodically."""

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
            settings: of the installation.
            clock: returns the current time.
            look: runs the checks.
        """
        self._engine = engine
        self._settings = settings
        self._clock = clock
        self._look = look

    async def round(self) -> None:
        """Run steps 1 to 4 once.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
            AxisError: alerts cannot be sent with these settings.
        """
        check_settings(self._settings.alerts)
        answers = await asyncio.to_thread(self._look, self._settings)
        await asyncio.to_thread(self.record, answers)
        await asyncio.to_thread(self.decide)
        await self.send()

    def record(self, answers: Iterable[Answer]) -> None:
        """Step 2: raise and end alarms. A check that could not run leaves its alarms unchanged."""
        now = self._clock()
        with transaction(self._engine) as connection:
            before = {result.name: result for result in check_results(connection)}
            results = []
            for answer in answers:
                alarming = [
                    trouble for trouble in answer.troubles if verdict_of(trouble) in _ALARMING
                ]
                for trouble in alarming:
                    raise_alarm(connection, trouble.refusal, subject_of(trouble), at=now)
                raised = {(trouble.code, subject_of(trouble)[:512]) for trouble in alarming}
                old = before.get(answer.check.name)
                known = {(code, subject) for code, subject in (old.troubles if old else ())}
                if answer.verdict is Verdict.UNKNOWN:
                    raised |= known
                for code, subject in sorted(known - raised):
                    end_alarms(connection, code, [subject], at=now)
                results.append(
                    CheckResult(
                        name=answer.check.name,
                        at=now,
                        verdict=answer.verdict.value,
                        facts=dict(answer.facts),
                        troubles=sorted(list(key) for key in raised),
                    )
                )
            save_check_results(connection, results)

    def decide(self) -> Decision:
        """Step 3: store alerts that are due, in one transaction with the state that they change."""
        now, settings = self._clock(), self._settings.alerts
        if not targets(settings):
            return Decision()  # receivers that are configured later get all alarms that last then
        with transaction(self._engine) as connection:
            known = cares(connection)
            current = alarms(connection)
            if known.keys() - {(alarm.code, alarm.subject) for alarm in current}:
                current = alarms(connection, over=True)
            decision = decide(current, known, silences(connection, at=now), settings, now=now)
            everybody = targets(settings)
            for kind, told in decision.told.items():
                whom = (
                    [(MAIL, address) for address in settings.escalate_to]
                    if kind is Kind.ESCALATED
                    else everybody
                )
                name = _round_of(kind, told, decision)
                add_messages(connection, write(kind, told, whom, round_of=name, now=now))
            for care in decision.cares:
                save_care(connection, care)
            forget_cares(connection, decision.forgotten)
        for kind, told in decision.told.items():
            for alarm in told:
                log.warning(
                    "alarm",
                    extra={"kind": kind.value, "code": alarm.code, "subject": alarm.subject},
                )
        return decision

    async def send(self) -> None:
        """Step 4: send the messages that are due; retry failed ones with exponential back-off."""
        now = self._clock()
        with transaction(self._engine) as connection:
            due = claim_messages(connection, now=now, until=now + LEASE, limit=AT_ONCE)
        if due:
            await self.send_these(due)

    async def send_these(self, due: Sequence[Message]) -> list[AxisError | None]:
        """Send claimed messages; return for each its error, or None."""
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


def _round_of(kind: Kind, told: Sequence[AlarmRecord], decision: Decision) -> str:
    times = {(care.code, care.subject): care.told for care in decision.cares}
    return "|".join(
        f"{alarm.code} {alarm.subject} {alarm.first_at.isoformat()}"
        f" {times.get((alarm.code, alarm.subject), 0)}"
        for alarm in told
    )
