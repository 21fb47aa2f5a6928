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
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa
from psycopg import pq

from axis import VIETNAM_TIMEZONE
from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.confirmation import LOOPBACK
from axis.operations.backup.folder import ROOT_ACCOUNT, TIMESTAMP_FORMAT, BackupFolder
from axis.operations.backup.wal import WalEnd, WalSnapshot, read_wal_end
from axis.privileges import act_as, is_root
from axis.services.installation.resources import ping_database, use_database
from axis.store.checks import BACKUP_SLOT
from axis.store.engine import list_database_servers, open_read_connection, parse_database_url
from axis.store.errors import DatabaseUnavailableError
from axis.store.recovery import SERVER_IDENTITY_QUERY, find_last_replayed_commit, identify_server

_LOCALE_PATTERN: Final = re.compile(r'(?:initialized with LC_\w+|parameter "lc_\w+":) "(.+?)"')
#: The private server has no network port, and talks to no other server.
_PRIVATE_OPTIONS: Final = (
    *("listen_addresses=", "port=5432", "ssl=off", "archive_mode=off", "hot_standby=off"),
    *("synchronous_standby_names=", "logging_collector=off", "recovery_target_action=promote"),
    *("archive_cleanup_command=", "recovery_end_command=", "recovery_target_timeline=latest"),
)
#: The beginnings of the URL's options that the tools share. Others could direct their account.
_CONNECTION_OPTIONS: Final = ("ssl", "channel_binding", "gssencmode", "target_session_attrs")
#: The end of a query for the backup's replication slot.
SLOT: Final = f"from pg_replication_slots where slot_name = '{BACKUP_SLOT}'"
_POSITION_QUERY: Final = (
    "select system_identifier, pg_walfile_name(flushed), flushed - '0/0', "  # noqa: S608
    f"(select restart_lsn - '0/0' {SLOT} and wal_status <> 'lost') "
    "from pg_control_system(), pg_current_wal_flush_lsn() as flushed"
)


def run_query(backup: BackupFolder, statement: str) -> str:
    """Run a statement over the backup's connection, and return the rows as text."""
    return _run(backup, "*", "psql", "-XAtw", "-d", "postgres", "-c", statement)


def build_connection_variables(
    database_url: str, *, is_local: bool | None = None
) -> dict[str, str]:
    """Return the variables with which PostgreSQL's tools reach the server of a URL.

    A local server is reached through its socket, where the database's account needs no password.
    """
    url = parse_database_url(database_url)
    hosts, ports = zip(*list_database_servers(url), strict=True)
    variables = {"PGPORT": ",".join(ports)}
    if not (hosts[0] in ("", *LOOPBACK) and not hosts[1:] if is_local is None else is_local):
        variables["PGHOST"] = ",".join(hosts)
    for option in pq.Conninfo.get_defaults():
        name = option.keyword.decode()
        if option.envvar and name in url.query and name.startswith(_CONNECTION_OPTIONS):
            variables[option.envvar.decode()] = url.normalized_query[name][-1]
    return variables


def require_same_cluster(backup: BackupFolder, query: Callable[[str], str] | None = None) -> None:
    """Raise ``backup.other-server`` unless the tools reach the cluster of ``[database] url``."""
    if backup.sqlite:
        return
    url = backup.settings.database_url
    with (
        act_as(backup.service),
        use_database(url) as engine,
        open_read_connection(engine) as connection,
    ):
        expected = identify_server(connection)
    got = (query or partial(run_query, backup))(SERVER_IDENTITY_QUERY).strip()
    if got.split()[0] != expected.split()[0]:
        raise AxisError("backup.other-server", expected=expected, got=got)


def has_other_wal(backup: BackupFolder) -> bool:
    """Return whether the backup has WAL of this cluster that the server has never written.

    WAL that the server no longer has cannot be compared, and neither can that of a timeline which a
    failover has ended.
    """
    with act_as(backup.database_account):
        if not any(backup.wal.glob("[0-9]*[!Z]")):
            return False
        # A running receiver has passed this comparison, and a standby may just be behind.
        if run_query(backup, f"select pg_is_in_recovery() or (select active {SLOT})") == "t\n":
            return False
        if (end := read_wal_end(backup.wal)) is None:
            return False
        system_id, segment, flushed, kept = run_query(backup, _POSITION_QUERY).strip().split("|")
        timeline = int(segment[:8], 16)
        if int(system_id) % (1 << 64) != end.system_id or timeline > end.timeline:
            return False
        if timeline < end.timeline or end.position > int(flushed):
            return True
        is_kept = bool(kept) and int(kept) // end.segment_bytes <= end.start // end.segment_bytes
        return is_kept and _has_written_otherwise(backup, end)


def _has_written_otherwise(backup: BackupFolder, end: WalEnd) -> bool:
    """Fetch a segment from the server, and return whether it differs from the backup's end."""
    with tempfile.TemporaryDirectory(prefix="axis-compare-", dir="/tmp") as name:
        with Path(name, end.name_segment(-1)).open("wb") as file:
            file.truncate(end.segment_bytes)  # the receiver begins behind its last full segment
        high, low = divmod(end.position - 1, 1 << 32)
        _run(backup, "*", "pg_receivewal", "-wn", "--no-sync", "-D", name, f"-E{high:X}/{low:X}")
        return end.differs_from(Path(name))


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
    account = backup.database_account
    defaults = build_connection_variables(backup.settings.database_url)
    environment = defaults | dict(os.environ) | {"HOME": account.pw_dir, "LC_MESSAGES": "C"}
    if is_root():
        options |= {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": []}
    with act_as(ROOT_ACCOUNT):
        return subprocess.Popen([program, *words], cwd="/", env=environment, text=True, **options)
