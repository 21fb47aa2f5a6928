"""Documents and their recipients, and deliveries that another delivery carries."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0029_documents"
down_revision = "0028_issue_dates"
branch_labels = None
depends_on = None

_PARTIAL_INDEXES = (
    ("ix_document_stub", "document", "name", "fingerprint is null"),
    ("ix_delivery_carried", "delivery", "ended_at", "carried_by is not null"),
    ("ix_delivery_failed", "delivery", "ended_at", "state in ('refused', 'expired')"),
)


def upgrade() -> None:
    """Create the tables. They are filled afterwards, in batches, while the axis is running."""
    op.create_table(
        "document",
        sa.Column("id", sa.Uuid, primary_key=True),
        sa.Column("sender_office", sa.String(64), nullable=False),
        sa.Column("name", sa.String(255), nullable=False),
        sa.Column("sign", sa.String(128)),
        sa.Column("issued_on", sa.Date),
        sa.Column("fingerprint", sa.LargeBinary(16), unique=True),
    )
    op.create_table(
        "document_link",
        sa.Column("document_id", sa.Uuid, primary_key=True),
        sa.Column("package_id", sa.Uuid, primary_key=True),
        sa.Column("is_part", sa.Boolean, nullable=False),
    )
    op.create_index("ix_document_link_package_id", "document_link", ["package_id"])
    op.create_table(
        "recipient",
        sa.Column("document_id", sa.Uuid, primary_key=True),
        sa.Column("office_id", sa.String(64), primary_key=True),
        sa.Column("addresses", sa.Text, nullable=False),
    )
    op.create_table(
        "document_migration",
        sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("decided_at", UtcTimestamp()),
        sa.Column("package_id", sa.Uuid),
    )
    op.execute("insert into document_migration (id) select 1 where exists (select 1 from package)")
    op.add_column("delivery", sa.Column("carried_by", sa.Uuid))
    for name, table, column, where in _PARTIAL_INDEXES:
        condition = sa.text(where)
        op.create_index(name, table, [column], postgresql_where=condition, sqlite_where=condition)


def downgrade() -> None:
    """Drop the tables, the column and the indexes."""
    for name, table, _, _ in _PARTIAL_INDEXES:
        op.drop_index(name, table)
    op.drop_column("delivery", "carried_by")
    for table in ("document_migration", "recipient", "document_link", "document"):
        op.drop_table(table)
