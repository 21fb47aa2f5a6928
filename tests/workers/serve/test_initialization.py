"""``axis init`` prepares an installation once, and a restored database stops the intake."""

from __future__ import annotations

import asyncio
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from uuid import uuid4

import pytest
import sqlalchemy as sa
from click.testing import CliRunner

import cli
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError
from axis.broker.topology import INTAKE_QUEUE
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.operations.doctor.runner import run_checks
from axis.operations.embedded.ports import find_free_ports
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import AmqpSettings, DatabaseSettings, Settings
from axis.store.engine import open_engine, open_read_only_engine, transaction
from axis.store.ledger import append_ledger_entries
from axis.workers.notary.term import ActiveNotary
from axis.workers.serve import startup
from axis.workers.serve.initialization import initialize_installation
from axis.workers.serve.prepare import prepare_installation

KEYS = ["access.key", "courier.key", "notary.key", "salt.key"]


@pytest.fixture
def settings(tmp_path, postgresql_url, amqp_url):
    return Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=postgresql_url),
        amqp=AmqpSettings(url=amqp_url),
    )


def read_keys(settings):
    return {name: settings.path(name).read_bytes() for name in KEYS}


async def has_intake_queue(url):
    async with open_connection(url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        return bool(await channel.queue_declare(INTAKE_QUEUE, passive=True))


@pytest.mark.fresh_vhost
def test_simultaneous_and_repeated_runs_create_everything_once(settings):
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(initialize_installation, [settings] * 2))
    keys = read_keys(settings)
    environment = {name: None for name in os.environ if name.startswith("AXIS")} | {
        "AXIS_HOME": settings.home,
        "AXIS_DATABASE_URL": settings.database.url,
        "AXIS_AMQP_URL": settings.amqp.url,
    }
    for words in (["init"], ["db", "check"]):
        assert CliRunner().invoke(cli.axis, words, env=environment).exit_code == 0
    assert read_keys(settings) == keys
    assert asyncio.run(has_intake_queue(settings.amqp.url))


def test_an_unreachable_broker_is_reported(tmp_path):
    amqp = AmqpSettings(url=f"amqp://127.0.0.1:{find_free_ports(1)[0]}/")
    with pytest.raises(BusUnavailableError):
        initialize_installation(Settings(home=str(tmp_path), amqp=amqp), wait_s=0.1)


@pytest.fixture
def restored(tmp_path, amqp_url):
    """An installation whose database was copied back from before the last checkpoint."""
    settings = Settings(home=str(tmp_path), amqp=AmqpSettings(url=amqp_url))
    initialize_installation(settings)
    shutil.copy(tmp_path / "axis.db", tmp_path / "backup.db")
    engine = open_engine(settings.database_url)
    now = datetime.now(UTC)
    entry = LedgerEntry(event=LedgerEvent.SUBMISSION_ACCEPTANCE, at=now, package_id=uuid4())
    with transaction(engine) as connection:
        append_ledger_entries(connection, [EntrySealer(bytes(32)).seal(entry)])
    ActiveNotary(engine, settings, holder="test", now=lambda: now, elapsed=lambda: 0.0).run_round()
    assert LedgerHealth(engine, settings).find_stop_reason() is None
    engine.dispose()
    shutil.move(tmp_path / "axis.db", tmp_path / "current.db")
    shutil.copy(tmp_path / "backup.db", tmp_path / "axis.db")
    return settings


@pytest.mark.parametrize("survivor", ["current.db", "notary.key.signed", "ledger"])
def test_no_command_replaces_a_key_while_any_trace_of_the_ledger_is_left(restored, survivor):
    for name in {"notary.key.signed", "ledger"} - {survivor}:
        shutil.rmtree(restored.path(name))
    if survivor == "current.db":
        shutil.move(restored.path("current.db"), restored.path("axis.db"))
    environment = {name: None for name in os.environ if name.startswith("AXIS")} | {
        "AXIS_HOME": restored.home,
        "AXIS_AMQP_URL": restored.amqp.url,
    }
    for name, more in (("notary.key", []), ("salt.key", [["requeue", "--yes", "--why", "test"]])):
        key = restored.path(name)
        key.rename(restored.path("safe"))
        for words in (["init"], ["notary", "init"], *more):
            error = CliRunner().invoke(cli.axis, words, env=environment).exception
            assert (error.code, error.facts["path"]) == ("ledger.key-lost", str(key))
        with pytest.raises(AxisError) as caught:
            prepare_installation(restored)  # the first step of axis serve
        assert (caught.value.code, key.exists()) == ("ledger.key-lost", False)
        (outcome,) = run_checks(restored, ["secrets"])
        assert [trouble.code for trouble in outcome.troubles] == ["doctor.secret-absent"]
        restored.path("safe").rename(key)


def test_a_restored_database_is_named_and_accepts_no_packages(restored):
    (outcome,) = run_checks(restored, ["notary"])
    assert [trouble.code for trouble in outcome.troubles] == ["notary.rolled-back"]
    engine = open_engine(restored.database_url)
    assert LedgerHealth(engine, restored).find_stop_reason() == "database-restored"
    engine.dispose()

    def stop_waiting(_seconds):
        raise TimeoutError

    with pytest.raises(TimeoutError):
        startup._wait_for_current_database(restored, "relay", stop_waiting)


def test_sessions_detect_a_vanished_client_and_monitoring_accepts_a_cluster_url(postgresql_engine):
    url = postgresql_engine.url.update_query_dict({"target_session_attrs": "read-write"})
    monitoring = open_read_only_engine(url.render_as_string(hide_password=False))
    names = ("tcp_keepalives_idle", "tcp_user_timeout", "transaction_read_only")
    for engine, is_read_only in ((postgresql_engine, "off"), (monitoring, "on")):
        with transaction(engine) as connection:
            values = [connection.scalar(sa.select(sa.func.current_setting(n))) for n in names]
        assert values == ["5", "12000", is_read_only]
    monitoring.dispose()
