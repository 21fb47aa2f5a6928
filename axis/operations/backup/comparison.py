"""Compare this machine with its backup, before it signs or writes there.

A machine that was reverted to a snapshot cannot tell that from its own files. Only the backup shows
the later history: in its checkpoints, and in its write-ahead log, which also has the last minute.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from axis.durable import create_folder, write_durably
from axis.errors import AxisError
from axis.ledger.logs import parse_log_number
from axis.operations.backup import files, postgresql
from axis.operations.backup.folder import (
    INTERRUPTION_MARKER,
    BackupFolder,
    create_private_folder,
    create_timestamp,
)
from axis.operations.backup.wal import list_segments
from axis.privileges import act_as
from axis.services.installation.resources import use_database
from axis.services.ledger.divergence import DIVERGENCE_RECORD, Divergence, read_divergence
from axis.services.ledger.rollback import (
    authenticate_checkpoint,
    is_contradicted,
    is_own_checkpoint,
)
from axis.services.recovery.revocations import RECORD_FOLDER, copy_record, list_entries
from axis.settings import Settings
from axis.store.checkpoints import list_final_checkpoints
from axis.store.engine import open_read_connection
from axis.store.ledger import find_latest_log
from axis.store.recovery import (
    count_accepted_packages,
    find_position_before,
    find_server_start,
)


class SavedHistory(msgspec.Struct, frozen=True):
    """What the probe has read about the ledger in a backup."""

    checkpoints: Mapping[str, str] = {}  #: the newest one of each log
    copied_at: float = 0.0  #: when the last file backup began, by the clock of the axis
    streamed_at: float = 0.0  #: when the WAL was last written, by the clock of the backup server


def compare_history(backup: BackupFolder, saved: SavedHistory, *, needs_wal: bool) -> bool:
    """Stop the axis if the backup has a history that this machine lacks. Nothing is committed.

    Return whether the backup has such a history, although a gap covers it by now.

    Only the database's account can compare the WAL. Without ``needs_wal``, that is also left out
    if PostgreSQL does not answer, because nothing can stream or sign then.

    Raises:
        AxisError: the axis is stopped, or the comparison is not possible now.
    """
    settings = backup.settings
    with act_as(backup.service):
        if not settings.path(settings.notary.salt_key).exists():
            return False  # a machine without keys can neither sign nor back up its files
        found = read_divergence(settings)
    if found is None:
        try:
            has_other_wal = not backup.sqlite and postgresql.has_other_wal(backup)
        except AxisError:
            if needs_wal:
                raise
            has_other_wal = False
        if has_other_wal:
            with act_as(backup.database_account):
                streamed_at = list_segments(backup.wal)[-1].stat().st_mtime
            saved = replace(saved, streamed_at=streamed_at)
        with act_as(backup.service), use_database(settings.database_url) as engine:
            found = compare_ledger(engine, settings, saved)
    if found is None:
        return False
    fetch_revocations(backup)
    with (
        act_as(backup.service),
        use_database(settings.database_url) as engine,
        open_read_connection(engine) as connection,
    ):
        if not found.is_covered(connection):
            raise found.error
    return True


def compare_ledger(engine: sa.Engine, settings: Settings, saved: SavedHistory) -> Divergence | None:
    """Record and return a divergence, if the checkpoints show one or ``streamed_at`` is set."""
    unknown = [n for n in saved.checkpoints.values() if not is_own_checkpoint(settings, n)]
    if not (unknown or saved.streamed_at):
        return None
    with open_read_connection(engine) as connection:
        notes = {
            n: end for n in unknown if (end := _find_contradicted_position(connection, settings, n))
        }
        if not (notes or saved.streamed_at):
            return None
        # This machine's own history before the last file backup precedes the snapshot.
        copied_at = datetime.fromtimestamp(saved.copied_at, UTC)
        common = find_position_before(connection, copied_at)
        # If that backup has no other checkpoint, the snapshot may be later. The second history then
        # begins after the backup's last WAL, and at the latest with PostgreSQL's start.
        ended_at = copied_at
        if not notes:  # a doubt must count packages, because a restore would discard them
            streamed_at = datetime.fromtimestamp(saved.streamed_at, UTC)
            ended_at = max(copied_at, min(streamed_at, find_server_start(connection) or copied_at))
        log = (
            max(notes.values(), default=(0, 0))[0] or find_position_before(connection, ended_at)[0]
        )
        own = [(each.log, each.size) for each in list_final_checkpoints(connection)]
        found = Divergence(
            path=str(settings.path(settings.backup.path)),
            found_at=create_timestamp(),
            log=log or find_latest_log(connection) or datetime.now(UTC).year,
            common=common,
            notes=tuple(notes),
            accepted=count_accepted_packages(connection, since=ended_at),
            own_entries=_count_entries(own, common),
            other_entries=_count_entries(notes.values(), common),
        )
    write_durably(settings.path(DIVERGENCE_RECORD), msgspec.json.encode(found))
    return found


def _find_contradicted_position(
    connection: sa.Connection, settings: Settings, note: str
) -> tuple[int, int] | None:
    if (signed := authenticate_checkpoint(connection, settings, note)) is None:
        return None
    log = parse_log_number(signed.origin)
    return (log, signed.size) if is_contradicted(connection, settings, log, signed) else None


def _count_entries(ends: Iterable[tuple[int, int]], start: tuple[int, int]) -> int:
    """Return how many entries follow a position, given the log and size of each log's end."""
    return sum(size - start[1] * (log == start[0]) for log, size in ends if (log, size) > start)


