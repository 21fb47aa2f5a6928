"""The APIs that the contract test suite runs against."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from typing import Final

import pytest
import pytest_asyncio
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


def open_door(
    name: str, axis: Installation, rabbitmq: PrivateRabbitMQ
) -> AbstractAsyncContextManager[Door]:
    """Open an API of an installation, whose RabbitMQ accounts get unique names."""
    vhost = axis.settings.amqp.url.rpartition("/")[2]
    hub = structs.replace(axis.settings.hub, management=rabbitmq.management_url, prefix=f"{vhost}.")
    axis.settings = structs.replace(axis.settings, hub=hub)
    return DOORS[name](axis, package_bytes=PACKAGE_BYTES)


@pytest_asyncio.fixture(params=DOORS, loop_scope="module")
async def closed_relay(
    request: pytest.FixtureRequest, axis_on_postgresql: Installation, rabbitmq: PrivateRabbitMQ
) -> AsyncIterator[Door]:
    """Each API in turn, without a relay: packages get no verdict."""
    async with open_door(request.param, axis_on_postgresql, rabbitmq) as door:
        yield door


@pytest_asyncio.fixture(params=DOORS, scope="module", loop_scope="module")
async def _running_door(
    request: pytest.FixtureRequest, lend_installation, rabbitmq: PrivateRabbitMQ
) -> AsyncIterator[Door]:
    with lend_installation() as axis:
        async with open_door(request.param, axis, rabbitmq) as door, axis.running():
            yield door


@pytest_asyncio.fixture(loop_scope="module")
async def door(_running_door: Door) -> AsyncIterator[Door]:
    """Each API in turn, with a relay and empty mailboxes. A module's tests share its history."""
    yield _running_door
    for listed in await _running_door.mailbox():
        await _running_door.fetch(listed.id)
        await _running_door.confirm(listed.id)
