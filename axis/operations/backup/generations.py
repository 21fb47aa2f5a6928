"""Create, verify and prune the generations of a database backup."""

from __future__ import annotations

import re
import shutil
import sqlite3
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime
from pathlib import Path

import msgspec
from msgspec.structs import replace

from axis.durable import sync_file, sync_folder, write_durably
from axis.errors import AxisError
from axis.ledger.tokenuri import is_token_uri
from axis.operations.backup import damage, files, postgresql
from axis.operations.backup.folder import INTERRUPTION_MARKER, BackupFolder, create_timestamp
from axis.operations.backup.recovery_key import record_exposed_files
from axis.operations.backup.versions import RecoveryKey, is_intact, list_all_versions, read_version
from axis.privileges import act_as
from axis.services.audit.consistency import InvariantViolation, check_consistency
from axis.services.installation.resources import open_body_store, open_sealer, use_database
from axis.services.ledger.rollback import find_rollback
from axis.services.ledger.signing import (
    get_log_origin,
    get_tile_folder,
    load_current_signer,
    load_ledger_key,
)
from axis.services.ledger.verification import verify_log
from axis.settings import DatabaseSettings, Settings
from axis.store.checkpoints import list_final_checkpoints
from axis.store.engine import transaction
from axis.store.ledger import find_log_size
from axis.store.retention import iter_content_digests


def create_generation(backup: BackupFolder, config: Path | None) -> str:
    """Back up the database and all files, prune old generations, and return the new one's name.

    Raises:
        AxisError: the axis is stopped. Its database must not displace complete generations.
    """
    postgresql.require_same_cluster(backup)
    require_current_database(backup, config)
    with backup.open_generations() as generations:
        # Only a complete generation gets a name. The next run clears what a crash leaves here.
        with _open_scratch_folder(backup.base) as scratch:
            (new := scratch / "new").mkdir(mode=0o700)
            if backup.sqlite:
                _run_sqlite(backup.sqlite, "vacuum into ?", str(new / "data"))
                sync_file(new / "data")
            else:
                postgresql.create_base_backup(backup, new)
                _remove_standby_password(new / "data/postgresql.auto.conf")
            generations.append(new.rename(backup.base / create_timestamp()))
            sync_folder(backup.base)
            files.back_up_files(backup, config, is_full=True)
            damage.repair_ledger(backup, backup.settings.database_url)
            with act_as(backup.service):
                done = backup.files / "database.done"
                damage.repair_content(backup, done.stat().st_mtime if done.exists() else 0)
                backup.settings.path(INTERRUPTION_MARKER).unlink(missing_ok=True)
            backup.record_success("database")
            verified = [path for path in generations if (path / "verified").exists()]
            kept = sorted({*generations[-backup.settings.backup.generations :], *verified[-1:]})
            for generation in set(generations) - set(kept):
                generation.rename(scratch / generation.name)
        if not backup.sqlite:
            postgresql.prune_wal(backup, kept)
        with backup.open_files():
            _prune_content(backup, kept[0].name)
        record_exposed_files(backup)
    return kept[-1].name


def require_current_database(backup: BackupFolder, config: Path | None) -> None:
    """Copy the files, and refuse another installation's backup or a rolled-back database."""
    files.back_up_files(backup, config)
    with backup.open_files(), use_database(backup.settings.database_url) as engine:
        if stop := find_rollback(engine, backup.settings):
            raise stop


