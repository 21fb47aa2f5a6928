"""Batch the fetches and confirmations of many systems into shared transactions.

Requests that arrive while a transaction runs go into the next one. So one commit, which waits for
the disk, serves all of them, and no request waits for a timer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Generic, TypeVar

from axis.errors import AxisError

RequestT = TypeVar("RequestT")
ResultT = TypeVar("ResultT")

#: Maximum number of requests in one transaction.
MAX_BATCH_SIZE: Final = 200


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
        self._requests: list[tuple[RequestT, asyncio.Future[ResultT]]] = []
        self._worker: asyncio.Task[None] | None = None

    async def submit(self, request: RequestT) -> ResultT:
        """Add a request to the next batch and return its result.

        Raises:
            AxisError: the request was refused, or the whole batch failed.
        """
        future: asyncio.Future[ResultT] = asyncio.get_running_loop().create_future()
        self._requests.append((request, future))
        if self._worker is None or self._worker.done():
            self._worker = asyncio.create_task(self._run())
        return await future

    async def _run(self) -> None:
        while self._requests:
            batch, self._requests = self._requests[:MAX_BATCH_SIZE], self._requests[MAX_BATCH_SIZE:]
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
