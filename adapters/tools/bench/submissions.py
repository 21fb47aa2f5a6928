"""Measures submissions over HTTP: signed packages over kept connections until their result.

Another server that speaks HTTP can be measured in turn, with requests that were prepared for it.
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

from adapters.tools.bench.country import SENDER_SYSTEM, country_of, packages
from adapters.tools.bench.http import Reply, open_client
from adapters.tools.bench.percentiles import spread_ms
from adapters.tools.bench.relay import losses
from adapters.tools.bench.resource_usage import Watch
from adapters.tools.bench.servers import Servers
from adapters.tools.bench.serving import Serving, serving
from adapters.tools.bench.validity import problems_in
from adapters.tools.bench.work import Counted, count
from axis.errors import AxisError
from axis.store.engine import open_engine
from axis.workers.process import loop_factory

#: Receiving offices, and the systems that serve them.
OFFICES: Final = 128
SYSTEMS: Final = 16
#: Packages that are sent first and not counted.
WARM_UP: Final = 100
#: What the processes do after the last answer, such as signing the log, is counted for this long.
SETTLE_S: Final = 2.0
#: How each signed receipt begins.
_RECEIPT: Final = b"c2sp.org/tlog-proof"


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """A server to measure."""

    host: str
    port: int
    path: str
    token: str = ""
    pids: dict[str, int] = field(default_factory=dict)  #: its processes, by name


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmissionsBench:
    """Parameters of a run."""

    docs: int  #: packages for each number of connections
    size_bytes: int  #: size of the attachment after Base64 encoding
    connections: Sequence[int]
    examiners: int = 1  #: validation processes of the relay; 0: it validates itself
    receipts: bool = False  #: answers bring signed receipts, which are fetched again afterwards
    beside: Target | None = None
    requests: Path | None = None  #: for the other server; see :func:`read_requests`


class Request(NamedTuple):
    """A request; the right answer has a status below 300 and contains all ``names``."""

    method: str
    path: str
    names: tuple[bytes, ...]
    media: str = ""
    body: bytes = b""
    prefer: str = ""


@dataclass(slots=True)
class Answered:
    """What came back."""

    seconds: float = 0.0
    took_s: list[float] = field(default_factory=list)
    right: list[Reply] = field(default_factory=list)
    wrong: int = 0


def run(
    bench: SubmissionsBench, where: Servers, home: Path, say: Callable[..., None]
) -> dict[str, Any]:
    """Measure and return the figures; ``wrong`` lists the reasons why they are invalid.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
        AxisError: ``bench.requests``: the requests for the other server cannot be used.
        OSError: the other server does not listen.
        TimeoutError: the gateway did not answer.
    """
    total = bench.docs * len(bench.connections)
    others: Iterator[Request] = iter(())
    if bench.beside is not None and bench.requests is not None:
        others = iter(read_requests(bench.requests, bench.beside.path, total))
    with (
        serving(where, home, country_of(OFFICES, SYSTEMS), examiners=bench.examiners) as axis,
        asyncio.Runner(loop_factory=loop_factory()) as runner,
    ):
        runner.run(axis.until_ready())
        ours = _target_of(axis, where)
        total += WARM_UP
        signed = packages(axis.country, axis.signer, count=total, size_bytes=bench.size_bytes)
        made = (_submission(package, receipts=bench.receipts) for package in signed)
        runner.run(_send(ours, list(islice(made, WARM_UP)), connections=4))
        rows = []
        for connections in bench.connections:
            say("signing {count} packages …", count=bench.docs)
            fresh = list(islice(made, bench.docs))
            say(
                "{count} packages over {connections} connections …",
                count=bench.docs,
                connections=connections,
            )
            row, answers = _measured(runner, ours, fresh, connections)
            row = {"connections": connections, "package_bytes": len(fresh[0].body), **row}
            if bench.receipts:
                fetches = [_fetch(reply) for reply in answers.right]
                row["receipts"], _ = _measured(runner, ours, fetches, connections)
            if bench.beside is not None:
                prepared = list(islice(others, bench.docs))
                row["beside"], _ = _measured(runner, bench.beside, prepared, connections)
            rows.append(row)
        return _figures(bench, rows, _stored(runner, axis), total)


def read_requests(source: Path, path: str, count: int) -> list[Request]:
    """Return the first ``count`` requests that were prepared for another server.

    Each one is a line with an id that the right answer contains, the media type and the length of
    the body, with tabs between, and then the body.

    Raises:
        AxisError: ``bench.requests``: there are fewer, or one has another form.
    """
    requests = []
    with source.open("rb") as file:
        for number in range(1, count + 1):
            words = file.readline(1000).decode("latin-1").rstrip("\n").split("\t")
            size = int(words[-1]) if len(words) == 3 and words[-1].isdecimal() else -1
            body = file.read(size) if size >= 0 else b""
            if len(body) != size:
                raise AxisError("bench.requests", source=str(source), number=number)
            requests.append(Request("POST", path, (words[0].encode("latin-1"),), words[1], body))
    return requests


def _submission(package: bytes, *, receipts: bool) -> Request:
    digest = hashlib.sha256(package).hexdigest().encode()
    return Request(
        "POST",
        "/v1/packages",
        (digest, _RECEIPT) if receipts else (digest,),
        "application/vnd.edxml+xml",
        package,
        "receipts" if receipts else "",
    )


def _fetch(reply: Reply) -> Request:
    return Request("GET", reply.json()["links"]["receipts"], (_RECEIPT,))


def _target_of(axis: Serving, where: Servers) -> Target:
    gateway = axis.settings.gateway
    return Target(
        host=gateway.host,
        port=gateway.port,
        path="/v1/packages",
        token=axis.tokens[SENDER_SYSTEM],
        pids={**axis.supervisor.process_ids(), **where.pids},
    )


def _measured(
    runner: asyncio.Runner, target: Target, requests: Sequence[Request], connections: int
) -> tuple[dict[str, Any], Answered]:
    """Send the requests; return the figures and the answers."""
    with Watch(target.pids) as watch:
        answers = runner.run(_send(target, requests, connections=connections))
        time.sleep(SETTLE_S)
        used = watch.figures(units=len(requests))["cpu_ms"]
    del used["others"]
    figures = {
        "per_s": round(len(requests) / answers.seconds, 1),
        **spread_ms(answers.took_s),
        "cpu_ms": {**used, "all": round(sum(used.values()), 3)},
        "wrong": answers.wrong,
    }
    return figures, answers


async def _send(target: Target, requests: Iterable[Request], *, connections: int) -> Answered:
    """Send each request when the one before it on its connection is answered."""
    answers, waiting, clock = Answered(), iter(requests), time.perf_counter

    async def connection() -> None:
        client = await open_client(target.host, target.port, target.token)
        for request in waiting:
            began = clock()
            reply = await client.ask(
                request.method,
                request.path,
                request.body,
                media=request.media,
                prefer=request.prefer,
            )
            answers.took_s.append(clock() - began)
            if reply.status < 300 and all(name in reply.body for name in request.names):
                answers.right.append(reply)
            else:
                answers.wrong += 1
        client.close()

    began = clock()
    await asyncio.gather(*(connection() for _ in range(connections)))
    answers.seconds = clock() - began
    return answers


def _stored(runner: asyncio.Runner, axis: Serving) -> Counted:
    engine = open_engine(axis.settings.database_url)
    try:
        return runner.run(count(axis.settings, engine, []))
    finally:
        engine.dispose()


def _figures(
    bench: SubmissionsBench, rows: list[dict[str, Any]], counted: Counted, total: int
) -> dict[str, Any]:
    # The package by which the gateway showed that it is ready was refused; offices that poll get
    # no notices.
    counted = replace(counted, refused=counted.refused - 1, notices=counted.deliveries)
    figures = {
        "docs": bench.docs,
        "examiners": bench.examiners,
        "submissions": rows,
        **losses(counted, packages=total, deliveries=total),
    }
    wrong = [
        f"{part['wrong']} answers over {row['connections']} connections were wrong"
        for row in rows
        for part in (row, row.get("receipts", {}), row.get("beside", {}))
        if part.get("wrong")
    ]
    return {**figures, "wrong": problems_in(figures, demands_load=False) + wrong}
