"""A process waits for unavailable servers, logs that once, and refuses unsafe settings by name."""

from __future__ import annotations

import io
import json
import logging
import sys
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from msgspec import structs

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import UnsafeQueueError
from axis.broker.topology import DELIVERY_EXCHANGE, INTAKE_ARGUMENTS, INTAKE_QUEUE, PARKED_QUEUE
from axis.errors import AxisError
from axis.sections import BodiesSettings, LogSettings
from axis.settings import AmqpSettings, DatabaseSettings, Settings
from axis.store.engine import open_engine, transaction
from axis.store.errors import SchemaOutdatedError
from axis.store.migrate import upgrade_schema
from axis.workers.serve.logs import configure_logging
from axis.workers.serve.startup import initialize_process, log_startup_error
from cli import axis
from tests.support.ports import REFUSING

NOWHERE = AmqpSettings(url=f"amqp://guest:guest@127.0.0.1:{REFUSING}/")


@pytest.fixture(autouse=True)
def logging_as_before() -> Iterator[None]:
    root = logging.getLogger()
    handlers, level = list(root.handlers), root.level
    yield
    root.handlers[:], root.level = handlers, level


def settings_of(home: Path, url: str, amqp: AmqpSettings = NOWHERE) -> Settings:
    return Settings(home=str(home), database=DatabaseSettings(url=url), amqp=amqp)


def test_a_process_waits_for_an_unavailable_database_and_logs_that_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "axis.db"
    path.mkdir()  # SQLite cannot open it
    waited = []

    def sleep(seconds: float) -> None:
        waited.append(seconds)
        if len(waited) == 3:
            path.rmdir()

    with pytest.raises(SchemaOutdatedError) as refused:
        initialize_process(settings_of(tmp_path, f"sqlite:///{path}"), "relay", sleep=sleep)
    said = capsys.readouterr().err
    assert waited == sorted(set(waited))
    assert len(waited) == 3
    assert said.count("store.unavailable") == 1
    assert "Traceback" not in said
    assert refused.value.facts["got"] == "empty"


def test_a_body_store_without_tls_is_refused(tmp_path: Path) -> None:
    url = f"sqlite:///{tmp_path / 'axis.db'}"
    engine = open_engine(url)
    upgrade_schema(engine)
    engine.dispose()
    bodies = BodiesSettings(url="s3://axis", endpoint="http://storage.example")
    with pytest.raises(AxisError, match=r"^body\.store-unsafe:"):
        initialize_process(structs.replace(settings_of(tmp_path, url), bodies=bodies), "relay")


