"""Count how often a system downloads a package before it confirms it."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0054_download_count"
down_revision = "0053_hide_passwords"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column. Its constant default does not rewrite the table."""
    column = sa.Column("downloads", sa.SmallInteger, nullable=False, server_default="0")
    op.add_column("delivery", column)


def downgrade() -> None:
    """Remove the column."""
    op.drop_column("delivery", "downloads")