def verify_generation(
    backup: BackupFolder,
    config: Path | None,
    *,
    report_end: Callable[[datetime], None] | None = None,
    recovery_key: RecoveryKey | None = None,
) -> str:
    """Restore the newest generation in a scratch folder, check it, and return its name.

    ``report_end`` receives the time up to which the restored database has all commits. Damaged
    files are copied again first. Without ``recovery_key``, encrypted files are not opened.

    Raises:
        AxisError: the backup cannot be restored, or its ledger, content or keys are damaged.
    """
    with backup.open_generations() as generations, ExitStack() as stack:
        if not generations:
            raise AxisError("backup.empty", path=str(backup.path))
        generation = generations[-1]
        try:
            with act_as(backup.service):
                has_keys = backup.settings.path(backup.settings.notary.salt_key).exists()
            if has_keys:  # a machine without them can still learn how far the WAL reaches
                files.back_up_files(backup, config, is_full=True)
            with backup.open_files():
                if has_keys:
                    _check_versions(backup, recovery_key)
                # The WAL must reach the last signed entry. An SQLite generation ends earlier.
                signed = None if backup.sqlite else files.find_last_signed_size(backup)
            scratch = stack.enter_context(_open_scratch_folder(backup.base))
            with open_restored_database(backup, generation, scratch / "data") as url:
                if report_end:
                    report_end(postgresql.find_replay_end(backup, generation, url))
                files.back_up_files(backup, config)  # the replayed WAL refers to the latest files
                damage.repair_ledger(backup, url)
                is_deep = not damage.repair_content(backup)  # it has hashed all content
                with act_as(backup.service), _open_trial(backup, url, recovery_key) as trial:
                    _check_installation(backup, trial, signed, is_deep=is_deep)
        except (AxisError, OSError):
            (generation / "verified").unlink(missing_ok=True)
            backup.record_success("verification", is_successful=False)
            raise
        write_durably(generation / "verified", create_timestamp().encode())
        backup.record_success("verification")
    return generation.name


@contextmanager
def open_restored_database(
    backup: BackupFolder, generation: Path, data: Path, until: datetime | None = None
) -> Iterator[str]:
    """Restore a generation to a path that no process uses, and yield the database's URL."""
    if backup.sqlite:
        files.copy_file(generation / "data", data)
        _run_sqlite(data, "pragma integrity_check(1)")
        yield f"sqlite:///{data}"
    else:
        with postgresql.replay_generation(backup, generation, data, until) as url:
            yield url


@contextmanager
def _open_scratch_folder(parent: Path) -> Iterator[Path]:
    shutil.rmtree(scratch := parent / ".scratch", ignore_errors=True)
    scratch.mkdir(mode=0o700)
    try:
        yield scratch
    finally:
        shutil.rmtree(scratch, ignore_errors=True)


def _remove_standby_password(path: Path) -> None:
    """Drop a former standby's connection, which neither a restore nor pg_verifybackup needs."""
    with suppress(FileNotFoundError):
        write_durably(
            path, re.sub(rb"(?m)^primary_conninfo\b.*", b"", path.read_bytes()), mode=0o600
        )


def _run_sqlite(path: Path, statement: str, *values: str) -> None:
    """Run a statement that returns either nothing or ``ok``."""
    try:
        with closing(sqlite3.connect(f"{path.as_uri()}?mode=rw", timeout=60, uri=True)) as database:
            if (row := database.execute(statement, values).fetchone()) not in (None, ("ok",)):
                raise sqlite3.DatabaseError(*row)
    except sqlite3.Error as error:
        raise AxisError("backup.tool-failed", tool="SQLite", reason=f"{path}: {error}") from error


def _prune_content(backup: BackupFolder, oldest: str) -> None:
    """Delete the content that the axis had deleted before the oldest generation was made."""
    settings, record = backup.settings, backup.files / "deleted.json"
    bodies = settings.path(settings.bodies.path)
    gone = {
        path.name: path
        for path in backup.content.glob("??/??/*")
        if not (bodies / path.relative_to(backup.content)).exists()
    }
    with use_database(settings.database_url) as engine:
        for digest in iter_content_digests(engine, is_purged=False) if gone else ():
            gone.pop(digest.hex(), None)  # it is lost, and the backup has the only copy
    known: dict[str, str] = {}
    with suppress(FileNotFoundError, ValueError):  # without the record, content is kept longer
        known = msgspec.json.decode(record.read_bytes())
    noticed = {name: known.get(name) or create_timestamp() for name in gone}
    for name in [name for name in gone if noticed[name] < oldest]:
        gone[name].unlink()
    write_durably(record, msgspec.json.encode(noticed))


