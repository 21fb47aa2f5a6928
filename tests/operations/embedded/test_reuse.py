"""A reused database or virtual host is as good as new, or else the test that used it fails."""

import shutil
import subprocess
from contextlib import AsyncExitStack
from datetime import UTC, datetime

import httpx
import psycopg
import pytest

from adapters.tools.servers.postgresql import find_postgresql
from axis.broker.connection import open_channel, open_connection
from axis.broker.management import parse_vhost
from axis.broker.topology import DELAY_QUEUES, INTAKE_QUEUE, PARKED_QUEUE, declare_system_queues
from axis.store.engine import open_engine
from tests.support import reused_vhost
from tests.support.installation import build

GUARD = pytest.fail.Exception


def dump(url):
    program = shutil.which("pg_dump", path=find_postgresql())
    text = subprocess.run([program, url], check=True, capture_output=True, text=True).stdout
    return [line for line in text.splitlines() if "restrict " not in line]  # a random key


def test_a_reset_database_equals_a_new_one(databases, tmp_path):
    with databases.lend_reused() as first:
        engine = open_engine(first)
        build(tmp_path, engine, "amqp://unused", now=datetime.now(UTC))
        forgotten = psycopg.connect(first)
        forgotten.execute(
            "select nextval(oid), pg_advisory_lock(1) from pg_class where relkind='S'"
        )
        forgotten.execute("lock table delivery")
    with databases.lend_reused() as second, databases.lend_fresh() as new:
        assert second == first
        assert dump(second) == dump(new)
    forgotten.close()
    engine.dispose()


@pytest.mark.parametrize(
    "statement",
    [
        "alter table delivery add column extra int",
        "alter table delivery alter column lane set default 'normal'",
        "alter table ledger_entry disable trigger user",
        "create index on delivery (tries)",
        "create type colour as enum ('red')",
        "alter table delivery force row level security",
        "select lo_create(0)",
        "grant select on package to public",
        "alter database {name} set synchronous_commit = off",
    ],
)
def test_a_change_of_the_database_fails_its_test_and_reaches_no_other(databases, statement):
    with pytest.raises(GUARD, match="fresh_database"), databases.lend_reused() as spoiled:  # noqa: SIM117
        with psycopg.connect(spoiled, autocommit=True) as connection:
            connection.execute(statement.format(name=connection.info.dbname))
    with databases.lend_reused() as following:
        assert following != spoiled


async def test_a_reset_virtual_host_has_only_empty_standard_queues(vhosts, rabbitmq):
    queues = [INTAKE_QUEUE, PARKED_QUEUE, *DELAY_QUEUES]
    with vhosts.lend_reused() as first:
        async with open_connection(first, name="test") as connection:
            channel = await open_channel(connection, confirms=True)
            await declare_system_queues(channel, ["left"])
            for queue in queues:
                await channel.basic_publish(b"left", routing_key=queue)
            assert (await channel.basic_get(INTAKE_QUEUE)).body == b"left"  # never acknowledged
    with vhosts.lend_reused() as second:
        assert second == first
        listed = rabbitmq.rabbitmqctl("list_queues", "-s", "-p", parse_vhost(second), "name")
        assert "left" not in listed
        async with open_connection(second, name="test") as connection:
            channel = await open_channel(connection, confirms=False)
            for queue in queues:
                assert (await channel.queue_declare(queue, passive=True)).message_count == 0


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("PUT", "permissions/{}/axis", {"configure": "", "write": ".*", "read": ".*"}),
        ("PUT", "policies/{}/short", {"pattern": ".*", "definition": {"max-length": 1}}),
        ("PUT", "topic-permissions/{}/axis", {"exchange": "amq.topic", "write": "", "read": ""}),
        ("PUT", "exchanges/{}/other", {"type": "direct"}),
        ("DELETE", f"queues/{{}}/{INTAKE_QUEUE}", None),
    ],
)
def test_a_change_of_the_virtual_host_fails_its_test_and_reaches_no_other(
    vhosts, rabbitmq, method, path, body
):
    def change(vhost):
        url = f"{rabbitmq.management_url}/api/{path.format(vhost)}"
        httpx.request(method, url, json=body, trust_env=False, timeout=60).raise_for_status()

    with pytest.raises(GUARD, match="fresh_vhost"), vhosts.lend_reused() as spoiled:
        change(parse_vhost(spoiled))
    with vhosts.lend_reused() as following:
        assert following != spoiled


async def test_an_open_connection_fails_its_test(vhosts, monkeypatch):
    monkeypatch.setattr(reused_vhost, "_CLOSE_CONNECTIONS_S", 0)

    async def connect(url):
        connection = await forgotten.enter_async_context(open_connection(url, name="test"))
        await (await open_channel(connection, confirms=False)).queue_purge(INTAKE_QUEUE)

    async with AsyncExitStack() as forgotten:
        with pytest.raises(GUARD, match="open connection"), vhosts.lend_reused() as url:
            await connect(url)
