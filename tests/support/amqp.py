"""Test helpers for the AMQP API: accounts, a hub inside the test, and a client system."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote, urlsplit

import aio_pika
import aiormq
from aio_pika.abc import AbstractIncomingMessage

from adapters.amqp.context import HubContext
from adapters.amqp.hub import AmqpHub
from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.names import EVENTS_QUEUE, IN_EXCHANGE, build_vhost_url, get_deliveries_queue
from adapters.amqp.provision import (
    BrokerAccountSpec,
    apply_steps,
    generate_password,
    plan_account,
    plan_removal,
)
from adapters.amqp.topology import declare_account_topology
from adapters.gateway.calls import SystemActivityRecorder
from axis.broker.connection import open_channel, open_connection
from axis.broker.topology import get_amqp_account_name
from axis.delivery.transport.lanes import PriorityLane
from axis.directory.systems import plan_system_update
from axis.directory.values import ReceiveMethod
from axis.services.ledger.receipts import ReceiptSource
from axis.store.directory_changes import update_directory
from tests.support.installation import Installation

TIMEOUT_S = 30


@dataclass
class Door:
    """An axis with the AMQP API."""

    axis: Installation
    management: RabbitManagementClient
    passwords: dict[str, str] = field(default_factory=dict)

    @property
    def prefix(self) -> str:
        return self.axis.settings.hub.prefix

    def account(self, system_id: str) -> str:
        return get_amqp_account_name(system_id, self.prefix)

    def url(self, system_id: str, *, vhost: str | None = None) -> str:
        """The URL by which a system connects as its own user."""
        port = urlsplit(self.axis.settings.amqp.url).port
        name = quote(self.account(system_id), safe="")
        host = quote(vhost or self.account(system_id), safe="")
        return f"amqp://{name}:{self.passwords[system_id]}@127.0.0.1:{port}/{host}"

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[AmqpHub]:
        """Run a hub and a relay inside the test."""
        async with serving(self.axis) as hub, self.axis.running():
            yield hub

    @asynccontextmanager
    async def system(self, system_id: str) -> AsyncIterator[System]:
        """Connect as a system."""
        connection = await aio_pika.connect(self.url(system_id))
        async with connection:
            channel = await connection.channel(publisher_confirms=True)
            system = System(self.account(system_id), channel)
            await system.open()
            yield system


class System:
    """An eOffice that uses AMQP as described in docs/reference/amqp.md."""

    def __init__(self, user: str, channel: Any) -> None:
        self.user = user
        self.channel = channel
        self.events: asyncio.Queue[AbstractIncomingMessage] = asyncio.Queue()
        self.deliveries: asyncio.Queue[AbstractIncomingMessage] = asyncio.Queue()
        self.replies: asyncio.Queue[AbstractIncomingMessage] = asyncio.Queue()
        self._count = 0

    async def open(self) -> None:
        self.inward = await self.channel.get_exchange(IN_EXCHANGE, ensure=False)
        for name, inbox in (
            (EVENTS_QUEUE, self.events),
            *((get_deliveries_queue(lane), self.deliveries) for lane in PriorityLane),
        ):
            queue = await self.channel.get_queue(name, ensure=False)
            await queue.consume(inbox.put)
        replies = await self.channel.get_queue("amq.rabbitmq.reply-to", ensure=False)
        await replies.consume(self.replies.put, no_ack=True)

    async def publish(self, key: str, body: bytes, **properties: Any) -> str:
        self._count += 1
        name = properties.pop("message_id", f"m{self._count}")
        values = {"user_id": self.user, "content_type": "application/xml"} | properties
        message = aio_pika.Message(
            body,
            message_id=name,
            delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
            **values,
        )
        await self.inward.publish(message, routing_key=key)
        return name

    async def submit(self, package: bytes, **properties: Any) -> str:
        return await self.publish("submit", package, **properties)

    async def ask(self, request: str, **fields: Any) -> AbstractIncomingMessage:
        """Send a request and wait for its answer."""
        await self.publish(
            f"request.{request}",
            json.dumps(fields).encode(),
            content_type="application/json",
            reply_to="amq.rabbitmq.reply-to",
        )
        async with asyncio.timeout(TIMEOUT_S):
            return await self.replies.get()

    async def event(self) -> tuple[dict[str, Any], AbstractIncomingMessage]:
        async with asyncio.timeout(TIMEOUT_S):
            message = await self.events.get()
        await message.ack()
        return json.loads(message.body), message

    async def delivery(self) -> tuple[dict[str, Any], AbstractIncomingMessage]:
        async with asyncio.timeout(TIMEOUT_S):
            message = await self.deliveries.get()
        return json.loads(message.body), message

    async def fetch(self, delivery: dict[str, Any]) -> bytes:
        """Fetch a delivery piece by piece."""
        body = b""
        while len(body) < delivery["size_bytes"]:
            piece = await self.ask("fetch", delivery_id=delivery["delivery_id"], offset=len(body))
            assert piece.type == "piece", piece.body
            body += piece.body
        return body


@asynccontextmanager
async def serving(axis: Installation) -> AsyncIterator[AmqpHub]:
    """Run a hub inside the test."""
    context = HubContext(
        settings=axis.settings,
        engine=axis.engine,
        bodies=axis.bodies,
        sealer=axis.sealer,
        calls=SystemActivityRecorder(axis.engine),
        receipts=ReceiptSource(axis.engine, axis.settings),
    )
    hub = AmqpHub(context)
    stop = asyncio.Event()
    task = asyncio.create_task(hub.run(stop))
    try:
        yield hub
    finally:
        stop.set()
        await task


def add_account(door: Door, system_id: str) -> None:
    """Let a system receive by AMQP and create its account, as ``axis system provision`` does."""
    update_directory(
        door.axis.engine,
        lambda directory: plan_system_update(directory, system_id, receives_by=ReceiveMethod.AMQP),
        kind="system",
        by="test",
        at=datetime.now(UTC),
    )
    password = generate_password()
    account = BrokerAccountSpec(
        name=door.account(system_id), axis_user=door.management.user, password=password
    )
    apply_steps(door.management, plan_account(door.management, account))
    door.passwords[system_id] = password

    async def declare() -> None:
        url = build_vhost_url(door.axis.settings.amqp.url, account.name)
        async with open_connection(url, name="test") as connection:
            await declare_account_topology(await open_channel(connection, confirms=False))

    asyncio.run(declare())


def remove_account(door: Door, system_id: str) -> None:
    """Delete an account."""
    apply_steps(door.management, plan_removal(door.management, door.account(system_id)))


async def refused(work: Callable[[], Any]) -> str:
    """Return RabbitMQ's refusal, or "" if the call succeeds."""
    try:
        await work()
    except (aiormq.exceptions.AMQPError, ConnectionError) as error:
        return type(error).__name__
    return ""
