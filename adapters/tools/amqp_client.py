"""Exchange messages with the AMQP hub on behalf of one system."""

from __future__ import annotations

import asyncio
import json
from typing import Any
from uuid import uuid4

import aio_pika
from aio_pika.abc import AbstractIncomingMessage

from adapters.amqp.names import EVENTS_QUEUE, IN_EXCHANGE, get_deliveries_queue
from axis.delivery.transport.lanes import PriorityLane


class DemoAmqpClient:
    """An AMQP client for one demo system.

    It matches responses to requests by correlation id.
    """

    def __init__(self, user: str, channel: Any) -> None:
        self.deliveries: asyncio.Queue[AbstractIncomingMessage] = asyncio.Queue()
        self._user = user
        self._channel = channel
        self._waiting: dict[str, asyncio.Future[AbstractIncomingMessage]] = {}

    async def open(self) -> None:
        """Start consuming the system's events, responses and delivery notices."""
        self._inward = await self._channel.get_exchange(IN_EXCHANGE, ensure=False)
        for name in (EVENTS_QUEUE, "amq.rabbitmq.reply-to"):
            queue = await self._channel.get_queue(name, ensure=False)
            await queue.consume(self._handle_response, no_ack=True)
        for lane in PriorityLane:
            queue = await self._channel.get_queue(get_deliveries_queue(lane), ensure=False)
            await queue.consume(self.deliveries.put)

    async def send_request(self, request: str, **fields: object) -> AbstractIncomingMessage:
        """Send a request and return its response."""
        body = json.dumps(fields).encode()
        return await self.publish_and_wait(f"request.{request}", body, "application/json")

    async def publish_and_wait(
        self, key: str, body: bytes, content_type: str
    ) -> AbstractIncomingMessage:
        """Publish a message and wait for its response."""
        name = str(uuid4())
        self._waiting[name] = asyncio.get_running_loop().create_future()
        message = aio_pika.Message(
            body,
            message_id=name,
            user_id=self._user,
            content_type=content_type,
            delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
            reply_to=None if key == "submit" else "amq.rabbitmq.reply-to",
        )
        await self._inward.publish(message, routing_key=key)
        try:
            return await self._waiting[name]
        finally:
            del self._waiting[name]

    async def _handle_response(self, message: AbstractIncomingMessage) -> None:
        waiting = self._waiting.get(message.correlation_id or "")
        if waiting is not None and not waiting.done():
            waiting.set_result(message)
