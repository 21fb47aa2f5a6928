"""What another axis did not take, why, and when it is sent there again."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0018_peer_refusals"
down_revision = "0017_documents"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Build the table."""
    op.create_table(
        "peer_refusal",
        sa.Column(
            "package_id",
            sa.Uuid,
            sa.ForeignKey("package.id", name="fk_peer_refusal_package_id"),
            primary_key=True,
        ),
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("code", sa.String(64), nullable=False),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("hint", sa.Text, nullable=False),
        sa.Column("tries", sa.Integer, nullable=False),
        sa.Column("refused_at", UtcTimestamp(), nullable=False),
        sa.Column("again_at", UtcTimestamp(), nullable=False),
        sa.Column("absent", sa.Boolean, nullable=False),
    )


def downgrade() -> None:
    """Take the table away."""
    op.drop_table("peer_refusal")
