"""Consume the intake queues from RabbitMQ, and reconnect after an outage."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa
from aio_pika.abc import AbstractConnection

from axis.broker.connection import open_channel, open_connection
from axis.broker.consumer import MAX_BATCHED_REDELIVERIES, BatchConsumer
from axis.broker.errors import BusUnavailableError
from axis.broker.notices import read_package_size
from axis.broker.outage import RECONNECT_INITIAL_S, run_with_reconnect, sleep_unless_stopped
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_system_queues, declare_topology, get_intake_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.packages.reference_data import ReferenceDataCache
from axis.settings import Settings
from axis.store.bodies import BodyStore
from axis.store.errors import DatabaseUnavailableError
from axis.workers.relay.batch_queue import BatchQueue, run_producer_and_consumer
from axis.workers.relay.batches import BatchOutcome
from axis.workers.relay.contents import PackageContents
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.pipeline import MAX_GROUP_PACKAGES, RelayPipeline

log = logging.getLogger(__name__)

FLUSH_INTERVAL_S = 2.0
#: A batch with more content than this is validated while the previous batch is recorded.
MAX_ONE_STEP_BYTES = 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class RelayWorker:
    """A worker that consumes the intake queues and relays packages.

    It owns the resources that outlive its connection to RabbitMQ.
    """

    settings: Settings
    engine: sa.Engine
    bodies: BodyStore
    reference: ReferenceDataCache
    examiners: PackageInspectors
    sealer: EntrySealer
    clock: Callable[[], datetime]
    told: Callable[[BatchOutcome], None]

    async def run(self, stop: asyncio.Event) -> None:
        """Process the intake queues until ``stop`` is set, waiting during outages.

        Raises:
            AxisError: with fault AXIS or INPUT, for errors that waiting does not resolve.
        """
        await run_with_reconnect(self._run_session, stop)

    async def _run_session(self, stop: asyncio.Event) -> None:
        amqp = self.settings.amqp
        async with (
            open_connection(amqp.url, name="axis relay: consumer") as consuming,
            open_connection(amqp.url, name="axis relay: publisher") as publishing,
        ):
            channel = await open_channel(publishing, confirms=True)
            await declare_topology(channel)
            publisher = NoticePublisher(
                channel,
                window=amqp.publish_window,
                timeout_s=amqp.publish_timeout_s,
                telling=await open_channel(publishing, confirms=False),
            )
            reference = await asyncio.to_thread(self.reference.get_current)
            await asyncio.to_thread(self.examiners.warm, reference.types)
            declared: set[str] = set()

            async def have_queues(systems: frozenset[str]) -> None:
                if missing := systems - declared:
                    await declare_system_queues(channel, sorted(missing))
                    declared.update(missing)

            await have_queues(self.reference.get_queued_systems())
            # Each lane has its own task, so that urgent packages do not wait until a circular to
            # every commune has been recorded. If one fails, both end and the session starts again.
            finished = asyncio.Event()
            stop_forwarder = asyncio.create_task(_forward_event(stop, finished))
            lanes = [
                asyncio.create_task(
                    self._run_lane(lane, consuming, publisher, have_queues, finished)
                )
                for lane in PriorityLane
            ]
            try:
                await asyncio.wait(lanes, return_when=asyncio.FIRST_COMPLETED)
            finally:
                finished.set()
                stop_forwarder.cancel()
                results = await asyncio.gather(*lanes, return_exceptions=True)
            for result in results:
                if isinstance(result, BaseException):
                    raise result
            if channel.is_closed:
                raise BusUnavailableError(reason="the publishing channel was closed")

    async def _run_lane(
        self,
        lane: PriorityLane,
        consuming: AbstractConnection,
        publisher: NoticePublisher,
        have_queues: Callable[[frozenset[str]], Awaitable[None]],
        stop: asyncio.Event,
    ) -> None:
        """Process the intake queue for one priority lane, batch by batch."""
        relay = self.settings.relay
        consumer = BatchConsumer(
            await open_channel(consuming, confirms=False),
            get_intake_queue(lane),
            prefetch=relay.prefetch,
        )
        checker = SignatureChecker(
            engine=self.engine,
            settings=self.settings,
            bodies=self.bodies,
            trust=self.reference.trust,
            clock=self.clock,
        )
        is_urgent = lane is PriorityLane.EXPRESS
        thread = ThreadPoolExecutor(1, thread_name_prefix=f"lane-{lane.value}")
        pipeline = RelayPipeline(
            engine=self.engine,
            contents=PackageContents(
                bodies=self.bodies, inspectors=self.examiners, urgent=is_urgent
            ),
            reference=self.reference,
            examiners=self.examiners,
            guard=AttachmentGuard(checker),
            sealer=self.sealer,
            consumer=consumer,
            publisher=publisher,
            have_queues=have_queues,
            clock=self.clock,
            urgent=is_urgent,
            thread=thread,
        )
        await consumer.start()
        with closing(checker), thread:
            async with _flush_periodically(pipeline):
                queue = BatchQueue(relay.batch)
                await run_producer_and_consumer(
                    self._validate_batches(pipeline, consumer, queue, stop),
                    self._finish_batches(pipeline, queue, stop),
                )

    async def _validate_batches(
        self,
        pipeline: RelayPipeline,
        consumer: BatchConsumer,
        queue: BatchQueue,
        stop: asyncio.Event,
    ) -> None:
        relay = self.settings.relay
        try:
            async for batch in consumer.iter_batches(
                size=relay.batch, gather_s=relay.gather_ms / 1000, stop=stop
            ):
                is_suspect = batch[0].tries > MAX_BATCHED_REDELIVERIES
                # A small batch is examined and recorded in one step, while the next one fills.
                is_small = len(batch) < min(MAX_GROUP_PACKAGES, relay.batch) and (
                    len(batch) == 1
                    or sum(read_package_size(each.body) for each in batch) <= MAX_ONE_STEP_BYTES
                )
                if is_small or is_suspect:  # a suspect batch may crash the worker; drain first
                    await queue.wait_until_idle()
                if is_suspect:
                    await consumer.flush()
                await queue.put(await pipeline.validate_batch(batch, record=is_small))
                if is_suspect:
                    await (
                        queue.wait_until_idle()
                    )  # take the next message only after this one is done
        finally:
            await queue.end()

    async def _finish_batches(
        self, pipeline: RelayPipeline, queue: BatchQueue, stop: asyncio.Event
    ) -> None:
        while (validated := await queue.take()) is not None:
            deferred = 0
            for part in validated.split():
                outcome = await pipeline.finish(part)
                self.told(outcome)
                deferred += len(outcome.again)
            if deferred == len(validated.batch):
                # Something that every package needs is unavailable, such as the body store.
                await sleep_unless_stopped(stop, RECONNECT_INITIAL_S)


@asynccontextmanager
async def _flush_periodically(pipeline: RelayPipeline) -> AsyncIterator[None]:
    """Flush a pipeline periodically while the ``async with`` block runs.

    This is needed when no further batch arrives to trigger a flush.
    """

    async def flush() -> None:
        while True:
            await asyncio.sleep(FLUSH_INTERVAL_S)
            with suppress(DatabaseUnavailableError):
                await pipeline.flush()

    flushing = asyncio.create_task(flush())
    try:
        yield
    finally:
        flushing.cancel()
        with suppress(asyncio.CancelledError, DatabaseUnavailableError):
            await flushing
        await pipeline.consumer.flush()
        with suppress(DatabaseUnavailableError):
            await pipeline.flush()


async def _forward_event(event: asyncio.Event, to: asyncio.Event) -> None:
    await event.wait()
    to.set()
