"""The public keys of the ledger, and the evidence records of closed years."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp
from axis.store.tables.ledger import build_postgresql_triggers, build_sqlite_triggers

revision = "0039_ledger_keys"
down_revision = "0038_dossier_history"
branch_labels = None
depends_on = None

_TABLES = {
    "ledger_key": ("number = new.number",),
    "ledger_record": ("log = new.log and renewed_at = new.renewed_at",),
}
_RIGHTS = {
    "axis_worker": ("select on ledger_key", "select, insert on ledger_record"),
    "axis_notary": ("select, insert on ledger_key", "select on ledger_record"),
    "axis_auditor": ("select on ledger_key, ledger_record",),
}


def upgrade() -> None:
    """Add the tables. The notary records its key when it next starts."""
    op.create_table(
        "ledger_key",
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("public", DigestType, nullable=False),
        sa.Column("since", UtcTimestamp(), nullable=False),
        sa.Column("handover", sa.Text),
        sa.Column("overlap_until", UtcTimestamp()),
        sa.Column("signatures", sa.Text, nullable=False),
    )
    op.create_table(
        "ledger_record",
        sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("renewed_at", UtcTimestamp(), primary_key=True),
        sa.Column("content", sa.LargeBinary, nullable=False),
        sa.Column("expires_at", UtcTimestamp(), nullable=False),
        sa.Column("has_crls", sa.Boolean, nullable=False),
    )
    connection = op.get_bind()
    is_sqlite = connection.dialect.name != "postgresql"
    for table, keys in _TABLES.items():
        for sql in (
            build_sqlite_triggers(table, keys) if is_sqlite else build_postgresql_triggers(table)
        ):
            op.execute(sa.text(sql))
    roles = () if is_sqlite else connection.scalars(sa.text("select rolname from pg_roles")).all()
    for role in set(roles) & _RIGHTS.keys():
        for right in _RIGHTS[role]:
            op.execute(f"grant {right} to {role}")


def downgrade() -> None:
    """Drop the tables."""
    for table in _TABLES:
        op.drop_table(table)
