"""Run the RabbitMQ and PostgreSQL servers of a simulated machine.

Each server has its own folder and listens on the address of its machine. It stops when the test run
ends, even if the run is killed. See ``axis/operations/embedded/keeper.py``.
"""

from __future__ import annotations

import json
import os
import pwd
import secrets
import shutil
import socket
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from signal import SIGINT, SIGTERM
from time import monotonic, sleep
from typing import Any, Final

from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.network import EXTERNAL_ADDRESS, SimulatedMachine
from adapters.tools.chaos.shipped_files import read_shipped_file
from adapters.tools.servers.postgresql import find_postgresql
from axis.operations.embedded.lease import ProgramSpec, ServerLease
from axis.operations.embedded.rabbitmq import find_epmd, find_rabbitmq

START_TIMEOUT_S: Final = 120.0
_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
SERVER_USER: Final = "axis"
_SUPERUSER: Final = "postgres"

#: In place of the guide's ``rabbitmqctl add_user`` and ``add_vhost``.
_RABBITMQ_ACCOUNT: Final = (
    "default_user = {user}\ndefault_pass = {password}\ndefault_vhost = axis\n"
)
#: The three servers share one file system, on which a killed server must leave nothing behind.
_POSTGRESQL_PATHS: Final = "unix_socket_directories = ''\ndynamic_shared_memory_type = mmap\n"


def wait_for_condition(condition: Callable[[], bool], what: str, machine: SimulatedMachine) -> None:
    """Wait until the condition is true.

    Raises:
        ClusterError: the condition is still false after two minutes.
    """
    end = monotonic() + START_TIMEOUT_S
    while not condition():
        if monotonic() > end:
            raise ClusterError(
                what=what, machine=machine.name, reason=f"timed out after {START_TIMEOUT_S:.0f} s"
            )
        sleep(0.1)


class ServerNode:
    """A server on a simulated machine."""

    name = ""
    stop_signal = SIGTERM

    def __init__(self, machine: SimulatedMachine, folder: Path) -> None:
        self.machine = machine
        self.folder = folder
        self._lease: ServerLease | None = None
        folder.mkdir(parents=True, exist_ok=True)

    @property
    def is_running(self) -> bool:
        """Return whether the server's processes are running."""
        return self._lease is not None and self._lease.is_keeper_running()

    def start(self) -> None:
        """Start the server with its existing data.

        This method does not wait until the server is ready.
        """
        self._lease = ServerLease.start(
            self.folder,
            self._list_programs(),
            server=f"{self.name} of {self.machine.name}",
            stop_signal=self.stop_signal,
            disposable=True,
        )

    def kill(self) -> None:
        """Kill all processes of the server with SIGKILL."""
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.kill()

    def stop(self) -> None:
        """Shut the server down gracefully."""
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.stop()

    def _list_programs(self) -> list[ProgramSpec]:
        raise NotImplementedError

    def _build_program(self, *argv: str, env: dict[str, str]) -> ProgramSpec:
        return ProgramSpec(
            argv=self.machine.wrap_command(*argv),
            env=env,
            folder=str(self.folder),
            output=str(self.folder / "output.log"),
        )

    def _run(self, *argv: str, env: dict[str, str]) -> str:
        done = subprocess.run(
            self.machine.wrap_command(*argv),
            env=env,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=START_TIMEOUT_S,
        )
        if done.returncode:
            reason = (done.stderr or done.stdout).strip()[-400:]
            raise ClusterError(what=argv[0], machine=self.machine.name, reason=reason)
        return done.stdout


