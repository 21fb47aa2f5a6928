"""Run the requests of a link concurrently."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Final, TypeVar

T = TypeVar("T")

#: Requests to one axis at the same time.
MAX_CONCURRENT_REQUESTS: Final = 8


async def run_limited(
    work: Callable[[T], Awaitable[None]], items: Iterable[T], limit: int = MAX_CONCURRENT_REQUESTS
) -> None:
    """Work on the items in order. After an error, finish those that have begun, and raise it."""
    pending, errors = iter(items), list[Exception]()

    async def run() -> None:
        for item in pending:
            try:
                await work(item)
            except Exception as error:
                errors.append(error)
            if errors:
                return

    await asyncio.gather(*(run() for _ in range(limit)))
    if errors:
        raise errors[0]
