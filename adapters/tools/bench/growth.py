"""Measure how the relay and common queries slow down as the database grows.

Two databases on one server are compared, one with few generated documents and one with millions.
The same load goes to each in turn, so that other work on the machine affects both alike. Neither is
empty, because a query that finds nothing does not show what one with results costs.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from statistics import median
from typing import Any, Final

import sqlalchemy as sa

from adapters.tools.bench.country import (
    BenchOffices,
    create_bench_offices,
    generate_packages,
    prepare_offices,
)
from adapters.tools.bench.millions import generate_documents
from adapters.tools.bench.percentiles import time_calls_ms
from adapters.tools.bench.relay import SYSTEM_COUNT, count_losses
from adapters.tools.bench.servers import BenchServers, open_bench_installation
from adapters.tools.bench.validity import find_result_problems
from adapters.tools.bench.work import count_records, fill_intake_queue, run_relay_workers
from axis.services.deliveries.mailbox import list_pending_deliveries
from axis.services.documents.history import load_document_history
from axis.settings import RelaySettings, Settings
from axis.store.engine import open_read_connection
from axis.store.retention import list_purgeable_bodies
from axis.store.tables.delivery import PACKAGE
from axis.trust.sign import Signer

#: Offices of the generated directory, in both databases.
OFFICE_COUNT: Final = 3400
_PURGE_BATCH_SIZE: Final = 200  #: number of bodies that one purge step selects


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowthBenchOptions:
    """The parameters of the database growth benchmark."""

    history: int  #: documents in the large database
    few: int = 10_000  #: documents in the small database
    docs: int = 3000  #: documents that the relay processes in each run
    size_bytes: int = 5000  #: size of the attachment after Base64 encoding
    workers: int = 2
    pairs: int = 3
    asked: int = 100  #: how often each query is run


@dataclass(frozen=True, slots=True, kw_only=True)
class _GrowthDatabase:
    """A database in the growth benchmark, together with its measurements."""

    settings: Settings
    engine: sa.Engine
    signer: Signer
    runs: list[dict[str, Any]]


def run_growth_bench(
    bench: GrowthBenchOptions, where: BenchServers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Benchmark a small and a large database in turn, and return the results.

    The key ``ratio`` is the cost in the large database divided by the cost in the small one.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
    """
    country = create_bench_offices(SYSTEM_COUNT, SYSTEM_COUNT)
    with (
        _open_database(bench, where, home / "few", country, history=bench.few, say=say) as few,
        _open_database(
            bench, where, home / "many", country, history=bench.history, say=say
        ) as many,
    ):
        for pair in range(bench.pairs):
            say("starting run {pair} of {pairs} …", pair=pair + 1, pairs=bench.pairs)
            for place in (few, many):
                place.runs.append(_measure_relay(bench, where, place, country))
        rows = {
            name: {
                **_compute_medians(place.runs),
                "peak_mib": place.runs[-1]["peak_mib"],
                **_measure_queries(place, bench.asked),
            }
            for name, place in (("few", few), ("many", many))
        }
        runs = [*few.runs, *many.runs]
        return {
            "history": bench.history,
            "beside": bench.few,
            "docs": bench.docs,
            "pairs": bench.pairs,
            **rows,
            "ratio": _compute_ratios(rows["few"], rows["many"]),
            "lost": sum(result["lost"] for result in runs),
            "duplicated": sum(result["duplicated"] for result in runs),
            "refused": sum(result["refused"] for result in runs),
            "wrong": [
                why for result in runs for why in find_result_problems(result, demands_load=False)
            ],
        }


