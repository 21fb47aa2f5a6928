"""Metrics are exported under the names in the documentation, alert rules and dashboard."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import promql_parser
import pytest
import sqlalchemy as sa
import yaml
from msgspec.structs import replace
from prometheus_client.parser import text_string_to_metric_families

from axis import metrics
from axis.errors import AxisError
from axis.metrics import (
    METRICS,
    MetricType,
    increment_counter,
    observe_histogram,
    start_metrics,
    stop_metrics,
)
from axis.sections import MetricSettings
from axis.settings import AmqpSettings, DatabaseSettings, Settings
from axis.store.alarms import CheckResult, save_check_results
from axis.store.engine import open_read_only_engine, transaction
from axis.store.tables import METADATA
from axis.workers.serve.collector import AxisMetricsCollector
from axis.workers.serve.errors import MetricsAddressError
from axis.workers.serve.metrics import remove_stale_metric_files, start_metrics_server
from tests.support.paths import CHECKOUT

RULES = CHECKOUT / "deploy" / "prometheus" / "axis.yml"
DASHBOARD = CHECKOUT / "deploy" / "grafana" / "axis.json"

#: Counts in a separate process, as an axis does, and exits without cleaning up.
PROCESS = """
import os, sys
from pathlib import Path
from axis.metrics import start_metrics, increment_counter, observe_histogram
start_metrics(Path(sys.argv[1]), "relay-7")
increment_counter("axis_packages", 5, verdict="accepted")
increment_counter("axis_refusals", code="signature.absent")
observe_histogram("axis_batch_seconds", 0.02)
os._exit(9)
"""


@pytest.fixture(autouse=True)
def not_counting() -> Iterator[None]:
    yield
    stop_metrics()


def test_before_counting_begins_nothing_is_counted_or_imported() -> None:
    increment_counter("axis_packages", verdict="accepted")
    observe_histogram("axis_batch_seconds", 1.0)
    code = (
        "import sys; from axis.metrics import increment_counter; "
        "increment_counter('axis_packages', verdict='x');"
        "print('prometheus_client' in sys.modules)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    assert done.stdout.strip() == "False"


def test_a_count_with_wrong_labels_raises(tmp_path: Path) -> None:
    start_metrics(tmp_path, "test")
    with pytest.raises(ValueError, match="verdict"):
        increment_counter("axis_packages", outcome="accepted")
    start_metrics(tmp_path, "test")  # a second call has no effect
    assert metrics._counters


def test_metrics_of_processes_and_database_are_served_together(
    tmp_path: Path, sqlite_engine: sa.Engine, amqp_url: str
) -> None:
    settings = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=sqlite_engine.url.render_as_string()),
        amqp=AmqpSettings(url=amqp_url),
        metrics=MetricSettings(port=0, records_s=0.0),
    )
    folder = settings.path(settings.metrics.folder)
    with transaction(sqlite_engine) as connection:
        result = CheckResult(
            name="disk",
            at=datetime.now(UTC) - timedelta(seconds=60),
            verdict="wrong",
            facts={},
            troubles=[],
        )
        save_check_results(connection, [result])
    with start_metrics_server(settings) as port:
        for _ in range(2):
            subprocess.run([sys.executable, "-c", PROCESS, str(folder)], cwd=CHECKOUT, check=False)
        shown = _figures(port)
        assert shown["axis_packages_total", ("verdict", "accepted")] == 10
        assert shown["axis_process_starts_total", ("process", "relay-7")] == 2
        assert shown["axis_batch_seconds_count",] == 2
        assert shown["axis_database_up",] == 1
        assert shown["axis_broker_up",] == 1
        assert shown["axis_check_verdict", ("check", "disk")] == 4
        assert shown["axis_check_age_seconds",] >= 60
        assert shown["axis_disk_free_bytes", ("place", "home")] > 0
        # An unavailable database is shown as a metric, not as an error.
        Path(sqlite_engine.url.database or "").rename(tmp_path / "away.db")
        sqlite_engine.dispose()
        taken = replace(settings, metrics=replace(settings.metrics, port=port))
        with pytest.raises(MetricsAddressError) as refused, start_metrics_server(taken):
            pass
        assert isinstance(refused.value, AxisError)
        assert refused.value.code == "metrics.address"
    assert list(folder.glob("*.db"))
    remove_stale_metric_files(folder)
    assert list(folder.glob("*.db")) == []


def test_locked_tables_are_not_blamed_on_rabbitmq(axis_on_postgresql, monkeypatch) -> None:
    monkeypatch.setattr("axis.workers.serve.collector.READ_TIMEOUT_S", 120)  # for a busy machine
    settings = axis_on_postgresql.settings
    engine, connections = open_read_only_engine(settings.database_url, answer_s=0.5), []
    sa.event.listen(engine, "checkout", lambda *_: connections.append(1))
    with axis_on_postgresql.engine.begin() as connection:
        connection.execute(sa.text(f"lock table {', '.join(METADATA.tables)}"))
        families = AxisMetricsCollector(settings, engine, lambda: datetime.now(UTC)).collect()
        shown = {sample.name: sample.value for family in families for sample in family.samples}
    engine.dispose()
    assert (shown["axis_database_up"], shown["axis_broker_up"], len(connections)) == (0, 1, 1)


def _figures(port: int) -> dict[tuple[object, ...], float]:
    text = httpx.get(f"http://127.0.0.1:{port}/metrics", trust_env=False).text
    return {
        (sample.name, *sample.labels.items()): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }


def _names() -> set[str]:
    names = set()
    for metric in METRICS.values():
        if metric.kind is MetricType.HISTOGRAM:
            names |= {f"{metric.name}_{part}" for part in ("bucket", "sum", "count")}
        else:
            names.add(metric.query_name)
    return names


def _asked() -> list[tuple[str, str]]:
    rules = yaml.safe_load(RULES.read_text(encoding="utf-8"))
    asked = [(rule["alert"], rule["expr"]) for group in rules["groups"] for rule in group["rules"]]
    board = json.loads(DASHBOARD.read_text(encoding="utf-8"))
    asked += [
        (panel["title"], target["expr"]) for panel in board["panels"] for target in panel["targets"]
    ]
    return asked


def test_rules_and_dashboard_ask_for_metrics_and_labels_that_exist() -> None:
    labels = {label for metric in METRICS.values() for label in metric.labels}
    for name, expression in _asked():
        assert set(re.findall(r"\baxis_\w+", expression)) <= _names(), name
        used = set(re.findall(r"[{,]\s*(\w+)\s*=", expression))
        for group in re.findall(r"by \(([^)]*)\)", expression):
            used |= {label.strip() for label in group.split(",")}
        assert used <= labels | {"le", "job", "instance"}, name


def test_every_metric_is_in_a_rule_or_on_the_dashboard() -> None:
    text = " ".join(expression for _, expression in _asked())
    absent = [metric.name for metric in METRICS.values() if metric.name not in text]
    assert absent == ["axis_signxml_backlog_seconds"]  # always 0, and kept for existing rules


def test_every_rule_says_what_is_wrong_and_what_to_do() -> None:
    rules = yaml.safe_load(RULES.read_text(encoding="utf-8"))
    for group in rules["groups"]:
        for rule in group["rules"]:
            assert rule["labels"]["severity"] in {"warning", "critical"}
            assert set(rule["annotations"]) == {"summary", "action"}


def test_every_query_is_valid_promql() -> None:
    for _, expression in _asked():
        promql_parser.parse(expression.replace("$__rate_interval", "5m"))  # raises ValueError


def test_promtool_accepts_the_rules_and_the_configuration() -> None:
    tool = shutil.which("promtool")
    if tool is None:
        pytest.skip("promtool is not installed (Debian: apt-get install prometheus)")
    for words in (["rules", str(RULES)], ["config", str(RULES.with_name("prometheus.yml"))]):
        done = subprocess.run([tool, "check", *words], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


def test_the_panels_stand_beside_each_other_and_have_a_query_each() -> None:
    board = json.loads(DASHBOARD.read_text(encoding="utf-8"))
    places = [(p["gridPos"]["x"], p["gridPos"]["y"]) for p in board["panels"]]
    assert len(set(places)) == len(places)
    assert all(panel["targets"] for panel in board["panels"])
    assert len({panel["id"] for panel in board["panels"]}) == len(board["panels"])
