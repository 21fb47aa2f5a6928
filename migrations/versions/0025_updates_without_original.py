"""Updates from another axis of documents that this axis never had."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0025_updates_without_original"
down_revision = "0024_bound_identities"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the table."""
    op.create_table(
        "update_without_original",
        sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
        sa.Column("document_id", sa.String(255), nullable=False),
    )
    op.create_index(
        "ix_update_without_original_document_id", "update_without_original", ["document_id"]
    )


def downgrade() -> None:
    """Drop the table."""
    op.drop_table("update_without_original")
