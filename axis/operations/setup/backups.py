"""Start the continuous and the scheduled backups, and take the first one."""

from __future__ import annotations

import errno
import os
import pwd
import re
import shlex
import shutil
from pathlib import Path
from typing import Final

from msgspec import UNSET

from axis.durable import create_folder, write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import (
    ROOT_ACCOUNT,
    BackupFolder,
    act_in_parent,
    create_private_folder,
    create_timestamp,
)
from axis.operations.backup.postgresql import build_connection_variables, require_same_cluster
from axis.operations.backup.repair import is_stream_broken, restart_stream
from axis.operations.backup.share import open_share, probe_folder, read_share_record
from axis.operations.setup.machine import (
    CONFIG,
    CONNECTION_FILE,
    LOCAL_UNITS,
    PACKAGED_UNITS,
    PROGRAM,
    is_successful,
    run_program,
    start_unit,
)
from axis.operations.setup.servers import (
    LocalCluster,
    enable_restarts,
    find_cluster,
    find_own_cluster,
)
from axis.privileges import act_as
from axis.settings import Settings
from axis.store.checks import BACKUP_SLOT
from axis.store.engine import parse_database_url

DEFAULT_FOLDER: Final = "/srv/backup"
#: systemd would take other characters for further arguments or directives.
_PLAIN_PATH: Final = re.compile(r"/[\w./+@:,=~-]+")
_HEADER: Final = (
    "# axis setup rewrites this file from [database] url, unless you delete this line.\n"
)
_JOBS: Final = ("axis-backup-files", "axis-backup", "axis-backup-verify")
_REPAIR: Final = "axis-backup-repair"
_WAL_OVERRIDE: Final = LOCAL_UNITS / "axis-wal.service.d/backup-folder.conf"


def start_backups(settings: Settings) -> None:
    """Point the units to the backup folder, copy the files, and stream the write-ahead log."""
    folder = settings.path(settings.backup.path)
    with act_as(service := pwd.getpwnam("axis")):
        problem = probe_folder(folder).problem
    if problem not in ("", os.strerror(errno.ENOENT)):
        raise AxisError("backup.folder", path=str(folder), reason=problem)
    if is_in_use(folder) and not (folder / "files").exists():
        raise AxisError("setup.backup-missing", path=str(folder))
    with act_in_parent(folder, service):
        create_folder(folder)
    backup = open_share(settings, CONFIG)
    _write_overrides(settings)
    start_unit(_JOBS[0])  # it refuses another installation's folder before any WAL arrives there
    if not backup.sqlite:
        backup.require_separate(backup.wal)
        create_private_folder(backup.wal, backup.database_account)
        # The guide of 1.0.0 makes this base backup, whose WAL would be pruned.
        if (old := backup.base / "main").exists():
            (aside := folder / f"before-{create_timestamp()}").mkdir(mode=0o700)
            run_program("cp", "-al", backup.wal, aside)
            old.rename(aside / old.name)
        _stream_wal(backup)


def release_commits(settings: Settings) -> None:
    """Apply ``[backup] synchronous = false``, which must work while the backup server is down."""
    if settings.backup.synchronous is False and (cluster := _find_synchronous_cluster(settings)):
        cluster.query("alter system reset synchronous_standby_names; select pg_reload_conf()")


def recommend_mode(settings: Settings) -> list[AxisError]:
    """Return advice if commits wait for the backup, although no setting asks for that."""
    is_inherited = settings.backup.synchronous is UNSET and _find_synchronous_cluster(settings)
    return [AxisError("doctor.backup-synchronous")] if is_inherited else []


def upgrade_backups(settings: Settings) -> list[AxisError]:
    """Update the units and bound the slot, but keep the mode. Return advice or a failure."""
    try:
        enable_restarts(settings)
        if is_in_use(settings.path(settings.backup.path)):
            _write_overrides(settings)
            if cluster := find_own_cluster(settings):
                _bound_slot(cluster)
            run_program("systemctl", "try-restart", "--no-block", "axis-wal")
        if is_successful("systemctl", "is-active", f"{_JOBS[0]}.timer"):
            start_unit(f"{_REPAIR}.timer")
        return recommend_mode(settings)
    except AxisError as error:
        return [error]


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
    if not _PLAIN_PATH.fullmatch(str(folder)):
        raise AxisError("setup.backup-folder", path=str(folder))
    lines = ["[Unit]", f"RequiresMountsFor={folder}", "[Service]"]
    settings = [line.partition("=") for line in unit.partition("[Service]")[2].splitlines()]
    for key in dict.fromkeys(key for key, _, value in settings if DEFAULT_FOLDER in value):
        values = (
            value.replace(DEFAULT_FOLDER, str(folder)) for k, _, value in settings if k == key
        )
        lines += [f"{key}={value}" for value in ("", *values)]
    return "\n".join([*lines, ""])


