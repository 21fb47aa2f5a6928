"""The recipients of a report file that the mail server has already accepted."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0030_report_recipients"
down_revision = "0029_documents"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column."""
    op.add_column("report_file", sa.Column("mailed_to", sa.Text))


def downgrade() -> None:
    """Drop the column."""
    op.drop_column("report_file", "mailed_to")
