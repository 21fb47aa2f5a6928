"""A fresh copy of one prepared installation for each test."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.batch_axis import World, build_country
from tests.support.installation import Installation


@pytest.fixture(scope="session")
def country(tmp_path_factory: pytest.TempPathFactory) -> Installation:
    return build_country(tmp_path_factory.mktemp("country"))


@pytest.fixture
def world(country: Installation, tmp_path: Path) -> Iterator[World]:
    world = World(country, tmp_path / "home")
    yield world
    world.engine.dispose()
