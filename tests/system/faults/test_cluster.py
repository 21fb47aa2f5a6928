"""Parts of ``axis chaos cluster``; the command itself needs root and ten minutes."""

from __future__ import annotations

import json
import shutil
import sys
import time
from contextlib import nullcontext
from pathlib import Path

import pytest
from click.testing import CliRunner

from adapters.tools.chaos import drill, network, nodes
from adapters.tools.chaos.cluster import ExternalHost
from adapters.tools.chaos.cluster_faults import CLUSTER_FAULTS
from adapters.tools.chaos.drill import DrillReport, FaultOutcome
from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.network import SimulatedMachine
from adapters.tools.chaos.nodes import wait_for_condition
from adapters.tools.chaos.units import MachineSupervisor
from adapters.tools.servers.swift import find_swift
from axis.errors import AxisError
from axis.operations.embedded.errors import NoSwiftError
from cli import axis

NAMES = tuple(CLUSTER_FAULTS)


def report_of(*happened: str) -> DrillReport:
    report = DrillReport(seed=1, minutes=1.0)
    report.outcomes = [
        FaultOutcome(fault=name, happened=True, recovered_s=1.0, stalled_s=1.0, whole_s=1.0)
        for name in happened
    ]
    return report


def test_a_run_passes_only_if_every_fault_happened_and_nothing_was_wrong() -> None:
    assert report_of(*NAMES).verdict == "PASS"
    assert report_of(*NAMES[1:]).verdict == "INVALID"
    wrong = report_of(*NAMES)
    wrong.wrong.append("lost: one")
    assert wrong.verdict == "FAIL"
    assert wrong.to_json()["mishaps"][0]["recovered_s"] == 1.0


@pytest.mark.skipif(shutil.which("setpriv") is None, reason="setpriv (util-linux) is not there")
def test_a_process_is_restarted_until_it_is_stopped(tmp_path: Path) -> None:
    sleeper = (sys.executable, "-c", "import time; time.sleep(600)")
    units = MachineSupervisor(ExternalHost(), tmp_path, (), {"sleeper": sleeper})

    def next_id(*before: int | None) -> int:
        end = time.monotonic() + 120
        while (process_id := units.get_process_id("sleeper")) in {None, *before}:
            assert time.monotonic() < end
            time.sleep(0.02)
        assert process_id is not None
        return process_id

    try:
        assert units.get_process_id("sleeper") is None
        units.start()
        first = next_id()
        assert units.kill("sleeper") == first
        second = next_id(first)
        assert units.restart("sleeper")  # it ended on SIGTERM
        third = next_id(first, second)
        assert units.kill("sleeper", stay=True) == third
        assert units.get_process_id("sleeper") is None
    finally:
        units.close()
    assert not Path(f"/proc/{third}/environ").exists()


def test_missing_requirements_are_reported(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with pytest.raises(AxisError, match=r"^chaos\.no-network:") as caught:
        network._run_ip("no-such-object")
    assert caught.value.code == "chaos.no-network"
    monkeypatch.setattr(nodes, "START_TIMEOUT_S", 0.0)
    with pytest.raises(ClusterError) as failed:
        wait_for_condition(
            lambda: time.monotonic() < 0, "RabbitMQ", SimulatedMachine("m1", "10.0.0.11", "", "")
        )
    assert failed.value.code == "chaos.cluster"
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(NoSwiftError) as absent:
        find_swift()
    assert absent.value.code == "sandbox.no-swift"


def test_the_command_lists_its_faults_and_refuses_others() -> None:
    done = CliRunner().invoke(axis, ["chaos", "cluster", "--list"])
    assert done.output.splitlines() == list(NAMES)
    wrong = CliRunner().invoke(axis, ["chaos", "cluster", "--only", "flood"])
    assert wrong.exit_code == 2


@pytest.mark.parametrize(("is_started", "verdict"), [(False, "INVALID"), (True, "FAIL")])
def test_a_timeout_ends_with_a_verdict(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_started: bool, verdict: str
) -> None:
    """The real cluster needs root, so each step is replaced by a wait that times out."""
    waits = []

    def time_out(*_: object) -> None:
        waits.append(None)
        wait_for_condition(lambda: False, "recovery", ExternalHost())

    monkeypatch.setattr(nodes, "START_TIMEOUT_S", 0)
    monkeypatch.setattr(drill, "run_cluster", nullcontext if is_started else time_out)
    monkeypatch.setattr(drill, "ChaosOfficeSimulator", lambda *_, **__: None)
    for step in ("_run_faults_under_load", "evaluate_run", "_verify_ledger", "_run_doctor"):
        monkeypatch.setattr(drill, step, time_out)
    result = CliRunner().invoke(axis, ["chaos", "cluster", "--json", "--home", str(tmp_path)])
    assert json.loads(result.stdout)["verdict"] == verdict
    assert (result.exit_code, len(waits)) == ((1, 4) if is_started else (3, 1))
