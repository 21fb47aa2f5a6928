"""The time at which each credential of a system was last used."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0032_credential_use"
down_revision = "0031_missed_checks"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table."""
    op.create_table(
        "credential_use",
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("credential", sa.String(16), primary_key=True),
        sa.Column("used_at", UtcTimestamp(), nullable=False),
    )


def downgrade() -> None:
    """Drop the table."""
    op.drop_table("credential_use")