@contextmanager
def _open_database(
    bench: GrowthBenchOptions,
    where: BenchServers,
    home: Path,
    country: BenchOffices,
    *,
    history: int,
    say: Callable[..., None],
) -> Iterator[_GrowthDatabase]:
    with open_bench_installation(
        where, home, relay=RelaySettings(workers=bench.workers), systems=country.systems
    ) as (settings, engine):
        generate_documents(engine, docs=history, offices=OFFICE_COUNT, say=say)
        signer = prepare_offices(engine, settings.path("certs"), country)
        asyncio.run(
            fill_intake_queue(settings, (), country.systems)
        )  # declares the queues that are counted
        yield _GrowthDatabase(settings=settings, engine=engine, signer=signer, runs=[])


def _measure_relay(
    bench: GrowthBenchOptions, where: BenchServers, place: _GrowthDatabase, country: BenchOffices
) -> dict[str, Any]:
    settings, systems = place.settings, country.systems
    made = generate_packages(country, place.signer, count=bench.docs, size_bytes=bench.size_bytes)
    before = asyncio.run(count_records(settings, place.engine, systems))
    asyncio.run(fill_intake_queue(settings, made, systems))
    worked = run_relay_workers(settings, bench.docs, where)
    # Both databases share the queues: subtract what was in them before this run.
    done = asyncio.run(count_records(settings, place.engine, systems)).subtract(before)
    return {
        "seconds": worked.seconds,
        "docs_per_s": round(bench.docs / worked.seconds, 1),
        **worked.used,
        **count_losses(done, packages=bench.docs, deliveries=bench.docs),
    }


def _compute_medians(runs: list[dict[str, Any]]) -> dict[str, Any]:
    names = runs[0]["cpu_ms"]
    return {
        "docs_per_s": median(result["docs_per_s"] for result in runs),
        "runs": [result["docs_per_s"] for result in runs],
        "cpu_ms": {name: median(result["cpu_ms"][name] for result in runs) for name in names},
        "written_mib": median(result["written_mib"] for result in runs),
    }


def _measure_queries(place: _GrowthDatabase, repetitions: int) -> dict[str, float]:
    """Return the median duration of common queries, in milliseconds."""
    engine = place.engine
    now = datetime.now(UTC)
    with open_read_connection(engine) as connection:
        oldest: datetime | None = connection.scalar(sa.select(sa.func.min(PACKAGE.c.decided_at)))
        # Half of the documents are old enough to be purged; a search for few would cost more.
        before = now - (now - (oldest or now)) / 2
        system = connection.scalar(
            sa.text(
                "select system_id from delivery where state = 'routed'"
                " group by system_id order by count(*) desc limit 1"
            )
        )
        package_ids = list(
            connection.scalars(
                sa.text(
                    "select id from package where accepted and decided_at < :yesterday"
                    " order by digest limit :asked"
                ),
                {"asked": repetitions, "yesterday": now - timedelta(days=1)},
            )
        )

    def purge(_: int) -> None:
        with open_read_connection(engine) as connection:
            list_purgeable_bodies(
                connection, kind="document", accepted=True, before=before, limit=_PURGE_BATCH_SIZE
            )

    return {
        "mailbox_ms": time_calls_ms(
            lambda _: list_pending_deliveries(engine, system or "", limit=100), repetitions
        )["p50_ms"],
        "trace_ms": time_calls_ms(
            lambda n: load_document_history(engine, str(package_ids[n % len(package_ids)])),
            repetitions,
        )["p50_ms"],
        "purge_step_ms": time_calls_ms(purge, repetitions)["p50_ms"],
    }


def _compute_ratios(few: dict[str, Any], many: dict[str, Any]) -> dict[str, float]:
    """Return each cost as a ratio of the large database to the small one.

    A ratio above 1 means that the large database is slower.
    """
    costs = {
        "cpu_ms": sum(many["cpu_ms"].values()) / max(sum(few["cpu_ms"].values()), 1e-9),
        "seconds": few["docs_per_s"] / many["docs_per_s"],
    }
    costs |= {
        name: many[name] / max(few[name], 1e-9)
        for name in ("written_mib", "mailbox_ms", "trace_ms", "purge_step_ms")
    }
    return {name: round(value, 3) for name, value in costs.items()}
