"""Three machines with the files of ``deploy/cluster`` survive the silent loss of each role."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from adapters.tools.chaos.cluster import PROCESS_NAMES
from tests.support.paths import CHECKOUT


@pytest.mark.timeout(1500)
def test_each_role_fails_over_and_the_cluster_ends_healthy(record_property):
    faults = [f"--only=machine of the {name} vanishes" for name in PROCESS_NAMES]
    environment = {key: value for key, value in os.environ.items() if not key.startswith("AXIS_")}
    with tempfile.TemporaryDirectory(prefix="axis-cluster-") as folder:
        Path(folder).chmod(0o755)  # PostgreSQL runs under its own account
        done = subprocess.run(
            [sys.executable, CHECKOUT / "cli.py", "chaos", "cluster", "--json", *faults],
            env=environment | {"AXIS_HOME": folder},
            stdout=subprocess.PIPE,
            text=True,
            check=False,
        )
    assert done.returncode == 0, done.stdout
    report = json.loads(done.stdout)
    assert (report["lost"], report["duplicated"], report["doctor_exit_code"]) == (0, 0, 0)
    assert report["received"]
    for outcome in report["mishaps"]:
        assert outcome["failover_s"] is not None
        record_property(outcome["mishap"], outcome["failover_s"])
