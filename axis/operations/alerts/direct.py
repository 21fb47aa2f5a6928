"""Send alerts without the database, when the usual monitoring cannot work."""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from axis.errors import AxisError
from axis.operations.alerts.compose import build_due_messages
from axis.operations.alerts.decide import AlarmKey, decide_alerts
from axis.operations.alerts.recipients import read_mail_settings_copy
from axis.operations.alerts.send import AlertSender
from axis.operations.doctor.values import get_problem_subject
from axis.settings import Settings
from axis.store.alarms import AlarmRecord, AlertMessage, AlertState

log = logging.getLogger(__name__)

_MAX_UNSENT: Final = 200
#: The time that a round may take, in addition to its interval, before it counts as hanging.
_ROUND_PATIENCE_S: Final = 60.0


class DirectAlerter:
    """Applies the usual rules for alerts in memory. It knows no silences or acknowledgements."""

    def __init__(
        self, settings: Settings, *, clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        self._settings, self._clock = settings, clock
        self._alarms: dict[AlarmKey, AlarmRecord] = {}
        self._states: dict[AlarmKey, AlertState] = {}
        self._unsent: list[AlertMessage] = []
        self._retry_at = 0.0

    def report(self, problems: Sequence[AxisError]) -> None:
        """Take all current problems, and send the alerts that are due. Call it periodically."""
        if not (problems or self._alarms or self._unsent):
            return
        try:
            settings = read_mail_settings_copy(self._settings)
            if (due := self._decide(problems, settings)) or time.monotonic() >= self._retry_at:
                due = [*self._unsent, *due][-_MAX_UNSENT:]
                results = asyncio.run(AlertSender(settings).send_all(due))
                self._unsent = [m for m in due if isinstance(results[m.id], AxisError)]
                self._retry_at = time.monotonic() + settings.alerts.retry_first_s
        except Exception:  # the caller is already dealing with a failure
            log.exception("could not send alerts without the database")

    def _decide(self, problems: Sequence[AxisError], settings: Settings) -> list[AlertMessage]:
        now = self._clock()
        alarms = {key: replace(alarm, ended_at=now) for key, alarm in self._alarms.items()}
        for problem in problems:
            old = self._alarms.get(key := (problem.code, get_problem_subject(problem)))
            alarms[key] = AlarmRecord(
                code=key[0],
                subject=key[1],
                facts=problem.facts,
                first_at=old.first_at if old else now,
                last_at=now,
                times=old.times + 1 if old else 1,
                ended_at=None,
            )
        decision = decide_alerts(alarms.values(), self._states, (), settings.alerts, now=now)
        self._alarms = {key: alarm for key, alarm in alarms.items() if alarm.ended_at is None}
        states = self._states | {(state.code, state.subject): state for state in decision.cares}
        self._states = {key: state for key, state in states.items() if key in self._alarms}
        return build_due_messages(decision, settings.alerts, now)


class MonitorWatchdog:
    """Alerts from a thread of its own while the scheduler's rounds of checks fail or hang."""

    def __init__(self, settings: Settings) -> None:
        self._every_s, self._alerter = settings.alerts.every_s, DirectAlerter(settings)
        self.record_round()

    def record_round(self, cause: AxisError | None = None) -> None:
        """Note the end of a round, and the cause if it has failed."""
        self._cause, self._ended_at = cause, time.monotonic()

    @contextmanager
    def run(self) -> Iterator[None]:
        """Watch the rounds during a block."""
        stop = threading.Event()
        if self._every_s > 0:
            threading.Thread(target=self._watch, args=[stop], name="watchdog", daemon=True).start()
        try:
            yield
        finally:
            stop.set()

    def _watch(self, stop: threading.Event) -> None:
        while not stop.wait(self._every_s / 4):
            cause = self._cause
            if not cause and time.monotonic() - self._ended_at > self._every_s + _ROUND_PATIENCE_S:
                cause = AxisError("alert.round-overdue")
            self._alerter.report(
                [AxisError("alert.monitor-stopped", **cause.describe_cause())] if cause else []
            )
