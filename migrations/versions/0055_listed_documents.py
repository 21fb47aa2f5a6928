"""Let an entry of the access log say which documents a list or a file has shown."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0055_listed_documents"
down_revision = "0054_download_count"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column."""
    op.add_column("reading", sa.Column("documents", sa.Text))


def downgrade() -> None:
    """Remove the column."""
    op.drop_column("reading", "documents")