class RabbitMQNode(ServerNode):
    """A RabbitMQ cluster node that pauses while it is in a minority partition."""

    name = "RabbitMQ"

    def __init__(
        self,
        machine: SimulatedMachine,
        folder: Path,
        peers: Sequence[SimulatedMachine],
        cookie: str,
        password: str,
    ) -> None:
        super().__init__(machine, folder)
        self._password = password
        for part in ("home", "log", "data", "conf.d"):
            (folder / part).mkdir(exist_ok=True)
        secret = folder / "home" / ".erlang.cookie"
        secret.write_text(cookie)
        secret.chmod(0o400)
        names = {f"rabbit@axis{n}": _get_node_name(peer) for n, peer in enumerate(peers, 1)}
        (folder / "rabbitmq.conf").write_text(
            read_shipped_file("rabbitmq.conf", names)
            + _RABBITMQ_ACCOUNT.format(user=SERVER_USER, password=password)
        )
        (folder / "environment.conf").touch()
        (folder / "enabled_plugins").write_text("[rabbitmq_management].\n")

    def is_ready(self) -> bool:
        """Return whether the node responds on its AMQP port."""
        try:
            with socket.create_connection((self.machine.address, 5672), timeout=2) as probe:
                probe.sendall(b"AMQP\x00\x00\x09\x01")
                return probe.recv(1) == b"\x01"
        except OSError:
            return False

    def count_running_nodes(self) -> int:
        """Return the number of cluster nodes that this node reports as running."""
        return len(
            json.loads(self.run_rabbitmqctl("--formatter", "json", "cluster_status"))[
                "running_nodes"
            ]
        )

    def run_rabbitmqctl(self, *words: str) -> str:
        """Run ``rabbitmqctl`` and return its output."""
        return self._run(
            str(find_rabbitmq() / "rabbitmqctl"), *words, env=self._build_environment()
        )

    def _list_programs(self) -> list[ProgramSpec]:
        env = self._build_environment()
        return [
            self._build_program(find_epmd(_PATH), env=env),
            self._build_program(str(find_rabbitmq() / "rabbitmq-server"), env=env),
        ]

    def _build_environment(self) -> dict[str, str]:
        folder = str(self.folder)
        return {
            "PATH": _PATH,
            "HOME": f"{folder}/home",
            "LANG": "C.UTF-8",
            "LC_ALL": "C.UTF-8",
            "ERL_CRASH_DUMP_BYTES": "0",
            "RABBITMQ_CONFIG_FILE": f"{folder}/rabbitmq.conf",
            "RABBITMQ_CONFIG_FILES": f"{folder}/conf.d",
            "RABBITMQ_CONF_ENV_FILE": f"{folder}/environment.conf",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{folder}/enabled_plugins",
            "RABBITMQ_GENERATED_CONFIG_DIR": f"{folder}/data/generated",
            "RABBITMQ_LOG_BASE": f"{folder}/log",
            "RABBITMQ_MNESIA_BASE": f"{folder}/data",
            "RABBITMQ_NODENAME": _get_node_name(self.machine),
            "RABBITMQ_PID_FILE": f"{folder}/rabbitmq.pid",
            "RABBITMQ_PLUGINS_EXPAND_DIR": f"{folder}/data/plugins",
            # One scheduler without busy waiting: three nodes share the cores of one machine.
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none",
            "RABBITMQ_USE_LONGNAME": "true",
        }


def _get_node_name(machine: SimulatedMachine) -> str:
    return f"axis@{machine.address}"


