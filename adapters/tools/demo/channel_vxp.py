"""Connect the demo's systems through the VXP API, as existing eOffice clients do."""

from __future__ import annotations

import io
import secrets
from datetime import UTC, datetime
from uuid import UUID

from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.installation import DemoAxis
from adapters.vxp.client import VxpClient, VxpRefusedError
from axis.services.systems.credentials import add_shared_secret


class VxpDemoChannel(DemoChannel):
    """A demo channel that imitates the VXP Java client.

    Each system has its own shared secret.
    """

    def __init__(self, axis: DemoAxis) -> None:
        super().__init__(axis)
        self._secrets = {system_id: secrets.token_hex(32).encode() for system_id in axis.tokens}
        for system_id, secret in self._secrets.items():
            add_shared_secret(
                axis.engine,
                axis.settings,
                system_id,
                secret,
                days=1,
                rotate=False,
                note="demo",
                by="demo",
                now=datetime.now(UTC),
            )

    async def connect(self) -> None:
        """Wait until the gateway responds, then connect to it."""
        await self.axis.wait_until_ready()
        self._clients = {
            system_id: await self.stack.enter_async_context(
                VxpClient(f"{self.axis.url}/vxp", system_id, secret)
            )
            for system_id, secret in self._secrets.items()
        }

    async def send(self, system_id: str, package: bytes) -> bool:
        """Send a package, and return whether it was accepted."""
        try:
            await self._clients[system_id].send(io.BytesIO(package), sender="", kind="edoc", to=[])
        except VxpRefusedError:
            return False
        return True

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Poll the document and status lists until ``count`` deliveries have arrived."""
        client, received = self._clients[system_id], list[tuple[UUID, bytes]]()
        while len(received) < count:
            for kind in ("edoc", "status"):
                for row in await client.list_received(kind):
                    limit = self.axis.settings.limits.package_bytes
                    received.append(
                        (UUID(row["docId"]), await client.fetch(row["docId"], limit=limit))
                    )
                    await client.report(row["docId"], "done")
        return received
