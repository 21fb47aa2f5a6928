"""Measure one day of national traffic, from submission to the last signed checkpoint.

Timing starts with the first submitted package and stops when a checkpoint covers the last ledger
entry. From then on, a receipt exists for everything. Packages are written, signed and stored before
timing starts. The measured work is to validate, record, route, notify, fetch, confirm, reply with
statuses 01 and 03, and record every step in the ledger.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa

from adapters.tools.bench.country import create_bench_offices, prepare_signing_systems
from adapters.tools.bench.offices import BenchOfficeSimulator
from adapters.tools.bench.packages import DocumentFlow, write_packages
from adapters.tools.bench.resource_usage import ResourceMonitor
from adapters.tools.bench.servers import BenchServers, open_bench_installation
from adapters.tools.bench.traffic_mix import plan_traffic
from adapters.tools.bench.validity import find_result_problems
from axis.broker.connection import open_channel, open_connection
from axis.broker.queues import read_queue_counts
from axis.broker.topology import INTAKE_QUEUE
from axis.settings import RelaySettings, Settings
from axis.store.engine import transaction
from axis.workers.serve.processes import serve_notary
from axis.workers.serve.supervise import ProcessSupervisor

#: Time limit for the workers to start consuming.
START_TIMEOUT_S: Final = 60.0
#: Time limit for the notary to process the remaining entries after the last confirmation.
CHECKPOINT_TIMEOUT_S: Final = 600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class DayBenchOptions:
    """The parameters of the benchmark that simulates one day of traffic."""

    scale: float  #: 1 is 90,323 packages
    workers: int
    examiners: int = 0  #: inspection processes per worker; 0: inspect in the worker
    second_opinion: bool = True
    backlog: int = 1000  #: maximum number of documents in flight
    seed: int = 1
    offices: int = 3321  #: communes
    systems: int = 34  #: one for each province, serving its communes
    minutes: float | None = (
        None  #: spread the documents over this time; None: send as fast as possible
    )


def run_day_bench(
    bench: DayBenchOptions, where: BenchServers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Run the one-day traffic benchmark and return its results.

    The key ``wrong`` lists the reasons why the results are invalid.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
        TimeoutError: nothing arrived for two minutes, or the ledger was not completed in time.
    """
    country = create_bench_offices(bench.offices, bench.systems)
    relay = RelaySettings(workers=bench.workers, examiners=bench.examiners)
    with open_bench_installation(
        where, home, relay=relay, second_opinion=bench.second_opinion, systems=country.systems
    ) as (settings, engine):
        signers = prepare_signing_systems(engine, settings.path("certs"), country)
        plans = plan_traffic(bench.scale, country.codes, seed=bench.seed)
        system_of = {code: system for system, codes in country.offices.items() for code in codes}
        bodies = settings.path(settings.bodies.path)
        flows: list[DocumentFlow] = []
        for flow in write_packages(plans, system_of, signers, bodies):
            flows.append(flow)
            if len(flows) % 1000 == 0:
                say(
                    "generated and signed {done} of {all} documents …",
                    done=len(flows),
                    all=len(plans),
                )
        return _measure_day(bench, settings, where, engine, country.systems, flows, say)


