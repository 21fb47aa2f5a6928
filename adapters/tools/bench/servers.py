"""Provide a benchmark with servers, a separate database and empty queues."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit, urlunsplit
from uuid import uuid4

import sqlalchemy as sa

from adapters.tools.bench.resource_usage import find_server_pids
from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.broker.connection import open_channel, open_connection
from axis.broker.queues import read_queue_counts
from axis.broker.topology import (
    INTAKE_EXPRESS_QUEUE,
    INTAKE_QUEUE,
    PARKED_QUEUE,
    UNROUTED_QUEUE,
    declare_topology,
    get_system_queue,
)
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.settings import AmqpSettings, DatabaseSettings, RelaySettings, Settings, TrustSettings
from axis.store.engine import open_engine
from axis.workers.serve.prepare import prepare_installation

#: Queues that exist in every installation.
STANDARD_QUEUES: Final = (INTAKE_QUEUE, INTAKE_EXPRESS_QUEUE, PARKED_QUEUE, UNROUTED_QUEUE)


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchServers:
    """The RabbitMQ and PostgreSQL servers that a benchmark uses."""

    amqp: str
    pg: str
    pids: Mapping[str, int] = field(
        default_factory=dict
    )  #: process ids of the private servers, by name


@contextmanager
def open_servers(amqp: str | None, pg: str | None, home: Path) -> Iterator[BenchServers]:
    """Yield the RabbitMQ and PostgreSQL servers, starting any whose URL is not given.

    Raises:
        NoRabbitMQError, NoPostgreSQLError: the server is not installed.
    """
    with ExitStack() as stack:
        folders: dict[str, Path] = {}
        if amqp is None:
            folders["rabbitmq"] = home / "rabbitmq"
            rabbitmq = PrivateRabbitMQ(folders["rabbitmq"], disposable=True)
            amqp = stack.enter_context(rabbitmq).url
        if pg is None:
            postgresql = PrivatePostgreSQL(home / "postgresql", disposable=True)
            pg = stack.enter_context(postgresql).url
            folders["postgresql"] = postgresql.data
        yield BenchServers(amqp=amqp, pg=pg, pids=find_server_pids(folders))


@contextmanager
def temporary_installation(
    where: BenchServers,
    home: Path,
    *,
    relay: RelaySettings,
    second_opinion: bool,
    systems: Iterable[str],
) -> Iterator[Settings]:
    """Yield the settings for an empty installation that is deleted afterwards.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
    """
    asyncio.run(_require_unused_queues(where.amqp))
    with temporary_database(where.pg) as database_url:
        settings = Settings(
            home=str(home),
            database=DatabaseSettings(url=database_url),
            amqp=AmqpSettings(url=where.amqp),
            relay=relay,
            trust=TrustSettings(second_opinion=second_opinion),
        )
        try:
            yield settings
        finally:
            asyncio.run(_delete_queues(where.amqp, systems))


@contextmanager
def open_bench_installation(
    where: BenchServers,
    home: Path,
    *,
    relay: RelaySettings,
    systems: Iterable[str],
    second_opinion: bool = True,
) -> Iterator[tuple[Settings, sa.Engine]]:
    """Yield the settings and database engine of a temporary installation with tables and keys.

    Raises:
        AxisError: as for :func:`temporary_installation`.
    """
    with temporary_installation(
        where, home, relay=relay, second_opinion=second_opinion, systems=systems
    ) as settings:
        prepare_installation(settings)
        engine = open_engine(settings.database_url)
        try:
            yield settings, engine
        finally:
            engine.dispose()


async def _require_unused_queues(url: str) -> None:
    """Raise an error if the RabbitMQ queues are in use, because the benchmark deletes them."""
    async with open_connection(url, name="axis bench, looks") as connection:
        channel = await open_channel(connection, confirms=False)
        await declare_topology(channel)
        for queue in STANDARD_QUEUES:
            held = await read_queue_counts(channel, queue)
            if held.messages or held.consumers:
                raise AxisError("bench.servers-in-use", queue=queue, count=held.messages)


async def _delete_queues(url: str, systems: Iterable[str]) -> None:
    async with open_connection(url, name="axis bench, cleans") as connection:
        channel = await open_channel(connection, confirms=False)
        queues = [get_system_queue(system, lane) for system in systems for lane in PriorityLane]
        for queue in (*STANDARD_QUEUES, *queues):
            await channel.queue_delete(queue)


@contextmanager
def temporary_database(url: str) -> Iterator[str]:
    """Create a temporary database on the given server and drop it afterwards."""
    import psycopg

    name = f"axis_bench_{uuid4().hex[:8]}"
    plain = re.sub(r"^postgresql\+\w+", "postgresql", url)
    with psycopg.connect(plain, autocommit=True) as connection:
        connection.execute(f'create database "{name}"'.encode())
    parts = urlsplit(plain)
    try:
        yield urlunsplit(parts._replace(path=f"/{name}"))
    finally:
        with psycopg.connect(plain, autocommit=True) as connection:
            connection.execute(f'drop database if exists "{name}" with (force)'.encode())
