"""Benchmark the HTTP API with round trips, idle long polls and large packages.

A round trip submits a signed package and gets its verdict, lists the receiver's mailbox, fetches
the bytes, compares them and confirms. Gateway, relay, notary, both servers and the load generator
share the machine. Each connection has its own receiver.
"""

from __future__ import annotations

import asyncio
import gc
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from adapters.tools.bench.country import (
    SENDER_SYSTEM,
    BenchOffices,
    create_bench_offices,
    generate_packages,
)
from adapters.tools.bench.http import BenchHttpClient, open_client
from adapters.tools.bench.percentiles import compute_percentiles_ms
from adapters.tools.bench.resource_usage import ResourceMonitor, get_cpu_seconds
from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.serving import HttpBenchInstallation, run_http_installation
from axis.errors import AxisError
from axis.settings import Settings
from axis.workers.process import get_event_loop_factory

LARGE_BYTES: Final = 50 * 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiBenchOptions:
    """The parameters of the HTTP API benchmark."""

    trips: int  #: round trips for each number of connections
    size_bytes: int  #: size of the attachment after Base64 encoding
    connections: Sequence[int]
    polls: int  #: number of idle long polls
    large: bool = True
    minutes: float | None = None  #: time over which to spread the trips; None: as fast as possible


@dataclass(slots=True)
class RoundTripTimes:
    """The timings and the failure count for a series of round trips.

    Each step of a round trip is timed separately, in seconds.
    """

    submit: list[float] = field(default_factory=list)
    poll: list[float] = field(default_factory=list)
    fetch: list[float] = field(default_factory=list)
    confirm: list[float] = field(default_factory=list)
    trip: list[float] = field(default_factory=list)
    wrong: int = 0


