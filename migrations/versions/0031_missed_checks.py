"""The time at which a system missed a connection check that an operator requested."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0031_missed_checks"
down_revision = "0030_report_recipients"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column."""
    op.add_column("system_call", sa.Column("missed_at", UtcTimestamp()))


def downgrade() -> None:
    """Drop the column."""
    op.drop_column("system_call", "missed_at")
