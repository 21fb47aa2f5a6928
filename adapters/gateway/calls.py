"""Record each system's last activity in memory, and flush it to the database periodically.

A crash loses the last seconds, which only makes a system seem silent for slightly longer.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from axis.delivery.transport.states import DeliveryEvent
from axis.directory.agents import AgentReport
from axis.directory.reach import LastSystemActivity
from axis.services.systems.calls import DatabaseUnavailableError, record_last_requests

if TYPE_CHECKING:
    from sqlalchemy import Engine

log = logging.getLogger(__name__)

#: The interval between two writes.
FLUSH_INTERVAL_S: Final = 5.0
#: With more systems than this, a request that changes nothing but the time is written less often.
_CROWD_SIZE: Final = 100
_CROWD_PRECISION: Final = timedelta(minutes=2)


class SystemActivityRecorder:
    """Records when each registered system last sent a request to this process."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._last: dict[str, LastSystemActivity] = {}
        self._fresh: set[str] = set()  #: systems with activity since the last flush
        self._uses: dict[str, dict[str, datetime]] = {}  #: by system id and credential id
        self._reports: dict[tuple[str, str], AgentReport] = {}  #: those that are not yet written

    def record_request(self, system_id: str, door: str, at: datetime, credential: str = "") -> None:
        """Record a request from an authenticated system, and the id of the credential it used."""
        last, uses = self._last.get(system_id), self._uses.setdefault(system_id, {})
        is_recent = last is not None and at - uses.get(credential, last.at) < _CROWD_PRECISION
        if is_recent and credential in uses and len(self._last) > _CROWD_SIZE:
            return
        if credential:
            uses[credential] = at
        new = (
            LastSystemActivity(at=at, door=door)
            if last is None
            else replace(last, at=at, door=door)
        )
        self._set(system_id, new)

    def record_step(self, system_id: str, step: DeliveryEvent, at: datetime) -> None:
        """Record that a system has fetched or confirmed a delivery."""
        last = self._last.get(system_id)
        if last is not None and step is DeliveryEvent.FETCH:
            self._set(system_id, replace(last, fetched_at=at))
        elif last is not None and step is DeliveryEvent.CONFIRM:
            self._set(system_id, replace(last, confirmed_at=at))

    def record_mailbox_poll(self, system_id: str, *, answers_checks: bool) -> None:
        """Record whether a system that polls its mailbox supports connection checks."""
        if self._last[system_id].answers_checks != answers_checks:
            self._set(system_id, replace(self._last[system_id], answers_checks=answers_checks))

    def record_agent_report(self, system_id: str, credential: str, report: AgentReport) -> None:
        """Keep an agent's report, which is written with the credential's next recorded use."""
        self._reports[system_id, credential] = report

    def record_check_response(self, system_id: str, at: datetime) -> None:
        """Record that a system has responded to a connection check."""
        self._set(system_id, replace(self._last[system_id], answered_at=at))

    def _set(self, system_id: str, call: LastSystemActivity) -> None:
        self._last[system_id] = call
        self._fresh.add(system_id)

    def flush(self) -> None:
        """Write the recorded activity to the database.

        If the write fails, the activity is kept for the next attempt. Agents repeat their reports.
        """
        fresh, self._fresh = self._fresh, set()
        calls = {system_id: self._last[system_id] for system_id in fresh}
        uses = {
            (system_id, credential): at
            for system_id in fresh
            for credential, at in self._uses.get(system_id, {}).copy().items()
        }
        # Each report is written once, or it could replace a newer one from another gateway.
        reports = {key: self._reports.pop(key) for key in uses if key in self._reports}
        try:
            record_last_requests(self._engine, calls, uses, reports)
        except DatabaseUnavailableError as error:
            self._fresh |= fresh
            log.info("could not record system activity; will retry", extra={"code": error.code})

    async def run(self, in_thread: Callable[[Callable[[], None]], Awaitable[None]]) -> None:
        """Flush the recorded activity periodically until cancelled.

        ``in_thread`` runs the blocking query.
        """
        while True:
            await asyncio.sleep(FLUSH_INTERVAL_S)
            if self._fresh:
                await in_thread(self.flush)
