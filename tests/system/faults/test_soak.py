"""A short soak run with every fault: no document is lost or duplicated."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from adapters.tools.chaos.faults import SOAK_FAULTS
from adapters.tools.chaos.soak import SoakReport, run_soak_test
from axis.operations.embedded.errors import NoPostgreSQLError, NoRabbitMQError


@pytest.mark.timeout(600)
def test_under_every_fault_nothing_is_lost_and_nothing_comes_twice(tmp_path: Path) -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    try:
        report = run_soak_test(
            tmp_path, minutes=0.5, seed=seed, rate=4, pause_s=(0.3, 1.0), say=print
        )
    except (NoRabbitMQError, NoPostgreSQLError) as error:
        pytest.skip(str(error))
    assert report.verdict == "PASS", report.to_json()
    assert report.figures["lost"] == report.figures["duplicated"] == 0


def test_a_run_without_one_of_the_faults_is_invalid() -> None:
    report = SoakReport(seed=1, minutes=1)
    report.faults.update(list(SOAK_FAULTS)[1:])
    assert report.verdict == "INVALID"
    report.faults.update(list(SOAK_FAULTS))
    assert report.verdict == "PASS"
    report.wrong.append("lost: …")
    assert report.verdict == "FAIL"
