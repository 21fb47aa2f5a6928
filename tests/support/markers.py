"""Mark each test with the servers that it needs, so that ``./run test`` can select tests."""

from __future__ import annotations

import pytest

from tests.support.paths import CHECKOUT

_FIXTURE_MARKERS = {
    "browser": ("browser", "system"),
    "own_postgresql": ("postgresql", "system"),
    "own_rabbitmq": ("rabbitmq", "system"),
    "postgresql": ("postgresql",),
    "rabbitmq": ("rabbitmq",),
    "swift": ("s3",),
}
_SYSTEM_FOLDERS = [
    CHECKOUT / "tests" / name for name in ("adapters/tools", "system/faults", "system/manual")
]


def mark_test(item: pytest.Function) -> None:
    """Add the markers that follow from the fixtures, parameters and folder of a test."""
    markers = {name for fixture in item.fixturenames for name in _FIXTURE_MARKERS.get(fixture, ())}
    # A fixture that runs a test on each database or storage requests its server at run time.
    if hasattr(item, "callspec"):
        markers |= {"postgresql", "s3"} & set(item.callspec.id.replace("_", "-").split("-"))
        # Tests with RabbitMQ use PostgreSQL by default, and repeat on SQLite outside CI.
        if "rabbitmq" in markers and item.callspec.params.get("engine") == "sqlite":
            markers |= {"system", "slow"}
    if item.get_closest_marker("slow") or any(map(item.path.is_relative_to, _SYSTEM_FOLDERS)):
        markers.add("system")
    if item.path.is_relative_to(CHECKOUT / "tests/system/deploy"):
        markers.add("deploy")
    for name in markers:
        item.add_marker(name)
