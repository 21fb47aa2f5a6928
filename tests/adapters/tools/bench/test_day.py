"""``axis bench day``: the planned traffic, and runs with a small part of a day."""

from __future__ import annotations

import shutil
from collections import Counter
from pathlib import Path
from statistics import mean

import pytest

from adapters.tools.bench.day import DayBenchOptions, run_day_bench
from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.traffic_mix import PACKAGES_PER_DAY, plan_traffic
from adapters.tools.servers.postgresql import PrivatePostgreSQL

CODES = [f"G{number}.001" for number in range(10, 90)]


def test_planned_traffic_matches_the_national_statistics() -> None:
    documents = plan_traffic(0.1, CODES)
    statuses = 2 * sum(len(document.answering) for document in documents)
    assert len(documents) + statuses == round(PACKAGES_PER_DAY * 0.1)
    assert round(statuses / (len(documents) + statuses), 3) == 0.61
    shares = Counter(document.size_bytes for document in documents)
    assert {size: round(count / len(documents), 2) for size, count in shares.items()} == {
        30_000: 0.60,
        200_000: 0.30,
        1_000_000: 0.09,
        10_000_000: 0.01,
    }
    assert round(mean(len(document.to) for document in documents), 1) == 3.6
    for document in documents:
        assert document.sender not in document.to
        assert len(set(document.to)) == len(document.to)
        assert document.answering <= set(document.to)


def test_equal_seeds_give_equal_plans() -> None:
    assert plan_traffic(0.01, CODES, seed=7) == plan_traffic(0.01, CODES, seed=7)
    assert plan_traffic(0.01, CODES, seed=7) != plan_traffic(0.01, CODES, seed=8)


@pytest.mark.slow
def test_a_part_of_a_day_is_delivered_answered_and_recorded(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    said: list[str] = []
    home = tmp_path / "home"
    try:
        figures = run_day_bench(
            DayBenchOptions(scale=0.02, workers=2), where, home, lambda text, **_: said.append(text)
        )
    finally:
        shutil.rmtree(home, ignore_errors=True)  # some hundred megabytes of bodies
    assert figures["lost"] == figures["duplicated"] == figures["refused"] == 0
    assert (
        figures["packages"]
        == figures["documents"] + figures["statuses"]
        == round(PACKAGES_PER_DAY * 0.02)
    )
    # Each package is accepted and each delivery routed, fetched and confirmed, under a checkpoint.
    assert figures["ledger_entries"] >= figures["packages"] + 3 * figures["deliveries"]
    assert figures["way"]["document"].keys() == {"p50_ms", "p99_ms"}
    processes = {"relay-0", "relay-1", "notary", "offices"}
    assert figures["cpu_ms"].keys() == processes | {"others"}
    assert all(figures["peak_mib"][name] > 20 for name in processes)
    assert said


@pytest.mark.slow
def test_documents_are_spread_over_the_given_time(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    bench = DayBenchOptions(scale=0.001, workers=1, minutes=0.1, offices=120, systems=4)
    figures = run_day_bench(bench, where, tmp_path, lambda *_, **__: None)
    assert figures["wrong"] == []
    assert figures["packages"] == 89
    assert figures["confirmed_seconds"] > 6 * 34 / 35  # when the last of 35 documents is sent
    assert figures["grown_mib"].keys() == {"relay-0", "notary", "offices"}