class PostgreSQLNode(ServerNode):
    """A PostgreSQL server, either the primary or a standby."""

    name = "PostgreSQL"
    stop_signal = SIGINT  # fast shutdown

    def __init__(self, machine: SimulatedMachine, folder: Path, password: str) -> None:
        super().__init__(machine, folder)
        self.password = password
        self.data = folder / "data"
        self._account = pwd.getpwnam("postgres" if _has_os_account("postgres") else "nobody")
        os.chown(folder, self._account.pw_uid, self._account.pw_gid)

    def initialise(self) -> None:
        """Create the data directory of a new primary."""
        secret = self.folder / "password"
        secret.write_text(self.password)
        os.chown(secret, self._account.pw_uid, self._account.pw_gid)
        secret.chmod(0o600)
        self._run_as_postgres(
            "initdb",
            *("--pgdata", str(self.data), "--username", _SUPERUSER, "--pwfile", str(secret)),
            *("--auth", "scram-sha-256", "--encoding", "UTF8", "--locale", "C"),
            "--data-checksums",
        )
        with (self.data / "pg_hba.conf").open("a") as rules:
            rules.write("host all,replication axis 10.0.0.0/24 scram-sha-256\n")
            rules.write(f"host all {_SUPERUSER} {EXTERNAL_ADDRESS}/32 scram-sha-256\n")
        self._configure()

    def clone_primary(self, primary: PostgreSQLNode) -> None:
        """Set this server up as a standby by copying the primary's data.

        This server must be stopped.
        """
        shutil.rmtree(self.data, ignore_errors=True)
        self._run_as_postgres(
            "pg_basebackup",
            *("--pgdata", str(self.data), "--write-recovery-conf", "--checkpoint", "fast"),
            *("--dbname", self._build_conninfo(primary)),
        )
        self._configure()

    def switch_primary(self, primary: PostgreSQLNode) -> None:
        """Make this standby replicate from another primary, keeping its existing data."""
        self.execute(f"alter system set primary_conninfo = '{self._build_conninfo(primary)}'")
        self.execute("select pg_reload_conf()")

    def promote(self) -> None:
        """Promote this standby to primary and wait until the promotion is complete."""
        self.execute("select pg_promote(true, 60)")

    def require_sync_replication(self, standbys: Sequence[PostgreSQLNode]) -> None:
        """Make each COMMIT wait for confirmation from one of the given standbys.

        An empty list turns synchronous replication off.
        """
        names = ", ".join(standby.machine.name for standby in standbys)
        setting = f"ANY 1 ({names})" if standbys else ""
        self.execute(f"alter system set synchronous_standby_names = '{setting}'")
        self.execute("select pg_reload_conf()")

    def is_ready(self) -> bool:
        """Return whether the server responds to queries."""
        try:
            self.execute("select 1")
        except ClusterError:
            return False
        return True

    def list_streaming_standbys(self) -> set[str]:
        """Return the names of the standbys that are currently streaming from this server."""
        return {
            str(name)
            for (name,) in self.execute(
                "select application_name from pg_stat_replication where state = 'streaming'"
            )
        }

    def get_received_position(self) -> int:
        """Return the last WAL position that this standby has received, in bytes."""
        ((bytes_,),) = self.execute(
            "select pg_wal_lsn_diff(coalesce(pg_last_wal_receive_lsn(),"
            " pg_last_wal_replay_lsn()), '0/0')"
        )
        return int(bytes_)

    def execute(self, statement: str) -> list[tuple[Any, ...]]:
        """Execute a statement and return its rows.

        Raises:
            ClusterError: the server does not answer, or refused the statement.
        """
        import psycopg

        try:
            with psycopg.connect(
                host=self.machine.address,
                user=_SUPERUSER,
                password=self.password,
                dbname="postgres",
                autocommit=True,
                connect_timeout=3,
            ) as connection:
                cursor = connection.execute(statement.encode())
                return cursor.fetchall() if cursor.description else []
        except psycopg.Error as error:
            raise ClusterError(
                what="PostgreSQL", machine=self.machine.name, reason=str(error).strip()
            ) from error

    def _build_conninfo(self, primary: PostgreSQLNode) -> str:
        return (
            f"host={primary.machine.address} user={SERVER_USER} password={self.password}"
            f" dbname=postgres application_name={self.machine.name} connect_timeout=3"
        )

    def _configure(self) -> None:
        with (self.data / "postgresql.conf").open("a") as configuration:
            configuration.write(read_shipped_file("postgresql.conf", {}) + _POSTGRESQL_PATHS)

    def _run_as_postgres(self, program: str, *arguments: str) -> None:
        self._run(
            *self._build_setpriv_prefix(),
            str(find_postgresql() / program),
            *arguments,
            env=_ENVIRONMENT,
        )

    def _build_setpriv_prefix(self) -> list[str]:
        account = self._account
        return [
            "setpriv",
            f"--reuid={account.pw_uid}",
            f"--regid={account.pw_gid}",
            "--clear-groups",
        ]

    def _list_programs(self) -> list[ProgramSpec]:
        # A killed postmaster leaves this file; the keeper has ensured that none still runs.
        (self.data / "postmaster.pid").unlink(missing_ok=True)
        arguments = [
            *self._build_setpriv_prefix(),
            str(find_postgresql() / "postgres"),
            "-D",
            str(self.data),
        ]
        return [self._build_program(*arguments, env=_ENVIRONMENT)]


_ENVIRONMENT: Final = {"PATH": _PATH, "LANG": "C", "LC_ALL": "C", "TZ": "UTC"}


def _has_os_account(account: str) -> bool:
    try:
        pwd.getpwnam(account)
    except KeyError:
        return False
    return True


def generate_password() -> str:
    """Return a random password."""
    return secrets.token_hex(12)
