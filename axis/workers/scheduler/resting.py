"""Let the scheduler's tasks skip the rounds in which they have nothing to do.

A probe reads the database, which is the source of truth, so it also finds the work that other
processes and machines have created. Work that a probe overlooks is delayed by about a minute.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

import sqlalchemy as sa

from axis.store.due_work import WorkState
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import RoleLock

MAX_REST_S: Final = 60.0

WorkProbe = Callable[[sa.Connection], WorkState]


class ProbeSession:
    """The session of the scheduler's lock, shared by all probes. Each probe confirms the lock."""

    def __init__(self, lock: RoleLock) -> None:
        self._lock = lock
        self._mutex = threading.Lock()
        self._failure: str | None = None

    def run(self, probe: WorkProbe) -> WorkState:
        """Run a probe.

        Raises:
            DatabaseUnavailableError: this or an earlier probe has failed, so the lock may be lost.
        """
        with self._mutex:
            if self._failure is not None:
                raise DatabaseUnavailableError(reason=self._failure)
            try:
                return self._lock.run_query(probe)
            except DatabaseUnavailableError as error:
                self._failure = str(error.facts["reason"])
                raise

    def close(self) -> None:
        """Wait for a running probe and refuse later ones, so that the lock can be released."""
        with self._mutex:
            self._failure = "the scheduler has released its lock"


@dataclass(slots=True)
class WorkGate:
    """Decides for one task whether its next round is needed."""

    session: ProbeSession
    probe: WorkProbe
    _version: object = None
    _opened_at: float = float("-inf")

    def has_work(self) -> bool:
        """Return whether to run a round now. What is committed during it causes another one.

        Raises:
            DatabaseUnavailableError: the lock may be lost.
        """
        state, now = self.session.run(self.probe), time.monotonic()
        if state == (False, self._version) and now - self._opened_at < MAX_REST_S:
            return False
        self._version, self._opened_at = state.version, now
        return True

    async def wait(self, every_s: float) -> None:
        """Probe at an interval until there is work, without waking the event loop."""
        cancelled = threading.Event()

        def poll() -> None:
            while not (cancelled.wait(every_s) or self.has_work()):
                pass

        try:
            await asyncio.to_thread(poll)
        finally:
            cancelled.set()
