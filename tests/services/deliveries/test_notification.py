"""Missing notices are published from the database; a full queue is tried less and less often."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime, timedelta

import pytest
from msgspec import structs

from axis.broker.connection import open_channel, open_connection
from axis.broker.topology import DELIVERY_EXCHANGE, declare_system_queues, declare_topology
from axis.delivery.transport.states import DeliveryState
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.deliveries.requeue import requeue_deliveries
from axis.settings import SchedulerSettings
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.store.systems import list_queue_health
from axis.workers.scheduler.process import SchedulerProcess
from tests.support.bulk_deliveries import put
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation
from tests.support.queues import queue_depth
from tests.support.scheduler import QUEUE, Time, told

T = datetime(2026, 11, 2, 2, 0, tzinfo=UTC)


def clock_of(axis: Installation, time: Time, **settings: object) -> SchedulerProcess:
    clock_settings = SchedulerSettings(retry_first_s=10, breaker_after=2, tries=3, **settings)  # type: ignore[arg-type]
    return SchedulerProcess(
        axis.engine, structs.replace(axis.settings, clock=clock_settings), axis.sealer, clock=time
    )


def states(axis: Installation, packages: list) -> list[DeliveryState]:
    with transaction(axis.engine) as connection:
        return [delivery.state for delivery in list_package_deliveries(connection, packages)]


async def full_queue(axis: Installation, room: int) -> None:
    """Limit the length of the system's queue to a few notices."""
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        await declare_topology(channel)
        await declare_system_queues(channel, ["nghean"])
        await channel.queue_delete(QUEUE)
        arguments = {
            "x-queue-type": "classic",
            "x-max-length": room,
            "x-overflow": "reject-publish",
        }
        await channel.queue_declare(QUEUE, durable=True, arguments=arguments)
        await channel.queue_bind(QUEUE, DELIVERY_EXCHANGE, routing_key=QUEUE)


async def test_what_was_offered_is_marked_with_the_next_batch_or_soon_after(
    axis: Installation,
) -> None:
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document())), system="vpcp")
        await axis.verdict(ticket.package_id)
        async with asyncio.timeout(120):
            while states(axis, [ticket.package_id]) != [DeliveryState.OFFERED]:
                await asyncio.sleep(0.05)


async def test_a_queue_that_was_not_told_is_told_after_a_while_and_only_once(
    axis: Installation,
) -> None:
    deliveries = put(axis, 30, at=T)
    packages = [delivery.package_id for delivery in deliveries]
    time = Time(T + timedelta(seconds=30))
    clock = clock_of(axis, time)
    assert await clock.notify() == 0
    time.at = T + timedelta(seconds=61)
    assert await clock.notify() == 30
    assert await clock.notify() == 0
    assert set(await told(axis)) == {delivery.id for delivery in deliveries}
    assert set(states(axis, packages)) == {DeliveryState.OFFERED}


