"""Set up file permissions, signal handling and the event loop for long-running processes."""

from __future__ import annotations

import asyncio
import os
import signal
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path


def restrict_file_permissions(mask: int = 0o077) -> None:
    """Restrict the umask so that other accounts cannot open newly created files.

    The setting applies to this process and its children.
    """
    os.umask(os.umask(0o077) | mask)


def can_fork() -> bool:
    """Return whether this process has a single thread, waiting a second for others to end.

    A fork would inherit the locks of other threads. The result is false except on Linux.
    """
    threads, deadline = Path("/proc/self/task"), time.monotonic() + 1
    while (count := len(list(threads.glob("*")))) > 1 and time.monotonic() < deadline:
        time.sleep(0.005)
    return count == 1


def call_in_fork(work: Callable[[], None]) -> None:
    """Call a function without keeping its imports. If it fails, repeat it here for its error."""
    if can_fork():
        if (pid := os.fork()) == 0:
            try:
                work()
                os._exit(0)
            finally:
                os._exit(1)
        if os.waitpid(pid, 0)[1] == 0:
            return
    work()


def run_until_signal(work: Callable[[asyncio.Event], Awaitable[None]]) -> None:
    """Run an async function, passing it an event that is set on SIGTERM or SIGINT."""

    async def run() -> None:
        stop = asyncio.Event()
        for number in (signal.SIGTERM, signal.SIGINT):
            with suppress(NotImplementedError):  # not on Windows
                asyncio.get_running_loop().add_signal_handler(number, stop.set)
        await work(stop)

    with asyncio.Runner(loop_factory=get_event_loop_factory()) as runner:
        runner.run(run())


def get_event_loop_factory() -> type[asyncio.AbstractEventLoop] | None:
    """Return uvloop's event loop class, or None if uvloop is not available.

    None selects Python's default loop.
    """
    try:
        import uvloop
    except ImportError:
        return None  # Windows has no uvloop
    return uvloop.Loop