def test_a_postgresql_that_could_lose_commits_is_refused(
    own_postgresql: PrivatePostgreSQL, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    server = own_postgresql
    settings = settings_of(tmp_path, server.create_database("axis"))
    engine = open_engine(settings.database_url)
    upgrade_schema(engine)
    initialize_process(settings, "relay")

    def begin_until_refused() -> None:
        while True:  # a reload takes a moment; the loop ends with the error
            initialize_process(settings, "relay")

    def set_(statement: str) -> None:
        with psycopg.connect(server.url, autocommit=True) as connection:
            connection.execute(statement.encode())
            connection.execute("select pg_reload_conf()")

    for name, unsafe, safe in (
        ("fsync", "alter system set fsync = off", "alter system reset fsync"),
        (
            "full_page_writes",
            "alter system set full_page_writes = off",
            "alter system reset full_page_writes",
        ),
        (
            "synchronous_commit",
            "alter role axis set synchronous_commit = off",
            "alter role axis reset synchronous_commit",
        ),
    ):
        set_(unsafe)
        with pytest.raises(AxisError, match=r"^store\.unsafe:") as found:
            begin_until_refused()
        assert found.value.code == "store.unsafe"
        assert found.value.facts["setting"] == name
        set_(safe)
    engine.dispose()
    log_startup_error("relay", found.value.refusal)
    (line,) = capsys.readouterr().err.strip().splitlines()[-1:]
    assert "synchronous_commit = off" in line


@pytest.mark.fresh_vhost
async def test_a_queue_that_could_lose_messages_is_refused(
    amqp_url: str, sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    import asyncio

    settings = settings_of(
        tmp_path, sqlite_engine.url.render_as_string(), AmqpSettings(url=amqp_url)
    )
    async with open_connection(amqp_url, name="test") as connection:
        for queue, arguments, setting in (
            (INTAKE_QUEUE, {**INTAKE_ARGUMENTS, "x-queue-type": "classic"}, None),
            (INTAKE_QUEUE, {**INTAKE_ARGUMENTS, "x-delivery-limit": 2}, "x-delivery-limit"),
            (
                INTAKE_QUEUE,
                {
                    **INTAKE_ARGUMENTS,
                    "x-overflow": "drop-head",
                    "x-dead-letter-strategy": "at-most-once",
                },
                None,
            ),
            (PARKED_QUEUE, {"x-queue-type": "classic"}, "x-queue-type"),
        ):
            channel = await open_channel(connection, confirms=False)
            try:
                await channel.queue_declare(queue, durable=True, arguments=arguments)
            except Exception:  # some versions refuse this combination themselves
                continue
            with pytest.raises(UnsafeQueueError) as refused:
                await asyncio.to_thread(initialize_process, settings, "relay")
            assert refused.value.code == "bus.unsafe"
            assert refused.value.facts["queue"] == queue
            assert refused.value.facts["setting"] == (setting or refused.value.facts["setting"])
            await channel.queue_delete(queue)
        channel = await open_channel(connection, confirms=False)
        await channel.exchange_delete(DELIVERY_EXCHANGE)
        await channel.exchange_declare(DELIVERY_EXCHANGE, exchange_type="direct", durable=False)
        with pytest.raises(UnsafeQueueError) as refused:
            await asyncio.to_thread(initialize_process, settings, "relay")
        assert refused.value.facts["setting"] == "durable"
        await channel.exchange_delete(DELIVERY_EXCHANGE)
        await asyncio.to_thread(initialize_process, settings, "relay")


@pytest.mark.parametrize("words", [["office", "list"], ["alert", "list"], ["inbox", "vpcp"]])
@pytest.mark.parametrize("which", ["sqlite", "postgresql"])
def test_a_database_without_tables_has_one_next_step(
    which: str, words: list[str], tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    url = (
        request.getfixturevalue("postgresql_url")
        if which == "postgresql"
        else f"sqlite:///{tmp_path / 'new.db'}"
    )
    env = {"AXIS_HOME": str(tmp_path), "AXIS_DATABASE_URL": url}
    refused = CliRunner().invoke(axis, words, env=env).exception
    assert isinstance(refused, SchemaOutdatedError)
    assert refused.refusal.hint() == "upgrade the schema with `axis db upgrade`"


def test_a_missing_table_in_the_current_schema_is_a_bug(
    engine: sa.Engine,
) -> None:
    with pytest.raises(sa.exc.DBAPIError), transaction(engine) as connection:
        connection.execute(sa.text("select * from no_such_table"))


def test_an_event_and_a_lost_connection_are_one_log_line_each(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    lines = io.StringIO()
    monkeypatch.setattr(sys, "stderr", lines)
    configure_logging(LogSettings(format="json", level="info"), "relay-0")
    logging.getLogger("axis.relay").info("judged", extra={"package": "p-1", "facts": {"a": 1}})
    logging.getLogger("aiormq.connection").error("error when creating transport: %r", "again")
    try:
        raise ConnectionResetError("gone\nfor good")
    except ConnectionResetError:
        logging.getLogger("aiormq.connection").exception("the reader ended")
        logging.getLogger("axis.relay").exception("a mistake of ours")
    judged, reader, mistake = (json.loads(line) for line in lines.getvalue().splitlines())
    assert judged["package"] == "p-1"
    assert (judged["process"], judged["level"], judged["event"]) == ("relay-0", "info", "judged")
    assert reader["error"] == "ConnectionResetError: gone"
    assert "trace" not in reader
    assert "Traceback" in mistake["trace"]

    configure_logging(LogSettings(), "relay-0")
    lines.truncate(0)
    logging.getLogger("axis.relay").warning("waiting", extra={"code": "bus.unavailable"})
    assert lines.getvalue().strip("\0\n").endswith("relay-0: waiting code=bus.unavailable")
    with pytest.raises(AxisError, match=r"^settings\.invalid:"):
        configure_logging(LogSettings(format="xml"), "relay-0")
