"""Checks of the database: version, durability and access rights."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from axis.errors import AxisError
from axis.operations.doctor.disks import LOSES, file_system_of, is_remote
from axis.operations.doctor.values import CheckContext, Findings
from axis.store.checks import Server, right_gaps, server_of, unguarded
from axis.store.engine import UNSAFE, current_revision, durability, head_revision, transaction
from axis.store.errors import SchemaOutdatedError

_OLDEST: Final = 150000
_FULL: Final = 0.85


def database(context: CheckContext, findings: Findings) -> None:
    """Check that the database responds and has the current schema and free connections."""
    _demand_file(context)
    with transaction(context.engine) as connection:
        server = server_of(connection)
        revision = current_revision(connection) or "empty"
    expected = head_revision()
    findings.note(
        server="SQLite" if server is None else f"PostgreSQL {server.shown}", tables=revision
    )
    if revision != expected:
        findings.add(SchemaOutdatedError(got=revision, expected=expected))
    if server is not None:
        judge_server(server, findings)


def judge_server(server: Server, findings: Findings) -> None:
    """Report a PostgreSQL server that is too old or has too few free connections."""
    findings.note(connections=server.connections, most=server.most)
    if server.version < _OLDEST:
        findings.add(
            AxisError(
                "doctor.database-old", got=f"PostgreSQL {server.shown}", expected="PostgreSQL 15"
            )
        )
    if server.connections > server.most * _FULL:
        findings.add(AxisError("doctor.connections", used=server.connections, most=server.most))


def durable(context: CheckContext, findings: Findings) -> None:
    """Check that committed data survives a power failure."""
    with transaction(context.engine) as connection:
        values = durability(connection)
        server = server_of(connection)
    findings.note(**values)
    for setting, value in values.items():
        if value in UNSAFE.get(setting, ()):
            findings.add(AxisError("store.unsafe", setting=setting, got=value))
    if server is not None:
        if not server.checksums:
            findings.add(AxisError("doctor.checksums-off"))
        return
    path = Path(context.settings.database_url.removeprefix("sqlite:///"))
    kind = file_system_of(path)
    if is_remote(kind):
        findings.add(
            AxisError(
                "doctor.place", path=str(path), got=kind, reason="SQLite cannot lock files there"
            )
        )
    elif kind in LOSES:
        findings.add(
            AxisError(
                "doctor.place", path=str(path), got=kind, reason="forgets everything at a restart"
            )
        )


def grants(context: CheckContext, findings: Findings) -> None:
    """Check that the database roles have exactly the privileges that they need."""
    with transaction(context.engine) as connection:
        server = server_of(connection)
        gaps = right_gaps(connection)
        unprotected = unguarded(connection)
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


def _demand_file(context: CheckContext) -> None:
    url = context.settings.database_url
    if url.startswith("sqlite") and not Path(url.removeprefix("sqlite:///")).exists():
        raise SchemaOutdatedError(got="empty", expected=head_revision())
