"""``axis bench search`` runs each query on generated documents."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from adapters.tools.bench.search import SearchBenchOptions, run_search_bench
from adapters.tools.servers.postgresql import PrivatePostgreSQL


@pytest.mark.slow
def test_every_query_runs_on_generated_documents(
    postgresql: PrivatePostgreSQL, tmp_path: Path
) -> None:
    figures = run_search_bench(
        SearchBenchOptions(docs=500, asked=3, offices=200),
        postgresql.url,
        tmp_path,
        lambda *_, **__: None,
    )
    assert figures["wrong"] == []
    assert figures["docs"] == 500
    assert figures["deliveries"] > 500
    assert figures["peak_mib"]["bench"] > 20
    asked = {name: took for name, took in figures.items() if "p50_ms" in str(took)}
    assert {"trace", "overview", "search, number", "page, document", "page, office"} <= set(asked)
    assert all(0 < took["p50_ms"] <= took["p99_ms"] <= took["max_ms"] for took in asked.values())
    assert json.dumps(figures)
