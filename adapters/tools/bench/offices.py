"""Simulate all sending and receiving offices of a benchmark in one process.

For each delivery, this process does the work of an axis API. It reads the body and checks its
digest, records the fetch and the confirmation, and submits the status replies.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from aio_pika.abc import AbstractIncomingMessage

from adapters.tools.bench.packages import DocumentFlow, StoredBenchPackage
from adapters.tools.bench.percentiles import compute_percentiles_ms
from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import DeliveryNotice, IntakeNotice, encode_notice, parse_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import INTAKE_QUEUE, declare_system_queues, get_system_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent
from axis.errors import AxisError
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.services.installation.resources import open_sealer
from axis.settings import Settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine

#: Give up when no delivery has arrived for this long.
STALL_TIMEOUT_S: Final = 120.0
_PUBLISH_WINDOW: Final = 400
_BATCH_SIZE: Final = 250
_PREFETCH_COUNT: Final = 1000


@dataclass(slots=True)
class OfficeTrafficTotals:
    """The delivery counts and latencies measured by the simulated offices."""

    taken: int = 0  #: deliveries that were fetched and confirmed
    again: int = 0  #: duplicate notices
    answers: int = 0  #: submitted statuses
    seconds: float = 0.0  #: from the first submission to the last confirmation
    document_s: list[float] = field(
        default_factory=list
    )  #: from submission to confirmation, for each delivery
    status_s: list[float] = field(default_factory=list)

    def compute_percentiles(self) -> dict[str, dict[str, float]]:
        """Return the median and 99th percentile confirmation latency in milliseconds."""
        return {
            "document": compute_percentiles_ms(self.document_s),
            "status": compute_percentiles_ms(self.status_s),
        }


class BenchOfficeSimulator:
    """A simulator that plays all sending and receiving offices in a benchmark."""

    def __init__(
        self,
        settings: Settings,
        systems: Iterable[str],
        *,
        backlog: int,
        spread_s: float | None = None,
    ) -> None:
        """Open the database and the body store.

        Args:
            settings: settings of the installation.
            systems: ids of the systems whose queues are consumed.
            backlog: maximum number of documents in flight.
            spread_s: seconds over which to spread the documents; None: as fast as possible.
        """
        self._spread_s = spread_s
        self._settings = settings
        self._systems = list(systems)
        self._engine: sa.Engine = open_engine(settings.database_url)
        self._bodies = DiskBodyStore(settings.path(settings.bodies.path))
        self._sealer = open_sealer(settings)
        self._backlog = asyncio.Semaphore(backlog)
        self._burst = max(1, min(_PUBLISH_WINDOW, backlog // 4))
        self._inbox: deque[tuple[str, AbstractIncomingMessage]] = deque()
        self._arrived = asyncio.Event()
        self._sent: dict[UUID, float] = {}
        self._left: dict[UUID, int] = {}  #: deliveries of a document that are not confirmed yet
        self._answers: dict[
            tuple[UUID, str], list[StoredBenchPackage]
        ] = {}  #: by document and address
        self._follow_ups: dict[
            UUID, list[StoredBenchPackage]
        ] = {}  #: replies to send once a status is confirmed
        self._seen: set[UUID] = set()
        self.totals = OfficeTrafficTotals()

    async def simulate_day(self, flows: Sequence[DocumentFlow]) -> OfficeTrafficTotals:
        """Simulate a day of office traffic until every delivery is confirmed.

        Raises:
            TimeoutError: nothing arrived for two minutes.
        """
        expected = sum(
            flow.addresses + sum(len(answers) for answers in flow.answers.values())
            for flow in flows
        )
        self._loop = asyncio.get_running_loop()
        url = self._settings.amqp.url
        async with (
            open_connection(url, name="axis bench, takes") as taking,
            open_connection(url, name="axis bench, sends") as sending,
        ):
            channel = await open_channel(sending, confirms=True)
            await declare_system_queues(channel, self._systems)
            publisher = NoticePublisher(channel, window=_PUBLISH_WINDOW, timeout_s=60)
            took = await open_channel(taking, confirms=False)
            await took.set_qos(prefetch_count=_PREFETCH_COUNT)
            for system in self._systems:
                for lane in PriorityLane:
                    queue = await took.get_queue(get_system_queue(system, lane), ensure=False)
                    await queue.consume(partial(self._receive, system))
            began = time.perf_counter()
            feeding = asyncio.create_task(self._send(flows, publisher))
            try:
                while self.totals.taken < expected:
                    batch = await self._next_batch()
                    answers = await asyncio.to_thread(self._process_batch, batch)
                    await batch[-1][1].ack(multiple=True)
                    await self._publish(publisher, answers)
                    if feeding.done():
                        feeding.result()
                self.totals.seconds = time.perf_counter() - began
            finally:
                feeding.cancel()
                await asyncio.gather(feeding, return_exceptions=True)
                self._engine.dispose()
        return self.totals

    async def _send(self, flows: Sequence[DocumentFlow], publisher: NoticePublisher) -> None:
        began = self._loop.time()
        burst = self._burst if self._spread_s is None else 1
        for start in range(0, len(flows), burst):
            if self._spread_s is not None:
                due = began + self._spread_s * start / len(flows)
                await asyncio.sleep(max(0.0, due - self._loop.time()))
            batch = flows[start : start + burst]
            for flow in batch:
                await self._backlog.acquire()
                document = flow.document
                self._left[document.package_id] = flow.addresses
                for code, answers in flow.answers.items():
                    self._answers[document.package_id, code] = answers
            await self._publish(publisher, [flow.document for flow in batch])

    async def _publish(
        self, publisher: NoticePublisher, packages: Sequence[StoredBenchPackage]
    ) -> None:
        now, mark = datetime.now(UTC), time.perf_counter()
        messages = []
        for package in packages:
            self._sent[package.package_id] = mark
            notice = IntakeNotice(
                package_id=package.package_id,
                system_id=package.system_id,
                digest=package.digest,
                size_bytes=package.size_bytes,
                door="bench",
                received_at=now,
            )
            messages.append(("", INTAKE_QUEUE, encode_notice(notice)))
        for failure in await publisher.publish_all(messages):
            if failure is not None:
                raise failure

    async def _receive(self, system: str, message: AbstractIncomingMessage) -> None:
        self._inbox.append((system, message))
        self._arrived.set()

    async def _next_batch(self) -> list[tuple[str, AbstractIncomingMessage]]:
        if not self._inbox:
            self._arrived.clear()
            async with asyncio.timeout(STALL_TIMEOUT_S):
                await self._arrived.wait()
        return [self._inbox.popleft() for _ in range(min(len(self._inbox), _BATCH_SIZE))]

    def _process_batch(
        self, batch: Sequence[tuple[str, AbstractIncomingMessage]]
    ) -> list[StoredBenchPackage]:
        """Fetch, check and confirm a batch of deliveries, and return the replies to submit.

        This method runs in a thread.
        """
        notices: list[tuple[str, DeliveryNotice]] = []
        for system, message in batch:
            notice = parse_notice(message.body, queue=system)
            assert isinstance(notice, DeliveryNotice)  # noqa: S101  nothing else is in these queues
            if notice.delivery_id in self._seen:
                self.totals.again += 1
            else:
                self._seen.add(notice.delivery_id)
                notices.append((system, notice))
        self._apply_step(notices, DeliveryEvent.FETCH)
        for digest in {notice.digest for _, notice in notices}:
            self._bodies.check(bytes.fromhex(digest))
        self._apply_step(notices, DeliveryEvent.CONFIRM)
        return [made for _, notice in notices for made in self._record_confirmation(notice)]

    def _apply_step(
        self, notices: Sequence[tuple[str, DeliveryNotice]], step: DeliveryEvent
    ) -> None:
        requests = [
            DeliveryStepRequest(delivery_id=notice.delivery_id, system_id=system, step=step)
            for system, notice in notices
        ]
        for result in apply_step_requests(
            self._engine, self._sealer, requests, now=datetime.now(UTC)
        ):
            if isinstance(result, AxisError):
                raise result

    def _record_confirmation(self, notice: DeliveryNotice) -> list[StoredBenchPackage]:
        """Record a confirmed delivery and return the office's next status reply, if any."""
        package_id = notice.package_id
        took = time.perf_counter() - self._sent[package_id]
        self.totals.taken += 1
        if package_id in self._left:
            self.totals.document_s.append(took)
            self._left[package_id] -= 1
            if not self._left[package_id]:
                del self._left[package_id]
                self._loop.call_soon_threadsafe(self._backlog.release)
            answers = self._answers.pop((package_id, notice.address), [])
        else:
            self.totals.status_s.append(took)
            answers = self._follow_ups.pop(package_id, [])
        if not answers:
            return []
        now, *later = answers
        if later:
            self._follow_ups[now.package_id] = later
        self.totals.answers += 1
        return [now]
