"""Connect the demo's systems over AMQP, with accounts as from ``axis system provision``."""

from __future__ import annotations

import asyncio
import json
from urllib.parse import quote, urlsplit
from uuid import UUID

import aio_pika

from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.provision import BrokerAccountSpec, apply_steps, generate_password, plan_account
from adapters.amqp.topology import declare_queues
from adapters.tools.amqp_client import DemoAmqpClient
from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.installation import DemoAxis
from axis.broker.topology import get_amqp_account_name


class AmqpDemoChannel(DemoChannel):
    """A demo channel that uses AMQP as described in docs/reference/amqp.md."""

    by_amqp = True

    def __init__(self, axis: DemoAxis) -> None:
        super().__init__(axis)
        self._passwords: dict[str, str] = {}
        self._lines: dict[str, DemoAmqpClient] = {}
        with RabbitManagementClient(axis.settings.hub.management) as management:
            for system in axis.systems:
                password = self._passwords[system.system_id] = generate_password()
                account = BrokerAccountSpec(
                    name=get_amqp_account_name(system.system_id),
                    axis_user=management.user,
                    password=password,
                )
                apply_steps(management, plan_account(management, account))
                asyncio.run(declare_queues(axis.settings.amqp.url, account.name))

    async def connect(self) -> None:
        """Connect all systems."""
        parts = urlsplit(self.axis.settings.amqp.url)
        for system_id, password in self._passwords.items():
            user = get_amqp_account_name(system_id)
            name = quote(user, safe="")
            connection = await aio_pika.connect(
                f"amqp://{name}:{quote(password, safe='')}@{parts.hostname}:{parts.port}/{name}"
            )
            await self.stack.enter_async_context(connection)
            self._lines[system_id] = DemoAmqpClient(user, await connection.channel())
            await self._lines[system_id].open()

    async def send(self, system_id: str, package: bytes) -> bool:
        """Submit a package and wait for the resulting event."""
        event = await self._lines[system_id].publish_and_wait("submit", package, "application/xml")
        return bool(event.type == "accepted")

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Wait for ``count`` delivery notices, fetch the packages and confirm them."""
        line, received = self._lines[system_id], []
        for _ in range(count):
            notice = await line.deliveries.get()
            delivery = json.loads(notice.body)
            name, body = delivery["delivery_id"], b""
            while len(body) < delivery["size_bytes"]:
                body += (await line.send_request("fetch", delivery_id=name, offset=len(body))).body
            await line.send_request("confirm", delivery_id=name)
            await notice.ack()
            received.append((UUID(name), body))
        return received
