"""Measure the latency of express documents while the relay processes a large backlog.

The backlog (circulars to every commune and large documents) is in the intake queue before the first
express document is sent. Express documents follow at a fixed interval until the backlog has been
processed. The latency ends when the receiver has got the notice, read the bytes and confirmed. Only
documents that were sent while there was a backlog count.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa
from aio_pika.abc import AbstractIncomingMessage
from msgspec.structs import replace

from adapters.tools.bench.country import (
    SENDER_CODE,
    SENDER_SYSTEM,
    BenchOffices,
    create_bench_offices,
    generate_packages,
    prepare_offices,
)
from adapters.tools.bench.day import get_loop_factory, wait_for_consumers
from adapters.tools.bench.percentiles import compute_percentiles_ms
from adapters.tools.bench.resource_usage import ResourceMonitor
from adapters.tools.bench.servers import BenchServers, open_bench_installation
from adapters.tools.bench.validity import find_result_problems
from adapters.tools.documents import build_document_envelope
from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import DeliveryNotice, IntakeNotice, encode_notice, parse_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import (
    declare_system_queues,
    declare_topology,
    get_intake_queue,
    get_system_queue,
)
from axis.delivery.model.ids import derive_package_id
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent
from axis.envelope.writer import encode_package
from axis.errors import AxisError
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.services.installation.resources import open_sealer
from axis.settings import RelaySettings, Settings
from axis.store.bodies import BodyStore, open_configured_body_store
from axis.store.engine import transaction
from axis.trust.sign import Signer, sign_package
from axis.workers.relay.run import run_relay_worker
from axis.workers.serve.processes import serve_notary
from axis.workers.serve.supervise import ProcessSupervisor

#: Minimum number of express documents for a meaningful 99th percentile.
MIN_EXPRESS_DOCUMENTS: Final = 100
#: Target for the 99th percentile of the latency, in seconds.
TARGET_LATENCY_S: Final = 1.0
#: Give up when the backlog has not shrunk for this long.
STALL_TIMEOUT_S: Final = 120.0
_EXPRESS_PRIORITY: Final = 3  #: Priority of an express document
_POLL_INTERVAL_S: Final = 0.5


@dataclass(frozen=True, slots=True, kw_only=True)
class FairnessBenchOptions:
    """The parameters of the fairness benchmark.

    The benchmark measures the latency of express documents while a backlog is being processed.
    """

    circulars: int  #: number of documents that are addressed to every office
    large: int  #: number of documents of ``large_bytes``
    large_bytes: int = 10_000_000
    every_s: float = 0.05  #: interval between two express documents
    least: int = MIN_EXPRESS_DOCUMENTS
    workers: int = 2
    examiners: int = 1
    offices: int = 3321
    systems: int = 34


@dataclass(slots=True)
class _ExpressStatistics:
    """The send times, latencies and duplicate count of the express documents."""

    sent: dict[UUID, float] = field(default_factory=dict)
    way_s: list[float] = field(default_factory=list)
    again: int = 0  #: duplicate notices


def run_fairness_bench(
    bench: FairnessBenchOptions, where: BenchServers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Run the fairness benchmark and return its results.

    The key ``wrong`` lists the reasons why the results are invalid.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
        TimeoutError: nothing was processed for two minutes.
    """
    country = create_bench_offices(bench.offices, bench.systems)
    relay = RelaySettings(workers=bench.workers, examiners=bench.examiners)
    with open_bench_installation(where, home, relay=relay, systems=country.systems) as (
        settings,
        engine,
    ):
        signer = prepare_offices(engine, settings.path("certs"), country)
        bodies = open_configured_body_store(settings)
        say("generating and signing {count} packages …", count=bench.circulars + bench.large)
        backlog = _store_packages(
            bodies,
            generate_packages(
                country, signer, count=bench.circulars, size_bytes=30_000, to_all=True
            ),
        ) + _store_packages(
            bodies,
            generate_packages(country, signer, count=bench.large, size_bytes=bench.large_bytes),
        )
        return _measure_fairness(bench, settings, where, engine, country, signer, backlog, say)


