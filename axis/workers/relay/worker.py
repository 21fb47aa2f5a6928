"""Consume the intake queues from RabbitMQ, and reconnect after an outage."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa
from aio_pika.abc import AbstractConnection

from axis._moved import keep_former_names
from axis.broker.connection import open_channel, open_connection
from axis.broker.consumer import BatchConsumer
from axis.broker.errors import BusUnavailableError
from axis.broker.outage import run_with_reconnect
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_system_queues, declare_topology, get_intake_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.packages.reference_data import ReferenceDataCache
from axis.settings import Settings
from axis.store.bodies import BodyStore
from axis.workers.relay.batches import BatchOutcome
from axis.workers.relay.contents import PackageContents
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.pipeline import RelayPipeline

log = logging.getLogger(__name__)


@keep_former_names(examiners="inspectors", told="report_outcome")
@dataclass(frozen=True, slots=True, kw_only=True)
class RelayWorker:
    """A worker that consumes the intake queues and relays packages.

    It owns the resources that outlive its connection to RabbitMQ.
    """

    settings: Settings
    engine: sa.Engine
    bodies: BodyStore
    reference: ReferenceDataCache
    inspectors: PackageInspectors
    sealer: EntrySealer
    clock: Callable[[], datetime]
    report_outcome: Callable[[BatchOutcome], None]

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
                reply_channel=await open_channel(publishing, confirms=False),
            )
            reference = await asyncio.to_thread(self.reference.get_current)
            await asyncio.to_thread(self.inspectors.warm, reference.types)
            declared: set[str] = set()

            async def declare_queues(systems: frozenset[str]) -> None:
                if missing := systems - declared:
                    await declare_system_queues(channel, sorted(missing))
                    declared.update(missing)

            await declare_queues(self.reference.get_queued_systems())
            # Each lane has its own task, so that urgent packages do not wait until a circular to
            # every commune has been recorded. If one fails, both end and the session starts again.
            finished = asyncio.Event()
            stop_forwarder = asyncio.create_task(_forward_event(stop, finished))
            lanes = [
                asyncio.create_task(
                    self._run_lane(lane, consuming, publisher, declare_queues, finished)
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
        declare_queues: Callable[[frozenset[str]], Awaitable[None]],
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
                bodies=self.bodies, inspectors=self.inspectors, urgent=is_urgent
            ),
            reference=self.reference,
            inspectors=self.inspectors,
            guard=AttachmentGuard(checker),
            sealer=self.sealer,
            consumer=consumer,
            publisher=publisher,
            declare_queues=declare_queues,
            clock=self.clock,
            urgent=is_urgent,
            thread=thread,
        )
        await consumer.start()
        with closing(checker), thread:
            await pipeline.run(relay, stop, self.report_outcome)


async def _forward_event(event: asyncio.Event, to: asyncio.Event) -> None:
    await event.wait()
    to.set()
