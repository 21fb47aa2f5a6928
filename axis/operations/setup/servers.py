"""Configure PostgreSQL and RabbitMQ on this machine for the axis."""

from __future__ import annotations

import asyncio
import json
import shutil
import time
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Final
from urllib.parse import unquote, urlsplit

from psycopg import sql

from axis.broker.connection import open_connection
from axis.broker.errors import BusUnavailableError
from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.confirmation import LOOPBACK
from axis.operations.doctor.disks import RECORDED_FOLDERS
from axis.operations.setup.answers import refuse_existing_backup
from axis.operations.setup.machine import (
    LOCAL_UNITS,
    build_unit_error,
    is_successful,
    run_program,
    start_unit,
)
from axis.settings import Settings
from axis.store.engine import list_database_servers, parse_database_url

_STREAM_TIMEOUT_S: Final = 60


class LocalCluster:
    """A PostgreSQL cluster that Debian manages on this machine."""

    def __init__(self, line: str) -> None:
        """Read a line of ``pg_lsclusters``."""
        self.version, name, self.port, _, _, self.data = line.split()[:6]
        self.unit = f"postgresql@{self.version}-{name}"

    def query(self, statements: str) -> list[str]:
        """Run statements as the superuser, and return the rows."""
        words = ("psql", "-XAtqw", "--set=ON_ERROR_STOP=1", f"--port={self.port}", "postgres")
        return run_program(*words, text=statements, user="postgres").splitlines()

    def list_databases(self) -> set[str]:
        """Start the cluster, and return the databases that users have created."""
        start_unit(self.unit)
        query = "select datname from pg_database where not datistemplate and datname <> 'postgres'"
        return set(self.query(query))

    def wait_for_backup_stream(self) -> None:
        """Start ``axis-wal``, and wait until it receives the write-ahead log."""
        start_unit("axis-wal")
        deadline = time.monotonic() + _STREAM_TIMEOUT_S
        query = "select state from pg_stat_replication where application_name = 'axis_backup'"
        while self.query(query) != ["streaming"]:
            if time.monotonic() > deadline:
                raise build_unit_error("axis-wal", "start")
            time.sleep(0.2)


def find_cluster(database_url: str | None = None) -> LocalCluster | None:
    """Return the local cluster that a URL refers to, or the first one."""
    url = parse_database_url(database_url or "postgresql://localhost")
    servers = [] if url.drivername.startswith("sqlite") else list_database_servers(url)
    ports = [port for host, port in servers if host in LOOPBACK and len(servers) == 1]
    if ports and Path("/usr/bin/pg_lsclusters").exists():
        for cluster in map(LocalCluster, run_program("pg_lsclusters", "-h").splitlines()):
            if not database_url or cluster.port in ports:
                return cluster
    return None


def create_database(settings: Settings) -> None:
    """Create a local role and database if they are missing. An unused cluster gets checksums.

    In a cluster that has only this database, the role also gets a changed password.
    """
    if not (cluster := find_cluster(settings.database_url)):
        return
    url, databases = parse_database_url(settings.database_url), cluster.list_databases()
    user = sql.Identifier(str(url.username))
    if url.database in databases:
        if databases == {url.database} and url.password:
            statement = sql.SQL("set synchronous_commit = local; alter role {} password {}")
            cluster.query(statement.format(user, url.password).as_string())
        return
    refuse_existing_backup(settings.path(settings.backup.path))
    if not databases and cluster.query("show data_checksums") == ["off"]:
        run_program("systemctl", "stop", cluster.unit)
        program = f"/usr/lib/postgresql/{cluster.version}/bin/pg_checksums"
        run_program(program, "--enable", cluster.data, user="postgres")
        start_unit(cluster.unit)
    verb = "alter" if url.username in cluster.query("select rolname from pg_roles") else "create"
    statements = f"{verb} role {{user}} login password {{password}};"
    # Every machine has this locale, and its sort order does not change with the C library.
    statements += "create database {name} owner {user} encoding 'UTF8' locale 'C.UTF-8'"
    statements += " template template0"
    name = sql.Identifier(str(url.database))
    cluster.query(
        sql.SQL(statements).format(name=name, user=user, password=url.password).as_string()
    )


