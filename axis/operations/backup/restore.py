"""Restore the database and every file that the machine has lost."""

from __future__ import annotations

import errno
import fcntl
import hashlib
import os
import pwd
import shutil
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from axis.drill import DrillMarker
from axis.durable import create_folder, sync_folder, write_durably
from axis.errors import AxisError
from axis.operations.backup import confirmation, files
from axis.operations.backup.drill import open_drill_copy, record_drill, refuse_production
from axis.operations.backup.folder import (
    TIMESTAMP_FORMAT,
    BackupFolder,
    act_in_parent,
    create_private_folder,
    create_timestamp,
    find_account,
    find_writer,
)
from axis.operations.backup.generations import open_restored_database
from axis.operations.backup.postgresql import find_replay_end, format_until, is_server_running
from axis.operations.backup.recovery_key import check_recovery_key
from axis.operations.backup.versions import RecoveryKey, compute_key_id, get_key_id, read_version
from axis.operations.backup.wal import list_segments
from axis.privileges import act_as, act_as_owner, can_change, can_replace, find_owner, is_root
from axis.services.accounts.os_account import has_os_account
from axis.services.accounts.os_groups import SERVICE_ACCOUNT
from axis.services.installation.resources import open_body_store, upgrade_database, use_database
from axis.services.ledger.divergence import DIVERGENCE_RECORD, Divergence, read_divergence
from axis.services.ledger.signing import get_signer_state_folder
from axis.services.recovery.stop import record_restore
from axis.settings import (
    Settings,
    build_drill_settings,
    list_settings_variables,
    load_settings,
    parse_settings,
)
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
    saved_settings: bytes = field(default=b"", repr=False)  #: the confirmed content of ``config``
    lost_keys: tuple[Path, ...] = ()  #: neither the machine nor the backup has them
    has_later_settings: bool = False  #: a reverted machine gets them only with the recovery key


