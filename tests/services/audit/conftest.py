"""Fixtures for the tests of audit files."""

import pytest

from tests.adapters.console.conftest import browser
from tests.support.audit_files import build_history
from tests.support.audit_verifiers import ask_command, ask_page

__all__ = ["browser"]


@pytest.fixture(scope="session")
def recorded_history(tmp_path_factory):
    return build_history(tmp_path_factory.mktemp("history"))


@pytest.fixture
def history(recorded_history, tmp_path):
    history = recorded_history.copy(tmp_path)
    yield history
    history.world.engine.dispose()


@pytest.fixture
def page(browser):
    with browser.new_context(offline=True, timezone_id="America/Lima") as context:
        yield context.new_page()


@pytest.fixture(params=["command", pytest.param("page", marks=pytest.mark.browser)])
def read_banner(request, history):
    if request.param == "command":
        return ask_command(history)
    return ask_page(history, request.getfixturevalue("page"))


@pytest.fixture
def judge(read_banner):
    return lambda *files, **options: read_banner(*files, **options).verdict
