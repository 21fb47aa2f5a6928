"""A real Prometheus scrapes a running axis with the shipped configuration."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, suppress
from datetime import UTC, datetime

import httpx
import msgspec
import pytest

from axis.operations.embedded.ports import find_free_ports
from axis.workers.serve.initialization import initialize_installation
from tests.support.documents import G22, H41, document, package
from tests.support.installation import build
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running, add_tokens
from tests.workers.serve.waiting import until

DEPLOY = CHECKOUT / "deploy"
DASHBOARD = json.loads((DEPLOY / "grafana" / "axis.json").read_text())
QUERIES = [target["expr"] for panel in DASHBOARD["panels"] for target in panel.get("targets", ())]


def start(stack, *argv, **options):
    process = stack.enter_context(subprocess.Popen(argv, stdin=subprocess.DEVNULL, **options))
    stack.callback(process.terminate)


@pytest.fixture
def monitored(tmp_path, postgresql_engine, amqp_url, rabbitmq):
    """An axis in ``axis serve``, and a function that runs a query in its Prometheus."""
    gateway, metrics, prometheus = find_free_ports(3)
    axis = build(
        tmp_path, postgresql_engine, amqp_url, now=datetime.now(UTC).replace(microsecond=0)
    )
    settings = msgspec.to_builtins(axis.settings)
    settings["gateway"]["port"] = gateway
    settings["metrics"] |= {"port": metrics, "records_s": 1}
    settings["hub"]["management"] = rabbitmq.management_url
    settings["alerts"]["every_s"] = 2
    (tmp_path / "axis.toml").write_bytes(msgspec.toml.encode(settings))
    (tmp_path / "axis.toml").chmod(0o600)
    initialize_installation(axis.settings)
    folder = shutil.copytree(DEPLOY / "prometheus", tmp_path / "prometheus")
    config = folder / "prometheus.yml"
    config.write_text(config.read_text().replace(":8049", f":{metrics}"))
    environment = {key: value for key, value in os.environ.items() if not key.startswith("AXIS_")}

    def query(expression):
        with suppress(httpx.HTTPError):
            url, expression = "/api/v1/query", expression.replace("$__rate_interval", "5m")
            response = client.get(url, params={"query": expression}).raise_for_status()
            return response.json()["data"]["result"]

    with ExitStack() as stack:
        client = httpx.Client(base_url=f"http://127.0.0.1:{prometheus}", trust_env=False)
        stack.enter_context(client)
        command = (sys.executable, CHECKOUT / "cli.py", "--config", tmp_path / "axis.toml", "serve")
        start(stack, *command, env=environment)
        listen = f"--web.listen-address=127.0.0.1:{prometheus}"
        start(
            stack,
            "prometheus",
            f"--config.file={config}",
            listen,
            "--storage.tsdb.path=data",
            cwd=folder,
        )
        tokens = add_tokens(axis, "vpcp", "nghean")
        yield Running(axis=axis, url=f"http://127.0.0.1:{gateway}", tokens=tokens), query


def test_a_healthy_axis_raises_no_alert_and_fills_every_panel(monitored):
    running, query = monitored
    until(
        lambda: (
            query("axis_check_age_seconds")
            and query("axis_process_starts_total{process='gateway'}")
        )
    )
    numbers = iter(range(1, 10_000))

    def deliver_and_list_empty_panels():
        with running.client("vpcp") as sender, running.client("nghean") as receiver:
            sender.submit(running.axis.sign(G22, package(document(next(numbers), to=(H41,)))))
            for item in receiver.mailbox(wait_s=5, forever=False):
                receiver.fetch(item)
                receiver.confirm(item)
        return [expression for expression in QUERIES if not query(expression)]

    with suppress(AssertionError, TimeoutError):
        until(lambda: not deliver_and_list_empty_panels())
    assert deliver_and_list_empty_panels() == []
    with suppress(AssertionError, TimeoutError):
        until(lambda: query("ALERTS") == [])
    assert query("ALERTS") == []  # not even a pending one
