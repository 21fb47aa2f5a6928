"""Measure the submission of signed packages over persistent HTTP connections.

Each submission is timed until its verdict. Another HTTP server can be measured alternately, with
requests that were prepared for it.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path
from typing import Any, Final, NamedTuple

from adapters.tools.bench.country import SENDER_SYSTEM, create_bench_offices, generate_packages
from adapters.tools.bench.http import BenchHttpResponse, open_client
from adapters.tools.bench.percentiles import compute_percentiles_ms
from adapters.tools.bench.relay import count_losses
from adapters.tools.bench.resource_usage import ResourceMonitor
from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.serving import HttpBenchInstallation, run_http_installation
from adapters.tools.bench.validity import find_result_problems
from adapters.tools.bench.work import RecordCounts, count_records
from axis.errors import AxisError
from axis.store.engine import open_engine
from axis.workers.process import get_event_loop_factory

#: Numbers of receiving offices and of the systems that serve them.
OFFICE_COUNT: Final = 128
SYSTEM_COUNT: Final = 16
#: Packages that are sent first and not counted.
WARM_UP_PACKAGES: Final = 100
#: Work after the last response, such as signing the log, is counted for this long.
SETTLE_TIME_S: Final = 2.0
#: The prefix of every signed receipt.
_RECEIPT_PREFIX: Final = b"c2sp.org/tlog-proof"


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchTarget:
    """An HTTP server to benchmark."""

    host: str
    port: int
    path: str
    token: str = ""
    pids: dict[str, int] = field(default_factory=dict)  #: its processes, by name


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmissionBenchOptions:
    """The parameters of the HTTP submission benchmark."""

    docs: int  #: packages for each number of connections
    size_bytes: int  #: size of the attachment after Base64 encoding
    connections: Sequence[int]
    examiners: int = 1  #: inspection processes of the relay; 0: inspect in the relay
    receipts: bool = False  #: request signed receipts, and fetch them again afterwards
    beside: BenchTarget | None = None
    requests: Path | None = None  #: for the other server; see :func:`read_requests`


class BenchHttpRequest(NamedTuple):
    """An HTTP request to send in a benchmark.

    A correct response has a status below 300 and contains all ``names``.
    """

    method: str
    path: str
    names: tuple[bytes, ...]
    media: str = ""
    body: bytes = b""
    prefer: str = ""


@dataclass(slots=True)
class ResponseStatistics:
    """The successful responses, failure count and timings for a batch of requests."""

    seconds: float = 0.0
    took_s: list[float] = field(default_factory=list)
    right: list[BenchHttpResponse] = field(default_factory=list)
    wrong: int = 0


def run_submission_bench(
    bench: SubmissionBenchOptions, where: BenchServers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Run the HTTP submission benchmark and return its results.

    The key ``wrong`` lists the reasons why the results are invalid.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
        AxisError: ``bench.requests``: the requests for the other server cannot be used.
        OSError: the other server does not listen.
        TimeoutError: the gateway did not answer.
    """
    total = bench.docs * len(bench.connections)
    others: Iterator[BenchHttpRequest] = iter(())
    if bench.beside is not None and bench.requests is not None:
        others = iter(read_requests(bench.requests, bench.beside.path, total))
    with (
        run_http_installation(
            where, home, create_bench_offices(OFFICE_COUNT, SYSTEM_COUNT), examiners=bench.examiners
        ) as axis,
        asyncio.Runner(loop_factory=get_event_loop_factory()) as runner,
    ):
        runner.run(axis.wait_until_ready())
        ours = get_gateway_target(axis, where)
        total += WARM_UP_PACKAGES
        signed = generate_packages(
            axis.country, axis.signer, count=total, size_bytes=bench.size_bytes
        )
        made = (build_submission(package, receipts=bench.receipts) for package in signed)
        runner.run(send_requests(ours, list(islice(made, WARM_UP_PACKAGES)), connections=4))
        rows = []
        for connections in bench.connections:
            say("signing {count} packages …", count=bench.docs)
            fresh = list(islice(made, bench.docs))
            say(
                "submitting {count} packages over {connections} connections …",
                count=bench.docs,
                connections=connections,
            )
            row, responses = measure_requests(runner, ours, fresh, connections)
            row = {"connections": connections, "package_bytes": len(fresh[0].body), **row}
            if bench.receipts:
                fetches = [_build_receipt_request(reply) for reply in responses.right]
                row["receipts"], _ = measure_requests(runner, ours, fetches, connections)
            if bench.beside is not None:
                prepared = list(islice(others, bench.docs))
                row["beside"], _ = measure_requests(runner, bench.beside, prepared, connections)
            rows.append(row)
        return _build_results(bench, rows, _count_stored_records(runner, axis), total)


