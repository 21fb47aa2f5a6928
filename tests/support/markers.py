"""Mark each test with its suite and the servers that it needs, so that it can be selected."""

from __future__ import annotations

import os
from collections import Counter

import pytest

from tests.support.quick_suite import is_quick

_FIXTURE_MARKERS = {
    "browser": ("browser", "system"),
    "own_postgresql": ("postgresql", "system"),
    "own_rabbitmq": ("rabbitmq", "system"),
    "postgresql": ("postgresql",),
    "rabbitmq": ("rabbitmq",),
    "swift": ("s3",),
}
_SYSTEM_FOLDERS = ("tests/adapters/tools/", "tests/system/faults/", "tests/system/manual/")
_REGULAR_CASES = pytest.StashKey[Counter[str]]()


def mark_test(item: pytest.Function) -> None:
    """Add the markers that follow from the fixtures, parameters and folder of a test."""
    markers = {name for fixture in item.fixturenames for name in _FIXTURE_MARKERS.get(fixture, ())}
    markers |= (given := {marker.name for marker in item.iter_markers()})
    # A fixture that runs a test on each database or storage requests its server at run time.
    if hasattr(item, "callspec"):
        markers |= {"postgresql", "s3"} & set(item.callspec.id.replace("_", "-").split("-"))
        # Tests with RabbitMQ use PostgreSQL by default, and repeat on SQLite among the slow tests.
        if "rabbitmq" in markers and item.callspec.params.get("engine") == "sqlite":
            markers.add("slow")
    if "slow" not in markers and (limit := item.get_closest_marker("slow_after")):
        counts = item.parent.stash.setdefault(_REGULAR_CASES, Counter())
        counts[item.originalname] += 1
        if counts[item.originalname] > limit.args[0]:
            markers.add("slow")
    if "slow" in markers or item.nodeid.startswith(_SYSTEM_FOLDERS):
        markers.add("system")
    if item.nodeid.startswith("tests/system/deploy/"):
        markers.add("deploy")
    if "root" in markers and os.geteuid() != 0:
        item.add_marker(pytest.mark.skip(reason="needs root"))
    if is_quick(item.nodeid, markers):
        markers.add("quick")
    for name in markers - given:
        item.add_marker(name)
