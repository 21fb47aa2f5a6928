"""Declare the exchanges and queues in a system's virtual host on its behalf."""

from __future__ import annotations

from typing import Final

from aio_pika.abc import AbstractChannel, AbstractQueue

from adapters.amqp.names import (
    EVENT_ROUTING_KEY,
    EVENTS_QUEUE,
    IN_EXCHANGE,
    OUT_EXCHANGE,
    PARKED_QUEUE,
    PARKING_EXCHANGE,
    REQUESTS_QUEUE,
    SUBMISSIONS_QUEUE,
    SUBMIT_ROUTING_KEY,
    build_vhost_url,
    get_deliveries_queue,
    get_request_routing_key,
)
from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.connection import open_channel, open_connection
from axis.delivery.transport.lanes import PriorityLane

#: Redeliveries before RabbitMQ dead-letters a message; the API refuses it long before.
DELIVERY_LIMIT: Final = 50
MAX_QUEUED_SUBMISSIONS: Final = 10_000
MAX_SUBMISSIONS_BYTES: Final = 256 * 1024 * 1024
MAX_QUEUED_EVENTS: Final = 200_000
MAX_QUEUED_DELIVERIES: Final = 10_000


async def declare_account_topology(channel: AnyChannel) -> None:
    """Declare a system's exchanges and queues if they do not exist.

    All queues are bounded and reject publishes when full. A system that sends more than the axis
    accepts sees this in its publisher confirms. A system that consumes nothing fills only its own
    queues.
    """
    channel = adopt_channel(channel)
    await channel.declare_exchange(IN_EXCHANGE, "topic", durable=True)
    await channel.declare_exchange(OUT_EXCHANGE, "direct", durable=True)
    await channel.declare_exchange(PARKING_EXCHANGE, "fanout", durable=True)
    queue = await channel.declare_queue(
        PARKED_QUEUE,
        durable=True,
        arguments={"x-queue-type": "quorum", **_build_length_arguments(MAX_QUEUED_EVENTS)},
    )
    await queue.bind(PARKING_EXCHANGE, "")
    queue = await _declare_queue(
        channel,
        SUBMISSIONS_QUEUE,
        MAX_QUEUED_SUBMISSIONS,
        {"x-max-length-bytes": MAX_SUBMISSIONS_BYTES},
    )
    await queue.bind(IN_EXCHANGE, SUBMIT_ROUTING_KEY)
    queue = await _declare_queue(channel, REQUESTS_QUEUE, MAX_QUEUED_SUBMISSIONS)
    await queue.bind(IN_EXCHANGE, get_request_routing_key("*"))
    queue = await _declare_queue(channel, EVENTS_QUEUE, MAX_QUEUED_EVENTS)
    await queue.bind(OUT_EXCHANGE, EVENT_ROUTING_KEY)
    for lane in PriorityLane:
        queue = await _declare_queue(channel, get_deliveries_queue(lane), MAX_QUEUED_DELIVERIES)
        await queue.bind(OUT_EXCHANGE, queue.name)


async def declare_queues(amqp_url: str, vhost: str) -> None:
    """Declare an account's queues so that its system can connect before the hub starts.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """
    async with open_connection(
        build_vhost_url(amqp_url, vhost), name="axis system provision"
    ) as connection:
        await declare_account_topology(await open_channel(connection, confirms=False))


async def _declare_queue(
    channel: AbstractChannel, name: str, length: int, more: dict[str, int] | None = None
) -> AbstractQueue:
    return await channel.declare_queue(
        name,
        durable=True,
        arguments={
            "x-queue-type": "quorum",
            "x-delivery-limit": DELIVERY_LIMIT,
            "x-dead-letter-exchange": PARKING_EXCHANGE,
            "x-dead-letter-strategy": "at-least-once",
            **_build_length_arguments(length),
            **(more or {}),
        },
    )


def _build_length_arguments(length: int) -> dict[str, str | int]:
    return {"x-max-length": length, "x-overflow": "reject-publish"}