def _measure_fairness(
    bench: FairnessBenchOptions,
    settings: Settings,
    where: BenchServers,
    engine: sa.Engine,
    country: BenchOffices,
    signer: Signer,
    backlog: Sequence[IntakeNotice],
    say: Callable[..., None],
) -> dict[str, Any]:
    targets = {f"relay-{number}": run_relay_worker for number in range(bench.workers)}
    supervisor = ProcessSupervisor(settings, {**targets, "notary": serve_notary})
    urgent = _ExpressTraffic(bench, settings, engine, country, signer)
    with asyncio.Runner(loop_factory=get_loop_factory()) as runner:
        supervisor.start()
        try:
            runner.run(wait_for_consumers(settings, bench.workers))
            say("sending urgent documents during the background load …")
            pids = {**supervisor.process_ids(), "offices": os.getpid(), **where.pids}
            with ResourceMonitor(pids) as watch:
                began = time.perf_counter()
                express = runner.run(urgent.run_during_backlog(backlog))
                seconds = time.perf_counter() - began
                used = watch.summarise_usage(units=len(backlog) + len(express.sent))
                series = watch.build_series()
        finally:
            supervisor.stop()
    with transaction(engine) as connection:
        refused = connection.scalar(sa.text("select count(*) from package where not accepted"))
        deliveries = int(connection.scalar(sa.text("select count(*) from delivery")) or 0)
    expected = bench.circulars * bench.offices + bench.large + len(express.sent)
    results: dict[str, Any] = {
        "seconds": round(seconds, 2),
        "circulars": bench.circulars,
        "large": bench.large,
        "large_bytes": bench.large_bytes,
        "deliveries": deliveries,
        "deliveries_per_s": round(deliveries / seconds, 1),
        "express": len(express.sent),
        "express_way": compute_percentiles_ms(express.way_s),
        "workers": bench.workers,
        "examiners": bench.examiners,
        **used,
        "refused": int(refused or 0),
        "lost": max(expected - deliveries, 0),
        "duplicated": max(deliveries - expected, 0) + express.again,
        "series": series,
    }
    wrong = find_result_problems(results, demands_load=False)
    if len(express.way_s) < bench.least:
        wrong.append(
            f"only {len(express.way_s)} urgent documents were sent during the background load"
        )
    slow = express.way_s and results["express_way"].get("p99_ms", 0) > TARGET_LATENCY_S * 1000
    results["aim_kept"] = not slow
    return results | {"wrong": wrong}