async def test_an_empty_queue_is_told_again_of_what_nobody_confirmed(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    (delivery,) = put(axis, 1, at=T)
    time = Time(T + timedelta(minutes=2))
    clock = clock_of(axis, time)
    assert await clock.notify() == 1
    time.at += timedelta(hours=7)
    assert await clock.notify() == 0, "the notice still stands in the queue"
    for _ in range(3):
        assert await told(axis) == [delivery.id]
        assert await clock.notify() == 1
        time.at += timedelta(hours=7)
    assert states(axis, [delivery.package_id]) == [DeliveryState.OFFERED], "silence ends nothing"


async def test_a_lost_notice_is_repeated_although_a_fast_clock_recorded_it(
    axis: Installation,
) -> None:
    (delivery,) = put(axis, 1, at=T)
    assert await clock_of(axis, Time(T + timedelta(days=365))).notify() == 1
    corrected = clock_of(axis, Time(T + timedelta(minutes=2)))
    assert await corrected.notify() == 0, "the notice is still in the queue"
    assert await told(axis) == [delivery.id]
    assert await corrected.notify() == 1
    assert await told(axis) == [delivery.id]
    assert await corrected.notify() == 0, "the recorded time has been corrected"


async def test_a_missing_notice_is_published_although_a_fast_clock_routed_the_delivery(
    axis: Installation,
) -> None:
    (delivery,) = put(axis, 1, at=T + timedelta(days=365))
    corrected = clock_of(axis, Time(T))
    assert await corrected.notify() == 1
    assert await told(axis) == [delivery.id]
    assert await corrected.notify() == 0


async def test_what_was_set_aside_for_want_of_a_confirmation_is_told_of_again(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    (delivery,) = put(axis, 1, at=T, state=DeliveryState.PARKED, held_reason="not-confirmed")
    assert await clock_of(axis, Time(T + timedelta(hours=7))).notify() == 1
    assert await told(axis) == [delivery.id]


async def test_queues_that_rabbitmq_lost_are_declared_again(
    axis_on_postgresql: Installation, rabbitmq: PrivateRabbitMQ
) -> None:
    axis = axis_on_postgresql
    clock = clock_of(axis, Time(T))
    await clock.notify()
    name = axis.settings.amqp.url.rsplit("/", 1)[-1]
    rabbitmq.delete_vhost(name)
    rabbitmq.add_vhost(name)
    await clock.run_round()
    assert await queue_depth(axis, QUEUE) == 0


async def test_a_full_queue_is_tried_less_and_less_then_parked_then_released(
    axis: Installation,
) -> None:
    await full_queue(axis, 2)
    deliveries = put(axis, 6, at=T)
    packages = [delivery.package_id for delivery in deliveries]
    time = Time(T + timedelta(minutes=2))
    clock = clock_of(axis, time)

    async def notify() -> int:
        from axis.broker.publisher import NoticePublisher
        from axis.services.deliveries.notification import DeliveryNotifier

        async with open_connection(axis.settings.amqp.url, name="test") as connection:
            channel = await open_channel(connection, confirms=True)
            return await DeliveryNotifier(
                engine=axis.engine,
                publisher=NoticePublisher(channel, window=1, timeout_s=10),
                channel=channel,
                sealer=axis.sealer,
                settings=clock._settings.clock,
                clock=time,
                chance=lambda: 0.5,
            ).run_round(["nghean"])

    assert await notify() == 2
    with transaction(axis.engine) as connection:
        assert list_queue_health(connection)["nghean"].failures == 1
    assert await notify() == 0, "the wait is not over"
    for _ in range(8):
        time.at += timedelta(hours=2)
        assert await notify() == 0
    assert states(axis, packages).count(DeliveryState.PARKED) == 4
    assert len(await told(axis)) == 2
    for _ in range(6):
        time.at += timedelta(hours=2)
        await notify()
        await told(axis)
    with transaction(axis.engine) as connection:
        assert list_queue_health(connection) == {}
    assert states(axis, packages) == [DeliveryState.OFFERED] * 6


@pytest.mark.slow
async def test_the_notices_wiped_out_of_rabbitmq_come_back_ten_thousand_of_them(
    axis_on_postgresql: Installation, rabbitmq: PrivateRabbitMQ
) -> None:
    axis = axis_on_postgresql
    deliveries = put(axis, 10_000, at=T)
    now = datetime.now(UTC)
    first = await requeue_deliveries(axis.engine, axis.settings.amqp, ["nghean"], clock=lambda: now)
    assert (first[0].told, first[0].untold) == (10_000, 0)
    name = axis.settings.amqp.url.rsplit("/", 1)[-1]
    rabbitmq.delete_vhost(name)
    rabbitmq.add_vhost(name)
    again = await requeue_deliveries(axis.engine, axis.settings.amqp, ["nghean"], clock=lambda: now)
    assert again[0].told == 10_000
    assert sorted(await told(axis)) == sorted(delivery.id for delivery in deliveries)
    # Service is back: the next document goes all the way.
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(to=(H41,)))), system="vpcp")
        assert (await axis.verdict(ticket.package_id)).accepted
        async with asyncio.timeout(120):
            while await queue_depth(axis, QUEUE) != 1:
                await asyncio.sleep(0.05)


@pytest.mark.parametrize("state", [DeliveryState.HELD, DeliveryState.PARKED])
async def test_what_is_set_aside_is_not_told(axis_on_postgresql: Installation, state) -> None:
    axis = axis_on_postgresql
    put(axis, 1, at=T, state=state, held_reason="by-operator")
    assert await clock_of(axis, Time(T + timedelta(days=1))).notify() == 0
