"""A cancelled task leaves no half-closed connection, which could block the exit."""

import asyncio

from axis.broker.connection import open_channel, open_connection


async def test_a_cancellation_does_not_interrupt_the_close(amqp_url):
    connections = []

    async def use(used: asyncio.Event) -> None:
        async with open_connection(amqp_url, name="test") as connection:
            await open_channel(connection, confirms=False)
            connections.append(connection)
            used.set()

    for turns in range(12):
        task = asyncio.create_task(use(used := asyncio.Event()))
        await used.wait()
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        assert connections[-1].is_closed, turns