def _measure_day(
    bench: DayBenchOptions,
    settings: Settings,
    where: BenchServers,
    engine: sa.Engine,
    systems: list[str],
    flows: list[DocumentFlow],
    say: Callable[..., None],
) -> dict[str, Any]:
    made = [flow.document for flow in flows]
    made += [answer for flow in flows for answers in flow.answers.values() for answer in answers]
    addresses = sum(flow.addresses for flow in flows)
    statuses = len(made) - len(flows)
    deliveries = addresses + statuses
    targets = {f"relay-{number}": _run_relay_worker for number in range(bench.workers)}
    supervisor = ProcessSupervisor(settings, {**targets, "notary": serve_notary})
    supervisor.start()
    try:
        asyncio.run(wait_for_consumers(settings, bench.workers))
        say(
            "sending {packages} packages with {deliveries} deliveries …",
            packages=len(made),
            deliveries=deliveries,
        )
        pids = {**supervisor.process_ids(), "offices": os.getpid(), **where.pids}
        spread_s = None if bench.minutes is None else bench.minutes * 60
        offices = BenchOfficeSimulator(settings, systems, backlog=bench.backlog, spread_s=spread_s)
        with ResourceMonitor(pids) as watch:
            began = time.perf_counter()
            with asyncio.Runner(loop_factory=get_loop_factory()) as runner:
                totals = runner.run(offices.simulate_day(flows))
            say("all deliveries are confirmed; waiting for the ledger checkpoint …")
            entries = _wait_for_checkpoint(engine)
            sealed_s = time.perf_counter() - began
            used = watch.summarise_usage(units=len(made))
            grown = watch.compute_growth_mib()
            series = watch.build_series()
    finally:
        supervisor.stop()
    counted = _count_outcomes(engine)
    results: dict[str, Any] = {
        "packages_per_s": round(len(made) / sealed_s, 1),
        "seconds": round(sealed_s, 2),
        "confirmed_seconds": round(totals.seconds, 2),
        "day_in_seconds": round(sealed_s / bench.scale, 1),
        "scale": bench.scale,
        "packages": len(made),
        "documents": len(flows),
        "statuses": statuses,
        "deliveries": deliveries,
        "deliveries_per_s": round(deliveries / sealed_s, 1),
        "ledger_entries": entries,
        "package_mib": round(sum(package.size_bytes for package in made) / 2**20, 1),
        "way": totals.compute_percentiles(),
        "workers": bench.workers,
        "examiners": bench.examiners,
        "second_opinion": bench.second_opinion,
        "backlog": bench.backlog,
        "minutes": bench.minutes,
        **used,
        "grown_mib": grown,
        "refused": counted["refused"],
        "lost": max(deliveries - min(counted["confirmed"], totals.taken), 0),
        "duplicated": counted["deliveries"] - deliveries + totals.again,
        "series": series,
    }
    loads = bench.minutes is None and bench.workers >= (os.cpu_count() or 1)
    results["wrong"] = find_result_problems(results, demands_load=loads)
    return results


async def wait_for_consumers(settings: Settings, workers: int) -> None:
    """Wait until all workers consume from the intake queue."""
    async with open_connection(settings.amqp.url, name="axis bench, waits") as connection:
        channel = await open_channel(connection, confirms=False)
        until = time.monotonic() + START_TIMEOUT_S
        while time.monotonic() < until:
            if (await read_queue_counts(channel, INTAKE_QUEUE)).consumers >= workers:
                return
            await asyncio.sleep(0.1)
    raise TimeoutError("timed out waiting for the relay processes to consume from the intake queue")


def _wait_for_checkpoint(engine: sa.Engine) -> int:
    """Wait until a checkpoint covers the whole ledger, and return the entry count."""
    until = time.monotonic() + CHECKPOINT_TIMEOUT_S
    while time.monotonic() < until:
        with transaction(engine) as connection:
            waiting = connection.scalar(sa.text("select count(*) from ledger_inbox"))
            size = connection.scalar(sa.text("select count(*) from ledger_entry")) or 0
            shown = connection.scalar(sa.text("select max(size) from ledger_checkpoint")) or 0
        if not waiting and shown >= size:
            return int(size)
        time.sleep(0.1)
    raise TimeoutError(
        f"timed out waiting for the notary; {waiting} ledger entries still have no index"
    )


def _count_outcomes(engine: sa.Engine) -> dict[str, int]:
    with transaction(engine) as connection:
        return {
            name: int(connection.scalar(sa.text(f"select count(*) from {what}")) or 0)  # noqa: S608
            for name, what in (
                ("refused", "package where not accepted"),
                ("deliveries", "delivery"),
                ("confirmed", "delivery where state = 'confirmed'"),
            )
        }


def _run_relay_worker(settings: Settings) -> None:
    from axis.workers.relay.run import run_relay_worker

    run_relay_worker(settings)


def get_loop_factory() -> type[asyncio.AbstractEventLoop] | None:
    """Return uvloop's event loop class, or None if uvloop is not installed."""
    try:
        import uvloop
    except ImportError:
        return None
    return uvloop.Loop
