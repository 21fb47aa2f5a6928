"""Documents that share a DocumentId, recalls that came first, and the scheduler's rounds."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0017_documents"
down_revision = "0016_unfinished_by_office"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns, look documents up by name and sender, and keep the last round."""
    op.add_column("package", sa.Column("document_type", sa.String(100)))
    op.add_column("package", sa.Column("earlier_package_id", sa.Uuid))
    op.drop_index("ix_package_document_id", "package")
    op.create_index(
        "ix_package_document", "package", ["document_id", "sender_office", "decided_at"]
    )
    op.create_table(
        "scheduler_round",
        sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("at", UtcTimestamp, nullable=False),
        sa.Column("resumes_at", UtcTimestamp),
    )
    op.create_table(
        "early_recall",
        sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
        sa.Column("document_id", sa.String(255), nullable=False),
        sa.Column("sender_office", sa.String(64), nullable=False),
        sa.Column("received_at", UtcTimestamp, nullable=False),
    )
    op.create_index("ix_early_recall_document_id", "early_recall", ["document_id"])


def downgrade() -> None:
    """Take them away."""
    op.drop_table("early_recall")
    op.drop_table("scheduler_round")
    op.drop_index("ix_package_document", "package")
    op.create_index("ix_package_document_id", "package", ["document_id"])
    op.drop_column("package", "earlier_package_id")
    op.drop_column("package", "document_type")
