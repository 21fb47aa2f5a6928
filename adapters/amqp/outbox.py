"""Publish deliveries, events and responses to a system."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack, suppress
from typing import Any, Final

import msgspec
from aio_pika import DeliveryMode
from aio_pika.abc import AbstractChannel
from aio_pika.exceptions import DeliveryError, PublishError

from adapters.amqp.inbox import ReceivedMessage
from adapters.amqp.names import (
    DIRECT_REPLY_PREFIX,
    EVENT_ROUTING_KEY,
    OUT_EXCHANGE,
    get_deliveries_queue,
)
from adapters.amqp.schemas import (
    JSON_CONTENT_TYPE,
    PACKAGE_CONTENT_TYPE,
    AmqpEvent,
    Delivery,
    Place,
    Text,
    Why,
)
from adapters.amqp.topology import declare_account_topology
from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.connection import CONNECTION_ERRORS, open_channel, open_connection
from axis.broker.errors import BusUnavailableError, PublishUnconfirmedError
from axis.broker.publisher import build_message
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError, Refusal

PERSISTENT_DELIVERY_MODE: Final = 2

_encoder: Final = msgspec.json.Encoder()

#: Observes outgoing messages. It receives the request (None for events), the type and the body.
MessageObserver = Callable[[ReceivedMessage | None, str, bytes], None]


def ignore_message(_request: ReceivedMessage | None, _kind: str, _body: bytes) -> None:
    """Ignore an outgoing message.

    This is the default message observer.
    """


class ReplyConnection:
    """A connection for direct replies, which is opened on demand.

    RabbitMQ 3 closes a connection that publishes to a malformed reply address. On the session's
    connection, that would count as a failure of every message in progress.
    """

    def __init__(self, url: str, *, name: str) -> None:
        self._url, self._name = url, name
        self._stack, self._lock = AsyncExitStack(), asyncio.Lock()
        self._channel: AbstractChannel | None = None

    async def get_channel(self) -> AbstractChannel:
        """Return an open channel, after reconnecting if necessary."""
        async with self._lock:
            if self._channel is None or self._channel.is_closed:
                await self.aclose()
                opening = open_connection(self._url, name=self._name)
                connection = await self._stack.enter_async_context(opening)
                self._channel = await open_channel(connection, confirms=True)
            return self._channel

    async def aclose(self) -> None:
        """Close the connection if it is open."""
        await self._stack.aclose()


class SystemPublisher:
    """Publishes AMQP messages to one system, using publisher confirms."""

    def __init__(
        self,
        channel: AnyChannel,
        *,
        timeout_s: float,
        watch: MessageObserver = ignore_message,
        replies: ReplyConnection | None = None,
    ) -> None:
        self._replies = replies
        self._channel = adopt_channel(channel)
        self._timeout_s = timeout_s
        self._watch = watch
        self.rejection: str | None = None  #: why a queue last rejected a message

    async def publish_event(self, event: AmqpEvent, *, about: str | None) -> None:
        """Publish an event to the system's queue and wait for RabbitMQ's confirmation.

        Raises:
            PublishUnconfirmedError: the queue is full, or RabbitMQ is unavailable.
        """
        kind, body = str(event.__struct_config__.tag), _encoder.encode(event)
        self._watch(None, kind, body)
        await self._publish(body, EVENT_ROUTING_KEY, type=kind, correlation_id=about)

    async def publish_delivery(self, delivery: Delivery) -> None:
        """Publish a delivery notice to the system and wait for RabbitMQ's confirmation.

        Raises:
            PublishUnconfirmedError: the queue is full, or RabbitMQ is unavailable.
        """
        queue, name = (
            get_deliveries_queue(PriorityLane(delivery.priority_lane)),
            str(delivery.delivery_id),
        )
        body = _encoder.encode(delivery)
        await self._publish(body, queue, type="delivery", message_id=name)

    async def send_response(self, request: ReceivedMessage, event: AmqpEvent) -> None:
        """Send the response to a request.

        If the response is lost, the requester must repeat the request.
        """
        await self._reply(
            request, _encoder.encode(event), JSON_CONTENT_TYPE, event.__struct_config__.tag, {}
        )

    async def send_chunk(
        self, request: ReceivedMessage, body: bytes, headers: Mapping[str, Any]
    ) -> None:
        """Respond to a fetch request with a chunk of the requested content."""
        await self._reply(request, body, PACKAGE_CONTENT_TYPE, "piece", headers)

    async def _reply(
        self,
        request: ReceivedMessage,
        body: bytes,
        content_type: str,
        kind: object,
        headers: Mapping[str, Any],
    ) -> None:
        self._watch(request, str(kind), body)
        message = build_message(
            body,
            content_type=content_type,
            delivery_mode=DeliveryMode.NOT_PERSISTENT,
            type=str(kind),
            correlation_id=request.name,
            headers=dict(headers),
        )
        with suppress(*CONNECTION_ERRORS, BusUnavailableError, TimeoutError):
            channel = await self._replies.get_channel() if self._replies else self._channel
            exchange = await channel.get_exchange("", ensure=False)
            await exchange.publish(
                message, request.reply_to or "", mandatory=False, timeout=self._timeout_s
            )

    async def _publish(self, body: bytes, routing_key: str, **properties: Any) -> None:
        message = build_message(body, delivery_mode=PERSISTENT_DELIVERY_MODE, **properties)
        timeout_s = self._timeout_s
        try:
            exchange = await self._channel.get_exchange(OUT_EXCHANGE, ensure=False)
            try:
                await exchange.publish(message, routing_key, mandatory=True, timeout=timeout_s)
            except PublishError:  # its queue has been deleted
                await declare_account_topology(self._channel)
                await exchange.publish(message, routing_key, mandatory=True, timeout=timeout_s)
        except (*CONNECTION_ERRORS, TimeoutError) as error:
            reason = str(error) or type(error).__name__
            if isinstance(error, DeliveryError):
                self.rejection = reason = f"the queue for {routing_key} messages is full"
            raise PublishUnconfirmedError(routing_key=routing_key, reason=reason) from error


def has_reply_address(request: ReceivedMessage) -> bool:
    """Return whether a request has a valid reply address.

    Only RabbitMQ's direct reply-to is accepted: if a system could name a queue, it could make the
    axis write to that queue.
    """
    return bool(request.reply_to and request.reply_to.startswith(DIRECT_REPLY_PREFIX))


def require_reply_address(request: ReceivedMessage) -> None:
    """Check that a request has a valid reply address.

    Raises:
        AxisError: ``amqp.reply-missing``: it names no accepted reply address.
    """
    if not has_reply_address(request):
        raise AxisError("amqp.reply-missing", got=request.reply_to or "–")


def to_amqp_error(refusal: Refusal) -> Why:
    """Convert a refusal to the error structure of the AMQP API."""
    place = refusal.place
    return Why(
        code=refusal.code,
        fault=refusal.fault.value,
        text=Text(en=refusal.text("en"), vi=refusal.text("vi")),
        hint=Text(en=refusal.hint("en"), vi=refusal.hint("vi")),
        place=Place(xpath=place.xpath, line=place.line, column=place.column) if place else None,
    )
