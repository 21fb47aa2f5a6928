"""Benchmark a circular to thousands of communes, each of which is a system of its own.

The communes wait in long polls. When the circular arrives, each one does what an agent does: it
fetches and confirms the package, gets its receipts and signature reports, and sends a signed
status 01. Some of the communes are real agents. Letters keep being submitted meanwhile.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
import signal
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import msgspec

from adapters.agent.settings import RECEIPTS_WAIT_S
from adapters.tools.agents import write_agent_folder
from adapters.tools.bench.country import SENDER_CODE, SENDER_SYSTEM, create_bench_offices
from adapters.tools.bench.http import BenchHttpClient, BenchHttpResponse, open_client
from adapters.tools.bench.resource_usage import ResourceMonitor
from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.serving import HttpBenchInstallation, run_http_installation
from adapters.tools.country import bind_certificates, read_signer
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.envelope.values import StatusCode
from axis.envelope.writer import encode_package
from axis.resource_limits import raise_open_file_limit
from axis.settings import Settings
from axis.store.engine import open_engine
from axis.trust.attachments import PENDING_STATUS
from axis.trust.pki import issue_certificate_files
from axis.trust.sign import sign_package
from axis.workers.process import get_event_loop_factory
from axis.workers.serve.supervise import ProcessSupervisor

ATTACHMENT_BYTES: Final = 1_000_000
MAX_AGENTS: Final = 20
_NOT_THE_AXIS: Final = ("callers", "agents", "others")
_POLL_S: Final = 30
_TIMEOUT_S: Final = 240.0
_OVERLOAD_S: Final = 10.0
_OVERLOAD_FACTOR: Final = 10


@dataclass(slots=True)
class _Caller:
    """A system that repeats a request until it succeeds, and honours ``Retry-After``."""

    settings: Settings
    token: str
    statuses: Counter[str]
    client: BenchHttpClient | None = None

    async def ask(
        self, method: str, path: str, body: bytes = b"", **media: Any
    ) -> BenchHttpResponse:
        gateway, keep = self.settings.gateway, "body" not in path
        while True:
            pause_s = 2.0
            try:
                if self.client is None or self.client.is_closed:
                    self.client = await open_client(gateway.host, gateway.port, self.token)
                reply = await self.client.send_request(method, path, body, keep=keep, **media)
            except OSError:
                self.statuses["disconnected"] += 1
            else:
                if reply.status < 500:
                    self.statuses[str(reply.status)] += 1
                    return reply
                self.statuses[reply.json()["code"] if reply.body else str(reply.status)] += 1
                pause_s = reply.retry_after_s or pause_s
            await asyncio.sleep(pause_s * random.uniform(1, 1.5))  # noqa: S311

    async def confirm(self, items: Sequence[Any], query: str = "") -> list[Any]:
        """Confirm mailbox items in one request, and return the results."""
        body = msgspec.json.encode({"delivery_ids": [item["delivery_id"] for item in items]})
        path = f"/v1/deliveries/confirm{query}"
        return list((await self.ask("POST", path, body, media="application/json")).json()["items"])

    def close(self) -> None:
        if self.client is not None:
            self.client.close()


@dataclass(slots=True)
class _CircularRun:
    """The simulated systems, and what they have seen."""

    axis: HttpBenchInstallation
    statuses: Counter[str] = field(default_factory=Counter)
    finished: dict[str, float] = field(default_factory=dict)  #: when each had its receipts
    reports: set[str] = field(default_factory=set)  #: the offices whose status has arrived
    waits_s: list[float] = field(default_factory=list)
    callers: list[_Caller] = field(default_factory=list)

    def connect(self, system_id: str) -> _Caller:
        self.callers.append(_Caller(self.axis.settings, self.axis.tokens[system_id], self.statuses))
        return self.callers[-1]

    async def receive(self, system_id: str, status: bytes, delay_s: float) -> None:
        await asyncio.sleep(delay_s)
        caller = self.connect(system_id)
        ask, query = caller.ask, f"wait={_POLL_S}&takes=connection-check&attachments=true"
        while True:
            for item in (await ask("GET", f"/v1/mailbox?{query}")).json()["items"]:
                if item["kind"] != "document":
                    await caller.confirm([item])
                    continue
                path = f"/v1/deliveries/{item['delivery_id']}"
                await ask("GET", f"{path}/body")
                (result,) = await caller.confirm([item], f"?receipts=true&wait={RECEIPTS_WAIT_S}")
                receipts, pause_s = result.get("receipts"), 0
                while not (receipts and all(step["receipt"] for step in receipts["items"])):
                    await asyncio.sleep(pause_s)
                    receipts, pause_s = (await ask("GET", f"{path}/receipts")).json(), 1
                reports = item.get("attachments")
                if not reports or any(each["status"] == PENDING_STATUS for each in reports):
                    await ask("GET", f"{path}/attachments")
                self.finished[system_id] = time.monotonic()
                await ask("POST", "/v1/packages", status)

    async def collect_statuses(self) -> None:
        caller = self.connect(SENDER_SYSTEM)
        while True:
            items = (await caller.ask("GET", f"/v1/mailbox?wait={_POLL_S}")).json()["items"]
            for item in items:
                self.reports.update([item["from"]] if item["kind"] == "status" else [])
                await caller.ask("GET", f"/v1/deliveries/{item['delivery_id']}/body")
            if items:
                await caller.confirm(items)

    async def send_letters(self, letters: Sequence[bytes]) -> None:
        ask = self.connect(SENDER_SYSTEM).ask
        for letter in letters:
            began, failures = time.monotonic(), self.statuses["disconnected"]
            await ask("POST", "/v1/packages", letter)
            if failures == self.statuses["disconnected"]:  # otherwise the gateway was restarted
                self.waits_s.append(time.monotonic() - began)
            await asyncio.sleep(1)

    async def measure_rate(self, clients: int) -> float:
        """Return the completed requests per second of clients that never pause by themselves."""
        systems, count = self.axis.country.systems, 0

        async def call(number: int) -> None:
            nonlocal count
            ask = self.connect(systems[number % len(systems)]).ask
            await asyncio.sleep(number / clients)
            while True:
                await ask("GET", "/v1/mailbox")
                count += 1

        tasks = [asyncio.create_task(call(number)) for number in range(clients)]
        await asyncio.sleep(_OVERLOAD_S / 2)
        before = count
        await asyncio.sleep(_OVERLOAD_S)
        rate = (count - before) / _OVERLOAD_S
        await self.cancel(tasks)
        return round(rate, 1)

    async def cancel(self, tasks: Sequence[asyncio.Task[None]]) -> None:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        while self.callers:
            self.callers.pop().close()
        for task in (task for task in tasks if not task.cancelled()):
            task.result()


def run_communes_bench(
    count: int, where: BenchServers, home: Path, say: Callable[..., None], *, restart: bool
) -> dict[str, Any]:
    """Run the benchmark and return its results. The key ``wrong`` lists what was lost.

    With ``restart``, the gateway is killed when half of the communes have their receipts.
    """
    raise_open_file_limit()
    country = create_bench_offices(count, count)
    with run_http_installation(where, home, country, scheduler=True) as axis:
        engine, now = open_engine(axis.settings.database_url), datetime.now(UTC)
        files = issue_certificate_files(axis.settings.path("certs"), name="Communes", now=now)
        signer = read_signer(*files)
        bind_certificates(engine, [(signer.certificate, country.codes)], now=now)
        engine.dispose()
        say("signing {count} packages …", count=count)
        circular = build_document_envelope(0, SENDER_CODE, country.codes)
        agents = country.systems[: min(MAX_AGENTS, count // 2)]
        statuses = {
            system_id: sign_package(
                encode_package(build_status_envelope(StatusCode.ARRIVED, circular, reporter=code)),
                signer,
            )
            for system_id, (code,) in country.offices.items()
            if system_id not in agents
        }
        letters = (build_document_envelope(n, SENDER_CODE, [SENDER_CODE]) for n in range(1, 300))
        packages = [
            sign_package(encode_package(envelope, {"1": os.urandom(size)}), axis.signer)
            for envelope, size in (
                (circular, ATTACHMENT_BYTES),
                *((each, 4000) for each in letters),
            )
        ]
        with asyncio.Runner(loop_factory=get_event_loop_factory()) as runner:
            runner.run(axis.wait_until_ready())
            for system_id in agents:
                write_agent_folder(
                    axis.settings,
                    system_id,
                    country.offices[system_id],
                    url=f"http://127.0.0.1:{axis.settings.gateway.port}",
                    token=axis.tokens[system_id],
                    files=files,
                    web={"enabled": False},
                )
            offices = ProcessSupervisor(axis.settings, {"agents": _run_agents})
            offices.start()
            try:
                pids = {"callers": os.getpid(), **offices.process_ids(), **where.pids}
                run = _CircularRun(axis)
                return runner.run(_measure(run, statuses, packages, pids, restart=restart))
            finally:
                offices.stop()


async def _measure(
    run: _CircularRun,
    statuses: dict[str, bytes],
    packages: Sequence[bytes],
    pids: dict[str, int],
    *,
    restart: bool,
) -> dict[str, Any]:
    supervisor, count = run.axis.supervisor, len(run.axis.country.systems)
    tasks = [
        asyncio.create_task(run.receive(system_id, status, _POLL_S * number / count))
        for number, (system_id, status) in enumerate(statuses.items())
    ]
    await asyncio.sleep(_POLL_S + 2)
    with ResourceMonitor(pids | dict(supervisor.process_ids())) as watch:
        await asyncio.sleep(_POLL_S / 2)
        idle = watch.summarise_usage(units=_POLL_S // 2)["cpu_ms"]
    with ResourceMonitor(pids | dict(supervisor.process_ids())) as watch:
        began, ask = time.monotonic(), run.connect(SENDER_SYSTEM).ask
        sent = (await ask("POST", "/v1/packages", packages[0])).json()
        tasks += map(asyncio.create_task, (run.collect_statuses(), run.send_letters(packages[1:])))
        while len(run.reports) < count and time.monotonic() - began < _TIMEOUT_S:
            await asyncio.sleep(0.1)
            if restart and len(run.finished) >= count // 2:
                restart = False
                os.kill(supervisor.process_ids()["gateway"], signal.SIGKILL)
            supervisor.restart_exited()
            if (pid := supervisor.process_ids().get("gateway")) not in (None, *watch.pids.values()):
                watch.add({"restarted gateway": pid or 0})
        seconds, used = time.monotonic() - began, watch.summarise_usage(units=count)
    recipients = (await ask("GET", f"/v1/packages/{sent['package_id']}")).json()["recipients"]
    await run.cancel(tasks)
    answers, gateway = dict(run.statuses), run.axis.settings.gateway
    capacity = gateway.working * 9  # the places and their queue
    peak, overloaded = [await run.measure_rate(capacity * n) for n in (1, _OVERLOAD_FACTOR)]
    missing = count - sum((r["state"], r["status_code"]) == ("confirmed", "01") for r in recipients)
    return {
        "communes": count,
        "agents": count - len(statuses),
        "idle_cores": round(
            sum(ms for name, ms in idle.items() if name not in _NOT_THE_AXIS) / 1000, 3
        ),
        "idle_cpu_ms": idle,
        "receipts_s": round(max(run.finished.values(), default=began) - began, 1),
        "statuses_s": round(seconds, 1),
        "cpu_ms_per_recipient": round(
            sum(v for k, v in used["cpu_ms"].items() if k not in _NOT_THE_AXIS), 1
        ),
        "other_sender_max_s": round(max(run.waits_s, default=0), 2),
        "largest_process_mib": max(v for k, v in used["peak_mib"].items() if k not in pids),
        "responses": answers,
        "peak_requests_per_s": peak,
        "overloaded_requests_per_s": overloaded,
        **used,
        "wrong": [f"{missing} communes have not confirmed and reported"] if missing else [],
    }


def _run_agents(settings: Settings) -> None:
    """Run the agents of all folders in this process, until it is terminated."""
    from adapters.agent.run import OfficeAgent

    logging.disable()  # they would log each retry
    stop = threading.Event()
    for home in settings.path("agents").iterdir():
        threading.Thread(target=OfficeAgent(home).run, args=(stop,)).start()
    stop.wait()
