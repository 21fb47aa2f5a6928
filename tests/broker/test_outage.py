"""The pause before a new connection grows during one outage, and starts again with the next."""

import asyncio

from axis.broker import outage
from axis.broker.errors import BusUnavailableError


async def test_the_pause_starts_again_after_a_session_that_lasted(monkeypatch):
    lifetimes, clock, pauses, stop = [0, 1, 1, 3600, 1], [0], [], asyncio.Event()

    async def session(_stop):
        clock[0] += lifetimes.pop(0)
        raise BusUnavailableError(reason="a test")

    async def sleep(_stop, seconds):
        pauses.append(seconds / outage.RECONNECT_INITIAL_S)
        if not lifetimes:
            stop.set()

    monkeypatch.setattr(outage, "monotonic", lambda: clock[0])
    monkeypatch.setattr(outage, "add_jitter", lambda seconds: seconds)
    monkeypatch.setattr(outage, "sleep_unless_stopped", sleep)
    await outage.run_with_reconnect(session, stop)
    assert pauses == [1, 2, 4, 1, 2]
