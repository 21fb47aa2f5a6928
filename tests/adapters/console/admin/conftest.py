"""A console on a new SQLite installation for each test."""

import pytest

from tests.support.admin_console import build_admin_console
from tests.support.two_provinces import build_two_provinces


@pytest.fixture
def console(tmp_path, sqlite_engine):
    return build_admin_console(tmp_path, sqlite_engine)


@pytest.fixture(scope="session")
def two_provinces(tmp_path_factory):
    return build_two_provinces(tmp_path_factory.mktemp("provinces"))


@pytest.fixture
def country(two_provinces, tmp_path):
    copy = two_provinces.copy(tmp_path)
    yield copy
    copy.engine.dispose()
