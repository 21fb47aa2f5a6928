"""Run the requests of a link concurrently."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, Final, TypeVar

if TYPE_CHECKING:
    from axis.store.peers import ForwardingBundle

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


async def send_in_order(
    send: Callable[[ForwardingBundle], Awaitable[bool]], bundles: Iterable[ForwardingBundle]
) -> None:
    """Send packages concurrently, but those of one office about one document one after another.

    If ``send`` returns False, the later packages of that office and document are left out.
    """
    threads: dict[object, list[ForwardingBundle]] = defaultdict(list)
    for bundle in bundles:
        threads[bundle.thread].append(bundle)

    async def send_thread(thread: list[ForwardingBundle]) -> None:
        for bundle in thread:
            if not await send(bundle):
                return

    await run_limited(send_thread, threads.values())
