"""Packages that were taken and have no verdict yet: what an API promised a result for."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp

revision = "0020_unjudged_packages"
down_revision = "0019_upload_metadata"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Build the table."""
    op.create_table(
        "unjudged_package",
        sa.Column("package_id", sa.Uuid(), primary_key=True),
        sa.Column("system_id", sa.String(64), nullable=False),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("size_bytes", sa.BigInteger(), nullable=False),
        sa.Column("door", sa.String(16), nullable=False),
        sa.Column("received_at", UtcTimestamp(), nullable=False),
        sa.Column("relayed", sa.Text()),
        sa.Column("stored", sa.Boolean(), nullable=False),
        sa.Column("published_at", UtcTimestamp(), nullable=False),
        sa.Column("tries", sa.SmallInteger(), nullable=False),
        sa.Column("cause", sa.String(64)),
        sa.Column("set_aside_at", UtcTimestamp()),
        sa.Column("times_set_aside", sa.SmallInteger(), nullable=False),
        sa.Column("answer", sa.Text()),
    )


def downgrade() -> None:
    """Take the table away."""
    op.drop_table("unjudged_package")