def read_requests(source: Path, path: str, count: int) -> list[BenchHttpRequest]:
    """Read the first ``count`` prepared requests for the comparison server from a file.

    Each request is a line followed by the body. The line has three tab-separated fields: an id that
    the correct response contains, the media type and the length of the body.

    Raises:
        AxisError: ``bench.requests``: the file has too few requests, or one is malformed.
    """
    requests = []
    with source.open("rb") as file:
        for number in range(1, count + 1):
            words = file.readline(1000).decode("latin-1").rstrip("\n").split("\t")
            size = int(words[-1]) if len(words) == 3 and words[-1].isdecimal() else -1
            body = file.read(size) if size >= 0 else b""
            if len(body) != size:
                raise AxisError("bench.requests", source=str(source), number=number)
            requests.append(
                BenchHttpRequest("POST", path, (words[0].encode("latin-1"),), words[1], body)
            )
    return requests


def build_submission(package: bytes, *, receipts: bool) -> BenchHttpRequest:
    digest = hashlib.sha256(package).hexdigest().encode()
    return BenchHttpRequest(
        "POST",
        "/v1/packages",
        (digest, _RECEIPT_PREFIX) if receipts else (digest,),
        "application/vnd.edxml+xml",
        package,
        "receipts" if receipts else "",
    )


def _build_receipt_request(reply: BenchHttpResponse) -> BenchHttpRequest:
    return BenchHttpRequest("GET", reply.json()["links"]["receipts"], (_RECEIPT_PREFIX,))


def get_gateway_target(axis: HttpBenchInstallation, where: BenchServers) -> BenchTarget:
    gateway = axis.settings.gateway
    return BenchTarget(
        host=gateway.host,
        port=gateway.port,
        path="/v1/packages",
        token=axis.tokens[SENDER_SYSTEM],
        pids={**axis.supervisor.process_ids(), **where.pids},
    )


def measure_requests(
    runner: asyncio.Runner,
    target: BenchTarget,
    requests: Sequence[BenchHttpRequest],
    connections: int,
) -> tuple[dict[str, Any], ResponseStatistics]:
    """Send the requests and return the statistics and the responses."""
    with ResourceMonitor(target.pids) as watch:
        responses = runner.run(send_requests(target, requests, connections=connections))
        time.sleep(SETTLE_TIME_S)
        used = watch.summarise_usage(units=len(requests))["cpu_ms"]
    del used["others"]
    results = {
        "per_s": round(len(requests) / responses.seconds, 1),
        **compute_percentiles_ms(responses.took_s),
        "cpu_ms": {**used, "all": round(sum(used.values()), 3)},
        "wrong": responses.wrong,
    }
    return results, responses


async def send_requests(
    target: BenchTarget, requests: Iterable[BenchHttpRequest], *, connections: int
) -> ResponseStatistics:
    """Send the requests over parallel connections.

    Each connection carries one request at a time.
    """
    responses, waiting, clock = ResponseStatistics(), iter(requests), time.perf_counter

    async def connection() -> None:
        client = await open_client(target.host, target.port, target.token)
        for request in waiting:
            began = clock()
            reply = await client.send_request(
                request.method,
                request.path,
                request.body,
                media=request.media,
                prefer=request.prefer,
            )
            responses.took_s.append(clock() - began)
            if reply.status < 300 and all(name in reply.body for name in request.names):
                responses.right.append(reply)
            else:
                responses.wrong += 1
        client.close()

    began = clock()
    await asyncio.gather(*(connection() for _ in range(connections)))
    responses.seconds = clock() - began
    return responses


def _count_stored_records(runner: asyncio.Runner, axis: HttpBenchInstallation) -> RecordCounts:
    engine = open_engine(axis.settings.database_url)
    try:
        return runner.run(count_records(axis.settings, engine, []))
    finally:
        engine.dispose()


def _build_results(
    bench: SubmissionBenchOptions, rows: list[dict[str, Any]], counted: RecordCounts, total: int
) -> dict[str, Any]:
    # Discount the refused package that was sent as a readiness probe. Offices that poll get no
    # notices.
    counted = replace(counted, refused=counted.refused - 1, notices=counted.deliveries)
    results = {
        "docs": bench.docs,
        "examiners": bench.examiners,
        "submissions": rows,
        **count_losses(counted, packages=total, deliveries=total),
    }
    wrong = [
        f"{part['wrong']} responses were incorrect in the run with {row['connections']} connections"
        for row in rows
        for part in (row, row.get("receipts", {}), row.get("beside", {}))
        if part.get("wrong")
    ]
    return {**results, "wrong": find_result_problems(results, demands_load=False) + wrong}
