"""Measure search, trace and console pages in a database of generated documents."""

from __future__ import annotations

import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import sqlalchemy as sa

from adapters.tools.bench.millions import ACTIVE_OFFICE_COUNT, SUBJECT_WORDS, generate_documents
from adapters.tools.bench.pages import measure_pages
from adapters.tools.bench.percentiles import time_calls_ms
from adapters.tools.bench.resource_usage import ResourceMonitor, find_server_pids
from adapters.tools.bench.servers import temporary_database
from axis.services.documents.history import load_document_history
from axis.services.reports.statistics.counting import truncate_to_hour
from axis.services.search.queries import search_documents
from axis.store.engine import open_engine, open_read_connection, transaction
from axis.store.migrate import upgrade_schema
from axis.store.search import DocumentStatusFilter, SearchQuery
from axis.store.statistics import count_current_backlog, list_hourly_traffic, save_hourly_traffic


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchBenchOptions:
    """The parameters of the search benchmark."""

    docs: int = 100_000  #: generated documents
    asked: int = 200  #: how often each query is run
    offices: int = 123_000  #: in the directory


def run_search_bench(
    bench: SearchBenchOptions, pg: str, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Generate documents, run all search queries and return the results.

    The keys of the results name their units.
    """
    with temporary_database(pg) as url:
        engine = open_engine(url)
        try:
            upgrade_schema(engine)
            results: dict[str, Any] = {"docs": bench.docs, "offices": bench.offices}
            with ResourceMonitor(
                {"bench": os.getpid(), **find_server_pids({"postgresql": home})}
            ) as watch:
                results |= generate_documents(
                    engine, docs=bench.docs, offices=bench.offices, say=say
                )
                results |= _measure_searches(engine, bench, say)
                results |= measure_pages(
                    engine,
                    home,
                    _build_page_paths(engine),
                    province_paths={"overview": lambda _: "/"}
                    | _build_document_paths(engine, sender="H01%"),
                    asked=bench.asked,
                    measure=time_calls_ms,
                    say=say,
                )
                used = watch.summarise_usage(units=bench.docs)
                return {"wrong": [], **results, **used, "series": watch.build_series()}
        finally:
            engine.dispose()


def _measure_searches(
    engine: sa.Engine, bench: SearchBenchOptions, say: Callable[..., None]
) -> dict[str, Any]:
    rng = random.Random(2026)  # noqa: S311  only picks test queries
    now = datetime.now(UTC)
    with open_read_connection(engine) as connection:
        packages = connection.execute(
            sa.text("select id, sign from package tablesample bernoulli (:share) limit :count"),
            {"share": min(100.0, 300.0 * bench.asked / bench.docs), "count": bench.asked},
        ).all()
    days = (timedelta(days=rng.randrange(1, 200)) for _ in range(10**9))

    def words(count: int, begin: int, end: int) -> str:
        return " ".join(rng.choice(SUBJECT_WORDS[begin:end]) for _ in range(count))

    def wanted(kind: str, number: int) -> SearchQuery:
        office = f"{rng.randrange(min(ACTIVE_OFFICE_COUNT, bench.offices)):020x}"
        row = packages[number % len(packages)]
        match kind:
            case "number":
                return SearchQuery(text=row.sign)
            case "id":
                return SearchQuery(text=str(row.id))
            case "common words":
                return SearchQuery(text=words(2, 0, 8))
            case "rarer words":
                return SearchQuery(text=words(3, 8, len(SUBJECT_WORDS)))
            case "rare word":
                return SearchQuery(text=f"tu{rng.randrange(bench.docs // 50 + 100)}")
            case "no such word":
                return SearchQuery(text=f"{words(1, 0, 4)} khongcotrongdanhsach")
            case "office":
                return SearchQuery(office_ids=(office,))
            case "words and office":
                return SearchQuery(text=words(2, 4, 40), office_ids=(office,))
            case "words and days":
                until = now - next(days)
                return SearchQuery(
                    text=words(2, 4, 40), since=until - timedelta(days=30), until=until
                )
            case _:
                return SearchQuery(
                    text=words(2, 0, 20), standing=rng.choice(list(DocumentStatusFilter))
                )

    kinds = (
        "number", "id", "common words", "rarer words", "rare word", "no such word", "office",
        "words and office", "words and days", "words and state",
    )  # fmt: skip
    results: dict[str, Any] = {}
    for kind in kinds:
        say("measuring search query: {kind}", kind=kind)

        def ask(number: int, kind: str = kind) -> None:
            search_documents(engine, wanted(kind, number))

        results[f"search, {kind}"] = time_calls_ms(ask, bench.asked)
    results["trace"] = time_calls_ms(
        lambda number: load_document_history(engine, packages[number % len(packages)].sign),
        bench.asked,
    )
    results |= _measure_page_queries(engine, now)
    return results


def _measure_page_queries(engine: sa.Engine, now: datetime) -> dict[str, Any]:
    """Measure the queries behind the overview page and the reports."""
    hour = truncate_to_hour(now) - timedelta(hours=2)
    started = time.perf_counter()
    with transaction(engine) as connection:
        save_hourly_traffic(connection, hour, now=now)
    counted_ms = (time.perf_counter() - started) * 1000

    def overview(_: int) -> None:
        with transaction(engine) as connection:
            list_hourly_traffic(connection, since=now - timedelta(days=30), until=now)
            count_current_backlog(connection, limit=8)

    return {"count an hour, ms": round(counted_ms, 1), "overview": time_calls_ms(overview, 20)}


def _build_page_paths(engine: sa.Engine) -> dict[str, Callable[[int], str]]:
    """Return a URL-generating function for each console page.

    Each function takes a request number and returns the URL to request.
    """
    return {
        "overview": lambda _: "/",
        "wall": lambda _: "/wall",
        "connections": lambda _: "/reach",
        "connections, one province": lambda n: f"/reach?province=H{n % 34 + 1:02}",
        **_build_document_paths(engine, sender="%"),
        "offices": lambda _: "/offices",
        "office": lambda n: f"/offices/H{n % 34 + 1:02}",
        "systems": lambda _: "/systems",
        "certificates": lambda _: "/certificates",
        "ledger": lambda _: "/ledger",
        "reports": lambda _: "/reports",
    }


def _build_document_paths(engine: sa.Engine, *, sender: str) -> dict[str, Callable[[int], str]]:
    """Return the URL-generating functions of the pages that show documents.

    ``sender`` is an SQL pattern for the office codes whose documents are opened.
    """
    rng = random.Random(2027)  # noqa: S311  only picks test queries
    # Every tenth generated office was merged into one of another province.
    query = (
        "select id, sign from package"
        " where accepted and sender like :sender and sender not like '%0' order by digest"
    )
    with open_read_connection(engine) as connection:
        packages = connection.execute(sa.text(f"{query} limit 100"), {"sender": sender}).all()
    states = list(DocumentStatusFilter)

    def search(**fields: str) -> str:
        return f"/search?{urlencode(fields)}"

    return {
        "search, number": lambda n: search(q=packages[n % len(packages)].sign, all="1"),
        "search, words": lambda _: search(q=" ".join(rng.choices(SUBJECT_WORDS[4:40], k=2))),
        "search, state": lambda n: search(state=states[n % len(states)]),
        "search, nothing asked": lambda _: "/search",
        "document": lambda n: f"/document/{packages[n % len(packages)].id}",
        "stuck": lambda _: "/stuck",
    }
