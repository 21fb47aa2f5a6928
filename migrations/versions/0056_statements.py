"""Store what senders say about documents. Existing documents are converted when they change."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0056_statements"
down_revision = "0055_listed_documents"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the table."""
    op.create_table(
        "statement",
        sa.Column("document_id", sa.Uuid, primary_key=True),
        sa.Column("package_id", sa.Uuid, primary_key=True),
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("address", sa.String(64)),
        sa.Column("content", sa.Text, nullable=False),
    )


def downgrade() -> None:
    """Remove the table."""
    op.drop_table("statement")
