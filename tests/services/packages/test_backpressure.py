"""An overloaded axis refuses packages before reading them, and says when to retry."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import INTAKE_QUEUE, declare_topology
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.errors import IntakeBusyError
from axis.settings import IntakeSettings

pytestmark = pytest.mark.system


class Elapsed:
    def __init__(self) -> None:
        self.seconds = 0.0

    def __call__(self) -> float:
        return self.seconds


async def test_nothing_is_taken_while_the_queue_is_long(amqp_url: str, tmp_path: Path) -> None:
    elapsed = Elapsed()
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        settings = IntakeSettings(waiting=3, free_bytes=0, retry_after_s=7)
        backpressure = IntakeBackpressure(channel, tmp_path, settings, elapsed=elapsed)
        await backpressure.check()
        publisher = NoticePublisher(channel, window=5, timeout_s=10)
        for _ in range(3):
            await publisher.publish(b"{}", routing_key=INTAKE_QUEUE)
        await backpressure.check()  # the last result is reused
        async with asyncio.timeout(120):
            while True:
                elapsed.seconds += 1
                try:
                    await backpressure.check()
                except IntakeBusyError as error:
                    facts = error.facts
                    break
        assert (facts["reason"], facts["retry_after_s"]) == ("queue", 7)
        await channel.queue_purge(INTAKE_QUEUE)
        elapsed.seconds += 1
        await backpressure.check()


async def test_nothing_is_taken_while_the_disk_is_nearly_full(
    amqp_url: str, tmp_path: Path
) -> None:
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        backpressure = IntakeBackpressure(channel, tmp_path, IntakeSettings(free_bytes=1 << 60))
        with pytest.raises(IntakeBusyError) as caught:
            await backpressure.check()
    assert caught.value.code == "intake.busy"
    assert caught.value.facts["reason"] == "disk"


async def test_nothing_is_taken_while_the_disk_of_the_bodies_is_away(
    amqp_url: str, tmp_path: Path
) -> None:
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        backpressure = IntakeBackpressure(channel, tmp_path / "not mounted", IntakeSettings())
        with pytest.raises(IntakeBusyError) as caught:
            await backpressure.check()
    assert caught.value.facts["reason"] == "disk-away"


@pytest.mark.slow
async def test_nothing_is_taken_while_rabbitmq_is_away(amqp_url: str, tmp_path: Path) -> None:
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        await channel.close()
        backpressure = IntakeBackpressure(channel, tmp_path, IntakeSettings(free_bytes=0))
        with pytest.raises(IntakeBusyError) as caught:
            await backpressure.check()
    assert caught.value.facts["reason"] == "broker-away"


@pytest.mark.slow
async def test_nothing_is_taken_while_rabbitmq_has_an_alarm_and_all_as_soon_as_it_is_over(
    own_rabbitmq: PrivateRabbitMQ, tmp_path: Path
) -> None:
    elapsed = Elapsed()

    async def reason() -> str | None:
        elapsed.seconds += 1
        try:
            await backpressure.check()
        except IntakeBusyError as error:
            return str(error.facts["reason"])
        return None

    async with open_connection(own_rabbitmq.url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        asking = await open_channel(connection, confirms=False)
        backpressure = IntakeBackpressure(
            asking, tmp_path, IntakeSettings(free_bytes=0), elapsed=elapsed
        )
        publisher = NoticePublisher(channel, window=5, timeout_s=3)
        await publisher.publish(b"{}", routing_key=INTAKE_QUEUE)
        await asyncio.to_thread(
            own_rabbitmq.rabbitmqctl, "set_vm_memory_high_watermark", "absolute", "1MB"
        )
        # A connection is blocked from its next publish on; that one is never confirmed.
        async with asyncio.timeout(120):
            while True:
                try:
                    await publisher.publish(b"{}", routing_key=INTAKE_QUEUE)
                except PublishUnconfirmedError:
                    break
        assert await reason() == "broker-blocks"
        assert await reason() == "broker-blocks"
        await asyncio.to_thread(own_rabbitmq.rabbitmqctl, "set_vm_memory_high_watermark", "0.9")
        async with asyncio.timeout(120):
            while await reason() is not None:
                pass
