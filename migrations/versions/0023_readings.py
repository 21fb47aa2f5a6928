"""Who looked at documents; and secrets that earlier versions recorded with commands are removed.

Until now ``cert register --password`` left the password in the record of commands, ``system secret
new --file`` a plain digest of the secret, and ``system webhook set`` the whole address. ``removed``
stands in their place, by which ``axis audit consistency`` knows that the record is not whole.
"""

from __future__ import annotations

from typing import Any

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, JsonType, UtcTimestamp

revision = "0023_readings"
down_revision = "0022_connection_checks"
branch_labels = None
depends_on = None

REMOVED = {"removed": True}

#: On PostgreSQL, where the role exists: whoever reads documents records it.
_RIGHTS = {
    "axis_worker": "grant select, insert on reading to axis_worker",
    "axis_auditor": "grant select, insert on reading to axis_auditor",
}


def upgrade() -> None:
    """Build the table, and remove the secrets."""
    op.create_table(
        "reading",
        sa.Column("id", sa.Uuid, primary_key=True),
        sa.Column("at", UtcTimestamp(), nullable=False),
        sa.Column("who", sa.String(255), nullable=False),
        sa.Column("action", sa.String(64), nullable=False),
        sa.Column("package_id", sa.Uuid),
        sa.Column("criteria", sa.Text, nullable=False),
        sa.Column("words", sa.Text, nullable=False),
        sa.Column("why", sa.Text),
    )
    op.create_index("ix_reading_at", "reading", ["at"])
    op.create_index(
        "ix_reading_package_id",
        "reading",
        ["package_id"],
        postgresql_where=sa.text("package_id is not null"),
        sqlite_where=sa.text("package_id is not null"),
    )
    _grant_rights()
    requests = _remove_secrets("admin_request")
    _remove_secrets("admin_act")
    _forget_digests(requests)


def downgrade() -> None:
    """Take the table away; the secrets do not come back."""
    op.drop_table("reading")


def _grant_rights() -> None:
    connection = op.get_bind()
    if connection.dialect.name != "postgresql":
        return
    for role, right in _RIGHTS.items():
        if connection.scalar(
            sa.text("select 1 from pg_roles where rolname = :role"), {"role": role}
        ):
            connection.exec_driver_sql(right)


def without_secrets(command: str, arguments: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments of a recorded command without what was secret in them."""
    if command == "cert register" and isinstance(arguments.get("password"), str):
        return arguments | {"password": REMOVED}
    source = arguments.get("source")
    if command == "system secret new" and isinstance(source, dict) and source.get("sha256"):
        return arguments | {"source": {"path": source.get("path"), "sha256": REMOVED}}
    url = arguments.get("url")
    if command == "system webhook set" and isinstance(url, str) and not url.endswith("/…"):
        return arguments | {"url": REMOVED}
    return arguments


def _remove_secrets(name: str) -> list[Any]:
    """Remove the secrets from a table of commands, and return the ids of the changed rows."""
    table = sa.table(
        name, sa.column("id", sa.Uuid), sa.column("command"), sa.column("arguments", JsonType)
    )
    commands = ("cert register", "system secret new", "system webhook set")
    connection = op.get_bind()
    changed = []
    for row in connection.execute(sa.select(table).where(table.c.command.in_(commands))).all():
        arguments = without_secrets(row.command, row.arguments)
        if arguments != row.arguments:
            connection.execute(
                sa.update(table).where(table.c.id == row.id).values(arguments=arguments)
            )
            changed.append(row.id)
    return changed


def _forget_digests(requests: list[Any]) -> None:
    """Remove the plain digests of these requests, by which their secrets could be guessed."""
    connection = op.get_bind()
    request = sa.table("admin_request", sa.column("id", sa.Uuid), sa.column("digest", DigestType))
    for request_id in requests:
        nothing = request_id.bytes + bytes(16)  # it fits no command: who still waits asks again
        connection.execute(
            sa.update(request).where(request.c.id == request_id).values(digest=nothing)
        )
    act = sa.table(
        "admin_act",
        sa.column("id", sa.Uuid),
        sa.column("command"),
        sa.column("arguments", JsonType),
    )
    answers = sa.select(act).where(act.c.command.in_(("admin approve", "admin refuse")))
    ids = {str(request_id) for request_id in requests}
    for row in connection.execute(answers).all() if ids else ():
        if row.arguments.get("request") in ids:
            arguments = row.arguments | {"digest": REMOVED}
            connection.execute(sa.update(act).where(act.c.id == row.id).values(arguments=arguments))