def plan_restore(
    path: Path,
    config: Path | None,
    *,
    until: datetime | None,
    name: str | None,
    data: Path | None,
    is_drill: bool = False,
    is_trusted: bool = False,
    recovery_key: RecoveryKey | None = None,
) -> RestorePlan:
    """Choose the named or the newest generation up to ``until``. ``config`` may be missing.

    Raises:
        AxisError: ``backup.empty``: there is no such generation.
        AxisError: ``backup.foreign``: the machine has the keys of another installation.
        AxisError: ``backup.drill-on-production`` or ``backup.drill-home``: the two would be mixed.
        AxisError: ``backup.key-needed`` or ``backup.key-wrong``: a lost file cannot be opened.
        AxisError: ``backup.unconfirmed``: root must confirm a target with ``is_trusted``.
    """
    with act_as(writer := find_writer(path / "files")):
        manifest = files.read_manifest(path)
        saved = files.list_versions(path, "config")
        check_recovery_key(path, recovery_key)
    read = partial(_read_saved, path, writer, recovery_key)
    if not manifest.names:
        raise AxisError("backup.empty", path=str(path))
    record = confirmation.read_record(path, writer)
    must_confirm = is_root() and not is_trusted
    if not config and (named := record.get("settings", manifest.config)):
        config = Path(named)
        is_known = record or config == confirmation.CONFIG or _is_roots_own(manifest, writer)
        if must_confirm and not (is_known or can_replace(writer, config)):
            raise AxisError("backup.unconfirmed", values=f"AXIS_CONFIG = {named!r}")
    is_lost = bool(saved and config) and (
        not (config and config.exists())
        or _is_left_over(saved, config, read, record, has_key=recovery_key is not None)
    )
    content = read(saved[-1]) if is_lost else b""
    variables = list_settings_variables()
    settings = (
        parse_settings(content, variables, source=str(path)) if is_lost else load_settings(config)
    )
    # Saved settings could name the home of any account.
    service = find_owner(config, None if is_lost else settings.path(""))
    service = service or _find_service(manifest, writer, record, must_confirm=must_confirm)
    backup = BackupFolder(path, settings, service=service)
    backup.config, backup.recovery_key = config, recovery_key
    if must_confirm and service.pw_uid and config and (is_lost or can_change(service, config)):
        _require_confirmed(backup, config, content, record)
    if is_drill:
        refuse_production(settings)
        if saved and not backup.sqlite:  # another home would still share PostgreSQL
            refuse_production(parse_settings(read(saved[-1]), {}, source=str(path)))
        backup.sqlite = BackupFolder(path, build_drill_settings(settings, DrillMarker())).sqlite
    elif settings.is_drill:
        raise AxisError("backup.drill-home", path=str(settings.path("")))
    with act_as(writer):
        unsaved = [_locate(settings, each) for each in files.list_lost_keys(backup)]
    with act_as(service):
        lost_keys = tuple(each for each in unsaved if not os.path.lexists(each))
    _require_readable(backup, writer, is_drill=is_drill)
    backup.require_separate(backup.base)
    limit = until.astimezone(UTC).strftime(TIMESTAMP_FORMAT) if until else "Z"
    with act_as(find_writer(backup.base)) if is_drill else backup.open_generations():
        generations = sorted(backup.base.glob("[0-9]*Z"))
        candidates = [g for g in generations if g.name <= limit and name in (None, g.name)]
        if not candidates:
            raise AxisError("backup.empty", path=str(path))
        target = backup.sqlite or data or (candidates[-1] / "data-folder").read_text()
        is_closed = not name and backup.find_wal(candidates[-1]) != backup.wal
        has_later_wal = is_closed and bool(list_segments(backup.wal))
    is_named = backup.sqlite or data or target == record.get("data")
    data = _resolve_data(backup, target, must_confirm=must_confirm and not is_named)
    return RestorePlan(
        backup=backup,
        generation=candidates[-1],
        until=until,
        config=config if is_lost else None,
        data=data,
        aside=Path(f"{data}.before-{create_timestamp()}"),
        is_drill=is_drill,
        has_later_wal=has_later_wal,
        saved_settings=content,
        lost_keys=lost_keys,
        has_later_settings=not is_lost and _has_later_settings(backup, saved),
    )


def _resolve_data(backup: BackupFolder, target: Path | str, *, must_confirm: bool) -> Path:
    """Return the database's place, if nothing else would be moved away from it."""
    backup.require_separate(Path(target))
    data = Path(os.path.realpath(target))
    is_other_folder = any(data.glob("*")) and not (data / "PG_VERSION").exists()
    if not target or data.is_mount() or is_other_folder:
        raise AxisError("backup.data-folder", path=str(target or "–"))
    if must_confirm and find_owner(data) != backup.database_account:
        raise AxisError("backup.unconfirmed", values=f"--data-folder={str(data)!r}")
    return data


def _read_saved(
    path: Path, writer: pwd.struct_passwd, key: RecoveryKey | None, version: Path
) -> bytes:
    """Read saved settings. Their writer's user ID may be another account's on this machine."""
    with act_as(writer):
        if Path(os.path.realpath(version)).parent != (path / "files").resolve() / "config":
            raise AxisError("backup.damaged", path=str(version), reason=os.strerror(errno.ELOOP))
        return read_version(version, key)


def _require_readable(backup: BackupFolder, writer: pwd.struct_passwd, *, is_drill: bool) -> None:
    """Refuse a foreign backup, and open each needed single file before anything has changed."""
    if not is_drill:
        with backup.open_files():
            files.require_same_installation(backup)
            list(files.iter_missing_files(backup, partial(_locate, backup.settings)))
        return
    with act_as(writer):  # a drill writes no lock, and changes no owner
        if writer == backup.service:
            files.require_same_installation(backup)
        for name in files.read_manifest(backup.path).names:
            for version in filter(get_key_id, files.list_versions(backup.path, name)[-1:]):
                read_version(version, backup.recovery_key)