def fetch_revocations(backup: BackupFolder) -> None:
    """Give a machine that was reset to a snapshot the later revocations. The axis applies them."""
    saved, own = backup.files / RECORD_FOLDER, backup.settings.path(RECORD_FOLDER)
    with act_as(backup.service):
        has_keys = backup.settings.path(backup.settings.notary.salt_key).exists()
        if has_keys and list_entries(saved) - list_entries(own):
            files.require_same_installation(backup)
            copy_record(saved, own, is_full=False)


def keep_other_history(backup: BackupFolder) -> None:
    """Once a gap covers the backup's other history, keep that in a folder of its own.

    The folder is a complete backup of hard links. After a crash, the next run continues.
    """
    settings = backup.settings
    with act_as(backup.service):
        if (found := read_divergence(settings)) is None:
            return
    if not os.access(backup.path, os.W_OK):
        raise AxisError("backup.history-waiting", path=found.path)
    if found.path == str(backup.path) and backup.files.exists():
        create_folder(target := backup.path / f"history-{found.found_at}")
        with backup.open_generations():
            for folder in (backup.base,) if backup.sqlite else (backup.base, backup.wal):
                create_private_folder(target / folder.name, backup.database_account)
                _link_tree(folder, target / folder.name)
            if not backup.sqlite:
                backup.close_wal()  # the receiver would overwrite the last segment in place
            create_private_folder(target / backup.files.name, backup.service)
            with backup.open_files():
                _link_tree(backup.files, target / backup.files.name)
                for name in ("signed", "ledger"):
                    shutil.rmtree(backup.files / name, ignore_errors=True)
                files.back_up_ledger(backup, None, 0)
    with act_as(backup.service):
        write_durably(settings.path(INTERRUPTION_MARKER), b"")
        settings.path(DIVERGENCE_RECORD).unlink(missing_ok=True)


def _link_tree(source: Path, target: Path) -> None:
    """Copy a folder as hard links, unless an earlier run has completed that."""
    if not (done := target / ".complete").exists():

        def link(old: str, new: str) -> None:
            with suppress(FileExistsError):
                os.link(old, new, follow_symlinks=False)

        hidden = shutil.ignore_patterns(".*")
        shutil.copytree(source, target, ignore=hidden, copy_function=link, dirs_exist_ok=True)
        write_durably(done, b"")
