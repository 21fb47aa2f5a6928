"""A gateway with the VXP API, and a system that acts for all offices of the samples."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime, timedelta

import pytest

from axis.directory.values import ReceiveMethod
from axis.store.directory_changes import insert_connected_system
from axis.store.engine import transaction
from axis.store.signature_policies import save_signature_policy
from axis.trust.registry import SignaturePolicy
from tests.support import running_axis
from tests.support.gateway import Gateway, gateway_of
from tests.support.installation import SYSTEM_OF, Installation
from tests.support.ports import free_port
from tests.support.vxp_client import JavaClient
from tests.support.vxp_secrets import give_secret

SYSTEM = "test.system.01"

SECRET = b"axis-test-secret"


@pytest.fixture
def own(axis_on_postgresql: Installation) -> Installation:
    """The small axis; the captured requests' system acts for all offices, and may send unsigned."""
    return add_captured_system(axis_on_postgresql)


def add_captured_system(axis: Installation) -> Installation:
    now = datetime.now(UTC)
    insert_connected_system(
        axis.engine,
        SYSTEM,
        SYSTEM_OF,
        name="eOffice thử nghiệm",
        receives_by=ReceiveMethod.POLL,
        by="test",
        at=now,
    )
    with transaction(axis.engine) as connection:
        save_signature_policy(
            connection,
            SYSTEM,
            SignaturePolicy.LEGACY_UNSIGNED,
            until=now + timedelta(days=30),
            reason="test",
            at=now,
        )
    give_secret(axis, SYSTEM, SECRET)
    return axis


@pytest.fixture
async def gateway(own: Installation) -> AsyncIterator[Gateway]:
    """A running gateway and relay."""
    async with own.running(), gateway_of(own) as gateway:
        yield gateway


@pytest.fixture
def client(gateway: Gateway) -> JavaClient:
    """The client of that system."""
    return JavaClient(f"{gateway.url}/vxp", SYSTEM, SECRET)


@pytest.fixture(scope="module")
def shared_gateway(lend_installation) -> Iterator[running_axis.Running]:
    """A gateway that a module's tests share, for requests that change nothing."""
    with (
        lend_installation() as axis,
        running_axis.gateway(add_captured_system(axis), free_port(), relay=False) as url,
    ):
        yield running_axis.Running(axis=axis, url=url, tokens={})


@pytest.fixture
def shared_client(shared_gateway: running_axis.Running) -> JavaClient:
    """The client of that system at the shared gateway."""
    return JavaClient(f"{shared_gateway.url}/vxp", SYSTEM, SECRET)
