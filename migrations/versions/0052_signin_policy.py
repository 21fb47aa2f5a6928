"""Store the age of passwords, lockouts, and which actions are in the process log."""

from __future__ import annotations

from datetime import UTC, datetime

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0052_signin_policy"
down_revision = "0051_notary_clock"
branch_labels = None
depends_on = None

_TIMES = ("password_set_at", "failed_at", "locked_until")


def upgrade() -> None:
    """Add the columns. The age of an existing password is unknown, so it counts from now."""
    for name in _TIMES:
        op.add_column("console_account", sa.Column(name, UtcTimestamp))
    failures = sa.Column("failures", sa.Integer, nullable=False, server_default="0")
    op.add_column("console_account", failures)
    accounts = sa.table("console_account", sa.column("password_set_at", UtcTimestamp))
    op.execute(accounts.update().values(password_set_at=datetime.now(UTC)))
    op.add_column("admin_act", sa.Column("is_logged", sa.Boolean))
    where = sa.text("is_logged is null")
    op.create_index(
        "ix_admin_act_unlogged", "admin_act", ["at"], postgresql_where=where, sqlite_where=where
    )


def downgrade() -> None:
    """Drop the columns."""
    op.drop_index("ix_admin_act_unlogged", "admin_act")
    op.drop_column("admin_act", "is_logged")
    for name in (*_TIMES, "failures"):
        op.drop_column("console_account", name)
