"""Refuse requests while PostgreSQL's commits wait for a synchronous backup or standby."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final, TypeVar

from starlette.types import ASGIApp

from axis.background import BackgroundCall
from axis.errors import AxisError
from axis.services.installation.commits import open_commit_check

_INTERVAL_S: Final = 1.0
T = TypeVar("T")


class CommitMonitor:
    """A watch on the database's commits, which have no time-out of their own."""

    def __init__(self, url: str) -> None:
        self.is_blocked = False
        self._url = url
        self._requests: set[asyncio.Timeout] = set()

    async def run(self) -> None:
        """Poll until cancelled, and interrupt the requests under way if commits are blocked."""
        if self._url.startswith("sqlite"):
            await asyncio.Future()
        call = BackgroundCall[bool]("commit check")
        with open_commit_check(self._url) as check:
            while True:
                await asyncio.sleep(_INTERVAL_S)
                self.is_blocked = await asyncio.shield(asyncio.wrap_future(call.start(check)))
                while self.is_blocked and self._requests:
                    self._requests.pop().reschedule(0)

    async def guard(self, handle: Callable[..., Awaitable[T]], *arguments: object) -> T:
        """Handle a request, unless commits are blocked now or before it ends.

        Raises:
            AxisError: ``store.commits-blocked``: an interrupted request may still take effect.
        """
        if not self.is_blocked:
            deadline = asyncio.timeout(None)
            try:
                async with deadline:
                    self._requests.add(deadline)
                    return await handle(*arguments)
            except TimeoutError:
                if not deadline.expired():
                    raise
            finally:
                self._requests.discard(deadline)
        raise AxisError("store.commits-blocked")

    def guard_api(self, path: str, api: ASGIApp) -> ASGIApp:
        """Guard an API's requests. The probes and the console have answers of their own."""
        return api if path in ("/health", "/ready", "/console") else partial(self.guard, api)
