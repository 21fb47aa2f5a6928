"""No long-running process accumulates threads, files or connections while its servers hang.

The observer is the kernel's process table. Monitoring and clients keep sending requests and giving
them up, so a leak of one resource for each request, scrape or round of checks exceeds the limits.
"""

from __future__ import annotations

import asyncio
import os
import signal
import socket
import sqlite3
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

import httpx
import msgspec
import psycopg
import pytest
from msgspec.structs import replace

from adapters.tools.proxy import FaultInjectingProxy, ProxyMode
from axis.operations.embedded.ports import find_free_ports
from axis.store.tables import METADATA
from tests.support.agent import open_office
from tests.support.commands import call
from tests.support.documents import G22, H14, document, package
from tests.support.mailbox import QUICK, wait_for
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running, add_tokens, prepare_keys

#: Each kind of request is sent 200 times, which is twice the limit.
ROUNDS, REQUESTS = 25, 8
MAX_THREADS_OR_DESCRIPTORS = 100
#: PostgreSQL's default is 100, and commands must still be able to connect.
MAX_DATABASE_CONNECTIONS = 70


def list_children(pid: int) -> list[int]:
    children = []
    with suppress(OSError):  # the process has ended
        for path in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):  # the thread has ended
                children += map(int, (path / "children").read_text().split())
    return children


def list_family(pid: int) -> list[int]:
    return [pid, *(member for child in list_children(pid) for member in list_family(child))]


