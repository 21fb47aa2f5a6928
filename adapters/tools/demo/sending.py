"""Sign, send, receive and confirm packages on behalf of the demo's systems."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Protocol, Self
from uuid import UUID

from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.country import get_office_system
from adapters.tools.demo.queues import open_system_queues
from axis.broker.connection import open_channel, open_connection
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_topology
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.values import Package
from axis.directory.values import ReceiveMethod
from axis.errors import Refusal
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    get_delivery,
    list_pending_deliveries,
)
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.packages.intake import submit_package
from axis.services.packages.waiting import wait_for_verdicts
from axis.settings import Settings
from axis.trust.sign import Signer, sign_package

if TYPE_CHECKING:
    from sqlalchemy import Engine

#: Long, because the first verdict waits until all processes have started.
RESPONSE_TIMEOUT_S = 120.0


class DemoInstallationProtocol(Protocol):
    """The settings, database and office signers that the demo's offices need."""

    settings: Settings
    engine: Engine
    signers: dict[str, Signer]


class DemoOffices:
    """A simulator that sends and receives packages on behalf of all demo offices."""

    def __init__(self, axis: DemoInstallationProtocol, door: DemoChannel | None = None) -> None:
        """Open the body store.

        Without a channel in ``door``, the axis's functions are called directly.
        """
        self.settings = axis.settings
        self.engine = axis.engine
        self._door = door
        self._signers = axis.signers
        self._bodies = open_body_store(axis.settings)
        self._sealer = open_sealer(axis.settings)
        self._stack = AsyncExitStack()
        self._publisher: NoticePublisher | None = None

    async def __aenter__(self) -> Self:
        connection = await self._stack.enter_async_context(
            open_connection(self.settings.amqp.url, name="axis demo")
        )
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        self._publisher = NoticePublisher(channel, window=10, timeout_s=30)
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._stack.aclose()

    def sign(self, office: str, package: bytes) -> bytes:
        """Sign a package with an office's key."""
        return sign_package(package, self._signers[office])

    async def send(self, office: str, package: bytes) -> Package:
        """Submit a package from the office's system and return the recorded verdict.

        Raises:
            TimeoutError: there was no verdict in time.
            RuntimeError: the API's response differs from the recorded verdict.
        """
        if self._door is not None:
            return await self._send_through(self._door, office, package)
        assert self._publisher is not None  # noqa: S101  it was entered
        ticket = await submit_package(
            _stream_body(package),
            system_id=get_office_system(office).system_id,
            door="demo",
            now=datetime.now(UTC),
            bodies=self._bodies,
            publisher=self._publisher,
            max_bytes=self.settings.limits.package_bytes,
        )
        found = await asyncio.to_thread(
            wait_for_verdicts, self.engine, [ticket.package_id], timeout_s=RESPONSE_TIMEOUT_S
        )
        if ticket.package_id not in found:
            raise TimeoutError
        return found[ticket.package_id]

    async def _send_through(self, door: DemoChannel, office: str, package: bytes) -> Package:
        system_id = get_office_system(office).system_id
        async with asyncio.timeout(RESPONSE_TIMEOUT_S):
            accepted = await door.send(system_id, package)
        digest = hashlib.sha256(package).digest()
        package_id = derive_package_id(system_id, digest)
        if isinstance(accepted, Refusal):
            now = datetime.now(UTC)
            return Package(
                id=package_id,
                system_id=system_id,
                digest=digest,
                size_bytes=len(package),
                door="–",
                received_at=now,
                decided_at=now,
                accepted=False,
                refusal=accepted,
            )
        found = await asyncio.to_thread(
            wait_for_verdicts, self.engine, [package_id], timeout_s=RESPONSE_TIMEOUT_S
        )
        if package_id not in found:
            raise TimeoutError
        if found[package_id].accepted is not accepted:
            raise RuntimeError(
                "the validation result returned by the interface differs from the result in "
                "the database"
            )
        return found[package_id]

    async def receive(
        self, system_id: str, receives_by: ReceiveMethod, count: int
    ) -> list[tuple[str, bytes]]:
        """Receive and confirm ``count`` packages for a system, using its delivery method.

        Returns:
            the address and the body of each package.

        Raises:
            TimeoutError: fewer arrived in time.
        """
        async with asyncio.timeout(RESPONSE_TIMEOUT_S):
            if self._door is not None:
                return [
                    (await self._get_address(system_id, delivery_id), package)
                    for delivery_id, package in await self._door.receive(system_id, count)
                ]
            if receives_by is ReceiveMethod.AMQP:
                return await self._consume(system_id, count)
            return await self._poll(system_id, count)

    async def _get_address(self, system_id: str, delivery_id: UUID) -> str:
        found = await asyncio.to_thread(
            get_delivery, self.engine, delivery_id=delivery_id, system_id=system_id
        )
        return found.delivery.address

    async def _consume(self, system_id: str, count: int) -> list[tuple[str, bytes]]:
        received: list[tuple[str, bytes]] = []
        async with open_system_queues(self.settings.amqp.url, system_id) as queues:
            while len(received) < count:
                offered = await queues.get_next_delivery(timeout_s=1.0)
                if offered is not None:
                    received.append(
                        await self.fetch_and_confirm(system_id, offered.notice.delivery_id)
                    )
                    await queues.acknowledge(offered)
        return received

    async def _poll(self, system_id: str, count: int) -> list[tuple[str, bytes]]:
        received: list[tuple[str, bytes]] = []
        while len(received) < count:
            found = await asyncio.to_thread(list_pending_deliveries, self.engine, system_id)
            received += [await self.fetch_and_confirm(system_id, row.delivery.id) for row in found]
            if not found:
                await asyncio.sleep(0.05)
        return received

    async def fetch_and_confirm(self, system_id: str, delivery_id: UUID) -> tuple[str, bytes]:
        """Fetch and confirm a delivery for a system, and return its address and body."""

        def take() -> tuple[str, bytes]:
            now = datetime.now(UTC)
            delivery, package = fetch_delivery(
                self.engine,
                self._bodies,
                self._sealer,
                delivery_id=delivery_id,
                system_id=system_id,
                now=now,
            )
            confirm_delivery(
                self.engine, self._sealer, delivery_id=delivery_id, system_id=system_id, now=now
            )
            return delivery.address, package

        return await asyncio.to_thread(take)


async def _stream_body(package: bytes) -> AsyncIterator[bytes]:
    yield package
