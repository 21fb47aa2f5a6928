"""A bounded queue between the concurrent validation and recording stages of the relay.

While one batch is recorded, published and acknowledged, which is mostly waiting for servers, the
next batch is validated. All batches that are waiting by then are recorded together. The queue holds
nothing durable. After a crash, RabbitMQ redelivers all unacknowledged messages.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Coroutine
from typing import Any

from axis.workers.relay.batches import ValidatedBatch


class BatchQueue:
    """A bounded queue of validated batches waiting to be recorded.

    The producer and the consumer run in the same event loop.
    """

    def __init__(self, most: int) -> None:
        """Create a queue that holds a limited number of packages.

        The limit is ``most``, but a single batch may exceed it.
        """
        self._max_packages = most
        self._waiting: deque[ValidatedBatch] = deque()
        self._is_busy = False
        self._is_closed = False
        self._changed = asyncio.Condition()

    async def put(self, validated: ValidatedBatch) -> None:
        """Add a batch to the queue, waiting while the queue is full."""
        async with self._changed:
            await self._changed.wait_for(lambda: self._has_room(len(validated.batch)))
            self._waiting.append(validated)
            self._changed.notify_all()

    @property
    def is_idle(self) -> bool:
        """Whether all queued batches have been recorded and acknowledged."""
        return not self._waiting and not self._is_busy

    async def wait_until_idle(self) -> None:
        """Wait until all queued batches have been recorded and acknowledged."""
        async with self._changed:
            await self._changed.wait_for(lambda: self.is_idle)

    async def take(self) -> ValidatedBatch | None:
        """Wait for the next batch and return it.

        Waiting batches are merged if possible. The result is None once the queue is closed and
        empty. Each call marks the previous batch as finished.
        """
        async with self._changed:
            self._is_busy = False
            self._changed.notify_all()
            await self._changed.wait_for(lambda: self._waiting or self._is_closed)
            if not self._waiting:
                return None
            first = self._waiting.popleft()
            while self._waiting and first.committed is self._waiting[0].committed is None:
                first.join(self._waiting.popleft())
            self._is_busy = True
            self._changed.notify_all()
            return first

    async def end(self) -> None:
        """Close the queue to signal that no more batches will be added."""
        async with self._changed:
            self._is_closed = True
            self._changed.notify_all()

    def _has_room(self, more: int) -> bool:
        return (
            not self._waiting
            or sum(len(validated.batch) for validated in self._waiting) + more <= self._max_packages
        )


async def run_producer_and_consumer(
    first: Coroutine[Any, Any, None], then: Coroutine[Any, Any, None]
) -> None:
    """Run a producer and a consumer coroutine concurrently until the consumer ends.

    When ``first`` ends, this waits for ``then``. If ``then`` fails, both are cancelled.

    Raises:
        Exception: what one of them raised.
    """
    leading, following = asyncio.create_task(first), asyncio.create_task(then)
    try:
        await asyncio.wait((leading, following), return_when=asyncio.FIRST_COMPLETED)
        if leading.done():
            await asyncio.wait((following,))
    finally:
        for task in (leading, following):
            task.cancel()
        results = await asyncio.gather(leading, following, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException) and not isinstance(result, asyncio.CancelledError):
            raise result
