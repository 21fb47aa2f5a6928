"""A table for the alert settings from the console, and for the last check of each link."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import JsonType

revision = "0044_installation_records"
down_revision = "0043_agent_reports"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table."""
    op.create_table(
        "installation_record",
        sa.Column("name", sa.String(100), primary_key=True),
        sa.Column("value", JsonType, nullable=False),
    )


def downgrade() -> None:
    """Drop the table."""
    op.drop_table("installation_record")
