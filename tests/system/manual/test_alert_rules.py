"""Each shipped alert fires for its own fault and for no other, according to ``promtool``."""

from __future__ import annotations

import json
import shutil
import subprocess

import pytest
import yaml

from tests.support.paths import CHECKOUT

FOLDER = CHECKOUT / "deploy" / "prometheus"
ALERTS = [
    rule["alert"]
    for rule in yaml.safe_load((FOLDER / "axis.yml").read_text())["groups"][0]["rules"]
]

pytestmark = pytest.mark.skipif(not shutil.which("promtool"), reason="Prometheus is not installed")

#: For each series of a healthy axis, its first value and its increase in each minute.
HEALTHY = {
    "up{}": (1, 0),
    "axis_database_up{}": (1, 0),
    "axis_broker_up{}": (1, 0),
    'axis_queue_consumers{queue="axis.intake"}': (1, 0),
    'axis_queue_consumers{queue="axis.intake.express"}': (1, 0),
    'axis_queue_consumers{queue="axis.intake.later-5"}': (0, 0),
    'axis_queue_messages{queue="axis.intake"}': (3, 0),
    'axis_queue_messages{queue="axis.parked"}': (0, 0),
    'axis_deliveries_parked{reason="not-taken"}': (0, 0),
    "axis_ledger_unsigned_seconds{}": (1, 0),
    'axis_disk_free_bytes{place="bodies"}': (90e9, 0),
    'axis_check_verdict{check="database"}': (0, 0),
    "axis_check_age_seconds{}": (30, 0),
    "axis_alert_messages_waiting{}": (0, 0),
    'axis_process_starts_total{process="relay"}': (1, 0),
    'axis_packages_total{verdict="accepted"}': (0, 100),
    'axis_packages_total{verdict="refused"}': (0, 1),
    'axis_batch_seconds_bucket{le="1"}': (0, 100),
    'axis_batch_seconds_bucket{le="30"}': (0, 100),
    'axis_batch_seconds_bucket{le="+Inf"}': (0, 100),
    'axis_http_requests_total{status="2xx"}': (0, 100),
    'axis_http_requests_total{status="5xx"}': (0, 1),
    "axis_database_connections{}": (20, 0),
    "axis_database_connections_most{}": (100, 0),
}
FAULTS = {
    "AxisAway": {"up{}": (0, 0)},
    "AxisDatabaseAway": {"axis_database_up{}": (0, 0)},
    "AxisBrokerAway": {"axis_broker_up{}": (0, 0)},
    "AxisNoRelay": {'axis_queue_consumers{queue="axis.intake.express"}': (0, 0)},
    "AxisIntakePilesUp": {'axis_queue_messages{queue="axis.intake"}': (60_000, 0)},
    "AxisNoticesParked": {'axis_queue_messages{queue="axis.parked"}': (1, 0)},
    "AxisDeliveriesParked": {'axis_deliveries_parked{reason="not-taken"}': (1, 0)},
    "AxisNotaryBehind": {"axis_ledger_unsigned_seconds{}": (1, 60)},
    "AxisDiskFull": {'axis_disk_free_bytes{place="bodies"}': (1e9, 0)},
    "AxisDiskFullSoon": {'axis_disk_free_bytes{place="bodies"}': (90e9, -1e8)},
    "AxisCheckWrong": {'axis_check_verdict{check="database"}': (4, 0)},
    "AxisChecksNotMade": {"axis_check_age_seconds{}": (30, 60)},
    "AxisAlertsNotSent": {"axis_alert_messages_waiting{}": (1, 0)},
    "AxisProcessDies": {'axis_process_starts_total{process="relay"}': (1, 1)},
    "AxisRefusesMuch": {'axis_packages_total{verdict="refused"}': (0, 50)},
    "AxisSlow": {'axis_batch_seconds_bucket{le="1"}': (0, 10)},
    "AxisDoorsFail": {'axis_http_requests_total{status="5xx"}': (0, 20)},
    "AxisDatabaseConnections": {"axis_database_connections{}": (90, 0)},
}


def run_promtool(*words):
    done = subprocess.run(["promtool", *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("alert", [None, *ALERTS])
def test_only_the_alert_for_the_fault_fires(alert, tmp_path):
    series = [
        {
            "series": name.replace("{", '{job="axis", instance="m1", '),
            "values": f"{first:.0f}{step:+.0f}x90",
        }
        for name, (first, step) in (HEALTHY | (FAULTS[alert] if alert else {})).items()
    ]
    expected = [{"labels": f'{{alertname="{alert}"}}', "value": 1}] if alert else []
    query = 'count by (alertname) (ALERTS{alertstate="firing"})'
    check = {"expr": query, "eval_time": "90m", "exp_samples": expected}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [check]}
    path = tmp_path / "test.yml"
    path.write_text(json.dumps({"rule_files": [str(FOLDER / "axis.yml")], "tests": [test]}))
    run_promtool("test", "rules", path)
