"""Back-pressure: refuses new packages while a queue is long, a disk full or RabbitMQ blocked.

Accepted packages are safe in any case; this limits how many wait to be processed.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from aiormq.channel import Channel

from axis.broker.connection import GONE
from axis.broker.topology import INTAKE_QUEUE
from axis.services.packages.errors import IntakeBusyError
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import IntakeSettings
from axis.store.bodies.disk_space import free_bytes

#: How long the result of a check is reused.
FRESH_S: Final = 1.0

#: Time-out for asking RabbitMQ; it does not answer on a connection that it has blocked.
ASK_TIMEOUT_S: Final = 2.0


class Backpressure:
    """Checks whether the axis can accept more, at most once a second; APIs ask before each body."""

    def __init__(
        self,
        channel: Channel,
        bodies: Path,
        settings: IntakeSettings,
        *,
        ledger: LedgerHealth | None = None,
        elapsed: Callable[[], float] = time.monotonic,
    ) -> None:
        """Set up the checks.

        Args:
            channel: for asking RabbitMQ for the length of the intake queue.
            bodies: folder on the disk that needs free space.
            settings: the limits.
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
        self._turn = asyncio.Lock()
        self._counting: asyncio.Task[int] | None = None

    async def check(self) -> None:
        """Return if the axis can accept more packages.

        Raises:
            IntakeBusyError: it cannot now; the fact ``retry_after_s`` says when to retry.
        """
        async with self._turn:
            now = self._elapsed()
            if self._checked_at is None or now - self._checked_at >= FRESH_S:
                self._reason, self._checked_at = await self._reason_to_stop(), now
        if self._reason is not None:
            raise IntakeBusyError(reason=self._reason, retry_after_s=self._settings.retry_after_s)

    async def _reason_to_stop(self) -> str | None:
        try:
            free = await asyncio.to_thread(free_bytes, self._bodies)
        except OSError:
            return "disk-away"  # it is not mounted, or cannot be read
        if free < self._settings.free_bytes:
            return "disk"
        try:
            waiting = await self._count_waiting()
        except GONE:
            return "broker-away"
        if waiting is None:
            return "broker-blocks"
        if waiting >= self._settings.waiting:
            return "queue"
        return (
            None if self._ledger is None else await asyncio.to_thread(self._ledger.reason_to_stop)
        )

    async def _count_waiting(self) -> int | None:
        """Return the length of the intake queue; None while RabbitMQ does not answer.

        An unanswered request stays open for the next check: to cancel it would close the channel
        for good.
        """
        if self._counting is None:
            self._counting = asyncio.create_task(self._queue_length())
            # If the connection ends meanwhile, nobody reads this task's error any more.
            self._counting.add_done_callback(lambda task: task.cancelled() or task.exception())
        answered, _ = await asyncio.wait({self._counting}, timeout=ASK_TIMEOUT_S)
        if not answered:
            return None
        counting, self._counting = self._counting, None
        return counting.result()

    async def _queue_length(self) -> int:
        answer = await self._channel.queue_declare(INTAKE_QUEUE, passive=True)
        return answer.message_count or 0
