"""Measure the relay's throughput from intake notices to confirmed delivery notices.

The time runs from the first notice that a worker consumes to the last acknowledgement. Bodies and
intake notices are stored beforehand. Every package is distinct, signed and fully validated,
recorded in PostgreSQL, and announced to one of fifty systems.
"""

from __future__ import annotations

import asyncio
import os
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from adapters.tools.bench.country import (
    BenchOffices,
    create_bench_offices,
    generate_packages,
    prepare_offices,
)
from adapters.tools.bench.percentiles import compute_percentiles_ms
from adapters.tools.bench.servers import BenchServers, open_bench_installation
from adapters.tools.bench.validity import find_result_problems
from adapters.tools.bench.work import (
    IntakeFillResult,
    RecordCounts,
    RelayRunStatistics,
    count_records,
    fill_intake_queue,
    run_relay_workers,
)
from axis.settings import RelaySettings

SYSTEM_COUNT: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class RelayBenchOptions:
    """The parameters of the relay benchmark."""

    docs: int
    size_bytes: int  #: size of the attachment after Base64 encoding
    workers: int
    examiners: int = 1  #: inspection processes per worker; 0: inspect in the worker
    second_opinion: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class FanoutBenchOptions:
    """The parameters of the benchmark that sends circulars to every office."""

    docs: int
    offices: int
    systems: int
    workers: int


def run_relay_bench(bench: RelayBenchOptions, where: BenchServers, home: Path) -> dict[str, Any]:
    """Run the relay benchmark once and return its results.

    The counters ``lost`` and ``duplicated`` must be 0.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages of another installation.
    """
    filled, worked, counted = _measure_relay(
        where,
        home,
        create_bench_offices(SYSTEM_COUNT, SYSTEM_COUNT),
        docs=bench.docs,
        size_bytes=bench.size_bytes,
        relay=RelaySettings(workers=bench.workers, examiners=bench.examiners),
        second_opinion=bench.second_opinion,
    )
    results: dict[str, Any] = {
        "docs_per_s": round(bench.docs / worked.seconds, 1),
        "seconds": round(worked.seconds, 2),
        "docs": bench.docs,
        "document_bytes": filled.package_bytes,
        "workers": bench.workers,
        "examiners": bench.examiners,
        "second_opinion": bench.second_opinion,
        "done": worked.done,
        "batch": compute_percentiles_ms(worked.batch_s),
        **_summarise_costs(worked, bench.docs),
        "ledger_entries": counted.ledger_entries,
        **count_losses(counted, packages=bench.docs, deliveries=bench.docs),
        "series": [_build_rate_series(worked, "packages"), *worked.series],
    }
    results["wrong"] = find_result_problems(
        results, demands_load=_can_load_all_cores(bench.workers)
    )
    return results


def run_scaling_bench(bench: RelayBenchOptions, where: BenchServers, home: Path) -> dict[str, Any]:
    """Run the relay benchmark once for each worker count from 1 to ``bench.workers``.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages of another installation.
    """
    runs = [
        run_relay_bench(replace(bench, workers=number), where, home / str(number))
        for number in range(1, bench.workers + 1)
    ]
    first = runs[0]["docs_per_s"]
    last = runs[-1]
    return last | {
        "scaling": [
            {
                "workers": result["workers"],
                "docs_per_s": result["docs_per_s"],
                "times_one": round(result["docs_per_s"] / first, 2),
                "busy_share": result["busy_share"],
                "stage_ms": result["stage_ms"],
                "cpu_ms": result["cpu_ms"],
            }
            for result in runs
        ],
        "series": [
            {
                "name": "throughput by number of relay processes",
                "unit": "packages/s",
                "across": "workers",
                "at": [result["workers"] for result in runs],
                "lines": {"packages": [result["docs_per_s"] for result in runs]},
            },
            *last["series"],
        ],
        "wrong": [
            f"run with {result['workers']} relay processes: {why}"
            for result in runs
            for why in result["wrong"]
        ],
    }


def run_fanout_bench(bench: FanoutBenchOptions, where: BenchServers, home: Path) -> dict[str, Any]:
    """Run the benchmark that sends circulars to every office, and return its results.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages of another installation.
    """
    filled, worked, counted = _measure_relay(
        where,
        home,
        create_bench_offices(bench.offices, bench.systems),
        docs=bench.docs,
        size_bytes=5000,
        relay=RelaySettings(workers=bench.workers),
        to_all=True,
    )
    rows = bench.docs * bench.offices
    results: dict[str, Any] = {
        "deliveries_per_s": round(rows / worked.seconds, 1),
        "seconds": round(worked.seconds, 2),
        "docs": bench.docs,
        "offices": bench.offices,
        "systems": bench.systems,
        "document_bytes": filled.package_bytes,
        "workers": bench.workers,
        "batch": compute_percentiles_ms(worked.batch_s),
        **_summarise_costs(worked, rows),
        **count_losses(counted, packages=bench.docs, deliveries=rows),
        "series": [_build_rate_series(worked, "circulars"), *worked.series],
    }
    results["wrong"] = find_result_problems(results, demands_load=False)
    return results


def _measure_relay(
    where: BenchServers,
    home: Path,
    country: BenchOffices,
    *,
    docs: int,
    size_bytes: int,
    relay: RelaySettings,
    second_opinion: bool = True,
    to_all: bool = False,
) -> tuple[IntakeFillResult, RelayRunStatistics, RecordCounts]:
    systems = country.systems
    with open_bench_installation(
        where, home, relay=relay, second_opinion=second_opinion, systems=systems
    ) as (settings, engine):
        signer = prepare_offices(engine, settings.path("certs"), country)
        made = generate_packages(country, signer, count=docs, size_bytes=size_bytes, to_all=to_all)
        filled = asyncio.run(fill_intake_queue(settings, made, systems))
        worked = run_relay_workers(settings, docs, where)
        return filled, worked, asyncio.run(count_records(settings, engine, systems))


def count_losses(counted: RecordCounts, *, packages: int, deliveries: int) -> dict[str, int]:
    """Count the packages and deliveries that were refused, lost or duplicated."""
    missing = packages - counted.accepted - counted.refused
    unnotified = deliveries - min(counted.deliveries, counted.notices)
    return {
        "refused": counted.refused,
        "lost": max(missing, unnotified, 0),
        "duplicated": max(counted.deliveries, counted.notices, deliveries) - deliveries,
    }


def _summarise_costs(worked: RelayRunStatistics, units: int) -> dict[str, Any]:
    """Summarise the CPU time, peak memory and disk writes of a relay run.

    CPU time is given per unit of work, for each pipeline stage and each process.
    """
    stages = sorted(worked.stage_s.items(), key=lambda item: -item[1])
    return {
        "stage_ms": {name: round(seconds * 1000 / units, 4) for name, seconds in stages},
        **worked.used,
    }


def _can_load_all_cores(workers: int) -> bool:
    return workers >= (os.cpu_count() or 1)


def _build_rate_series(worked: RelayRunStatistics, what: str) -> dict[str, Any]:
    """Return the per-second throughput as a data series for a line chart."""
    done = [0] * (int(worked.seconds) + 1)
    for elapsed_s, validated in worked.progress:
        done[min(int(elapsed_s), len(done) - 1)] += validated
    return {
        "name": f"{what} done",
        "unit": f"{what}/s",
        "at": [second + 0.5 for second in range(len(done))],
        "lines": {what: done},
    }
