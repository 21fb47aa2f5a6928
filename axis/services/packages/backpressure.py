"""Refuse new packages while the intake queue is long, the disk is full or RabbitMQ blocks.

Accepted packages are safe in any case. Back-pressure limits how many wait to be processed.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from axis.background import BackgroundCall
from axis.broker.compatibility import AnyChannel
from axis.broker.connection import is_connection_error
from axis.broker.queues import read_queue_counts
from axis.broker.topology import INTAKE_QUEUE
from axis.services.packages.errors import IntakeBusyError
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import IntakeSettings
from axis.store.bodies.disk_space import get_free_bytes

#: How long the result of a check is reused.
CHECK_CACHE_S: Final = 1.0

#: Timeout for a query to RabbitMQ, which does not respond on a connection that it has blocked.
QUEUE_QUERY_TIMEOUT_S: Final = 2.0
_TIMEOUT_STEPS: Final = 20
_DISK_TIMEOUT_S: Final = 5.0


class IntakeBackpressure:
    """A capacity check that the APIs run before they read a package.

    The result is recomputed at most once a second.
    """

    def __init__(
        self,
        channel: AnyChannel,
        bodies: Path,
        settings: IntakeSettings,
        *,
        ledger: LedgerHealth | None = None,
        elapsed: Callable[[], float] = time.monotonic,
    ) -> None:
        """Configure the capacity checks.

        Args:
            channel: used to query the length of the intake queue.
            bodies: folder on the disk that needs free space.
            settings: the intake limits.
            ledger: checks witnesses and notary; None skips these checks.
            elapsed: monotonic clock in seconds, replaced in tests.
        """
        self._channel = channel
        self._bodies = bodies
        self._settings = settings
        self._ledger = ledger
        self._elapsed = elapsed
        self._checked_at: float | None = None
        self._reason: str | None = None
        self._lock = asyncio.Lock()
        self._disk_check: BackgroundCall[int] = BackgroundCall("disk check")
        self._counting: asyncio.Task[int] | None = None

    async def check(self) -> None:
        """Check that the server has the capacity to accept more packages.

        Raises:
            IntakeBusyError: the axis is overloaded; the fact ``retry_after_s`` gives the retry
                delay.
        """
        if self._checked_at is None or not self._lock.locked():  # else the last result serves
            async with self._lock:
                now = self._elapsed()
                if self._checked_at is None or now - self._checked_at >= CHECK_CACHE_S:
                    self._reason, self._checked_at = await self._find_stop_reason(), now
        if self._reason is not None:
            raise IntakeBusyError(reason=self._reason, retry_after_s=self._settings.retry_after_s)

    async def _find_stop_reason(self) -> str | None:
        try:
            free = await asyncio.to_thread(
                self._disk_check.run,
                lambda: get_free_bytes(self._bodies),
                timeout_s=_DISK_TIMEOUT_S,
            )
        except OSError:
            return "disk-away"  # the disk is not mounted, cannot be read or does not answer
        if free < self._settings.free_bytes:
            return "disk"
        try:
            waiting = await self._count_waiting()
        except Exception as error:
            if not is_connection_error(error):
                raise
            return "broker-away"
        if waiting is None:
            return "broker-blocks"
        if waiting >= self._settings.waiting:
            return "queue"
        return (
            None if self._ledger is None else await asyncio.to_thread(self._ledger.find_stop_reason)
        )

    async def _count_waiting(self) -> int | None:
        """Return the intake queue length, or None if RabbitMQ is not responding.

        A request that times out stays open for the next check, because cancelling it would close
        the channel permanently.
        """
        if self._counting is None:
            self._counting = asyncio.create_task(self._fetch_queue_length())
            # Retrieve the task's error, because nothing else does if the connection closes.
            self._counting.add_done_callback(lambda task: task.cancelled() or task.exception())
        # Wait in steps, so that a delay in this process does not count as RabbitMQ's.
        step_s = QUEUE_QUERY_TIMEOUT_S / _TIMEOUT_STEPS
        for _ in range(_TIMEOUT_STEPS):
            if (await asyncio.wait({self._counting}, timeout=step_s))[0]:
                break
        if not self._counting.done():
            return None
        counting, self._counting = self._counting, None
        return counting.result()

    async def _fetch_queue_length(self) -> int:
        return (await read_queue_counts(self._channel, INTAKE_QUEUE)).messages
