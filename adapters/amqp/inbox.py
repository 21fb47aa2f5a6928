"""Consume one queue and handle each message in its own task."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from aio_pika.abc import AbstractIncomingMessage

from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.queues import QueueSubscription, read_queue_counts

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

    def __init__(self, channel: AnyChannel, queue: str, *, prefetch: int) -> None:
        self._channel = adopt_channel(channel)
        self._queue = queue
        self._prefetch = prefetch
        self._arrived: asyncio.Queue[ReceivedMessage] = asyncio.Queue()
        self._unacknowledged: dict[int, AbstractIncomingMessage] = {}  #: by delivery tag

    async def serve(
        self, work: Callable[[ReceivedMessage], Awaitable[None]], stop: asyncio.Event
    ) -> None:
        """Pass each message to a handler until ``stop`` is set, then wait for running handlers.

        Raises:
            BusUnavailableError: the channel is closed; unacknowledged messages are redelivered.
        """
        await self._channel.set_qos(prefetch_count=self._prefetch)
        subscription = QueueSubscription(self._channel, self._queue)
        await subscription.start(self._receive)
        running: set[asyncio.Task[None]] = set()
        stopped = asyncio.ensure_future(stop.wait())
        message: asyncio.Future[ReceivedMessage] | None = None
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
                subscription.check_alive()
            if running:
                await asyncio.gather(*running)
        finally:
            stopped.cancel()
            if message is not None:
                message.cancel()
            for task in running:
                task.cancel()

    async def acknowledge(self, arrived: ReceivedMessage) -> None:
        """Acknowledge a message after it has been handled."""
        await self._unacknowledged.pop(arrived.delivery_tag).ack()

    async def is_empty(self) -> bool:
        """Return whether the queue has no messages."""
        return not (await read_queue_counts(self._channel, self._queue)).messages

    async def requeue(self, arrived: ReceivedMessage) -> None:
        """Requeue a message that cannot be handled now, so that RabbitMQ redelivers it."""
        await self._unacknowledged.pop(arrived.delivery_tag).nack(requeue=True)

    async def _receive(self, message: AbstractIncomingMessage) -> None:
        headers, tag = message.headers, message.delivery_tag or 0
        self._unacknowledged[tag] = message
        # Up to RabbitMQ 4.2 the second header also counts requeued messages. A first delivery
        # has only the sender's own headers.
        count = headers.get("x-acquired-count", headers.get("x-delivery-count", 0))
        self._arrived.put_nowait(
            ReceivedMessage(
                body=message.body,
                routing_key=message.routing_key or "",
                delivery_tag=tag,
                tries=count if message.redelivered and isinstance(count, int) else 0,
                user_id=message.user_id,
                message_id=message.message_id,
                correlation_id=message.correlation_id,
                reply_to=message.reply_to,
                content_type=message.content_type,
                content_encoding=message.content_encoding,
                headers=headers,
            )
        )
