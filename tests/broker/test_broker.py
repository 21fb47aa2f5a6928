"""Publishing and consuming with a real RabbitMQ."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from datetime import UTC, datetime
from uuid import UUID

import aio_pika
import aiormq
import msgspec
import pytest
from aio_pika import Channel
from aiormq.abc import ChannelFrame

from axis.broker.connection import open_channel, open_connection
from axis.broker.consumer import BatchConsumer, ConsumedMessage
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError, PublishUnconfirmedError
from axis.broker.notices import (
    IntakeNotice,
    VerdictNotice,
    decode_result,
    encode_notice,
    encode_result,
    parse_notice,
)
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import (
    DELIVERY_EXCHANGE,
    INTAKE_QUEUE,
    PARKED_QUEUE,
    UNROUTED_QUEUE,
    declare_system_queues,
    declare_topology,
    get_system_queue,
)
from axis.delivery.model.values import Package
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from tests.support.ports import REFUSING


@asynccontextmanager
async def channels(url: str) -> AsyncIterator[tuple[Channel, Channel]]:
    async with open_connection(url, name="test") as connection:
        publishing = await open_channel(connection, confirms=True)
        await declare_topology(publishing)
        yield publishing, await open_channel(connection, confirms=False)


async def take(
    channel: Channel, queue: str, count: int, *, size: int = 100
) -> tuple[BatchConsumer, list[list[ConsumedMessage]]]:
    consumer = BatchConsumer(channel, queue, prefetch=500)
    await consumer.start()
    batches: list[list[ConsumedMessage]] = []
    async with asyncio.timeout(120):
        async for batch in consumer.iter_batches(size=size, gather_s=0.05, stop=asyncio.Event()):
            batches.append(list(batch))
            if sum(map(len, batches)) >= count:
                break
    return consumer, batches


async def depth(channel: Channel, queue: str) -> int:
    return (await channel.declare_queue(queue, passive=True)).declaration_result.message_count


async def until_depth(channel: Channel, queue: str, expected: int) -> None:
    async with asyncio.timeout(120):
        while await depth(channel, queue) != expected:
            await asyncio.sleep(0.05)


def publisher(channel: Channel, timeout_s: float = 10.0) -> NoticePublisher:
    return NoticePublisher(channel, window=50, timeout_s=timeout_s)


async def test_many_notices_are_confirmed_and_taken_in_order(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        bodies = [str(number).encode() for number in range(300)]
        results = await publisher(publishing).publish_all(
            ("", INTAKE_QUEUE, body) for body in bodies
        )
        assert results == [None] * 300
        _, batches = await take(consuming, INTAKE_QUEUE, 300)
        assert [taken.body for batch in batches for taken in batch] == bodies
        assert max(map(len, batches)) <= 100


async def test_a_notice_that_no_queue_takes_is_a_failure_not_a_confirmation(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, _):
        with pytest.raises(PublishUnconfirmedError) as caught:
            await publisher(publishing).publish(b"x", routing_key="nobody")
        assert caught.value.code == "bus.publish-unconfirmed"


async def test_a_delivery_to_a_system_without_queues_is_kept_and_seen(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, _):
        key = get_system_queue("absent", PriorityLane.NORMAL)
        await publisher(publishing).publish(b"x", exchange=DELIVERY_EXCHANGE, routing_key=key)
        await until_depth(publishing, UNROUTED_QUEUE, 1)


async def test_a_full_queue_refuses_and_keeps_what_it_confirmed(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, _):
        await publishing.queue_declare(
            "short",
            durable=True,
            arguments={
                "x-queue-type": "quorum",
                "x-max-length": 5,
                "x-overflow": "reject-publish",
            },
        )
        confirmed = 0
        refused = 0
        for _ in range(40):
            try:
                await publisher(publishing).publish(b"x", routing_key="short")
                confirmed += 1
            except PublishUnconfirmedError:
                refused += 1
        assert refused > 0
        await until_depth(publishing, "short", confirmed)


async def test_concurrent_publishes_keep_their_own_results(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        sender = publisher(publishing)
        queues = [INTAKE_QUEUE if number % 3 else "missing" for number in range(60)]
        calls = [
            asyncio.create_task(sender.publish(b"%d" % number, routing_key=queue))
            for number, queue in enumerate(queues)
        ]
        await asyncio.sleep(0)
        calls[1].cancel()
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert [isinstance(result, PublishUnconfirmedError) for result in results] == [
            queue == "missing" for queue in queues
        ]
        # The cancelled publish may have been written. The last notice marks the end.
        await sender.publish(b"60", routing_key=INTAKE_QUEUE)
        queue, bodies = await consuming.get_queue(INTAKE_QUEUE), []
        while 60 not in bodies:
            bodies.append(int((await queue.get(timeout=None)).body))
        assert [n for n in bodies if n != 1] == [n for n in range(2, 60) if n % 3] + [60]


async def test_each_lane_of_a_system_has_its_own_queue(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, _):
        await declare_system_queues(publishing, ["h41"])
        for lane in PriorityLane:
            await publisher(publishing).publish(
                lane.value.encode(),
                exchange=DELIVERY_EXCHANGE,
                routing_key=get_system_queue("h41", lane),
            )
            await until_depth(publishing, get_system_queue("h41", lane), 1)


async def test_what_failed_comes_again_and_the_rest_does_not(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        for body in (b"a", b"b", b"c"):
            await publisher(publishing).publish(body, routing_key=INTAKE_QUEUE)
        consumer, batches = await take(consuming, INTAKE_QUEUE, 3)
        batch = [taken for batch in batches for taken in batch]
        await consumer.acknowledge(batch, failed=[batch[1]])
        async with asyncio.timeout(120):
            async for again in consumer.iter_batches(size=10, gather_s=0.05, stop=asyncio.Event()):
                assert [(taken.body, taken.redelivered) for taken in again] == [(b"b", True)]
                await consumer.acknowledge(again)
                break
        await until_depth(publishing, INTAKE_QUEUE, 0)


async def test_a_message_that_came_back_often_is_worked_on_alone(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        await publisher(publishing).publish(b"suspect", routing_key=INTAKE_QUEUE)
        consumer = BatchConsumer(consuming, INTAKE_QUEUE, prefetch=50)
        await consumer.start()
        sizes = []
        async with asyncio.timeout(120):
            async for batch in consumer.iter_batches(size=10, gather_s=0.3, stop=asyncio.Event()):
                suspect = [taken for taken in batch if taken.body == b"suspect"]
                if suspect:
                    sizes.append((suspect[0].tries, len(batch)))
                if sizes and sizes[-1][0] == 4:
                    break
                await consumer.acknowledge(batch, failed=suspect)
                await publisher(publishing).publish(b"neighbour", routing_key=INTAKE_QUEUE)
        assert sizes[0][0] == 0
        assert [size for tries, size in sizes if tries > 2] == [1, 1]


async def test_messages_that_waited_for_the_consumer_share_a_batch(amqp_url: str) -> None:
    sizes = []
    for _ in range(3):  # RabbitMQ does not promise to send them together every time
        async with channels(amqp_url) as (publishing, consuming):
            await publisher(publishing).publish_all([("", INTAKE_QUEUE, b"x")] * 3)
            consumer, batches = await take(consuming, INTAKE_QUEUE, 3)
            await consumer.acknowledge([taken for batch in batches for taken in batch])
            await depth(consuming, INTAKE_QUEUE)
            sizes.append(len(batches[0]))
    assert 3 in sizes


async def test_messages_that_come_one_by_one_do_not_wait_for_more(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        consumer = BatchConsumer(consuming, INTAKE_QUEUE, prefetch=50)
        await consumer.start()
        batches = consumer.iter_batches(size=10, gather_s=1000, stop=asyncio.Event())
        async with asyncio.timeout(120):
            for body in (b"a", b"b", b"c"):
                await publisher(publishing).publish(body, routing_key=INTAKE_QUEUE)
                batch = await anext(batches)
                assert [taken.body for taken in batch] == [body]
                await consumer.acknowledge(batch)


async def test_a_consumer_ends_if_it_is_stopped_as_it_begins_to_wait(amqp_url: str) -> None:
    async with channels(amqp_url) as (_, consuming):
        consumer, stop = BatchConsumer(consuming, INTAKE_QUEUE, prefetch=50), asyncio.Event()
        await consumer.start()
        asyncio.get_running_loop().call_soon(stop.set)  # before any task that the consumer creates
        async with asyncio.timeout(30):
            assert [b async for b in consumer.iter_batches(size=1, gather_s=0, stop=stop)] == []


async def test_a_message_past_its_delivery_limit_is_parked(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        await publisher(publishing).publish(b"poison", routing_key=INTAKE_QUEUE)
        consumer = BatchConsumer(consuming, INTAKE_QUEUE, prefetch=50)
        await consumer.start()
        tries = 0
        stop = asyncio.Event()

        async def refuse() -> None:
            nonlocal tries
            async for batch in consumer.iter_batches(size=10, gather_s=0.0, stop=stop):
                tries += 1
                await consumer.acknowledge(batch, failed=batch)

        task = asyncio.create_task(refuse())
        await until_depth(publishing, PARKED_QUEUE, 1)
        stop.set()
        await task
        assert tries == 21


async def test_a_message_that_ends_its_worker_takes_no_neighbours_along(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, _):
        bodies = [b"killer", *(b"%d" % number for number in range(9))]
        assert not any(
            await publisher(publishing).publish_all(("", INTAKE_QUEUE, body) for body in bodies)
        )
        done: list[bytes] = []
        async with asyncio.timeout(120):
            while await depth(publishing, PARKED_QUEUE) == 0:
                async with open_connection(amqp_url, name="worker") as connection:
                    channel = await open_channel(connection, confirms=False)
                    consumer = BatchConsumer(channel, INTAKE_QUEUE, prefetch=750)
                    await consumer.start()
                    batches = consumer.iter_batches(size=10, gather_s=0.1, stop=asyncio.Event())
                    with suppress(TimeoutError):
                        async with asyncio.timeout(2):  # nothing arrives once the killer is parked
                            async for batch in batches:
                                if b"killer" in [taken.body for taken in batch]:
                                    break  # the worker crashes here, with its messages
                                await consumer.acknowledge(batch)
                                done += [taken.body for taken in batch]
        assert sorted(done) == sorted(bodies[1:])
        assert await depth(publishing, PARKED_QUEUE) == 1


async def test_what_came_back_often_waits_until_its_neighbours_are_done(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        consumer = BatchConsumer(consuming, INTAKE_QUEUE, prefetch=50)
        await consumer.start()
        batches = consumer.iter_batches(size=10, gather_s=0.3, stop=asyncio.Event())
        for body in (b"first", b"suspect"):
            await publisher(publishing).publish(body, routing_key=INTAKE_QUEUE)
        async with asyncio.timeout(60):
            done: list[bytes] = []
            async for batch in batches:
                failed = [taken for taken in batch if taken.body == b"suspect" and taken.tries < 3]
                done += [taken.body for taken in batch if taken not in failed]
                if failed and failed[0].tries == 2:  # these are held when it comes back
                    letters = [("", INTAKE_QUEUE, b"%d" % number) for number in range(5)]
                    assert not any(await publisher(publishing).publish_all(letters))
                await consumer.acknowledge(batch, failed=failed)
                if len(done) == 7:
                    break
        assert done.count(b"suspect") == 1
        assert sorted(done) == sorted([b"first", b"suspect", *(b"%d" % n for n in range(5))])
        await until_depth(publishing, INTAKE_QUEUE, 0)
        await consuming.close()
        assert await depth(publishing, INTAKE_QUEUE) == 0  # every one was acknowledged


async def test_a_consumer_that_the_broker_dropped_is_noticed(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        await publishing.queue_declare(
            "short-lived", durable=True, arguments={"x-queue-type": "quorum"}
        )
        consumer = BatchConsumer(consuming, "short-lived", prefetch=5)
        await consumer.start()
        await publishing.queue_delete("short-lived")
        batches = consumer.iter_batches(size=1, gather_s=0, stop=asyncio.Event())
        async with asyncio.timeout(120):
            with pytest.raises(BusUnavailableError) as caught:
                await anext(batches)
        assert caught.value.code == "bus.unavailable"


async def test_what_may_be_lost_is_told_without_confirms(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        telling = await open_channel(publishing.connection, confirms=False)
        publisher = NoticePublisher(publishing, window=5, timeout_s=20, reply_channel=telling)
        queue = (await consuming.queue_declare(exclusive=True)).queue or ""
        consumer = BatchConsumer(consuming, queue, prefetch=5)
        await consumer.start()
        publisher.publish_unconfirmed([("", "nobody", b"lost"), ("", queue, b"told")])
        taken = await consumer.get_message(timeout_s=60)
        assert taken is not None
        assert taken.body == b"told"
        await telling.close()
        publisher.publish_unconfirmed([("", queue, b"lost, too")])
        await publisher.publish(b"kept", routing_key=queue)
        taken = await consumer.get_message(timeout_s=60)
        assert taken is not None
        assert taken.body == b"kept"


async def test_nobody_at_the_address_is_an_outage_not_a_crash() -> None:
    with pytest.raises(BusUnavailableError):
        async with open_connection(f"amqp://guest:guest@127.0.0.1:{REFUSING}/", name="test"):
            pass


def test_a_notice_survives_its_journey() -> None:
    notice = IntakeNotice(
        package_id=UUID(int=5),
        system_id="h41",
        digest="00" * 32,
        size_bytes=9,
        door="test",
        received_at=datetime(2026, 3, 2, 1, 0, tzinfo=UTC),
    )
    assert parse_notice(encode_notice(notice), queue="q") == notice


def test_relays_and_gateways_of_different_versions_understand_a_verdict() -> None:
    verdict = VerdictNotice(package_id=UUID(int=5), system_id="h41", accepted=True)
    now = datetime(2026, 3, 2, 1, 0, tzinfo=UTC)
    package = Package(
        id=UUID(int=5),
        system_id="h41",
        digest=bytes(32),
        size_bytes=9,
        door="rest",
        received_at=now,
        decided_at=now,
        accepted=False,
        refusal=AxisError("envelope.too-large", limit=1, got=9).refusal,
    )
    told = msgspec.structs.replace(verdict, result=encode_result((package, ())))
    notice = parse_notice(encode_notice(told), queue="q")
    assert isinstance(notice, VerdictNotice)
    assert decode_result(notice) == (package, ())
    # One without a result, and one in a form that this version does not know.
    assert decode_result(verdict) is None
    other = msgspec.structs.replace(verdict, result=msgspec.Raw(b'[{"id":7},[]]'))
    parsed = parse_notice(encode_notice(other), queue="q")
    assert isinstance(parsed, VerdictNotice)
    assert (parsed.accepted, decode_result(parsed)) == (True, None)


@pytest.mark.parametrize("body", [b"", b"{}", b"<xml/>", b'{"type":"intake"}', b"\xff", b"[1]"])
def test_what_is_no_notice_is_named_so(body: bytes) -> None:
    with pytest.raises(NoticeUnreadableError) as caught:
        parse_notice(body, queue="q")
    assert caught.value.code == "bus.notice-unreadable"


@pytest.mark.parametrize("count", [14, 60])
async def test_unwritten_notices_do_not_disturb_later_ones(amqp_url: str, count: int) -> None:
    async with channels(amqp_url) as (publishing, _):
        while not publishing.write_queue.full():
            publishing.write_queue.put_nowait(ChannelFrame(b"", should_close=False))
        hasty = publisher(publishing, timeout_s=0)
        assert all(await hasty.publish_all([("", INTAKE_QUEUE, b"x")] * count))
        after = [("", INTAKE_QUEUE, b"after")] * 60
        assert await publisher(publishing).publish_all(after) == [None] * 60


@pytest.mark.parametrize("count", [14, 60])
@pytest.mark.parametrize("library", ["axis", "aio-pika", "aiormq"])
async def test_each_notice_has_its_own_result(amqp_url: str, count: int, library: str) -> None:
    async with channels(amqp_url) as (ours, _), AsyncExitStack() as stack:
        channel = ours
        if library != "axis":  # aio-pika's own default returns unroutable messages without an error
            connection = await (aiormq if library == "aiormq" else aio_pika).connect(amqp_url)
            stack.push_async_callback(connection.close)
            channel = await connection.channel()
        letters = [("", INTAKE_QUEUE, b"x"), ("", "nobody", b"x")] * (count // 2)
        answers = await publisher(channel).publish_all(letters)
        assert [answer is None for answer in answers] == [True, False] * (count // 2)


@pytest.mark.parametrize("count", [14, 60])
async def test_a_closed_channel_fails_every_notice(amqp_url: str, count: int) -> None:
    async with channels(amqp_url) as (publishing, _):
        await publishing.close()
        answers = await publisher(publishing).publish_all([("", INTAKE_QUEUE, b"x")] * count)
        assert [answer and answer.code for answer in answers] == ["bus.publish-unconfirmed"] * count


async def test_concurrent_windows_share_a_channel_and_keep_their_order(amqp_url: str) -> None:
    async with channels(amqp_url) as (publishing, consuming):
        sizes = random.Random(1).choices([1, 3, 16, 40], k=12)
        sent = [[b"%d %d" % (call, n) for n in range(size)] for call, size in enumerate(sizes)]
        calls = [[("", INTAKE_QUEUE, body) for body in bodies] for bodies in sent]
        results = await asyncio.gather(*map(publisher(publishing).publish_all, calls))
        assert results == [[None] * size for size in sizes]
        queue = await consuming.get_queue(INTAKE_QUEUE)
        got = [await queue.get(timeout=None) for _ in range(sum(sizes))]
        for bodies in sent:
            assert [message.body for message in got if message.body in bodies] == bodies
        assert {(message.content_type, message.delivery_mode) for message in got} == {
            ("application/json", 2)
        }


async def test_programs_for_aiormq_keep_working(amqp_url: str) -> None:
    async with aiormq.Connection(amqp_url) as theirs, open_connection(amqp_url, name="t") as ours:
        channel = await theirs.channel()
        await declare_topology(channel)
        await declare_system_queues(channel, ["h41"])
        await publisher(channel).publish_all([("", INTAKE_QUEUE, b"x")] * 3)
        for connection in (theirs, ours):
            opened = await open_channel(connection, confirms=False)
            message = await opened.basic_get(INTAKE_QUEUE)
            await opened.basic_ack(message.delivery.delivery_tag)
            assert connection.server_properties["product"] == "RabbitMQ"
        consumer, (batch,) = await take(await theirs.channel(), INTAKE_QUEUE, 1)
        await consumer.park(batch[0])
        await until_depth(opened, PARKED_QUEUE, 1)


async def test_a_lost_connection_is_closed_and_opens_no_channel(amqp_url: str) -> None:
    with pytest.raises(BusUnavailableError):  # noqa: PT012
        async with open_connection(amqp_url, name="test") as connection, asyncio.timeout(60):
            await connection.transport.connection.close(ConnectionError())
            assert connection.is_closed
            await open_channel(connection, confirms=False)


@pytest.mark.parametrize("cause", [asyncio.CancelledError, None], ids=["no heartbeats", "end"])
async def test_every_end_of_a_connection_is_an_outage(amqp_url: str, cause) -> None:
    with pytest.raises(BusUnavailableError):  # noqa: PT012
        async with open_connection(amqp_url, name="test") as connection:
            channel = await open_channel(connection, confirms=False)
            waiting = channel.create_future()  # like a call that awaits its response
            await connection.transport.connection.close(cause)  # as the library does
            await waiting