def _check_versions(backup: BackupFolder, key: RecoveryKey | None) -> None:
    writer = files.create_version_writer(backup)
    for version in list_all_versions(backup.path):
        if (is_valid := is_intact(version)) and key:
            content = read_version(version, key)
            # Anyone can encrypt to the public half, so the content must also match the file's name.
            is_valid = bool(writer.find_copies(content, [version]))
        if not is_valid:
            reason = str(version.relative_to(backup.path))
            raise AxisError("backup.damaged", path=str(backup.path), reason=reason)


@contextmanager
def _open_trial(backup: BackupFolder, url: str, key: RecoveryKey | None) -> Iterator[Settings]:
    """Yield settings for the restored database, and the backup's keys, tiles and content."""
    settings, notary = backup.settings, backup.settings.notary
    with (
        _open_scratch_folder(backup.files) as tiles,
        tempfile.TemporaryDirectory(prefix="axis-verify-", dir="/tmp") as local,  # never the share
    ):
        paths = {"tiles": str(tiles)}
        with backup.open_files():
            if (saved := backup.files / "ledger").exists():
                shutil.copytree(saved, tiles, dirs_exist_ok=True)
            for field in ("salt_key",) if is_token_uri(notary.key) else ("salt_key", "key"):
                own = settings.path(getattr(notary, field))
                for version in files.list_versions(backup.path, files.get_backup_name(backup, own))[
                    -1:
                ]:
                    # An identical key on the machine stands in for one that cannot be opened.
                    if key or not files.find_copies(backup, own, [version]):
                        write_durably(Path(local, field), read_version(version, key), mode=0o600)
                        paths[field] = f"{local}/{field}"
        (backup.content / "incoming").mkdir(parents=True, exist_ok=True)
        yield replace(
            settings,
            database=DatabaseSettings(url=url),
            notary=replace(notary, **paths),
            bodies=settings.bodies
            if settings.bodies.url
            else replace(settings.bodies, path=str(backup.content)),
        )


def _check_installation(
    backup: BackupFolder, trial: Settings, signed: tuple[int, int] | None, *, is_deep: bool
) -> None:
    problems = []
    with use_database(trial.database_url) as engine:
        with transaction(engine) as connection:
            logs = {each.log: each.size for each in list_final_checkpoints(connection)}
            if signed and (find_log_size(connection, signed[0]) or 0) < signed[1]:
                problems.append(f"WAL up to entry {signed[1]} of ledger {signed[0]}")
        load_current_signer(engine, trial, get_log_origin(trial, max(logs, default=0)))
        for log, size in logs.items():
            tiles, key = get_tile_folder(trial, log), load_ledger_key(engine, trial, log)
            if not 0 < tiles.read_size() < size:  # it may be newer than the database
                (tiles.path / "checkpoint").unlink(missing_ok=True)
            result = verify_log(trial.database_url, log=log, folder=tiles, key=key, processes=1)
            problems += [] if result.is_valid else [f"ledger {log}"]
    # A fault that the installation has itself is no fault of its backup.
    if violations := _find_violations(trial, is_deep=is_deep):
        violations -= _find_violations(backup.settings, is_deep=is_deep)
    problems += sorted(f"{violation.what} {violation.name}" for violation in violations)
    if problems:
        raise AxisError("backup.damaged", path=str(backup.path), reason=", ".join(problems[:10]))


def _find_violations(settings: Settings, *, is_deep: bool) -> set[InvariantViolation]:
    with use_database(settings.database_url) as engine:
        bodies, is_deep = open_body_store(settings), is_deep and not settings.bodies.url
        sealer = open_sealer(settings)
        # A document that was repaired after the backup would make the backup look damaged.
        return set(check_consistency(engine, bodies, sealer, deep=is_deep, with_documents=False))
