"""The history and owner of each dossier, and the rights to synchronize dossiers."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp

revision = "0038_dossier_history"
down_revision = "0037_vxp_links"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the tables. Earlier calls are read from their packages."""
    op.create_table(
        "dossier_call",
        sa.Column("dossier", sa.String(255), primary_key=True),
        sa.Column("package_id", sa.Uuid, primary_key=True),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("step", sa.String(16), nullable=False),
        sa.Column("content_id", sa.String(255), nullable=False),
        sa.Column("received_at", UtcTimestamp(), nullable=False),
        sa.Column("destination", sa.String(100), nullable=False),
        sa.Column("owner_id", sa.String(64), nullable=False),
        sa.Column("has_arrived", sa.Boolean),
    )
    op.create_index("ix_dossier_call_package_id", "dossier_call", ["package_id"])
    op.create_table(
        "dossier_grant",
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("office_id", sa.String(64), primary_key=True),
        sa.Column("province_id", sa.String(64), nullable=False),
    )


def downgrade() -> None:
    """Drop the tables."""
    op.drop_table("dossier_grant")
    op.drop_table("dossier_call")
