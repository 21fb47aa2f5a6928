"""Every cell of the state tables and every crash point has a test with its name."""

from __future__ import annotations

import subprocess
import sys

import pytest

from axis.delivery.model.status_rules import ANSWER_RULES, STATUS_RULES
from axis.delivery.transport.states import DeliveryEvent, DeliveryState
from tests.support.paths import CHECKOUT
from tests.system.faults.points import BY_TESTS

TABLES = ("tests/delivery/transport/test_states.py", "tests/delivery/model/test_status_rules.py")


@pytest.fixture(scope="module")
def names() -> dict[str, set[str]]:
    """The names of all collected tests, by file."""
    words = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider"]
    done = subprocess.run(
        [*words, *BY_TESTS, *TABLES], cwd=CHECKOUT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout[-2000:]
    tests: dict[str, set[str]] = {}
    for line in done.stdout.splitlines():
        file, _, test = line.partition("::")
        if test:
            tests.setdefault(file, set()).add(test)
    return tests


@pytest.mark.parametrize("file", BY_TESTS)
def test_each_crash_point_is_hit_by_a_test_that_names_it(
    names: dict[str, set[str]], file: str
) -> None:
    missing = [
        point
        for point in BY_TESTS[file]
        if not any(f"{point}]" in name or f"{point}-" in name for name in names[file])
    ]
    assert missing == []


def test_each_cell_of_a_deliverys_life_is_a_test(names: dict[str, set[str]]) -> None:
    prefix = "test_each_step_leads_where_the_table_says_or_is_refused"
    due = {
        f"{prefix}[{event.value}-{state.value}]"
        for event in DeliveryEvent
        for state in DeliveryState
    }
    assert due <= names["tests/delivery/transport/test_states.py"]


def test_each_cell_of_the_course_of_statuses_is_a_test(names: dict[str, set[str]]) -> None:
    tests = names["tests/delivery/model/test_status_rules.py"]
    for before, row in STATUS_RULES.items():
        for comes in row:
            start = f"test_a_status_advances_repeats_or_is_refused[{before}-{comes}-"
            assert any(name.startswith(start) for name in tests), start
    for outcome, row in ANSWER_RULES.items():
        for comes in row:
            word = outcome.value if outcome is not None else None
            start = f"test_an_answer_answers_a_request_or_is_refused[{word}-{comes}-"
            assert any(name.startswith(start) for name in tests), start
