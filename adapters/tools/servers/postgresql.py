"""Run a private PostgreSQL server with checksums, fsync and passwords, as in production.

PostgreSQL refuses to run as root, so root runs it as the account ``postgres``, or else ``nobody``.
If that account cannot enter the folder, the data are kept in a temporary folder, which is deleted
at the end.
"""

from __future__ import annotations

import os
import pwd
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from signal import SIGINT
from typing import Any, ClassVar

from axis.errors import AxisError
from axis.operations.embedded.errors import NoPostgreSQLError, ServerCommandError
from axis.operations.embedded.lease import ProgramSpec, ServerLease
from axis.operations.embedded.ports import find_free_ports
from axis.operations.embedded.server import PrivateServer, list_programs

_BINARY_FOLDERS = (
    "/usr/lib/postgresql/*/bin",
    "/usr/pgsql-*/bin",
    "/opt/homebrew/opt/postgresql@*/bin",
    "/usr/local/opt/postgresql@*/bin",
    "/home/linuxbrew/.linuxbrew/opt/postgresql@*/bin",
    "/Library/PostgreSQL/*/bin",
    "/usr/local/pgsql/bin",
)
_USER = "axis"

_CONFIGURATION = """\
listen_addresses = '127.0.0.1'
port = {port}
unix_socket_directories = ''
max_connections = 200
fsync = on
full_page_writes = on
synchronous_commit = on
timezone = 'UTC'
log_timezone = 'UTC'
"""


def find_postgresql() -> Path:
    """Return the folder that contains the newest installed PostgreSQL binaries.

    Raises:
        NoPostgreSQLError: PostgreSQL is neither in the usual folders nor on the PATH.
    """
    programs: list[Path] = []
    for pattern in _BINARY_FOLDERS:
        programs += Path("/").glob(f"{pattern.lstrip('/')}/initdb")
    if programs:
        return max(programs, key=_parse_version).parent
    for program in list_programs("initdb"):
        # Homebrew's libpq has initdb, but no server.
        if program.resolve().with_name("postgres").exists():
            return program.resolve().parent
    raise NoPostgreSQLError