def _is_roots_own(manifest: files.BackupManifest, writer: pwd.struct_passwd) -> bool:
    """Return whether the backup is of a trial that root runs without any service account."""
    return manifest.owner == writer.pw_name == "root" and not has_os_account(SERVICE_ACCOUNT)


def _has_later_settings(backup: BackupFolder, saved: list[Path]) -> bool:
    with act_as(backup.service):
        if not (backup.config and saved and read_divergence(backup.settings)):
            return False
        return not files.find_copies(backup, backup.config, saved[-1:])


def _find_service(
    manifest: files.BackupManifest,
    writer: pwd.struct_passwd,
    record: dict[str, str],
    *,
    must_confirm: bool,
) -> pwd.struct_passwd:
    """Return the account that the manifest names, if this machine or root's record agrees."""
    account = find_account(manifest.owner)
    usual = SERVICE_ACCOUNT if has_os_account(SERVICE_ACCOUNT) else writer.pw_name
    if must_confirm and account.pw_name != record.get("account", usual):
        raise AxisError("backup.unconfirmed", values=f"owner={manifest.owner!r}")
    return account


def _require_confirmed(
    backup: BackupFolder, config: Path, content: bytes, record: dict[str, str]
) -> None:
    """Check untrusted settings. ``content`` is the file that will be installed, if any."""
    # With the other kind of database, one account would get the generations of the other.
    is_postgresql = backup.wal.exists() and find_writer(backup.wal) == find_writer(backup.base)
    if backup.base.exists() and is_postgresql == bool(backup.sqlite):
        raise AxisError("backup.unconfirmed", values="[database] url")
    given = ("home", os.environ.get("AXIS_HOME", "")), ("[backup] path", str(backup.path))
    require = partial(
        confirmation.require_confirmed,
        service=backup.service,
        config=config,
        confirmed={*record.items(), *given, ("[backup] path", "/srv/backup")},
        code="backup.unconfirmed",
    )
    unused = ["home"] if can_replace(backup.service, backup.settings.path("")) else []
    require(
        backup.settings,
        unused=[
            *unused,
            "[backup] path",
            "[amqp] account",
            "[hub] management",
            "[database] server",
        ],
    )
    if content and not can_replace(backup.service, config):  # root is going to own the file
        require(confirmation.parse_file_values(content, config))
        # The service can make any file look left over, so root must have seen a newer one.
        is_roots = config.exists() and not can_change(backup.service, config)
        is_altered = record.get("sha256") not in (None, hashlib.sha256(content).hexdigest())
        if is_altered or (is_roots and config.stat().st_mtime >= float(record.get("modified", 0))):
            newest = files.list_versions(backup.path, "config")[-1]
            raise AxisError("backup.unconfirmed", values=f"{config} ← {str(newest)!r}")


def _is_left_over(
    saved: list[Path],
    config: Path,
    read: Callable[[Path], bytes],
    record: dict[str, str],
    *,
    has_key: bool,
) -> bool:
    """Return whether a reverted machine, or one without production, has earlier settings."""
    settings = load_settings(config)
    with act_as_owner(config, settings.path("")):
        is_reverted = has_key and read_divergence(settings) is not None
    is_production = settings.path(settings.notary.salt_key).exists() and not settings.is_drill
    if is_production and not is_reverted:
        return False
    with act_as_owner(config):
        content = config.read_bytes()
    if hashlib.sha256(content).hexdigest() == record.get("sha256"):
        return False  # root has last worked with this file, whatever the service has saved since
    for version in saved[:-1]:
        with suppress(AxisError):  # a damaged earlier version must not prevent the restore
            if read(version) == content:
                return True
    # A change of the recovery key may have deleted that version.
    own, newest = compute_key_id(settings.backup.recipient), get_key_id(saved[-1])
    return bool(own and newest) and own != newest


