"""A table for the console's alert settings and a link's last check, and an index of duplicates."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import JsonType

revision = "0044_installation_records"
down_revision = "0043_agent_reports"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table and the index."""
    op.create_table(
        "installation_record",
        sa.Column("name", sa.String(100), primary_key=True),
        sa.Column("value", JsonType, nullable=False),
    )
    where = sa.text("duplicates > 0")
    op.create_index(
        "ix_peer_send_duplicates",
        "peer_send",
        ["system_id", "started_at"],
        postgresql_where=where,
        sqlite_where=where,
    )


def downgrade() -> None:
    """Drop them."""
    op.drop_index("ix_peer_send_duplicates", "peer_send")
    op.drop_table("installation_record")