class PrivatePostgreSQL(PrivateServer):
    """A private PostgreSQL server for tools and tests.

    See :class:`axis.operations.embedded.server.PrivateServer`.
    """

    name: ClassVar[str] = "PostgreSQL"

    @property
    def url(self) -> str:
        """The superuser's connection URL for the ``postgres`` database."""
        return self.database_url("postgres")

    @property
    def log(self) -> Path:
        """The path of the server's log file."""
        return self.folder / "output.log"

    @property
    def data(self) -> Path:
        """The data directory."""
        return Path(self._state["data"])

    def database_url(self, name: str) -> str:
        """Return the URL of a database on this server."""
        secret, port = self._state["password"], self._state["port"]
        return f"postgresql://{_USER}:{secret}@127.0.0.1:{port}/{name}"

    def create_database(self, name: str, *, template: str | None = None) -> str:
        """Create a database, empty or as a copy of ``template``, and return its URL.

        Raises:
            ServerCommandError: the server refused it.
            AxisError: ``sandbox.stopped``: the server does not run.
        """
        copied = f' template "{template}"' if template else ""
        self._execute(f'create database "{name}"{copied}')
        return self.database_url(name)

    def drop_database(self, name: str) -> None:
        """Drop a database and end all connections to it.

        Raises:
            ServerCommandError: the server refused it.
            AxisError: ``sandbox.stopped``: the server does not run.
        """
        self._execute(f'drop database if exists "{name}" with (force)')

    def remove(self) -> None:
        """Kill the server and delete its folder and data.

        The data directory is deleted even if it is outside the server's folder.
        """
        self._state = self._state or self._read_state()
        super().remove()
        if self._state and self._is_elsewhere():
            shutil.rmtree(self.data.parent, ignore_errors=True)

    def _launch(self) -> ServerLease:
        programs = find_postgresql()
        account = _find_service_account()
        if not (self._state.get("data") and Path(self._state["data"], "PG_VERSION").exists()):
            self._initialise(programs, account)
        (port,) = find_free_ports(1)
        self._state["port"] = port
        configuration = self.data / "axis.conf"
        configuration.write_text(_CONFIGURATION.format(port=port))
        configuration.chmod(0o644)  # the server's account must read it, whatever root's umask is
        return ServerLease.start(
            self.folder,
            [
                ProgramSpec(
                    argv=[str(programs / "postgres"), "-D", str(self.data)],
                    env=_build_environment(self.data),
                    folder=str(self.data),
                    output=str(self.log),
                    **account,
                )
            ],
            server=self.name,
            stop_signal=SIGINT,  # PostgreSQL's fast shutdown
            disposable=self.disposable,
            remove=[str(self.folder), str(self.data.parent)] if self.disposable else [],
        )

    def _initialise(self, programs: Path, account: dict[str, Any]) -> None:
        data = self._choose_data_folder(account)
        shutil.rmtree(data, ignore_errors=True)  # left by an interrupted start
        data.mkdir(mode=0o700)
        if account:
            os.chown(data, account["user"], account["group"])
        password = secrets.token_urlsafe(18)
        secret = data.parent / "password"
        secret.touch(mode=0o600)
        secret.write_text(password)
        if account:
            os.chown(secret, account["user"], account["group"])
        arguments = [
            str(programs / "initdb"),
            *("--pgdata", str(data), "--username", _USER, "--pwfile", str(secret)),
            *("--auth", "scram-sha-256", "--encoding", "UTF8", "--locale", "C"),
            "--data-checksums",
        ]
        done = _run_as_account(arguments, data, account)
        secret.unlink()
        if done.returncode:
            shutil.rmtree(data, ignore_errors=True)
            raise AxisError(
                "sandbox.not-started",
                server=self.name,
                folder=str(self.folder),
                reason="initdb failed",
                log=(done.stdout + done.stderr).strip(),
            )
        with (data / "postgresql.conf").open("a") as configuration:
            configuration.write("include 'axis.conf'\n")
        self._state = {"data": str(data), "password": password}
        self._write_state()

    def _choose_data_folder(self, account: dict[str, Any]) -> Path:
        """Choose a data directory that the server's user account can access.

        It is outside ``self.folder`` if the account cannot enter that folder.
        """
        probe = ["/bin/sh", "-c", 'cd "$1" && test -x "$2"', "sh", str(self.folder)]
        probe.append(str(find_postgresql() / "postgres"))
        if not account or _run_as_account(probe, self.folder, account, folder="/").returncode == 0:
            return self.folder / "data"
        elsewhere = Path(tempfile.mkdtemp(prefix="axis-postgresql-"))
        elsewhere.chmod(0o711)
        return elsewhere / "data"

    def _is_elsewhere(self) -> bool:
        return self.data.parent != self.folder

    def _is_ready(self) -> bool:
        import psycopg

        try:
            psycopg.connect(self.url, connect_timeout=5).close()
        except psycopg.OperationalError:
            return False
        return True

    def _execute(self, statement: str) -> None:
        import psycopg

        self._require_running()
        try:
            with psycopg.connect(self.url, autocommit=True) as connection:
                connection.execute(statement.encode())
        except psycopg.Error as error:
            raise ServerCommandError(
                server=self.name, command=statement, reason=str(error).strip()
            ) from error


def _find_service_account() -> dict[str, Any]:
    """Return the unprivileged user and group that should run the server.

    The result is empty unless this process is running as root.
    """
    if os.geteuid() != 0:
        return {}
    for name in ("postgres", "nobody"):
        try:
            entry = pwd.getpwnam(name)
        except KeyError:
            continue
        return {"user": entry.pw_uid, "group": entry.pw_gid}
    return {}


def _run_as_account(
    arguments: Sequence[str], data: Path, account: dict[str, Any], folder: str | None = None
) -> subprocess.CompletedProcess[str]:
    rights: dict[str, Any] = {**account, "extra_groups": []} if account else {}
    return subprocess.run(
        arguments,
        env=_build_environment(data),
        cwd=folder or data,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        **rights,
    )


def _build_environment(data: Path) -> dict[str, str]:
    return {
        "PATH": "/usr/local/bin:/usr/bin:/bin",
        "HOME": str(data),
        "LANG": "C",
        "LC_ALL": "C",
        "TZ": "UTC",
    }


def _parse_version(program: Path) -> tuple[int, ...]:
    """Parse the PostgreSQL version from a program's path.

    The version is a tuple of integers, so 17 sorts after 9.6.
    """
    name = program.parent.parent.name
    return tuple(
        int(part) for part in name.replace("@", "-").split("-")[-1].split(".") if part.isdigit()
    )
