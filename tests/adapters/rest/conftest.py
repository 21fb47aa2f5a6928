"""Fixtures: a gateway with and without a relay."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from tests.support.gateway import Gateway, gateway_of
from tests.support.installation import Installation


@pytest.fixture
async def gateway(axis_on_postgresql: Installation) -> AsyncIterator[Gateway]:
    """A running gateway and relay."""
    async with axis_on_postgresql.running(), gateway_of(axis_on_postgresql) as gateway:
        yield gateway


@pytest.fixture
async def quiet(axis_on_postgresql: Installation) -> AsyncIterator[Gateway]:
    """A gateway without a relay: packages get no verdict."""
    async with gateway_of(axis_on_postgresql) as gateway:
        yield gateway
