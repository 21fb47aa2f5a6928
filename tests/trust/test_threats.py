"""The pages on threats and conformance name tests that exist."""

from __future__ import annotations

import re

import pytest

from tests.support.paths import CHECKOUT


@pytest.mark.parametrize("page", ["threats.md", "conformance.md"])
def test_every_test_that_a_page_names_is_there(page: str) -> None:
    named = set(re.findall(r"`(test_\w+)`", (CHECKOUT / "docs" / "reference" / page).read_text()))
    known = set()
    for path in (CHECKOUT / "tests").rglob("*.py"):
        known.update(re.findall(r"def (test_\w+)", path.read_text()))
    assert len(named) > 5
    assert named - known == set()


def test_every_threat_has_a_boundary_a_control_a_default_and_a_test() -> None:
    text = (CHECKOUT / "docs" / "reference" / "threats.md").read_text()
    boundaries = set(re.findall(r"^\| \*\*(\w)\*\* \|", text, re.MULTILINE))
    rows = [line.strip("| ").split(" | ") for line in text.splitlines() if re.match(r"\| \d", line)]
    assert [int(row[0]) for row in rows] == list(range(1, len(rows) + 1))
    assert {row[1] for row in rows} == boundaries
    assert all(len(row) == 6 and all(row) and "`test_" in row[5] for row in rows)
