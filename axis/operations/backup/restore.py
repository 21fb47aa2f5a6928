"""Restore the database and every file that the machine has lost."""

from __future__ import annotations

import fcntl
import shutil
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

from axis.drill import DrillMarker, build_drill_settings
from axis.durable import sync_folder
from axis.errors import AxisError
from axis.operations.backup import files
from axis.operations.backup.drill import open_drill_copy, record_drill, refuse_production
from axis.operations.backup.folder import (
    ROOT_ACCOUNT,
    TIMESTAMP_FORMAT,
    BackupFolder,
    act_as,
    create_private_folder,
    create_timestamp,
)
from axis.operations.backup.generations import open_restored_database
from axis.operations.backup.postgresql import find_replay_end, format_until, is_server_running
from axis.operations.backup.wal import list_segments
from axis.services.installation.resources import open_body_store, upgrade_database, use_database
from axis.services.recovery.stop import record_restore
from axis.settings import Settings, load_settings, parse_settings
from axis.store.engine import open_read_connection
from axis.store.ledger import find_log_size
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
    is_drill: bool = False
    #: the WAL folder has a later stream, which no generation connects with this one
    has_later_wal: bool = False


def plan_restore(
    path: Path,
    config: Path | None,
    *,
    until: datetime | None,
    name: str | None,
    data: Path | None,
    is_drill: bool = False,
) -> RestorePlan:
    """Choose the named or the newest generation up to ``until``. ``config`` may be missing.

    Raises:
        AxisError: ``backup.empty``: there is no such generation.
        AxisError: ``backup.foreign``: the machine has the keys of another installation.
        AxisError: ``backup.drill-on-production`` or ``backup.drill-home``: the two would be mixed.
    """
    manifest = files.read_manifest(path)
    if not manifest.names:
        raise AxisError("backup.empty", path=str(path))
    config = config or (Path(manifest.config) if manifest.config else None)
    saved = max(files.list_versions(path, "config"), default=None)
    is_lost = saved and config and (not config.exists() or _is_left_over(path, config))
    settings = load_settings(saved if is_lost else config)
    backup = BackupFolder(path, settings, manifest.owner)
    if is_drill:
        refuse_production(settings)
        if saved and not backup.sqlite:  # another home would still share PostgreSQL
            refuse_production(parse_settings(saved.read_bytes(), {}, source=str(saved)))
        backup.sqlite = BackupFolder(path, build_drill_settings(settings, DrillMarker())).sqlite
    elif settings.is_drill:
        raise AxisError("backup.drill-home", path=str(settings.path("")))
    with nullcontext() if is_drill else backup.open_files():  # a drill writes not even a lock
        files.require_same_installation(backup)
    limit = until.astimezone(UTC).strftime(TIMESTAMP_FORMAT) if until else "Z"
    with nullcontext() if is_drill else backup.open_generations():
        generations = sorted(backup.base.glob("[0-9]*Z"))
        candidates = [g for g in generations if g.name <= limit and name in (None, g.name)]
        if not candidates:
            raise AxisError("backup.empty", path=str(path))
        target = backup.sqlite or data or (candidates[-1] / "data-folder").read_text()
        is_closed = not name and backup.find_wal(candidates[-1]) != backup.wal
        has_later_wal = is_closed and bool(list_segments(backup.wal))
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
        is_drill=is_drill,
        has_later_wal=has_later_wal,
    )


def _is_left_over(path: Path, config: Path) -> bool:
    """Return whether a machine without production has an earlier version of the settings."""
    *earlier, _ = (version.read_bytes() for version in files.list_versions(path, "config"))
    settings = load_settings(config)
    has_production = settings.path(settings.notary.salt_key).exists() and not settings.is_drill
    return not has_production and config.read_bytes() in earlier


def run_restore(plan: RestorePlan, report_end: Callable[[datetime], None] = lambda _: None) -> bool:
    """Carry out a restore, and return whether the axis needs ``axis recovery resume``.

    The database gets its place only after the restore has been recorded in it. An interrupted
    restore can be repeated. ``report_end`` gets the time up to which it has all commits.

    Raises:
        AxisError: ``backup.in-use``: a process uses the database.
        AxisError: ``backup.incomplete``: the WAL is damaged. Nothing has been replaced.
    """
    _require_unused(plan)
    if not plan.is_drill:
        return _restore(plan, report_end)
    with open_drill_copy(plan.backup, plan.generation, plan.data) as copy:
        generation = copy.base / plan.generation.name
        return _restore(replace(plan, backup=copy, generation=generation), report_end)


def _restore(plan: RestorePlan, report_end: Callable[[datetime], None]) -> bool:
    backup, settings = plan.backup, plan.backup.settings
    create_private_folder(settings.path(""), backup.service)
    staged = Path(f"{plan.data}.restoring")
    shutil.rmtree(staged, ignore_errors=True)
    plan.data.parent.mkdir(parents=True, exist_ok=True)
    create_private_folder(staged, backup.database_account)
    with backup.open_generations():
        # 1. Restore the database beside its place.
        with open_restored_database(backup, plan.generation, staged / "data", plan.until) as url:
            end = find_replay_end(backup, plan.generation, url)
            if not (plan.until or backup.sqlite) and _lacks_last_segments(plan, url):
                raise AxisError("backup.incomplete", path="wal/", end=format_until(end))
            # 2. Restore the files, and record the restore in the database.
            is_proven = _restore_files(plan) and not (plan.until or backup.sqlite)
            with act_as(backup.service):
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
    report_end(end)
    return is_stopped


def _lacks_last_segments(plan: RestorePlan, url: str) -> bool:
    """Return whether the backup shows later work, although its WAL ends without any damage."""
    backup = plan.backup
    # Even a stream that was interrupted ends with a partial segment. A backup without any stream
    # is complete with its generation.
    has_end = all(path.suffix for path in list_segments(backup.wal)[-1:])
    if plan.has_later_wal or has_end or backup.find_wal(plan.generation) != backup.wal:
        return plan.has_later_wal
    with backup.open_files(), use_database(url) as engine, open_read_connection(engine) as link:
        log, size = files.find_last_signed_size(backup) or (0, 0)
        return (find_log_size(link, log) or 0) < size


def _restore_files(plan: RestorePlan) -> bool:
    """Install the missing files, and return whether the machine had the newest checkpoints."""
    backup = plan.backup
    with backup.open_files():
        files.restore_files(backup, lambda name: _locate(backup.settings, name))
        has_checkpoints = files.restore_checkpoints(backup)
        files.restore_content(backup)
        if plan.config:
            with act_as(ROOT_ACCOUNT):
                source = files.list_versions(backup.path, "config")[-1]
                plan.config.unlink(missing_ok=True)  # the backup also has a left-over version
                files.copy_file(source, plan.config, owner=backup.service.pw_uid)
    return has_checkpoints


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
        now, is_proven = datetime.now(UTC), is_proven and not settings.is_drill
        if settings.is_drill:  # its key also identifies the checkpoints of an earlier drill
            record_drill(engine, settings, now)
        return record_restore(engine, settings, is_proven=is_proven, now=now)