def run_api_bench(
    bench: ApiBenchOptions, where: BenchServers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Run the HTTP API benchmark and return its results.

    The key ``wrong`` lists the reasons why the results are invalid.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
        AxisError: ``bench.package-refused``: the gateway refused the large package.
        TimeoutError: the gateway did not answer.
    """
    max_connections = max(bench.connections)
    is_spread = bench.minutes is not None
    with run_http_installation(
        where, home, create_bench_offices(max_connections, max_connections), scheduler=is_spread
    ) as axis:
        return _measure_api(bench, where, axis, say)


def _measure_api(
    bench: ApiBenchOptions,
    where: BenchServers,
    axis: HttpBenchInstallation,
    say: Callable[..., None],
) -> dict[str, Any]:
    country, signer, supervisor = axis.country, axis.signer, axis.supervisor
    load = _ApiLoadGenerator(axis.settings, country, axis.tokens)
    with asyncio.Runner(loop_factory=get_event_loop_factory()) as runner:
        runner.run(axis.wait_until_ready())
        gateway = supervisor.process_ids()["gateway"]
        results: dict[str, Any] = {"package_bytes": 0, "trips": [], "series": []}
        made = generate_packages(
            country,
            signer,
            count=bench.trips * len(bench.connections),
            size_bytes=bench.size_bytes,
        )
        for turn, connections in enumerate(bench.connections):
            say("signing {count} packages …", count=bench.trips)
            fresh = [next(made) for _ in range(bench.trips)]
            work = _pair_with_receivers(country, fresh, first=turn * bench.trips)
            results["package_bytes"] = len(work[0][1])
            say(
                "measuring {trips} round trips over {connections} connections …",
                trips=bench.trips,
                connections=connections,
            )
            gc.freeze()
            pids = {**supervisor.process_ids(), "callers": os.getpid(), **where.pids}
            with ResourceMonitor(pids) as watch:
                began = time.perf_counter()
                times = runner.run(
                    load.run_round_trips(work, connections, spread_s=(bench.minutes or 0.0) * 60)
                )
                seconds = time.perf_counter() - began
                used = watch.summarise_usage(units=max(1, len(times.trip)))
                used["grown_mib"] = watch.compute_growth_mib()
                results["series"] += [
                    {**curve, "name": f"{curve['name']}, {connections} connections"}
                    for curve in watch.build_series()
                ]
            results["trips"].append(
                {
                    "connections": connections,
                    "trips_per_s": round(len(times.trip) / seconds, 1),
                    "requests_per_s": round(4 * len(times.trip) / seconds, 1),
                    "seconds": round(seconds, 2),
                    "wrong": times.wrong,
                    **used,
                    **{
                        name: compute_percentiles_ms(getattr(times, name))
                        for name in ("trip", "submit", "poll", "fetch", "confirm")
                    },
                }
            )
        if bench.polls:
            say("measuring {count} idle long polls …", count=bench.polls)
            results["polls"] = runner.run(load.measure_idle_polls(bench.polls, gateway))
        if bench.large:
            say("uploading and downloading a 50 MB package …")
            (large,) = generate_packages(country, signer, count=1, size_bytes=LARGE_BYTES)
            results["large"] = runner.run(load.measure_large_package(large, gateway))
        results["wrong"] = _list_problems(results)
        return results


def _list_problems(results: dict[str, Any]) -> list[str]:
    """Return the problems that invalidate the benchmark results, such as failed requests."""
    wrong = [
        f"{row['wrong']} round trips failed in the run with {row['connections']} connections"
        for row in results["trips"]
        if row["wrong"]
    ]
    if results.get("polls", {}).get("answered_too_soon"):
        wrong.append("idle long polls returned before any delivery arrived")
    if not results.get("large", {}).get("whole", True):
        wrong.append("the large package was not downloaded intact")
    return wrong


class _ApiLoadGenerator:
    """A load generator that sends HTTP requests on behalf of the sender and the receivers."""

    def __init__(self, settings: Settings, country: BenchOffices, tokens: dict[str, str]) -> None:
        self._host, self._port = settings.gateway.host, settings.gateway.port
        self._country = country
        self._tokens = tokens

    async def run_round_trips(
        self, work: list[tuple[str, bytes]], connections: int, *, spread_s: float
    ) -> RoundTripTimes:
        """Submit, fetch and confirm each package, using parallel connections.

        The round trips begin at regular intervals within ``spread_s`` seconds. With 0, they run as
        fast as possible.
        """
        times = RoundTripTimes()
        by_system: dict[str, list[bytes]] = {}
        for system, package in work:
            by_system.setdefault(system, []).append(package)
        shares: list[list[tuple[str, bytes]]] = [[] for _ in range(connections)]
        for number, (system, share) in enumerate(by_system.items()):
            shares[number % connections] += [(system, package) for package in share]
        await asyncio.gather(
            *(self._run_connection(share, times, spread_s / max(1, len(share))) for share in shares)
        )
        return times

    async def _run_connection(
        self, share: list[tuple[str, bytes]], times: RoundTripTimes, interval_s: float
    ) -> None:
        client = await self._open_client(SENDER_SYSTEM)
        clock = time.perf_counter
        began = clock()
        for number, (system, package) in enumerate(share):
            if interval_s:
                await asyncio.sleep(max(0.0, began + number * interval_s - clock()))
            token = self._tokens[system]
            t0 = clock()
            sent = await client.send_request("POST", "/v1/packages", package)
            t1 = clock()
            listed = await client.send_request("GET", "/v1/mailbox?limit=10&wait=10", token=token)
            t2 = clock()
            items = listed.json()["items"] if listed.status == 200 else []
            if sent.status != 201 or len(items) != 1:
                times.wrong += 1
                continue
            delivery = items[0]["delivery_id"]
            body = await client.send_request("GET", f"/v1/deliveries/{delivery}/body", token=token)
            t3 = clock()
            kept = await client.send_request(
                "POST", f"/v1/deliveries/{delivery}/confirm", token=token
            )
            t4 = clock()
            if body.body != package or kept.status != 200:
                times.wrong += 1
            times.submit.append(t1 - t0)
            times.poll.append(t2 - t1)
            times.fetch.append(t3 - t2)
            times.confirm.append(t4 - t3)
            times.trip.append(t4 - t0)
        client.close()

    async def measure_idle_polls(self, count: int, gateway: int) -> dict[str, Any]:
        """Open ``count`` idle long polls and return the gateway's memory and CPU use."""
        idle = _read_resident_bytes(gateway)
        systems = self._country.systems
        clients = [await self._open_client(systems[n % len(systems)]) for n in range(count)]
        waits = [
            asyncio.create_task(client.send_request("GET", "/v1/mailbox?wait=60"))
            for client in clients
        ]
        await asyncio.sleep(3)
        used = get_cpu_seconds(gateway)
        await asyncio.sleep(5)
        used = get_cpu_seconds(gateway) - used
        grown = _read_resident_bytes(gateway) - idle
        answered = sum(task.done() for task in waits)
        for task in waits:
            task.cancel()
        for client in clients:
            client.close()
        await asyncio.gather(*waits, return_exceptions=True)
        return {
            "count": count,
            "answered_too_soon": answered,
            "idle_bytes": idle,
            "more_bytes": grown,
            "cores": round(used / 5, 3),
        }

    async def measure_large_package(self, package: bytes, gateway: int) -> dict[str, Any]:
        """Measure the time and gateway memory needed to submit and fetch a large package."""
        client = await self._open_client(SENDER_SYSTEM)
        idle = _read_resident_bytes(gateway)
        _reset_peak_memory(gateway)
        began = time.perf_counter()
        sent = await client.send_request("POST", "/v1/packages", package)
        up_s, up_peak = time.perf_counter() - began, _read_peak_bytes(gateway)
        if sent.status not in (201, 202):
            raise AxisError("bench.package-refused", status=sent.status)
        if sent.status == 202:
            where = sent.json()["links"]["self"]
            sent = await client.send_request("GET", f"{where}&wait=60")
        delivery = sent.json()["recipients"][0]
        system = next(
            name for name, codes in self._country.offices.items() if delivery["address"] in codes
        )
        _reset_peak_memory(gateway)
        began = time.perf_counter()
        path = f"/v1/deliveries/{delivery['delivery_id']}/body"
        body = await client.send_request("GET", path, token=self._tokens[system], keep=False)
        down_s, down_peak = time.perf_counter() - began, _read_peak_bytes(gateway)
        client.close()
        return {
            "package_bytes": len(package),
            "whole": body.size_bytes == len(package),
            "upload_s": round(up_s, 2),
            "upload_more_bytes": up_peak - idle,
            "download_s": round(down_s, 2),
            "download_more_bytes": down_peak - idle,
        }

    async def _open_client(self, system: str) -> BenchHttpClient:
        return await open_client(self._host, self._port, self._tokens[system])


def _pair_with_receivers(
    country: BenchOffices, made: Sequence[bytes], *, first: int
) -> list[tuple[str, bytes]]:
    """Pair each package with its receiving system, cycling through all offices."""
    system_of = {code: system for system, codes in country.offices.items() for code in codes}
    codes = country.codes
    return [
        (system_of[codes[number % len(codes)]], package)
        for number, package in enumerate(made, first)
    ]


def _read_resident_bytes(pid: int) -> int:
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE")


def _reset_peak_memory(pid: int) -> None:
    Path(f"/proc/{pid}/clear_refs").write_text("5")


def _read_peak_bytes(pid: int) -> int:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmHWM:"):
            return int(line.split()[1]) * 1024
    return 0
