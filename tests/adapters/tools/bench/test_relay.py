"""``axis bench relay``: every package passes the relay once, and the servers are left clean."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from adapters.tools.bench.baseline import run_baseline_script
from adapters.tools.bench.machine import describe_machine
from adapters.tools.bench.relay import (
    FanoutBenchOptions,
    RelayBenchOptions,
    run_fanout_bench,
    run_relay_bench,
)
from adapters.tools.bench.servers import BenchServers
from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.broker.connection import open_channel, open_connection
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import INTAKE_QUEUE, declare_topology
from axis.errors import AxisError
from tests.support.ports import REFUSING


def bench(docs: int = 120) -> RelayBenchOptions:
    return RelayBenchOptions(docs=docs, size_bytes=2000, workers=2)


@pytest.mark.slow
def test_all_packages_arrive_once_and_the_servers_are_left_clean(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    for number in range(2):
        figures = run_relay_bench(bench(), where, tmp_path / str(number))
        assert (figures["lost"], figures["duplicated"], figures["refused"]) == (0, 0, 0)
        assert figures["done"] == figures["docs"] == 120
        assert figures["ledger_entries"] == 240
        assert figures["docs_per_s"] > 0


@pytest.mark.slow
def test_a_circular_reaches_every_office_once(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    circular = FanoutBenchOptions(docs=2, offices=150, systems=5, workers=1)
    figures = run_fanout_bench(circular, where, tmp_path)
    assert (figures["lost"], figures["duplicated"], figures["refused"]) == (0, 0, 0)
    assert figures["deliveries_per_s"] > 0


async def test_servers_that_hold_other_work_are_not_touched(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL
) -> None:
    async with open_connection(amqp_url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        publisher = NoticePublisher(channel, window=1, timeout_s=10)
        await publisher.publish(b"precious", routing_key=INTAKE_QUEUE)
        where = BenchServers(amqp=amqp_url, pg=postgresql.url)
        with pytest.raises(AxisError, match=r"^bench\.servers-in-use:") as caught:
            await asyncio.to_thread(run_relay_bench, bench(), where, tmp_path)
        assert caught.value.code == "bench.servers-in-use"
        left = await channel.queue_declare(INTAKE_QUEUE, passive=True)
        assert left.message_count == 1


def test_a_baseline_script_without_a_figure_reports_why(tmp_path: Path) -> None:
    script = tmp_path / "broken.py"
    script.write_text("raise SystemExit('no servers')")
    where = BenchServers(
        amqp=f"amqp://127.0.0.1:{REFUSING}/", pg=f"postgresql://127.0.0.1:{REFUSING}/x"
    )
    with pytest.raises(AxisError, match=r"^bench\.floor-failed:") as caught:
        run_baseline_script(script, bench(), where)
    assert caught.value.code == "bench.floor-failed"
    assert caught.value.facts["reason"] == "no servers"


def test_the_machine_is_described() -> None:
    machine = describe_machine()
    assert machine["cores"]
    assert machine["memory_kib"]
