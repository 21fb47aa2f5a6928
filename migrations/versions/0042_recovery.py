"""Contradicting checkpoints, the checkpoints that systems hold, and the list of missing items."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp

revision = "0042_recovery"
down_revision = "0041_office_moves"
branch_labels = None
depends_on = None

_RIGHTS = {
    "axis_worker": (
        "select, insert on ledger_contradiction",
        "select, insert, update on ledger_holder, recovery_item",
    ),
    "axis_notary": ("select, insert on ledger_contradiction",),
    "axis_auditor": ("select on ledger_contradiction",),
}


def upgrade() -> None:
    """Add the tables."""
    op.create_table(
        "ledger_contradiction",
        sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("size", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("source", sa.Text, primary_key=True),
        sa.Column("root", DigestType),
        sa.Column("note", sa.Text),
        sa.Column("found_at", UtcTimestamp(), nullable=False),
        sa.Column("common_log", sa.SmallInteger, nullable=False),
        sa.Column("common_size", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "ledger_holder",
        sa.Column("system_id", sa.String(255), primary_key=True),
        sa.Column("log", sa.SmallInteger, nullable=False),
        sa.Column("size", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "recovery_item",
        sa.Column("id", sa.Uuid, primary_key=True),
        sa.Column("kind", sa.String(16), nullable=False),
        sa.Column("system_id", sa.String(255), nullable=False, index=True),
        sa.Column("log", sa.SmallInteger),
        sa.Column("subject", sa.Text, nullable=False),
        sa.Column("closed_at", UtcTimestamp()),
        sa.Column("closed_by", sa.Text),
        sa.Column("why", sa.Text),
    )
    connection = op.get_bind()
    is_sqlite = connection.dialect.name != "postgresql"
    roles = () if is_sqlite else connection.scalars(sa.text("select rolname from pg_roles")).all()
    for role in set(roles) & _RIGHTS.keys():
        for right in _RIGHTS[role]:
            op.execute(f"grant {right} to {role}")


def downgrade() -> None:
    """Drop the tables."""
    for table in ("ledger_contradiction", "ledger_holder", "recovery_item"):
        op.drop_table(table)
