"""Consume one queue and handle each message in its own task."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import aiormq
from aiormq.abc import DeliveredMessage
from aiormq.channel import Channel

from axis.broker.errors import BusUnavailableError

#: How often an idle consumer checks that the broker still has it registered.
WATCH_INTERVAL_S: Final = 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceivedMessage:
    """An incoming AMQP message that has not been acknowledged yet."""

    body: bytes
    routing_key: str
    delivery_tag: int
    tries: int  #: how often RabbitMQ delivered it before
    user_id: str | None  #: if set, RabbitMQ has checked it against the connection's user
    message_id: str | None
    correlation_id: str | None
    reply_to: str | None
    content_type: str | None
    content_encoding: str | None
    headers: Mapping[str, Any]

    @property
    def name(self) -> str | None:
        """The id that responses use to refer to this message.

        This is the correlation id if there is one, and otherwise the message id.
        """
        return self.correlation_id or self.message_id


class HubQueueConsumer:
    """A queue consumer that handles at most ``prefetch`` messages concurrently."""

    def __init__(self, channel: Channel, queue: str, *, prefetch: int) -> None:
        self._channel = channel
        self._queue = queue
        self._prefetch = prefetch
        self._arrived: asyncio.Queue[ReceivedMessage] = asyncio.Queue()

    async def serve(
        self, work: Callable[[ReceivedMessage], Awaitable[None]], stop: asyncio.Event
    ) -> None:
        """Pass each message to a handler until ``stop`` is set, then wait for running handlers.

        Raises:
            BusUnavailableError: the channel is closed; unacknowledged messages are redelivered.
        """
        await self._channel.basic_qos(prefetch_count=self._prefetch)
        answer = await self._channel.basic_consume(self._queue, self._receive)
        tag = answer.consumer_tag or ""
        running: set[asyncio.Task[None]] = set()
        stopped = asyncio.ensure_future(stop.wait())
        try:
            while not stop.is_set():
                message = asyncio.ensure_future(self._arrived.get())
                done, _ = await asyncio.wait(
                    {message, stopped, *running},
                    timeout=WATCH_INTERVAL_S,
                    return_when=asyncio.FIRST_COMPLETED,
                )
                for task in running & done:
                    task.result()
                running -= done
                if message in done:
                    running.add(asyncio.ensure_future(work(message.result())))
                else:
                    message.cancel()
                if self._channel.is_closed or tag not in self._channel.consumers:
                    raise BusUnavailableError(
                        reason=f"the consumer of queue {self._queue} has stopped"
                    )
            if running:
                await asyncio.gather(*running)
        finally:
            stopped.cancel()
            for task in running:
                task.cancel()

    async def acknowledge(self, arrived: ReceivedMessage) -> None:
        """Acknowledge a message after it has been handled."""
        await self._channel.basic_ack(arrived.delivery_tag)

    async def is_empty(self) -> bool:
        """Return whether the queue has no messages."""
        answer = await self._channel.queue_declare(self._queue, passive=True)
        return not answer.message_count

    async def requeue(self, arrived: ReceivedMessage) -> None:
        """Requeue a message that cannot be handled now, so that RabbitMQ redelivers it."""
        await self._channel.basic_nack(arrived.delivery_tag, requeue=True)

    async def _receive(self, message: DeliveredMessage) -> None:
        deliver, properties = message.delivery, message.header.properties
        if not isinstance(deliver, aiormq.spec.Basic.Deliver):
            return
        headers: dict[str, Any] = dict(properties.headers or {})
        # Up to RabbitMQ 4.2 the second header also counts requeued messages.
        count = headers.get("x-acquired-count", headers.get("x-delivery-count", 0))
        self._arrived.put_nowait(
            ReceivedMessage(
                body=message.body,
                routing_key=deliver.routing_key or "",
                delivery_tag=deliver.delivery_tag or 0,
                tries=count if isinstance(count, int) else 0,
                user_id=properties.user_id,
                message_id=properties.message_id,
                correlation_id=properties.correlation_id,
                reply_to=properties.reply_to,
                content_type=properties.content_type,
                content_encoding=properties.content_encoding,
                headers=headers,
            )
        )
