"""Checks of the database: version, durability and access rights."""

from __future__ import annotations

import errno
import os
from pathlib import Path
from typing import Any, Final

from msgspec import UNSET

from axis.errors import AxisError
from axis.operations.backup.folder import EXPOSURE_RECORD, INTERRUPTION_MARKER
from axis.operations.backup.share import PROBE_TIMEOUT_S, inspect_share, read_failure
from axis.operations.doctor.disks import (
    VOLATILE_FILE_SYSTEMS,
    get_file_system_type,
    is_network_file_system,
)
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.installation.alarms import find_check_result
from axis.services.ledger.divergence import read_divergence
from axis.settings import load_settings
from axis.store.checks import (
    BACKUP_SLOT,
    BackupSlotState,
    PostgresServerInfo,
    are_commits_blocked,
    find_privilege_mismatches,
    find_tables_without_trigger,
    select_backup_slot,
    select_server_info,
    select_slot_lags,
    select_synchronous_standbys,
)
from axis.store.engine import (
    UNSAFE_SETTING_VALUES,
    get_head_revision,
    select_current_revision,
    select_durability_settings,
    transaction,
)
from axis.store.errors import SchemaOutdatedError

_MIN_POSTGRES_VERSION: Final = 150000
_REPLICATING_COMMITS: Final = frozenset({"on", "remote_apply"})
_MAX_CONNECTION_USAGE: Final = 0.85
_WAL_SEGMENT_BYTES: Final = 16 * 1024 * 1024
#: A stream that needs longer to store a commit has stalled, however little traffic there is.
_MAX_STREAM_DELAY_S: Final = 45


