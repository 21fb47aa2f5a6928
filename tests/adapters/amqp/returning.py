"""Requeues a message repeatedly, like a worker that crashes while handling it."""

from __future__ import annotations

import asyncio

import aiormq

from adapters.amqp.names import SUBMISSIONS_QUEUE, build_vhost_url
from axis.broker.connection import open_channel, open_connection
from tests.support.amqp import Door


async def return_until(door: Door, system_id: str, tries: int) -> None:
    """Requeue the first submission until RabbitMQ has counted ``tries`` deliveries."""
    url = build_vhost_url(door.axis.settings.amqp.url, door.account(system_id))
    async with open_connection(url, name="test") as connection, asyncio.timeout(120):
        channel = await open_channel(connection, confirms=False)
        count = 0
        while count < tries:
            message = await channel.basic_get(SUBMISSIONS_QUEUE)
            if not isinstance(message.delivery, aiormq.spec.Basic.GetOk):
                continue
            await channel.basic_nack(message.delivery.delivery_tag or 0, requeue=True)
            count += 1
