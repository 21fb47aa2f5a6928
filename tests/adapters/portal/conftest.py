"""Fixtures: one-stop systems that are logged in to a gateway."""

from contextlib import asynccontextmanager

import pytest

from tests.support.gateway import gateway_of
from tests.support.portal import OFFICE_OF, PASSWORD, QueueingSystem, StandInPortal, allow_calls


@pytest.fixture
def connect():
    """Run a gateway, and return it with the logged-in system of each province."""

    @asynccontextmanager
    async def run(axis):
        async with gateway_of(axis, rate="1000000/minute") as gateway:
            systems = [QueueingSystem(gateway.of(None), system) for system in OFFICE_OF]
            for system in systems:
                await system.log_in()
            yield gateway, *systems

    return run


@pytest.fixture
def portal():
    server = StandInPortal()
    yield server
    server.close()


@pytest.fixture
def forwarding_axis(axis_on_postgresql, portal):
    """An installation that forwards calls to the stand-in Portal."""
    axis_on_postgresql.settings.path("portal.password").write_text(f"{PASSWORD}\n")
    allow_calls(
        axis_on_postgresql,
        forward_url=portal.url,
        forward_system="vpcp",
        forward_user="truc",
        forward_password_file="portal.password",
        retry_first_s=0.01,
        retry_most_s=0.05,
    )
    return axis_on_postgresql
