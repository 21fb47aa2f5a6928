"""Publish notices to RabbitMQ, and report which of them were confirmed.

Measured on RabbitMQ 3.10: an unroutable notice is confirmed like any other unless it is published
as ``mandatory``, and a memory or disk alarm makes a publish hang without an error. Confirmed
publishing therefore always uses ``mandatory`` and a timeout. Confirms are awaited for a window of
messages instead of one by one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from aio_pika import DeliveryMode, Message
from aio_pika.abc import AbstractChannel

from axis._moved import keep_former_names
from axis.broker.compatibility import AnyChannel, adopt_channel, find_publish_failure
from axis.broker.connection import CONNECTION_ERRORS
from axis.broker.errors import PublishUnconfirmedError

#: A message to publish: exchange (empty for the default one), routing key, JSON body.
OutgoingMessage = tuple[str, str, bytes]
_PublishResults = Sequence[PublishUnconfirmedError | None]


@keep_former_names(telling="reply_channel")
class NoticePublisher:
    """A publisher that sends notices to RabbitMQ over one channel.

    It limits the number of unconfirmed messages.
    """

    def __init__(
        self,
        channel: AnyChannel,
        *,
        window: int,
        timeout_s: float,
        reply_channel: AnyChannel | None = None,
    ) -> None:
        """Create a publisher.

        Args:
            channel: a channel with publisher confirms that is used for nothing else.
            window: number of notices that one caller publishes before it waits for their confirms.
            timeout_s: how long RabbitMQ has to confirm a window.
            reply_channel: a channel without publisher confirms, for :meth:`publish_unconfirmed`.
        """
        self._channel = adopt_channel(channel)
        self._window = window
        self._timeout_s = timeout_s
        self._unconfirmed_channel = None if reply_channel is None else adopt_channel(reply_channel)
        self._unconfirmed: set[asyncio.Task[None]] = set()

    @property
    def is_closed(self) -> bool:
        """Whether the channel is closed, so that a new connection is needed."""
        return self._channel.is_closed

    async def publish(self, body: bytes, *, routing_key: str, exchange: str = "") -> None:
        """Publish one persistent notice and wait for RabbitMQ to confirm it.

        Raises:
            PublishUnconfirmedError: refused, returned as unroutable, or not confirmed in time.
        """
        (error,) = await self.publish_all([(exchange, routing_key, body)])
        if error is not None:
            raise error

    async def publish_all(self, notices: Iterable[OutgoingMessage]) -> _PublishResults:
        """Publish notices and wait for RabbitMQ to confirm them.

        The result lists the error for each notice in order, or None if it was confirmed.

        Notices to the same queue arrive in the order given.
        """
        messages = list(notices)
        failures: list[PublishUnconfirmedError | None] = []
        for start in range(0, len(messages), self._window):
            failures += await self._publish(messages[start : start + self._window])
        return failures

    def publish_unconfirmed(self, notices: Iterable[OutgoingMessage]) -> None:
        """Publish notices on a best-effort basis, without publisher confirms.

        Their consumers also read the database, so a lost notice only delays them.
        """
        channel, messages = self._unconfirmed_channel, list(notices)
        if channel is not None and messages and len(self._unconfirmed) < self._window:
            task = asyncio.create_task(self._publish_without_confirms(channel, messages))
            self._unconfirmed.add(task)
            task.add_done_callback(self._unconfirmed.discard)

    async def _publish_without_confirms(
        self, channel: AbstractChannel, messages: Sequence[OutgoingMessage]
    ) -> None:
        with suppress(*CONNECTION_ERRORS, TimeoutError):
            for message in messages:
                await self._publish_one(channel, message, mandatory=False)

    async def _publish(
        self, messages: Sequence[OutgoingMessage]
    ) -> list[PublishUnconfirmedError | None]:
        """Publish one window of notices and wait for RabbitMQ to confirm them all."""
        # The tasks start in this order, and the channel writes their messages in that order.
        results = await asyncio.gather(
            *(self._publish_one(self._channel, each, mandatory=True) for each in messages),
            return_exceptions=True,
        )
        failures = map(find_publish_failure, results)
        return [
            None if failure is None else _build_unconfirmed_error(message[1], failure)
            for message, failure in zip(messages, failures, strict=True)
        ]

    async def _publish_one(
        self, channel: AbstractChannel, message: OutgoingMessage, *, mandatory: bool
    ) -> object:
        name, routing_key, body = message
        exchange = await channel.get_exchange(name, ensure=False)
        return await exchange.publish(
            build_message(body), routing_key, mandatory=mandatory, timeout=self._timeout_s
        )


def build_message(body: bytes, **properties: Any) -> Message:
    """Return a message, which is persistent JSON unless ``properties`` say otherwise."""
    properties.setdefault("content_type", "application/json")
    properties.setdefault("delivery_mode", DeliveryMode.PERSISTENT)
    message = Message(body, **properties)
    # aio-pika sets 0, which a quorum queue can rank below the messages without a priority.
    message.priority = None
    return message


def _build_unconfirmed_error(routing_key: str, failure: BaseException) -> PublishUnconfirmedError:
    error = PublishUnconfirmedError(
        routing_key=routing_key, reason=str(failure) or type(failure).__name__
    )
    error.__cause__ = failure
    return error