def is_in_use(folder: Path) -> bool:
    """Return whether an earlier setup has pointed the units to a backup folder."""
    return _WAL_OVERRIDE.exists() and f"For={folder}\n" in _WAL_OVERRIDE.read_text()


def _write_overrides(settings: Settings) -> None:
    share = read_share_record(settings)
    for unit in (*_JOBS, _REPAIR, "axis-wal"):
        text = build_override((PACKAGED_UNITS / f"{unit}.service").read_text(), Path(share.path))
        if unit == "axis-wal" and _PLAIN_PATH.fullmatch(share.mount):
            text += f"ExecCondition=/bin/mountpoint -q {share.mount}\n"  # it may not be in fstab
        if unit == _REPAIR and not settings.database_url.startswith("sqlite"):
            text += "[Unit]\nWants=axis-wal.service\n"  # Restart= does not retry a failed mount
        write_durably(LOCAL_UNITS / f"{unit}.service.d/backup-folder.conf", text.encode())
    run_program("systemctl", "daemon-reload")


def _find_synchronous_cluster(settings: Settings) -> LocalCluster | None:
    cluster = find_cluster(settings.database_url)
    standbys = cluster and cluster.query("show synchronous_standby_names")
    return cluster if standbys == [BACKUP_SLOT] else None


def _bound_slot(cluster: LocalCluster) -> None:
    if cluster.query("show max_slot_wal_keep_size") == ["-1"]:
        disk = shutil.disk_usage(Path(cluster.data, "pg_wal"))
        size_mb = max(256, min(disk.total // 10, disk.free // 2) >> 20)
        cluster.query(
            f"alter system set max_slot_wal_keep_size = '{size_mb}MB'; select pg_reload_conf()"
        )


@act_as(ROOT_ACCOUNT)  # the caller may be acting as the database's account
def _query(statement: str) -> str:
    """Run a statement over the connection that ``axis-wal`` uses."""
    return run_program(
        *("systemd-run", "--quiet", "--pipe", "--collect", "--uid=postgres"),
        *(f"--property=EnvironmentFile={CONNECTION_FILE}", "psql", "-XAtw", "-c", statement),
        "postgres",
    )


def build_connection_file(database_url: str, *, is_local: bool) -> str:
    """Return the variables for PostgreSQL's tools, as both systemd and root's shell read them."""
    url = parse_database_url(database_url)
    variables = build_connection_variables(database_url, is_local=is_local)
    credentials = {} if is_local else {"PGUSER": url.username, "PGPASSWORD": url.password}
    named = variables | {name: value for name, value in credentials.items() if value}
    return _HEADER + "".join(f"{name}={shlex.quote(value)}\n" for name, value in named.items())


def _stream_wal(backup: BackupFolder) -> None:
    if not CONNECTION_FILE.exists() or CONNECTION_FILE.read_text().startswith(_HEADER):
        url = backup.settings.database_url
        text = build_connection_file(url, is_local=bool(find_cluster(url)))
        write_durably(CONNECTION_FILE, text.encode(), mode=0o600)
    require_same_cluster(backup, _query)
    run_program("systemctl", "stop", "axis-wal")
    if is_stream_broken(backup, _query):
        restart_stream(backup, _query)
    run_program("systemctl", "enable", "axis-wal")
    start_unit("axis-wal", "restart")
    if not (cluster := find_own_cluster(backup.settings)):
        return
    _bound_slot(cluster)
    cluster.wait_for_backup_stream()
    is_wanted = backup.settings.backup.synchronous is True
    if is_wanted and cluster.query("show synchronous_standby_names") == [""]:
        cluster.query(
            "alter system set synchronous_standby_names = 'axis_backup'; select pg_reload_conf()"
        )