def check_database_health(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the database is reachable, has the current schema and has free connections."""
    _require_sqlite_file(context)
    with transaction(context.engine) as connection:
        server = select_server_info(connection)
        revision = select_current_revision(connection) or "empty"
    expected = get_head_revision()
    findings.note(
        server="SQLite" if server is None else f"PostgreSQL {server.shown}", tables=revision
    )
    if revision != expected:
        findings.add(SchemaOutdatedError(got=revision, expected=expected))
    if server is not None:
        check_postgres_server(server, findings)


def check_postgres_server(server: PostgresServerInfo, findings: CheckFindings) -> None:
    """Check that the PostgreSQL server is recent enough and has enough free connections."""
    findings.note(connections=server.connections, most=server.most)
    if server.version < _MIN_POSTGRES_VERSION:
        findings.add(
            AxisError(
                "doctor.database-old", got=f"PostgreSQL {server.shown}", expected="PostgreSQL 15"
            )
        )
    if server.connections > server.most * _MAX_CONNECTION_USAGE:
        findings.add(AxisError("doctor.connections", used=server.connections, most=server.most))


def check_durability(context: CheckContext, findings: CheckFindings) -> None:
    """Check that committed data survives a power failure."""
    with transaction(context.engine) as connection:
        values = select_durability_settings(connection)
        server = select_server_info(connection)
        standbys = select_synchronous_standbys(connection)
    findings.note(**values)
    hosts = context.engine.url.normalized_query.get("host", ())
    is_cluster = "," in ",".join(hosts or [context.engine.url.host or ""])
    # Patroni sets "*" while it has no standby, and then the backup receiver counts as one.
    has_quorum = bool(standbys) and "*" not in standbys and BACKUP_SLOT not in standbys
    if is_cluster and not (has_quorum and values["synchronous_commit"] in _REPLICATING_COMMITS):
        findings.add(AxisError("doctor.replication-unsafe"))
    for setting, value in values.items():
        if value in UNSAFE_SETTING_VALUES.get(setting, ()):
            findings.add(AxisError("store.unsafe", setting=setting, got=value))
    if server is not None:
        if not server.checksums:
            findings.add(AxisError("doctor.checksums-off"))
        return
    path = Path(context.settings.database_url.removeprefix("sqlite:///"))
    kind = get_file_system_type(path)
    if is_network_file_system(kind):
        findings.add(
            AxisError(
                "doctor.place",
                path=str(path),
                got=kind,
                reason="does not support SQLite file locking",
            )
        )
    elif kind in VOLATILE_FILE_SYSTEMS:
        findings.add(
            AxisError(
                "doctor.place",
                path=str(path),
                got=kind,
                reason="loses all data when the machine restarts",
            )
        )


def check_backup(context: CheckContext, findings: CheckFindings) -> None:
    """Check commits and replication slots first, and then the backup folder, which may hang."""
    if context.engine.name == "postgresql":
        _check_replication(context, findings)
    _check_backup_folder(context, findings)


def _check_replication(context: CheckContext, findings: CheckFindings) -> None:
    settings, limits = context.settings, context.settings.backup
    if read_divergence(settings):  # the stream is held back, and the usual remedies would harm
        return
    with transaction(context.engine) as connection:
        if are_commits_blocked(connection):
            findings.add(AxisError("doctor.commits-blocked"))
        lags, slot = select_slot_lags(connection), select_backup_slot(connection)
        is_synchronous = select_synchronous_standbys(connection) == BACKUP_SLOT
    is_missing = not slot and settings.gateway.url.startswith("https:")  # a trial needs no stream
    is_broken = limits.path and (is_missing or settings.path(INTERRUPTION_MARKER).exists())
    if is_broken or (slot and _is_stalled(slot, context, findings)):
        lags[BACKUP_SLOT] = None
    for name, lag in lags.items():
        if lag is None or lag > limits.wal_bytes:
            findings.add(AxisError("doctor.slot-behind", slot=name))
    if slot and not slot.is_bounded:
        findings.add(AxisError("doctor.slot-unbounded"))
    if limits.path and limits.synchronous not in (UNSET, is_synchronous):
        findings.add(AxisError("doctor.backup-mode"))
    elif limits.synchronous is UNSET and is_synchronous:
        findings.add(AxisError("doctor.backup-synchronous"))


def _is_stalled(slot: BackupSlotState, context: CheckContext, findings: CheckFindings) -> bool:
    """Note the WAL's position, and keep it in the scheduler's results until the backup has it."""
    previous, now = find_check_result(context.engine, "backup"), int(context.now().timestamp())
    facts = previous.facts if previous else {}
    position, since = (int(facts.get(name) or 0) for name in ("wal_position", "wal_time"))
    if not slot.received < position <= slot.written or since > now:
        position, since = slot.written, now
    findings.note(wal_position=position, wal_time=since)
    return now - since > _MAX_STREAM_DELAY_S


def _check_backup_folder(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the backup folder works, and that the backup is recent and verified."""
    settings, limits = context.settings, context.settings.backup
    findings.note(path=limits.path or "none")
    if not limits.path:
        # A trial has no public address.
        if settings.gateway.url.startswith("https:") and not settings.is_drill:
            findings.add(AxisError("doctor.backup-unconfigured"))
        return
    share = inspect_share(settings, min(settings.doctor.answer_s * 0.6, PROBE_TIMEOUT_S))
    if share.problem or share.free_bytes < _WAL_SEGMENT_BYTES:
        reason = share.problem or os.strerror(errno.ENOSPC)
        facts: dict[str, Any] = {"path": limits.path, "reason": reason}
        if any(problem.code == "doctor.commits-blocked" for problem in findings.troubles):
            facts["problem"] = "doctor.backup-blocking"  # the only alert must mention the stop
        findings.add(AxisError("doctor.backup-unreachable", **facts))
        return
    if not limits.recipient:
        findings.add(AxisError("doctor.backup-unencrypted", path=limits.path))
    elif (record := settings.path(EXPOSURE_RECORD)).exists() and record.stat().st_size:
        findings.add(AxisError("doctor.backup-exposed", names=record.read_text("utf-8", "replace")))
    if (free := share.free_bytes) < settings.intake.free_bytes:
        findings.add(AxisError("doctor.backup-disk", path=limits.path, free_mb=free // 1_000_000))
    for step, command, limit_s in (
        ("files", "axis backup files", limits.files_minutes * 60),
        ("database", "axis backup", limits.database_hours * 3600),
        ("verification", "axis backup verify", limits.verification_days * 86400),
    ):
        invalid = _describe_invalid_settings() if step == "files" else {}
        if cause := invalid or read_failure(settings, step):
            cause |= {"problem": "doctor.backup-failed", "command": command, "path": limits.path}
            findings.add(AxisError("doctor.backup-overdue", **cause))
            continue
        if step == "database" and settings.path(INTERRUPTION_MARKER).exists():
            continue  # the slot's alert lasts until there is a new generation
        if context.now().timestamp() - share.done_at.get(step, 0) > limit_s:
            findings.add(AxisError("doctor.backup-overdue", command=command, path=limits.path))


def _describe_invalid_settings() -> dict[str, Any]:
    """Each backup reads the settings anew, and without them it cannot record its failure."""
    try:
        if config := os.environ.get("AXIS_CONFIG"):
            load_settings(Path(config))
    except AxisError as error:
        return error.describe_cause()
    return {}


def check_grants(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the database roles have exactly the privileges that they need."""
    with transaction(context.engine) as connection:
        server = select_server_info(connection)
        gaps = find_privilege_mismatches(connection)
        unprotected = find_tables_without_trigger(connection)
    for table in unprotected:
        findings.add(AxisError("doctor.trigger-absent", table=table))
    if server is None:
        return
    findings.note(user=server.user, roles="none" if gaps is None else "there")
    for gap in gaps or ():
        got = "lacks" if gap.lacks else "must not have"
        findings.add(
            AxisError("doctor.grants", role=gap.role, got=got, right=gap.right, table=gap.table)
        )
    if server.is_superuser:
        findings.add(AxisError("doctor.superuser", user=server.user))


def _require_sqlite_file(context: CheckContext) -> None:
    url = context.settings.database_url
    if url.startswith("sqlite") and not Path(url.removeprefix("sqlite:///")).exists():
        raise SchemaOutdatedError(got="empty", expected=get_head_revision())
