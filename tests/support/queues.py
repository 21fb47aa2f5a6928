"""Read and await the depth of queues in RabbitMQ."""

from __future__ import annotations

import asyncio

from axis.broker.connection import open_channel, open_connection
from tests.support.installation import Installation


async def queue_depth(axis: Installation, queue: str) -> int:
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        answer = await channel.queue_declare(queue, passive=True)
        return answer.message_count or 0


async def until_depth(axis: Installation, queue: str, expected: int) -> None:
    async with asyncio.timeout(120):
        while await queue_depth(axis, queue) != expected:
            await asyncio.sleep(0.05)
