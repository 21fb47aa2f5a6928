"""Run PostgreSQL's backup tools, and replay a backup on a private server."""

from __future__ import annotations

import os
import pwd
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import ROOT_ACCOUNT, TIMESTAMP_FORMAT, BackupFolder
from axis.operations.backup.wal import WalSnapshot
from axis.privileges import act_as, is_root
from axis.services.installation.resources import ping_database, use_database
from axis.store.engine import open_read_connection, parse_database_url
from axis.store.errors import DatabaseUnavailableError
from axis.store.recovery import find_last_replayed_commit

_LOCALE_PATTERN: Final = re.compile(r'(?:initialized with LC_\w+|parameter "lc_\w+":) "(.+?)"')
#: The private server has no network port, and talks to no other server.
_PRIVATE_OPTIONS: Final = (
    *("listen_addresses=", "port=5432", "ssl=off", "archive_mode=off", "hot_standby=off"),
    *("synchronous_standby_names=", "logging_collector=off", "recovery_target_action=promote"),
    *("archive_cleanup_command=", "recovery_end_command=", "recovery_target_timeline=latest"),
)


def run_query(backup: BackupFolder, statement: str) -> str:
    """Run a statement over the backup's connection, and return the rows as text."""
    return _run(backup, "*", "psql", "-XAtw", "-d", "postgres", "-c", statement)


