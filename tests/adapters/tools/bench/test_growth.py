"""``axis bench growth`` runs the same load on two databases."""

from __future__ import annotations

from pathlib import Path

import pytest

from adapters.tools.bench.growth import GrowthBenchOptions, run_growth_bench
from adapters.tools.bench.servers import BenchServers
from adapters.tools.servers.postgresql import PrivatePostgreSQL


@pytest.mark.slow
def test_the_same_load_goes_to_two_databases(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    bench = GrowthBenchOptions(history=400, few=100, docs=30, workers=1, pairs=1, asked=2)
    figures = run_growth_bench(bench, where, tmp_path, lambda *_, **__: None)
    assert figures["wrong"] == []
    assert figures["lost"] == figures["duplicated"] == figures["refused"] == 0
    for name in ("few", "many"):
        assert len(figures[name]["runs"]) == 1
        assert figures[name]["cpu_ms"].keys() == {"relay-0", "others"}
        assert all(figures[name][f"{what}_ms"] > 0 for what in ("mailbox", "trace", "purge_step"))
    assert figures["ratio"].keys() == {
        *("cpu_ms", "seconds", "written_mib", "mailbox_ms", "trace_ms", "purge_step_ms"),
    }
