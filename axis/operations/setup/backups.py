"""Start the continuous and the scheduled backups, and take the first one."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from axis.durable import create_folder, write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import BackupFolder, create_private_folder, create_timestamp
from axis.operations.setup.machine import (
    LOCAL_UNITS,
    PACKAGED_UNITS,
    PROGRAM,
    is_successful,
    run_program,
    start_unit,
)
from axis.operations.setup.servers import find_cluster
from axis.settings import Settings

DEFAULT_FOLDER: Final = "/srv/backup"
_CONNECTION_FILE: Final = Path("/etc/axis/wal.env")
_HEADER: Final = (
    "# axis setup rewrites this file from [database] url, unless you delete this line.\n"
)
_JOBS: Final = ("axis-backup-files", "axis-backup", "axis-backup-verify")


def start_backups(settings: Settings) -> None:
    """Point the units to the backup folder, copy the files, and stream the write-ahead log."""
    folder = settings.path(settings.backup.path)
    used = LOCAL_UNITS / "axis-wal.service.d/backup-folder.conf"
    if used.exists() and f"={folder}\n" in used.read_text() and not (folder / "files").exists():
        raise AxisError("setup.backup-missing", path=str(folder))
    create_folder(folder)
    backup = BackupFolder(folder, settings)
    create_private_folder(backup.files, backup.service)
    for unit in (*_JOBS, "axis-wal"):
        override = build_override((PACKAGED_UNITS / f"{unit}.service").read_text(), folder)
        write_durably(LOCAL_UNITS / f"{unit}.service.d/backup-folder.conf", override.encode())
    run_program("systemctl", "daemon-reload")
    start_unit(_JOBS[0])  # it refuses another installation's folder before any WAL arrives there
    if not backup.sqlite:
        create_private_folder(backup.wal, backup.database_account)
        # The guide of 1.0.0 makes this base backup, whose WAL would be pruned.
        if (old := backup.base / "main").exists():
            (aside := folder / f"before-{create_timestamp()}").mkdir(mode=0o700)
            run_program("cp", "-al", backup.wal, aside)
            old.rename(aside / old.name)
        _stream_wal(backup)


def schedule_backups() -> None:
    """Take and verify a backup if one is due, and enable the timers.

    The axis must be running, because its notary completes the ledger's files after a restore.
    """
    if not is_successful(PROGRAM, "doctor", "--only=backup"):  # repeats would displace old backups
        for job in _JOBS[1:]:
            start_unit(job)
    run_program("systemctl", "enable", "--now", *(f"{job}.timer" for job in _JOBS))


def build_override(unit: str, folder: Path) -> str:
    """Return a drop-in that points a unit to a backup folder, and waits until it is mounted."""
    lines = ["[Unit]", f"RequiresMountsFor={folder}", "[Service]"]
    for line in unit.partition("[Service]")[2].splitlines():
        if DEFAULT_FOLDER in line:
            lines += [line.partition("=")[0] + "=", line.replace(DEFAULT_FOLDER, str(folder))]
    return "\n".join([*lines, ""])


def _query(statement: str) -> str:
    """Run a statement over the connection that ``axis-wal`` uses."""
    return run_program(
        *("systemd-run", "--quiet", "--pipe", "--collect", "--uid=postgres"),
        *(f"--property=EnvironmentFile={_CONNECTION_FILE}", "psql", "-XAtw", "-c", statement),
        "postgres",
    )


def _stream_wal(backup: BackupFolder) -> None:
    database_url = backup.settings.database_url
    url, cluster = sa.make_url(database_url), find_cluster(database_url)
    variables = {"PGPORT": url.port or 5432, "PGHOST": None if cluster else url.host}
    variables |= {} if cluster else {"PGUSER": url.username, "PGPASSWORD": url.password}
    variables |= {f"PG{k.upper()}": str(v) for k, v in url.query.items() if k.startswith("ssl")}
    if not _CONNECTION_FILE.exists() or _CONNECTION_FILE.read_text().startswith(_HEADER):
        lines = (f"{k}={shlex.quote(str(v))}\n" for k, v in variables.items() if v)
        write_durably(_CONNECTION_FILE, "".join((_HEADER, *lines)).encode(), mode=0o600)
    if not _query("select 1 from pg_replication_slots where slot_name = 'axis_backup'"):
        # The server no longer has the WAL that would continue an earlier stream.
        run_program("systemctl", "stop", "axis-wal")
        with backup.open_generations():
            if any(backup.wal.glob("[0-9]*[!Z]")):
                backup.close_wal()
        backup.record_success("database", is_successful=False)
        # A slot that reserves no WAL yet would lose it in a crash before the next checkpoint.
        _query("select pg_create_physical_replication_slot('axis_backup', true)")
    run_program("systemctl", "enable", "axis-wal")
    start_unit("axis-wal", "restart")
    # Synchronous replication would also make other programs' commits wait for the backup.
    if not cluster or cluster.list_databases() != {url.database}:
        return
    cluster.wait_for_backup_stream()
    if cluster.query("show synchronous_standby_names") == [""]:
        cluster.query(
            "alter system set synchronous_standby_names = 'axis_backup'; select pg_reload_conf()"
        )
