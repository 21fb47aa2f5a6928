"""Fill the intake queue, run relay workers until it is empty, and count the results."""

from __future__ import annotations

import multiprocessing
import time
from collections.abc import Iterable
from dataclasses import dataclass, field, fields
from datetime import UTC, datetime
from multiprocessing.queues import Queue
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from adapters.tools.bench.country import SENDER_SYSTEM
from adapters.tools.bench.resource_usage import ResourceMonitor
from adapters.tools.bench.servers import BenchServers
from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import IntakeNotice, encode_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.queues import read_queue_counts
from axis.broker.topology import (
    INTAKE_QUEUE,
    declare_system_queues,
    declare_topology,
    get_system_queue,
)
from axis.delivery.model.ids import derive_package_id
from axis.delivery.transport.lanes import PriorityLane
from axis.settings import Settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import transaction
from axis.workers.process import run_until_signal
from axis.workers.relay.batches import BatchOutcome
from axis.workers.relay.run import create_relay_worker

#: Give up when no worker has reported for this long.
STALL_TIMEOUT_S: Final = 120.0
_PUBLISH_WINDOW: Final = 400


@dataclass(frozen=True, slots=True, kw_only=True)
class IntakeFillResult:
    """A summary of the packages that were published to the intake queue."""

    packages: int
    package_bytes: int  #: size of the last package


@dataclass(frozen=True, slots=True, kw_only=True)
class RelayRunStatistics:
    """The statistics that the relay workers collected during one benchmark run.

    They cover the time from the first notice to the last acknowledgement.
    """

    seconds: float
    done: int
    stage_s: dict[str, float]  #: processor seconds of the workers, by stage
    batch_s: list[float]  #: duration of each batch
    progress: list[tuple[float, int]]  #: seconds since the start, packages of the batch
    used: dict[
        str, Any
    ]  #: resources, see :meth:`adapters.tools.bench.resource_usage.ResourceMonitor.summarise_usage`
    series: list[dict[str, Any]] = field(default_factory=list)


class _BatchReport(NamedTuple):
    """A worker's timing report for one batch."""

    worker: int
    began: float
    ended: float
    judged: int
    cpu_s: float  #: of the whole process since it was ready
    stage_s: dict[str, float]


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordCounts:
    """The database row counts and the number of queued delivery notices."""

    accepted: int
    refused: int
    deliveries: int
    notices: int
    ledger_entries: int

    def subtract(self, before: RecordCounts) -> RecordCounts:
        """Return the difference from an earlier count."""
        return RecordCounts(
            **{
                counter.name: getattr(self, counter.name) - getattr(before, counter.name)
                for counter in fields(self)
            }
        )


async def fill_intake_queue(
    settings: Settings, packages: Iterable[bytes], systems: list[str]
) -> IntakeFillResult:
    """Store the packages and publish their intake notices.

    Raises:
        PublishUnconfirmedError: RabbitMQ did not confirm a notice.
    """
    bodies = DiskBodyStore(settings.path(settings.bodies.path))
    async with open_connection(settings.amqp.url, name="axis bench, fills") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        await declare_system_queues(channel, systems)
        publisher = NoticePublisher(channel, window=_PUBLISH_WINDOW, timeout_s=60)
        count, size = 0, 0
        pending: list[tuple[str, str, bytes]] = []
        for package in packages:
            stored = bodies.put(package)
            count, size = count + 1, len(package)
            notice = IntakeNotice(
                package_id=derive_package_id(SENDER_SYSTEM, stored.digest),
                system_id=SENDER_SYSTEM,
                digest=stored.digest.hex(),
                size_bytes=size,
                door="bench",
                received_at=datetime.now(UTC),
            )
            pending.append(("", INTAKE_QUEUE, encode_notice(notice)))
            if len(pending) == _PUBLISH_WINDOW:
                await _publish_notices(publisher, pending)
                pending.clear()
        await _publish_notices(publisher, pending)
        return IntakeFillResult(packages=count, package_bytes=size)


def run_relay_workers(settings: Settings, packages: int, where: BenchServers) -> RelayRunStatistics:
    """Run the relay worker processes until all packages are accepted or refused.

    Raises:
        queue.Empty: no worker reported for two minutes.
    """
    context = multiprocessing.get_context("spawn")
    results: Queue[_BatchReport] = context.Queue()
    processes = [
        context.Process(target=_run_worker, args=(settings, results, number))
        for number in range(settings.relay.workers)
    ]
    for process in processes:
        process.start()
    reports: list[_BatchReport] = []
    done = 0
    pids = {
        f"relay-{number}": process.pid for number, process in enumerate(processes) if process.pid
    }
    try:
        with ResourceMonitor({**pids, **where.pids}) as watch:
            while done < packages:
                report = results.get(timeout=STALL_TIMEOUT_S)
                reports.append(report)
                done += report.judged
            began, ended = (
                min(report.began for report in reports),
                max(report.ended for report in reports),
            )
            used = watch.summarise_usage(units=packages, since=began, until=ended)
            series = watch.build_series()
    finally:
        for process in processes:
            process.terminate()
        for process in processes:
            process.join()
    stage_s: dict[str, float] = {}
    for report in reports:
        for name, seconds in report.stage_s.items():
            stage_s[name] = stage_s.get(name, 0.0) + seconds
    last = {report.worker: report.cpu_s for report in reports}  # the last report of each worker
    stage_s["carry"] = max(0.0, sum(last.values()) - sum(stage_s.values()))
    return RelayRunStatistics(
        seconds=ended - began,
        done=done,
        stage_s=stage_s,
        batch_s=[report.ended - report.began for report in reports],
        progress=sorted((report.ended - began, report.judged) for report in reports),
        used=used,
        series=series,
    )


async def count_records(settings: Settings, engine: sa.Engine, systems: list[str]) -> RecordCounts:
    """Count the rows in the database and the notices in the receivers' queues."""
    with transaction(engine) as connection:

        def rows(query: str) -> int:
            return int(connection.scalar(sa.text(f"select count(*) from {query}")) or 0)  # noqa: S608

        accepted = rows("package where accepted")
        refused = rows("package where not accepted")
        deliveries = rows("delivery")
        entries = rows("ledger_inbox") + rows("ledger_entry")
    notices = 0
    async with open_connection(settings.amqp.url, name="axis bench, counts") as opened:
        channel = await open_channel(opened, confirms=False)
        for system in systems:
            for lane in PriorityLane:
                counts = await read_queue_counts(channel, get_system_queue(system, lane))
                notices += counts.messages
    return RecordCounts(
        accepted=accepted,
        refused=refused,
        deliveries=deliveries,
        notices=notices,
        ledger_entries=entries,
    )


async def _publish_notices(
    publisher: NoticePublisher, notices: list[tuple[str, str, bytes]]
) -> None:
    for failure in await publisher.publish_all(notices):
        if failure is not None:
            raise failure


def _run_worker(settings: Settings, results: Queue[_BatchReport], number: int) -> None:
    def told(outcome: BatchOutcome) -> None:
        results.put(
            _BatchReport(
                worker=number,
                began=outcome.began,
                ended=outcome.ended,
                judged=outcome.accepted + outcome.refused,
                cpu_s=time.process_time() - idle_cpu_s,
                stage_s=outcome.stages.cpu_s,
            )
        )

    worker = create_relay_worker(settings, report_outcome=told)
    idle_cpu_s = time.process_time()

    with worker.inspectors:
        run_until_signal(worker.run)
