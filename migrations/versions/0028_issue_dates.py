"""The date of issue of a document, and the recipients for which a peer forwards a package."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0028_issue_dates"
down_revision = "0027_attachments"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns. Older documents take their date from their DocumentId when they are read."""
    if op.get_bind().dialect.name == "postgresql":
        # The next migration changes this table, and fetches lock it before they read packages.
        op.execute("lock table delivery in access exclusive mode")
    op.add_column("package", sa.Column("issued_on", sa.Date))
    op.add_column("unjudged_package", sa.Column("forwarded_to", sa.Text))


def downgrade() -> None:
    """Drop the columns."""
    op.drop_column("unjudged_package", "forwarded_to")
    op.drop_column("package", "issued_on")
