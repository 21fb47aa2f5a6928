"""A console on a new SQLite installation for each test."""

import pytest

from tests.support.admin_console import build_admin_console


@pytest.fixture
def console(tmp_path, sqlite_engine):
    return build_admin_console(tmp_path, sqlite_engine)
