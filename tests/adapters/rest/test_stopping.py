"""A gateway that has stopped uses the database no more."""

from __future__ import annotations

import asyncio
import threading
import time

import pytest

from adapters.gateway.connection_checks import PendingConnectionChecks
from tests.support.gateway import gateway_of
from tests.support.installation import Installation


async def test_stopping_waits_for_a_query_in_the_background(
    axis_on_postgresql: Installation, monkeypatch: pytest.MonkeyPatch
):
    began, stopping, ended = (threading.Event() for _ in range(3))

    def read(_checks: PendingConnectionChecks) -> None:
        began.set()
        stopping.wait(120)
        time.sleep(1)  # outlasts a gateway that stops without waiting
        ended.set()

    monkeypatch.setattr(PendingConnectionChecks, "reload", read)
    async with gateway_of(axis_on_postgresql):
        assert await asyncio.to_thread(began.wait, 120)
        stopping.set()
    assert ended.is_set()


async def test_connections_that_threads_return_after_the_stop_are_closed(
    axis_on_postgresql: Installation,
):
    async with gateway_of(axis_on_postgresql) as gateway:
        under_way = gateway.installation.engine.connect()  # like a wait for the notary's signal
    for connection in (under_way, gateway.installation.engine.connect()):
        driver = connection.connection.driver_connection
        connection.close()
        assert driver.closed
