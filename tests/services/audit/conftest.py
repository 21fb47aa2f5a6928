"""Fixtures for the tests of audit files."""

import pytest

from tests.support.audit_files import build_history


@pytest.fixture(scope="session")
def recorded_history(tmp_path_factory):
    return build_history(tmp_path_factory.mktemp("history"))


@pytest.fixture
def history(recorded_history, tmp_path):
    history = recorded_history.copy(tmp_path)
    yield history
    history.world.engine.dispose()