def create_base_backup(backup: BackupFolder, generation: Path) -> None:
    """Write a self-contained base backup, and note the server's data folder."""
    query = "select setting from pg_settings where name = 'data_directory'"  # for superusers only
    write_durably(generation / "data-folder", run_query(backup, query).strip().encode())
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
        AxisError: ``backup.incomplete``: its WAL continues beyond a damaged or missing file.
        AxisError: ``backup.too-late``: its WAL ends before ``until``.
        AxisError: ``backup.version`` or ``backup.locale``: this machine cannot run the database.
    """
    version = (generation / "data/PG_VERSION").read_text().strip()
    installed = re.findall(r"\d+", _run(backup, version, "postgres", "-V"))[0]
    if installed != version:
        raise AxisError("backup.version", expected=version, got=installed)
    # PostgreSQL reaches a target only by a later commit, so the last commit needs a second replay.
    for target in dict.fromkeys((until, None)):
        shutil.rmtree(data, ignore_errors=True)
        shutil.copytree(generation / "data", data, dirs_exist_ok=True)
        data.chmod(0o700)
        _run(backup, version, "pg_verifybackup", data)
        wal = WalSnapshot(backup.find_wal(generation), generation)
        with _run_recovery(backup, version, wal, data, target) as url:
            if url is None:
                continue
            end = find_replay_end(backup, generation, url)
            if not target and (until is None or until > end):
                if damaged := wal.find_damage(data):
                    raise AxisError("backup.incomplete", path=str(damaged), end=format_until(end))
                if until:
                    raise AxisError(
                        "backup.too-late", time=until.isoformat(), end=format_until(end)
                    )
            yield url
            break
    _run(backup, version, "initdb", "--sync-only", "-D", data)


def find_replay_end(backup: BackupFolder, generation: Path, url: str) -> datetime:
    """Return the time up to which a database that has just been restored has all commits."""
    taken_at = datetime.strptime(generation.name, TIMESTAMP_FORMAT).replace(tzinfo=UTC)
    if backup.sqlite:
        return taken_at
    with act_as(backup.service), use_database(url) as engine, open_read_connection(engine) as link:
        return max(taken_at, find_last_replayed_commit(link) or taken_at)


def format_until(at: datetime) -> str:
    """Return the option that restores up to exactly this time."""
    return f"--until {at.astimezone(VIETNAM_TIMEZONE).isoformat()}"


def _build_restore_command(wal: WalSnapshot, preferred: Path) -> str:
    first, folder = (shlex.quote(str(path)).replace("%", "%%") for path in (preferred, wal.folder))
    # A running receiver may complete the segment between the first two attempts.
    copy = " || ".join(f"cp {folder}/%f{suffix} %p" for suffix in ("", ".partial", ""))
    # A short segment would be fatal. Padded, it is replayed as far as it goes.
    pad = f"dd if=/dev/null of=%p bs=1 seek={wal.segment_bytes}"
    segment = f"case %f in *.history) false;; *) ({copy}) && {pad};; esac"
    return f"(cp {first}/%f %p || {segment}) 2>/dev/null"


@contextmanager
def _run_recovery(
    backup: BackupFolder, version: str, wal: WalSnapshot, data: Path, until: datetime | None
) -> Iterator[str | None]:
    """Run a private server, and yield its URL, or None if the WAL has no commit after ``until``."""
    (data / "recovery.signal").touch()
    # Commits would otherwise wait for the WAL receiver, whose slot is not part of a backup.
    with (data / "postgresql.auto.conf").open("a") as file:
        file.write("\nsynchronous_standby_names = ''\n")
        if backup.settings.is_drill:
            file.write("archive_mode = off\nmax_logical_replication_workers = 0\n")
    url = parse_database_url(backup.settings.database_url)
    user = url.username or backup.service.pw_name
    with tempfile.TemporaryDirectory(prefix="axis-restore-", dir="/tmp") as name:
        run = Path(name)
        run.chmod(0o711)
        wal.link_preferred_files(run)
        (run / "config_file").touch()
        (run / "hba_file").write_text("local all all peer map=axis\n")
        (run / "ident_file").write_text(f'axis "{backup.service.pw_name}" "{user}"\n')
        options = [
            *_PRIVATE_OPTIONS,
            *(f"{file}={run / file}" for file in ("config_file", "hba_file", "ident_file")),
            f"unix_socket_directories={run}",
            f"recovery_target_time={until or ''}",
            f"restore_command={_build_restore_command(wal, run)}",
        ]
        private = sa.URL.create(url.drivername, user, database=url.database)
        private_url = str(private.update_query_dict({"host": name, "port": "5432"}))
        with (run / "log").open("w+") as log:
            words = ("-D", str(data), *(f"--{option}" for option in options))
            server = _start(backup, version, "postgres", *words, stdout=log, stderr=log)
            try:
                is_ready = _wait_for_recovery(server, private_url, backup.service)
                reason = "\n".join((run / "log").read_text(errors="replace").splitlines()[-12:])
                if not is_ready and "before configured recovery target" not in reason:
                    if locale := _LOCALE_PATTERN.search(reason):
                        raise AxisError("backup.locale", name=locale[1])
                    raise AxisError("backup.tool-failed", tool="postgres", reason=reason)
                yield private_url if is_ready else None
            finally:
                server.send_signal(signal.SIGINT)
                server.wait()


def _wait_for_recovery(server: subprocess.Popen[str], url: str, account: pwd.struct_passwd) -> bool:
    """Wait until the server has left recovery, and return False if it has failed instead."""
    with use_database(url) as engine:
        while server.poll() is None:
            try:
                with act_as(account):
                    ping_database(engine)
            except DatabaseUnavailableError as error:
                reason = str(error.facts["reason"])
                if "database locale is incompatible" in reason:
                    return False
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
    root = Path("/usr/lib/postgresql")
    folders = sorted(root.glob(f"{version}/bin"), reverse=True)
    program = shutil.which(tool, path=":".join([*map(str, folders), *os.get_exec_path()]))
    program = program or max(map(str, root.glob(f"*/bin/{tool}")), default=None)
    if program is None:
        raise AxisError("backup.tool-failed", tool=tool, reason="the program is not installed")
    account, url = backup.database_account, parse_database_url(backup.settings.database_url)
    # A local server is reached through its socket, where the account needs no password.
    is_local = url.host in (None, "localhost", "127.0.0.1", "::1")
    defaults = {"PGPORT": str(url.port or 5432)} | ({} if is_local else {"PGHOST": str(url.host)})
    environment = defaults | dict(os.environ) | {"HOME": account.pw_dir, "LC_MESSAGES": "C"}
    if is_root():
        options |= {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": []}
    with act_as(ROOT_ACCOUNT):
        return subprocess.Popen([program, *words], cwd="/", env=environment, text=True, **options)
