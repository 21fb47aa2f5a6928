"""Checks of the database: version, durability and access rights."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from axis.errors import AxisError
from axis.operations.doctor.disks import (
    VOLATILE_FILE_SYSTEMS,
    get_file_system_type,
    get_free_space,
    is_network_file_system,
)
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.store.checks import (
    PostgresServerInfo,
    count_blocked_commits,
    find_privilege_mismatches,
    find_tables_without_trigger,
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
    has_quorum = bool(standbys) and "*" not in standbys and "axis_backup" not in standbys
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
    """Check that the backup is recent and verified, and that no replication slot falls behind."""
    settings, limits = context.settings, context.settings.backup
    with transaction(context.engine) as connection:
        lags, is_blocked = select_slot_lags(connection), count_blocked_commits(connection) > 0
    if is_blocked:
        findings.add(AxisError("doctor.commits-blocked"))
    for slot, lag in lags.items():
        if lag is None or lag > limits.wal_bytes:
            findings.add(AxisError("doctor.slot-behind", slot=slot))
    findings.note(path=limits.path or "none")
    if not limits.path:
        if settings.gateway.url.startswith("https:"):  # a trial has no public address
            findings.add(AxisError("doctor.backup-unconfigured"))
        return
    if (free := get_free_space(settings.path(limits.path)).free_bytes) < settings.intake.free_bytes:
        findings.add(AxisError("doctor.backup-disk", path=limits.path, free_mb=free // 1_000_000))
    for step, command, limit_s in (
        ("files", "axis backup files", limits.files_minutes * 60),
        ("database", "axis backup", limits.database_hours * 3600),
        ("verification", "axis backup verify", limits.verification_days * 86400),
    ):
        marker = settings.path(limits.path) / "files" / f"{step}.done"
        if not marker.exists() or context.now().timestamp() - marker.stat().st_mtime > limit_s:
            findings.add(AxisError("doctor.backup-overdue", command=command, path=limits.path))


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