class _ExpressTraffic:
    """A simulator that sends and receives express documents in a single process."""

    def __init__(
        self,
        bench: FairnessBenchOptions,
        settings: Settings,
        engine: sa.Engine,
        country: BenchOffices,
        signer: Signer,
    ) -> None:
        self._bench = bench
        self._settings = settings
        self._engine = engine
        self._country = country
        self._signer = signer
        self._bodies = open_configured_body_store(settings)
        self._sealer = open_sealer(settings)
        self._system, codes = next(iter(country.offices.items()))
        self._code = codes[0]
        self._inbox: asyncio.Queue[DeliveryNotice] = asyncio.Queue()
        self._express = _ExpressStatistics()
        self._confirmed: set[UUID] = set()

    async def run_during_backlog(self, backlog: Sequence[IntakeNotice]) -> _ExpressStatistics:
        """Publish a backlog, then send express documents until the backlog is cleared.

        Return when all express documents have arrived.

        Raises:
            TimeoutError: nothing was processed for two minutes.
        """
        url = self._settings.amqp.url
        async with (
            open_connection(url, name="axis bench, sends") as sending,
            open_connection(url, name="axis bench, takes") as taking,
        ):
            channel = await open_channel(sending, confirms=True)
            await declare_topology(channel)
            await declare_system_queues(channel, self._country.systems)
            publisher = NoticePublisher(channel, window=400, timeout_s=60)
            took = await open_channel(taking, confirms=False)
            queue = get_system_queue(self._system, PriorityLane.EXPRESS)
            await (await took.get_queue(queue)).consume(self._receive, no_ack=True)
            await _publish_notices(publisher, backlog, PriorityLane.NORMAL)
            receiving = asyncio.create_task(self._process_notices())
            try:
                await self._send(publisher, len(backlog))
                async with asyncio.timeout(STALL_TIMEOUT_S):
                    while self._express.sent.keys() - self._confirmed:
                        await asyncio.sleep(0.05)
                        if receiving.done():
                            receiving.result()
            finally:
                receiving.cancel()
                await asyncio.gather(receiving, return_exceptions=True)
        return self._express

    async def _send(self, publisher: NoticePublisher, backlog: int) -> None:
        until = time.monotonic() + STALL_TIMEOUT_S
        number, done, looked = 0, 0, time.monotonic()
        turn = asyncio.get_running_loop().time()
        while done < backlog:
            notice = await asyncio.to_thread(self._store_express_package, number)
            self._express.sent[notice.package_id] = time.perf_counter()
            await _publish_notices(publisher, [notice], PriorityLane.EXPRESS)
            number += 1
            if time.monotonic() - looked > _POLL_INTERVAL_S:
                before, done = done, await asyncio.to_thread(self._count_validated)
                looked = time.monotonic()
                until = looked + STALL_TIMEOUT_S if done > before else until
                if looked > until:
                    raise TimeoutError(
                        f"{backlog - done} packages of the background load were not validated "
                        "in time"
                    )
            turn += self._bench.every_s
            await asyncio.sleep(max(0.0, turn - asyncio.get_running_loop().time()))

    def _store_express_package(self, number: int) -> IntakeNotice:
        plain = build_document_envelope(10_000_000 + number, SENDER_CODE, [self._code])
        envelope = replace(plain, other_info=replace(plain.other_info, priority=_EXPRESS_PRIORITY))
        package = sign_package(encode_package(envelope, {"1": os.urandom(15_000)}), self._signer)
        return _store_packages(self._bodies, [package])[0]

    def _count_validated(self) -> int:
        """Return how many backlog packages have been accepted or refused."""
        with transaction(self._engine) as connection:
            query = sa.text("select count(*) from package where coalesce(priority, 0) <> :urgent")
            return int(connection.scalar(query, {"urgent": _EXPRESS_PRIORITY}) or 0)

    async def _receive(self, message: AbstractIncomingMessage) -> None:
        notice = parse_notice(message.body, queue=self._system)
        if isinstance(notice, DeliveryNotice):
            self._inbox.put_nowait(notice)

    async def _process_notices(self) -> None:
        """Fetch and confirm the deliveries whose notices have arrived."""
        while True:
            notices = [await self._inbox.get()]
            while not self._inbox.empty():
                notices.append(self._inbox.get_nowait())
            fresh = [notice for notice in notices if notice.package_id not in self._confirmed]
            self._express.again += len(notices) - len(fresh)
            if fresh:
                await asyncio.to_thread(self._confirm, fresh)
            now = time.perf_counter()
            for notice in fresh:
                self._confirmed.add(notice.package_id)
                self._express.way_s.append(now - self._express.sent[notice.package_id])

    def _confirm(self, notices: Sequence[DeliveryNotice]) -> None:
        for notice in notices:
            self._bodies.check(bytes.fromhex(notice.digest))
        for step in (DeliveryEvent.FETCH, DeliveryEvent.CONFIRM):
            orders = [
                DeliveryStepRequest(
                    delivery_id=notice.delivery_id, system_id=self._system, step=step
                )
                for notice in notices
            ]
            for answer in apply_step_requests(
                self._engine, self._sealer, orders, now=datetime.now(UTC)
            ):
                if isinstance(answer, AxisError):
                    raise answer


def _store_packages(bodies: BodyStore, written: Iterable[bytes]) -> list[IntakeNotice]:
    """Store the sender's packages and return their intake notices."""
    notices = []
    for package in written:
        stored = bodies.put(package)
        notices.append(
            IntakeNotice(
                package_id=derive_package_id(SENDER_SYSTEM, stored.digest),
                system_id=SENDER_SYSTEM,
                digest=stored.digest.hex(),
                size_bytes=stored.size_bytes,
                door="bench",
                received_at=datetime.now(UTC),
            )
        )
    return notices


async def _publish_notices(
    publisher: NoticePublisher, notices: Sequence[IntakeNotice], lane: PriorityLane
) -> None:
    messages = [("", get_intake_queue(lane), encode_notice(notice)) for notice in notices]
    for failure in await publisher.publish_all(messages):
        if failure is not None:
            raise failure
