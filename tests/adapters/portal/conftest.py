"""Fixtures: one-stop systems that are logged in to a gateway."""

from contextlib import asynccontextmanager

import pytest

from tests.support.gateway import gateway_of
from tests.support.portal import OFFICE_OF, OneStopSystem


@pytest.fixture
def connect():
    """Run a gateway, and return it with the logged-in system of each province."""

    @asynccontextmanager
    async def run(axis):
        async with gateway_of(axis, rate="1000000/minute") as gateway:
            systems = [OneStopSystem(gateway.of(None), system) for system in OFFICE_OF]
            for system in systems:
                await system.log_in()
            yield gateway, *systems

    return run
