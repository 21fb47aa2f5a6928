"""An event loop with simulated time, in which sleeps are instant and threads run inline."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Callable
from typing import Any


class _SimulatedTimeSelector(selectors.DefaultSelector):
    """An I/O selector that advances a simulated clock instead of sleeping."""

    slept_s: float = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        """Return the I/O events that are ready now, without blocking."""
        if timeout is None:
            raise RuntimeError("the simulated event loop is deadlocked")
        self.slept_s += max(timeout, 0.0)
        return super().select(0)


class SimulatedLoop(asyncio.SelectorEventLoop):
    """An event loop that runs coroutines in one thread and in a deterministic order."""

    def __init__(self) -> None:
        """Start at time zero."""
        self._simulated = _SimulatedTimeSelector()
        super().__init__(self._simulated)

    def time(self) -> float:
        """Return the simulated time in seconds."""
        return self._simulated.slept_s

    def run_in_executor(  # type: ignore[override]
        self, executor: object, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Call the function immediately in the current thread."""
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except BaseException as error:
            future.set_exception(error)
        return future