def measure(pids: list[int], database_port: int) -> Counter:
    """Count the threads, descriptors and database connections of processes and their children."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    sessions = {f"socket:[{row[9]}]" for row in rows if int(row[2][-4:], 16) == database_port}
    counts = Counter()
    for pid in {member for root in pids for member in list_family(root)}:
        with suppress(OSError):  # a worker starts and ends its parser processes on demand
            counts[pid, "threads"] = len(list(Path(f"/proc/{pid}/task").iterdir()))
            for descriptor in Path(f"/proc/{pid}/fd").iterdir():
                counts[pid, "descriptors"] += 1
                with suppress(OSError):
                    counts[pid, "connections"] += str(descriptor.readlink()) in sessions
    assert all(counts[pid, "descriptors"] for pid in pids), "a restart would hide a leak"
    return counts


@contextmanager
def start(home: Path, *words: str):
    environment = {name: text for name, text in os.environ.items() if not name.startswith("AXIS_")}
    with (home / f"{words[0]}.log").open("wb") as log:
        process = subprocess.Popen(
            [sys.executable, CHECKOUT / "cli.py", "--config", home / "serve.toml", *words],
            env=environment,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    try:
        yield process.pid
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class Province:
    """An axis, a witness and an agent. Peers, webhooks and the Portal never answer."""

    def __init__(self, axis, rabbitmq, stack: ExitStack) -> None:
        self.axis, home = axis, Path(axis.settings.home)
        settings = axis.settings
        self.database, database_url = self._route(stack, settings.database_url)
        self.broker, amqp_url = self._route(stack, settings.amqp.url)
        silent = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=1000))
        silent_url = f"https://127.0.0.1:{silent.getsockname()[1]}"
        gateway_port, metrics_port, witness_port = find_free_ports(3)
        self.witness_url = f"http://127.0.0.1:{witness_port}/add-checkpoint"
        self.url = f"http://127.0.0.1:{gateway_port}"
        self.metrics_url = f"http://127.0.0.1:{metrics_port}/metrics"
        (home / "secret").write_text("secret")
        (home / "secret").chmod(0o600)
        prepare_keys(axis)
        self.tokens = add_tokens(axis, "vpcp", "khac")
        axis.settings = settings = replace(
            settings,
            courier=replace(settings.courier, allow=("127.0.0.1/32",), timeout_s=0.2),
            gateway=replace(settings.gateway, port=gateway_port, rate="100000/minute"),
        )
        for words in (
            ("witness", "init"),
            ("system", "add", "portal"),
            ("system", "set", "khac", "--receives-by", "webhook"),
            ("system", "webhook", "set", "khac", silent_url),
            ("peer", "add", "truc", "--url", silent_url, "--token-file", str(home / "secret")),
        ):
            result = call(axis, *words)
            assert result.exit_code == 0, (words, result.output, result.exception)
        world = Running(axis, self.url, self.tokens)
        hurried = replace(
            settings,
            witness=replace(settings.witness, logs=(world.log_key,)),
            database=replace(settings.database, url=database_url),
            amqp=replace(settings.amqp, url=amqp_url),
            hub=replace(settings.hub, management=rabbitmq.management_url, refresh_s=0.1),
            metrics=replace(settings.metrics, port=metrics_port, records_s=0.0),
            alerts=replace(settings.alerts, every_s=0.1),
            doctor=replace(settings.doctor, answer_s=0.3),
            clock=replace(settings.clock, interval_s=0.1),
            portal=replace(
                settings.portal,
                forward_url=f"{silent_url}/mapi",
                forward_system="portal",
                forward_user="axis",
                forward_password_file="secret",
                forward_timeout_s=0.2,
            ),
        )
        (home / "serve.toml").write_bytes(msgspec.toml.encode(hurried))
        serve = stack.enter_context(start(home, "serve"))
        self.wait_until_well()
        office = open_office(home / "agent", world, G22, "vpcp", **QUICK)
        agent = stack.enter_context(start(home, "agent", "run", "--folder", str(office.home)))
        witness = stack.enter_context(start(home, "witness", "serve", "--port", str(witness_port)))
        wait_for(lambda: self._answers(f"http://127.0.0.1:{witness_port}"))
        wait_for(lambda: list(settings.path(settings.notary.tiles).glob("*/checkpoint")))
        self.pids = [serve, *list_children(serve), agent, witness]

    def _answers(self, url: str) -> bool:
        with suppress(httpx.TransportError), self._connect(httpx.Client, 60) as http:
            return http.get(url).is_success
        return False

    @staticmethod
    def _route(stack: ExitStack, url: str) -> tuple[FaultInjectingProxy, str]:
        port = urlsplit(url).port
        proxy = stack.enter_context(FaultInjectingProxy(lambda: port))
        return proxy, url.replace(f":{port}/", f":{proxy.port}/")

    def wait_until_well(self) -> None:
        """Wait until a document is accepted, and the probe and the metrics report no problem."""
        signed = self.axis.sign(G22, package(document(1, to=(H14,))))

        def is_well() -> bool:
            with suppress(httpx.TransportError), self._connect(httpx.Client, 60) as http:
                return (
                    http.get("/ready").is_success
                    and http.post("/v1/packages", content=signed).status_code in (200, 201)
                    and "\naxis_database_up 1" in http.get(self.metrics_url).text
                )
            return False

        wait_for(is_well, 120)

    def _connect(self, kind, timeout_s):
        headers = {
            "authorization": f"Bearer {self.tokens['vpcp']}",
            "content-type": "application/vnd.edxml+xml",
        }
        return kind(base_url=self.url, headers=headers, timeout=timeout_s, trust_env=False)

    async def send_impatient_requests(self) -> None:
        """Send requests to every server, and give them up after a moment."""
        checkpoint = next(
            self.axis.settings.path(self.axis.settings.notary.tiles).glob("*/checkpoint")
        )
        paths = ("/ready", "/v1/mailbox", "/console/", self.metrics_url)
        async with self._connect(httpx.AsyncClient, 0.2) as http:
            requests = [asyncio.sleep(0.2)]
            for _ in range(REQUESTS):
                requests += [
                    http.post("/v1/packages", content=os.urandom(8)),
                    http.post(self.witness_url, content=b"old 0\n\n" + checkpoint.read_bytes()),
                    *map(http.get, paths),
                ]
            await asyncio.gather(*requests, return_exceptions=True)

    def find_excess(self) -> dict:
        counts = measure(self.pids, self.database.port)
        connections = sum(count for (_, kind), count in counts.items() if kind == "connections")
        assert connections <= MAX_DATABASE_CONNECTIONS
        return {key: count for key, count in counts.items() if count > MAX_THREADS_OR_DESCRIPTORS}

    @contextmanager
    def lock_tables(self):
        """Let the checks begin, because the database answers, and then block their queries."""
        url = self.axis.settings.database_url.replace("+psycopg", "")
        records = self.axis.settings.path(self.axis.settings.witness.records)
        with psycopg.connect(url) as connection, closing(sqlite3.connect(records)) as witness:
            witness.execute("begin immediate")

            def lock() -> bool:
                try:
                    connection.execute(f"lock table {', '.join(METADATA.tables)} nowait")
                except psycopg.errors.LockNotAvailable:
                    connection.rollback()
                    return False
                return True

            wait_for(lock)
            yield

    @contextmanager
    def silence(self, proxy: FaultInjectingProxy):
        proxy.mode = ProxyMode.BLACKHOLE
        yield
        proxy.reconnect()
        proxy.reset_connections()


@pytest.mark.slow
def test_resources_stay_bounded_while_queries_and_servers_hang(axis_on_postgresql, rabbitmq):
    with ExitStack() as stack:
        province = Province(axis_on_postgresql, rabbitmq, stack)
        faults = {
            "locked tables": province.lock_tables(),
            "silent database": province.silence(province.database),
            "silent broker": province.silence(province.broker),
        }
        for name, fault in faults.items():
            with fault:
                for _ in range(ROUNDS):
                    asyncio.run(province.send_impatient_requests())
                    province.find_excess()
                # A busy process may need a moment to close the connections of the last requests.
                with suppress(AssertionError):
                    wait_for(lambda: not province.find_excess(), 30)
                assert province.find_excess() == {}, name
            province.wait_until_well()
