"""``axis bench fairness``: express documents pass a backlog; a run with too few is invalid."""

from __future__ import annotations

from pathlib import Path

import pytest

from adapters.tools.bench.fairness import FairnessBenchOptions, run_fairness_bench
from adapters.tools.bench.servers import BenchServers
from adapters.tools.servers.postgresql import PrivatePostgreSQL


@pytest.mark.slow
def test_express_documents_arrive_beside_circulars_and_large_ones(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    bench = FairnessBenchOptions(
        circulars=3, large=2, large_bytes=300_000, workers=1, examiners=0, offices=120, systems=4
    )
    figures = run_fairness_bench(bench, where, tmp_path, lambda *_, **__: None)
    assert (figures["lost"], figures["duplicated"], figures["refused"]) == (0, 0, 0)
    assert figures["express"] > 0
    assert figures["deliveries"] == 3 * 120 + 2 + figures["express"]
    # The backlog is so small that the run has too few express documents, and reports that.
    assert any("urgent documents" in why for why in figures["wrong"])