def run_restore(plan: RestorePlan, report_end: Callable[[datetime], None] = lambda _: None) -> bool:
    """Carry out a restore, and return whether the axis needs ``axis recovery resume``.

    The database gets its place only after the restore has been recorded in it. An interrupted
    restore can be repeated. ``report_end`` gets the time up to which it has all commits.

    Raises:
        AxisError: ``backup.in-use``: a process uses the database.
        AxisError: ``backup.incomplete``: the WAL is damaged. Nothing has been replaced.
    """
    with _act_on_data(plan):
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
    with _act_on_data(plan):
        shutil.rmtree(staged, ignore_errors=True)
        staged.mkdir(mode=0o700, parents=True)
    create_private_folder(staged, backup.database_account)
    with backup.open_generations():
        # 1. Restore the database beside its place.
        with open_restored_database(backup, plan.generation, staged / "data", plan.until) as url:
            end = find_replay_end(backup, plan.generation, url)
            if not (plan.until or backup.sqlite) and _lacks_last_segments(plan, url):
                raise AxisError("backup.incomplete", path="wal/", end=format_until(end))
            with act_as(backup.service), use_database(url) as engine:
                upgrade_database(engine)  # it refuses a later release's, before any file changes
            # 2. Restore the files, and record the restore in the database.
            is_proven = _restore_files(plan) and not (plan.until or backup.sqlite)
            with act_as(backup.service):
                is_stopped = _prepare_database(url, settings, is_proven=is_proven)
        # 3. Exchange the databases.
        with _act_on_data(plan):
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
    with act_as(backup.service):
        settings.path(DIVERGENCE_RECORD).unlink(missing_ok=True)
    backup.record_success("database", is_successful=False)
    report_end(end)
    return is_stopped


def _act_on_data(plan: RestorePlan) -> AbstractContextManager[None]:
    """Choose the account that moves the database. The service decides where SQLite's path leads."""
    account = plan.backup.database_account
    return act_as(account) if plan.backup.sqlite else act_in_parent(plan.data, account)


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
        if divergence := read_divergence(backup.settings):
            _leave_divergence(backup.settings, divergence)
        files.restore_files(backup, lambda name: _locate(backup.settings, name))
        has_checkpoints = files.restore_checkpoints(backup) and divergence is None
        files.restore_content(backup)
        if plan.config:
            with act_in_parent(plan.config, backup.service):
                if os.geteuid() == backup.service.pw_uid:
                    write_durably(plan.config, plan.saved_settings, mode=0o600)
                else:
                    confirmation.write_settings(plan.config, plan.saved_settings, backup.service)
    return has_checkpoints


def _leave_divergence(settings: Settings, divergence: Divergence) -> None:
    """Keep the checkpoints and tiles of this machine's second history apart from the backup's."""
    aside = settings.path(settings.notary.tiles) / f".before-{divergence.found_at}"
    for checkpoint in (
        get_signer_state_folder(settings).glob("[0-9]*") if divergence.own_entries else ()
    ):
        if int(checkpoint.name) >= divergence.common[0] and not (aside / "complete").exists():
            create_folder(aside)
            with suppress(FileNotFoundError):
                (aside.parent / checkpoint.name).rename(aside / checkpoint.name)
            shutil.move(checkpoint, aside / f"{checkpoint.name}.checkpoint")
    if aside.exists():
        write_durably(aside / "complete", b"")  # a repeated restore must not move the backup's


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
        if not settings.bodies.url:  # the backup keeps purged content for its older generations
            bodies = open_body_store(settings)
            for digest in iter_content_digests(engine, is_purged=True):
                bodies.remove(digest)
        now, is_proven = datetime.now(UTC), is_proven and not settings.is_drill
        if settings.is_drill:  # its key also identifies the checkpoints of an earlier drill
            record_drill(engine, settings, now)
        return record_restore(engine, settings, is_proven=is_proven, now=now)
