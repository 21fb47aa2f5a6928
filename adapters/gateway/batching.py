"""Batch the fetches and confirmations of many systems into shared transactions.

Requests that arrive while a transaction runs go into the next one. So one commit, which waits for
the disk, serves all of them, and no request waits for a timer. Systems take turns, so the backlog
of one does not delay the others.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Generic, TypeVar

from adapters.gateway.admission import CURRENT_TICKET
from axis.errors import AxisError

RequestT = TypeVar("RequestT")
ResultT = TypeVar("ResultT")

#: Maximum number of requests in one transaction.
MAX_BATCH_SIZE: Final = 200
#: One system gets at most this many of them while another system is waiting too.
_SHARED_BATCH_PART: Final = 50

_Queued = tuple[RequestT, asyncio.Future[ResultT]]


class BatchExecutor(Generic[RequestT, ResultT]):
    """An executor that combines individual requests into batches.

    Each caller receives the result of its own request.
    """

    def __init__(
        self, work: Callable[[Sequence[RequestT]], Awaitable[Sequence[ResultT | AxisError]]]
    ) -> None:
        """Store the function that executes a batch.

        Args:
            work: executes a batch. It returns a result or error for each request, or raises for
                all.
        """
        self._work = work
        self._queues: OrderedDict[str | None, deque[_Queued[RequestT, ResultT]]] = OrderedDict()
        self._worker: asyncio.Task[None] | None = None

    async def submit(self, request: RequestT, system_id: str | None = None) -> ResultT:
        """Queue a request for a system, by default the HTTP caller, and return its result.

        Raises:
            AxisError: the request was refused, or the whole batch failed.
        """
        future: asyncio.Future[ResultT] = asyncio.get_running_loop().create_future()
        if system_id is None and (ticket := CURRENT_TICKET.get(None)):
            system_id = ticket.system_id
        self._queues.setdefault(system_id, deque()).append((request, future))
        if self._worker is None or self._worker.done():
            self._worker = asyncio.create_task(self._run())
        return await future

    def _take_batch(self) -> list[_Queued[RequestT, ResultT]]:
        """Take an equal part of each system's queue, starting with the longest waiting system."""
        systems = min(len(self._queues), MAX_BATCH_SIZE)
        part = min(MAX_BATCH_SIZE // systems, _SHARED_BATCH_PART) if systems > 1 else MAX_BATCH_SIZE
        batch: list[_Queued[RequestT, ResultT]] = []
        for _ in range(systems):
            system_id, queue = self._queues.popitem(last=False)
            batch += (queue.popleft() for _ in range(min(part, len(queue))))
            if queue:
                self._queues[system_id] = queue
        return batch

    async def _run(self) -> None:
        while self._queues:
            batch = self._take_batch()
            try:
                results = await self._work([request for request, _ in batch])
            except BaseException as error:
                # Every request of the batch gets the error, also if it is a bug.
                for _, future in batch:
                    if not future.done():
                        future.set_exception(error)
                if isinstance(error, asyncio.CancelledError):
                    raise
                continue
            for (_, future), result in zip(batch, results, strict=True):
                if future.done():
                    continue  # the caller was cancelled
                if isinstance(result, AxisError):
                    future.set_exception(result)
                else:
                    future.set_result(result)
