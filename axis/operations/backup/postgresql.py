"""Run PostgreSQL's backup tools, and replay a backup on a private server."""

from __future__ import annotations

import os
import pwd
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa

from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import ROOT_ACCOUNT, BackupFolder, act_as
from axis.services.installation.resources import ping_database, use_database
from axis.store.errors import DatabaseUnavailableError

#: The private server has no network port, and talks to no other server.
_PRIVATE_OPTIONS: Final = (
    *("listen_addresses=", "port=5432", "ssl=off", "archive_mode=off", "hot_standby=off"),
    *("synchronous_standby_names=", "logging_collector=off", "recovery_target_action=promote"),
    *("archive_cleanup_command=", "recovery_end_command=", "recovery_target_timeline=latest"),
)


def create_base_backup(backup: BackupFolder, generation: Path) -> None:
    """Write a self-contained base backup, and note the server's data folder."""
    query = "select setting from pg_settings where name = 'data_directory'"  # for superusers only
    answer = _run(backup, "*", "psql", "-XAtw", "-d", "postgres", "-c", query)
    write_durably(generation / "data-folder", answer.strip().encode())
    _run(backup, "*", "pg_basebackup", "-w", "--checkpoint=fast", "-D", generation / "data")


def prune_wal(backup: BackupFolder, generations: list[Path]) -> None:
    """Delete the WAL that none of the generations needs."""
    oldest = {backup.find_wal(generation): generation for generation in reversed(generations)}
    for closed in set(backup.wal.glob("[0-9]*Z")) - set(oldest):
        shutil.rmtree(closed)
    for wal, generation in oldest.items():
        segment = (generation / "data/backup_label").read_text().partition("(file ")[2][:24]
        _run(backup, "*", "pg_archivecleanup", wal, segment)


def is_server_running(data: Path) -> bool:
    """Return whether a server uses a data folder."""
    with suppress(FileNotFoundError, ValueError, ProcessLookupError):
        os.kill(int((data / "postmaster.pid").read_text().partition("\n")[0]), 0)
        return True
    return False


@contextmanager
def replay_generation(
    backup: BackupFolder, generation: Path, data: Path, until: datetime | None
) -> Iterator[str]:
    """Restore a generation into an empty folder, replay its WAL, and yield the database's URL.

    Only the service's account can connect, and only during the block.

    Raises:
        AxisError: ``backup.tool-failed``: the backup is damaged.
        AxisError: ``backup.too-late``: its WAL ends before ``until``.
    """
    shutil.copytree(generation / "data", data, dirs_exist_ok=True)
    data.chmod(0o700)
    version = (data / "PG_VERSION").read_text().strip()
    _run(backup, version, "pg_verifybackup", data)
    (data / "recovery.signal").touch()
    # Commits would otherwise wait for the WAL receiver, whose slot is not part of a backup.
    with (data / "postgresql.auto.conf").open("a") as file:
        file.write("\nsynchronous_standby_names = ''\n")
    url = sa.make_url(backup.settings.database_url)
    user = url.username or backup.service.pw_name
    wal = shlex.quote(str(backup.find_wal(generation))).replace("%", "%%")
    with tempfile.TemporaryDirectory(prefix="axis-restore-", dir="/tmp") as name:
        run = Path(name)
        run.chmod(0o711)
        (run / "config_file").touch()
        (run / "hba_file").write_text("local all all peer map=axis\n")
        (run / "ident_file").write_text(f'axis "{backup.service.pw_name}" "{user}"\n')
        options = [
            *_PRIVATE_OPTIONS,
            *(f"{file}={run / file}" for file in ("config_file", "hba_file", "ident_file")),
            f"unix_socket_directories={run}",
            f"recovery_target_time={until or ''}",
            # A running receiver may complete the segment between the first two attempts.
            "restore_command=" + " || ".join(f"cp {wal}/%f{s} %p" for s in ("", ".partial", "")),
        ]
        private = sa.URL.create(url.drivername, user, database=url.database)
        private_url = str(private.update_query_dict({"host": name, "port": "5432"}))
        with (run / "log").open("w+") as log:
            words = ("-D", str(data), *(f"--{option}" for option in options))
            server = _start(backup, version, "postgres", *words, stdout=log, stderr=log)
            try:
                if not _wait_for_recovery(server, private_url, backup.service):
                    reason = "\n".join((run / "log").read_text().splitlines()[-8:])
                    if until and "before configured recovery target" in reason:
                        raise AxisError("backup.too-late", time=until.isoformat())
                    raise AxisError("backup.tool-failed", tool="postgres", reason=reason)
                yield private_url
            finally:
                server.send_signal(signal.SIGINT)
                server.wait()
    _run(backup, version, "initdb", "--sync-only", "-D", data)


def _wait_for_recovery(server: subprocess.Popen[str], url: str, account: pwd.struct_passwd) -> bool:
    """Wait until the server has left recovery, and return False if it has ended instead."""
    with use_database(url) as engine:
        while server.poll() is None:
            try:
                with act_as(account):
                    ping_database(engine)
            except DatabaseUnavailableError as error:
                reason = str(error.facts["reason"])
                if "FATAL" in reason and "the database system is" not in reason:
                    raise
                time.sleep(0.1)
            else:
                return True
    return False


def _run(backup: BackupFolder, version: str, tool: str, *words: str | Path) -> str:
    process = _start(backup, version, tool, *words, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        output, errors = process.communicate()
    finally:
        process.kill()
    if process.returncode:
        raise AxisError("backup.tool-failed", tool=tool, reason=errors.strip()[-1000:])
    return output


def _start(
    backup: BackupFolder, version: str, tool: str, *words: str | Path, **options: Any
) -> subprocess.Popen[str]:
    """Start a program of a PostgreSQL version, or of the newest one, as the database's account."""
    folders = sorted(Path("/usr/lib/postgresql").glob(f"{version}/bin"), reverse=True)
    program = shutil.which(tool, path=":".join([*map(str, folders), *os.get_exec_path()]))
    if program is None:
        raise AxisError("backup.tool-failed", tool=tool, reason="the program is not installed")
    account, url = backup.database_account, sa.make_url(backup.settings.database_url)
    # A local server is reached through its socket, where the account needs no password.
    is_local = url.host in (None, "localhost", "127.0.0.1", "::1")
    defaults = {"PGPORT": str(url.port or 5432)} | ({} if is_local else {"PGHOST": str(url.host)})
    environment = defaults | dict(os.environ) | {"HOME": account.pw_dir, "LC_MESSAGES": "C"}
    if os.getuid() == 0:
        options |= {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": []}
    with act_as(ROOT_ACCOUNT):
        return subprocess.Popen([program, *words], cwd="/", env=environment, text=True, **options)
