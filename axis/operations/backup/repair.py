"""Bring a backup up to date after an outage."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from axis.durable import write_durably
from axis.operations.backup import generations, postgresql
from axis.operations.backup.comparison import fetch_revocations
from axis.operations.backup.folder import INTERRUPTION_MARKER, BackupFolder
from axis.operations.backup.postgresql import SLOT
from axis.operations.backup.share import read_failure, record_outcome
from axis.operations.backup.wal import has_gap
from axis.privileges import act_as
from axis.store.checks import BACKUP_SLOT


def repair_backup(backup: BackupFolder, config: Path | None) -> None:
    """Restart a WAL stream that cannot continue, and run the backups that are overdue.

    Raises:
        AxisError: the axis is stopped, the backup is another installation's, or a step has failed.
    """
    fetch_revocations(backup)
    postgresql.require_same_cluster(backup)
    query = partial(postgresql.run_query, backup)
    # Without a folder for the WAL, nothing would read from a new slot.
    if not backup.sqlite and backup.wal.exists() and is_stream_broken(backup, query):
        generations.require_current_database(backup, config)
        restart_stream(backup, query)
    elif not backup.sqlite and _lacks_segment(backup):
        with act_as(backup.service):
            write_durably(backup.settings.path(INTERRUPTION_MARKER), b"")
    limits = backup.settings.backup
    with act_as(backup.service):
        is_interrupted = backup.settings.path(INTERRUPTION_MARKER).exists()
    database_s = 0 if is_interrupted else limits.database_hours * 3600
    for step, run, age_s, retry_s in (
        ("database", generations.create_generation, database_s, 600),
        ("verification", generations.verify_generation, limits.verification_days * 86400, 6 * 3600),
    ):
        done, attempt = backup.files / f"{step}.done", backup.files / f"{step}.attempt"
        with act_as(backup.service):
            limit_s = 0 if read_failure(backup.settings, step) else age_s
            if _is_recent(done, limit_s):
                continue
        with backup.open_generations(), act_as(backup.service):  # a timer's run may be under way
            if _is_recent(done, limit_s) or _is_recent(attempt, retry_s):
                return
            attempt.touch()
        with record_outcome(backup, step):
            run(backup, config)
        with act_as(backup.service):
            attempt.unlink()


def is_stream_broken(backup: BackupFolder, query: Callable[[str], str]) -> bool:
    """Return whether the server has stopped keeping the WAL that would continue the backup's."""
    row = query(f"select active, pg_walfile_name(restart_lsn - 1) {SLOT} and wal_status <> 'lost'")
    active, _, kept = row.strip().partition("|")
    if active != "f":
        return not active
    # The backup server may have lost its newest segments. A name begins with its timeline.
    newest = max((path.name[8:24] for path in backup.wal.glob("[0-9A-F]" * 24 + "*")), default="")
    return "" < newest < kept[8:]


def restart_stream(backup: BackupFolder, query: Callable[[str], str]) -> None:
    """Give the receiver a new slot and an empty folder. The caller must create a generation."""
    with backup.open_generations():
        backup.record_success("database", is_successful=False)
        with act_as(backup.service):
            write_durably(backup.settings.path(INTERRUPTION_MARKER), b"")
        # Without the slot, the receiver cannot write, and a run after a crash repeats these steps.
        query(f"select pg_drop_replication_slot(slot_name) {SLOT}")
        if any(backup.wal.glob("[0-9]*[!Z]")):
            backup.close_wal()
        # A slot that reserves no WAL yet would lose it in a crash before the next checkpoint.
        query(f"select pg_create_physical_replication_slot('{BACKUP_SLOT}', true)")


def _lacks_segment(backup: BackupFolder) -> bool:
    with backup.open_generations() as found:
        return any(backup.find_wal(g) == backup.wal and has_gap(backup.wal, g) for g in found[-1:])


def _is_recent(marker: Path, limit_s: float) -> bool:
    return marker.exists() and abs(time.time() - marker.stat().st_mtime) < limit_s
