"""Restore the database and every file that the machine has lost."""

from __future__ import annotations

import fcntl
import shutil
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from axis.durable import sync_folder
from axis.errors import AxisError
from axis.operations.backup import files
from axis.operations.backup.folder import (
    ROOT_ACCOUNT,
    TIMESTAMP_FORMAT,
    BackupFolder,
    act_as,
    create_private_folder,
    create_timestamp,
)
from axis.operations.backup.generations import open_restored_database
from axis.operations.backup.postgresql import is_server_running
from axis.services.installation.resources import open_body_store, upgrade_database, use_database
from axis.services.recovery.stop import record_restore
from axis.settings import Settings, load_settings
from axis.store.retention import iter_content_digests


@dataclass(frozen=True, slots=True, kw_only=True)
class RestorePlan:
    """The source and the target of a restore."""

    backup: BackupFolder
    generation: Path
    until: datetime | None
    config: Path | None  #: where the settings are installed, if the machine has none
    data: Path  #: the SQLite file, or PostgreSQL's data folder
    aside: Path  #: where the current database is kept


def plan_restore(
    path: Path, config: Path | None, *, until: datetime | None, name: str | None, data: Path | None
) -> RestorePlan:
    """Choose the named or the newest generation up to ``until``. ``config`` may be missing.

    Raises:
        AxisError: ``backup.empty``: there is no such generation.
        AxisError: ``backup.foreign``: the machine has the keys of another installation.
    """
    manifest = files.read_manifest(path)
    if not manifest.names:
        raise AxisError("backup.empty", path=str(path))
    config = config or (Path(manifest.config) if manifest.config else None)
    saved = max(files.list_versions(path, "config"), default=None)
    is_lost = saved and config and not config.exists()
    backup = BackupFolder(path, load_settings(saved if is_lost else config), manifest.owner)
    with backup.open_files():
        files.require_same_installation(backup)
    limit = until.astimezone(UTC).strftime(TIMESTAMP_FORMAT) if until else "Z"
    with backup.open_generations() as generations:
        candidates = [g for g in generations if g.name <= limit and name in (None, g.name)]
        if not candidates:
            raise AxisError("backup.empty", path=str(path))
        target = backup.sqlite or data or (candidates[-1] / "data-folder").read_text()
    data = Path(target).resolve()
    is_other_folder = any(data.glob("*")) and not (data / "PG_VERSION").exists()
    if not target or data.is_mount() or is_other_folder:
        raise AxisError("backup.data-folder", path=str(target or "–"))
    return RestorePlan(
        backup=backup,
        generation=candidates[-1],
        until=until,
        config=config if is_lost else None,
        data=data,
        aside=Path(f"{data}.before-{create_timestamp()}"),
    )


def run_restore(plan: RestorePlan) -> bool:
    """Carry out a restore, and return whether the axis needs ``axis recovery resume``.

    The database gets its place only after the restore has been recorded in it. An interrupted
    restore can be repeated.

    Raises:
        AxisError: ``backup.in-use``: a process uses the database.
    """
    backup, settings = plan.backup, plan.backup.settings
    _require_unused(plan)
    # 1. Restore the files.
    create_private_folder(settings.path(""), backup.service)
    with backup.open_files():
        files.restore_files(backup, lambda name: _locate(settings, name))
        is_proven = files.restore_checkpoints(backup) and not (plan.until or backup.sqlite)
        files.restore_content(backup)
        if plan.config and not plan.config.exists():
            with act_as(ROOT_ACCOUNT):
                source = files.list_versions(backup.path, "config")[-1]
                files.copy_file(source, plan.config, owner=backup.service.pw_uid)
    # 2. Restore the database beside its place, and record the restore in it.
    staged = Path(f"{plan.data}.restoring")
    shutil.rmtree(staged, ignore_errors=True)
    plan.data.parent.mkdir(parents=True, exist_ok=True)
    create_private_folder(staged, backup.database_account)
    with backup.open_generations():
        restored = open_restored_database(backup, plan.generation, staged / "data", plan.until)
        with restored as url, act_as(backup.service):
            is_stopped = _prepare_database(url, settings, is_proven=is_proven)
        # 3. Exchange the databases.
        with act_as(ROOT_ACCOUNT):
            _require_unused(plan)
            for suffix in ("", "-wal", "-shm"):
                with suppress(FileNotFoundError):
                    Path(f"{plan.data}{suffix}").rename(f"{plan.aside}{suffix}")
            (staged / "data").rename(plan.data)
            sync_folder(plan.data.parent)
            shutil.rmtree(staged)
        # 4. The new timeline needs an empty WAL folder and a new generation.
        if not backup.sqlite:
            backup.close_wal()
    backup.record_success("database", is_successful=False)
    return is_stopped


def _locate(settings: Settings, name: str) -> Path:
    top, _, rest = name.partition("/")
    return settings.path(rest) if top == "home" else Path("/", rest)


def _require_unused(plan: RestorePlan) -> None:
    try:
        if plan.backup.sqlite and plan.data.exists():
            with plan.data.open("r+b") as file:  # each open connection holds a lock on the file
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        elif is_server_running(plan.data):
            raise BlockingIOError
    except BlockingIOError:
        raise AxisError("backup.in-use", path=str(plan.data)) from None


def _prepare_database(url: str, settings: Settings, *, is_proven: bool) -> bool:
    with use_database(url) as engine:
        upgrade_database(engine)
        if not settings.bodies.url:  # the backup keeps purged content for its older generations
            bodies = open_body_store(settings)
            for digest in iter_content_digests(engine, is_purged=True):
                bodies.remove(digest)
        return record_restore(engine, settings, is_proven=is_proven, now=datetime.now(UTC))