def find_own_cluster(settings: Settings) -> LocalCluster | None:
    """Return the local cluster, unless its settings would also affect other programs."""
    cluster = find_cluster(settings.database_url)
    name = parse_database_url(settings.database_url).database
    return cluster if cluster and cluster.list_databases() == {name} else None


def enable_restarts(settings: Settings) -> None:
    """Have systemd restart a dedicated cluster after a kill, which Debian's unit does not."""
    if cluster := find_own_cluster(settings):
        # PostgreSQL itself recovers if the kernel kills one of its other processes.
        text = b"[Service]\nRestart=on-failure\nRestartSec=5\nOOMPolicy=continue\n"
        write_durably(LOCAL_UNITS / f"{cluster.unit}.service.d/axis.conf", text, mode=0o644)
        run_program("systemctl", "daemon-reload")


def record_database_folders(settings: Settings) -> None:
    """List PostgreSQL's folders for ``axis doctor``, whose account cannot follow ``pg_wal``."""
    cluster = find_cluster(settings.database_url)
    text = f"{cluster.data}\n{Path(cluster.data, 'pg_wal').resolve()}\n" if cluster else ""
    write_durably(RECORDED_FOLDERS, text.encode(), mode=0o644)


def check_broker(amqp_url: str) -> None:
    """Connect to RabbitMQ once, and raise the error if that fails."""

    async def connect() -> None:
        async with open_connection(amqp_url, name="axis setup"):
            pass

    asyncio.run(connect())


def is_local_broker(amqp_url: str) -> bool:
    """Return whether a URL refers only to the RabbitMQ that Debian manages on this machine."""
    host = urlsplit(amqp_url).netloc.rpartition("@")[2].removesuffix(":5672")
    return host in LOOPBACK and Path("/usr/sbin/rabbitmqctl").exists()


def create_virtual_host(amqp_url: str) -> None:
    """Create the account on this machine's RabbitMQ, unless it works or another server is used."""
    if not is_local_broker(amqp_url):
        return
    with suppress(BusUnavailableError):
        check_broker(amqp_url)
        return
    url, rights = urlsplit(amqp_url), dict.fromkeys(("configure", "write", "read"), ".*")
    user, vhost = unquote(url.username or "guest"), unquote(url.path[1:]) or "/"
    import_definitions(
        vhosts=[{"name": vhost}],
        users=[{"name": user, "password": unquote(url.password or ""), "tags": "monitoring"}],
        permissions=[{"user": user, "vhost": vhost, **rights}],
    )


def import_definitions(**definitions: list[dict[str, str]]) -> None:
    """Create or replace objects in this machine's RabbitMQ."""
    with NamedTemporaryFile("w", dir="/run", suffix=".json") as file:  # version 4 ignores stdin
        json.dump(definitions, file)
        file.flush()
        shutil.chown(file.name, "rabbitmq")
        run_program("rabbitmqctl", "import_definitions", file.name)


def keep_packages() -> None:
    """Keep ``apt autoremove`` from purging the servers, and their data, along with the axis."""
    is_successful("apt-mark", "manual", "postgresql", "rabbitmq-server", "nginx", "sudo")


def require_packages(database_url: str | None, amqp_url: str | None) -> None:
    """Refuse to begin if a server is neither installed nor available elsewhere."""
    found = {
        "postgresql": database_url or find_cluster(),
        "rabbitmq-server": amqp_url or Path("/usr/sbin/rabbitmqctl").exists(),
        "nginx": Path("/usr/sbin/nginx").exists(),
    }
    if missing := [name for name in found if not found[name]]:
        raise AxisError("setup.package-missing", names=" ".join(missing))
