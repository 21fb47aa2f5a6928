"""The APIs that the contract test suite runs against."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from typing import Final

import pytest
from msgspec import structs

from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from tests.adapters.contract.agent import open_folder
from tests.adapters.contract.amqp import open_amqp
from tests.adapters.contract.interface import Door
from tests.adapters.contract.rest import open_rest
from tests.adapters.contract.vxp import open_vxp
from tests.support.installation import Installation

#: The package size limit in these tests.
PACKAGE_BYTES: Final = 256 * 1024

#: For each API the function that opens it: ``open(axis, package_bytes=…)``.
DOORS: Final[dict[str, Callable[..., AbstractAsyncContextManager[Door]]]] = {
    "rest": open_rest,
    "vxp": open_vxp,
    "amqp": open_amqp,
    "folder": open_folder,
}


@pytest.fixture
def installation(axis_on_postgresql: Installation, rabbitmq: PrivateRabbitMQ) -> Installation:
    """The small axis; its RabbitMQ accounts have unique names."""
    axis = axis_on_postgresql
    vhost = axis.settings.amqp.url.rpartition("/")[2]
    hub = structs.replace(axis.settings.hub, management=rabbitmq.management_url, prefix=f"{vhost}.")
    axis.settings = structs.replace(axis.settings, hub=hub)
    return axis


@pytest.fixture(params=DOORS)
async def closed_relay(
    request: pytest.FixtureRequest, installation: Installation
) -> AsyncIterator[Door]:
    """Each API in turn, without a relay: packages get no verdict."""
    async with DOORS[request.param](installation, package_bytes=PACKAGE_BYTES) as door:
        yield door


@pytest.fixture(params=DOORS)
async def door(request: pytest.FixtureRequest, installation: Installation) -> AsyncIterator[Door]:
    """Each API in turn, with a running relay."""
    async with (
        DOORS[request.param](installation, package_bytes=PACKAGE_BYTES) as door,
        installation.running(),
    ):
        yield door
