"""Fixtures: installations and a browser for the tests of the console."""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from playwright.sync_api import Browser, sync_playwright

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.store.engine import open_engine
from tests.adapters.console.troubles import Troubles, build_troubles, copy_troubles
from tests.adapters.console.world import World, world_of
from tests.support.chromium import find_chromium, launch_chromium
from tests.support.installation import build


# Not per session: pages depend on the age of the data, and a session can last for hours.
@pytest.fixture(scope="module")
def world(
    postgresql: PrivatePostgreSQL,
    postgresql_template: str,
    rabbitmq: PrivateRabbitMQ,
    cheap_passwords: None,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[World]:
    """An installation with delivered documents, and its console."""
    name = f"console_{uuid.uuid4().hex[:12]}"
    url = postgresql.create_database(name, template=postgresql_template)
    engine = open_engine(url)
    try:
        home = tmp_path_factory.mktemp("console")
        now = datetime.now(UTC).replace(microsecond=0)
        axis = build(home, engine, rabbitmq.add_vhost(name), now=now)
        with world_of(axis) as world:
            yield world
    finally:
        engine.dispose()
        if postgresql.is_running:
            postgresql.drop_database(name)
        if rabbitmq.is_running:
            rabbitmq.delete_vhost(name)


@pytest.fixture(scope="session")
def _troubles_template(cheap_passwords: None, tmp_path_factory: pytest.TempPathFactory) -> Troubles:
    return build_troubles(tmp_path_factory.mktemp("template"))


@pytest.fixture(scope="module")
def troubles(_troubles_template: Troubles, tmp_path_factory: pytest.TempPathFactory) -> Troubles:
    """An installation with each kind of trouble, for tests that change nothing."""
    return copy_troubles(_troubles_template, tmp_path_factory.mktemp("troubles"))


@pytest.fixture
def own_troubles(_troubles_template: Troubles, tmp_path: Path) -> Troubles:
    """The same installation, for a test that changes it."""
    return copy_troubles(_troubles_template, tmp_path)


# Not per session: it keeps an event loop in this thread, and other tests need their own.
@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Debian's Chromium, never a downloaded one."""
    path = find_chromium()
    if path is None:
        pytest.skip("needs Chromium or Chrome")
    with sync_playwright() as playwright:
        browser = launch_chromium(playwright, path)
        yield browser
        browser.close()
