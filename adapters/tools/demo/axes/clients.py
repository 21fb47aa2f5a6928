"""Provide verifying API clients for the offices in the demo of two axis instances."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

from adapters.client import AsyncClient
from adapters.client.errors import ReceiptPendingError
from adapters.client.values import Receipt, Received, Submission
from adapters.tools.demo.axes.side import PeeredDemoAxis
from adapters.tools.demo.country import get_office_name, get_office_system
from axis.trust.sign import Signer, sign_package

TIMEOUT_S: Final = 90.0


class OfficeClients:
    """The API clients for all demo offices.

    Each client is connected to the installation that serves its office.
    """

    def __init__(self, clients: Mapping[str, AsyncClient], signers: Mapping[str, Signer]) -> None:
        self._clients = clients
        self._signers = signers
        self.taken: list[tuple[str, str]] = []  #: address and SHA-256 of each received delivery

    def get_client(self, office: str) -> AsyncClient:
        """Return the API client for an office's system."""
        return self._clients[get_office_system(office).system_id]

    def get_office_name(self, office: str) -> str:
        """Return an office's name."""
        return get_office_name(office)

    def sign(self, office: str, package: bytes) -> bytes:
        """Sign a package with an office's key."""
        return sign_package(package, self._signers[office])

    async def receive_packages(self, office: str, count: int) -> list[Received]:
        """Receive, verify and confirm ``count`` packages for an office.

        Raises:
            TimeoutError: fewer arrived in time.
            AxisError: verification failed.
        """
        client, received = self.get_client(office), list[Received]()
        async with asyncio.timeout(TIMEOUT_S):
            while len(received) < count:
                async for delivery in client.mailbox(wait_s=2, forever=False):
                    received.append(await client.fetch(delivery))
                    await client.confirm(delivery)
                    self.taken.append((delivery.address, delivery.sha256))
                    if len(received) == count:
                        break
        return received

    async def has_pending_deliveries(self) -> bool:
        """Return whether any office still has a pending delivery."""
        return any([(await client.waiting()).items for client in self._clients.values()])

    async def wait_for_receipts(
        self, office: str, of: Submission | Received, body: bytes | None
    ) -> Sequence[Receipt]:
        """Wait until the receipts are signed, then verify and return them.

        Raises:
            TimeoutError: the receipts were not signed in time.
            AxisError: verification failed.
        """
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                try:
                    return await self.get_client(office).receipts(of, body=body)
                except ReceiptPendingError:
                    await asyncio.sleep(0.2)


@asynccontextmanager
async def open_office_clients(*sides: PeeredDemoAxis) -> AsyncIterator[OfficeClients]:
    """Open API clients for all offices for the duration of the block."""
    async with AsyncExitStack() as stack:
        clients = {
            system.system_id: await stack.enter_async_context(side.create_client(system))
            for side in sides
            for system in side.systems
        }
        signers = {code: signer for side in sides for code, signer in side.signers.items()}
        yield OfficeClients(clients, signers)


async def wait_until(holds: Callable[[], bool] | Callable[[], Awaitable[bool]]) -> bool:
    """Wait until a condition holds, and return False on timeout."""
    try:
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                found = holds()
                if await found if inspect.isawaitable(found) else found:
                    return True
                await asyncio.sleep(0.1)
    except TimeoutError:
        return False
