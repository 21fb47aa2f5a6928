"""Keep a process running during outages by reconnecting with exponential backoff."""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Final

from axis.errors import AxisError, FaultCategory
from axis.outages import note_failure

log = logging.getLogger(__name__)

RECONNECT_INITIAL_S: Final = 0.5
RECONNECT_MAX_S: Final = 15.0
#: A session that lasts this long has recovered, so its next failure is a new outage.
_RECOVERED_AFTER_S: Final = 60.0


async def run_with_reconnect(
    session: Callable[[asyncio.Event], Awaitable[None]], stop: asyncio.Event
) -> None:
    """Run a RabbitMQ session, and restart it with backoff after each outage.

    The loop ends when ``stop`` is set.

    Raises:
        AxisError: with fault AXIS or INPUT, for errors that waiting does not resolve.
    """
    pause_s = RECONNECT_INITIAL_S
    while not stop.is_set():
        began = monotonic()
        try:
            await session(stop)
        except AxisError as error:
            if error.fault is not FaultCategory.OUTAGE:
                raise
            if monotonic() - began > _RECOVERED_AFTER_S:
                pause_s = RECONNECT_INITIAL_S
            note_failure(error, retry_s=pause_s)
            log.warning("waiting", extra={"code": error.code, "facts": dict(error.facts)})
            await sleep_unless_stopped(stop, add_jitter(pause_s))
            pause_s = min(pause_s * 2, RECONNECT_MAX_S)


def add_jitter(seconds: float) -> float:
    """Multiply a delay by a random factor between 0.5 and 1.5.

    This keeps processes from reconnecting at the same time.
    """
    return seconds * (0.5 + secrets.randbelow(1000) / 1000)


async def sleep_unless_stopped(stop: asyncio.Event, seconds: float) -> None:
    """Sleep for the given number of seconds, or until the stop event is set."""
    try:
        async with asyncio.timeout(seconds):
            await stop.wait()
    except TimeoutError:
        return
