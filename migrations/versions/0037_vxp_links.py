"""Links that speak the VXP protocol, and their records of sent and held packages."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, JsonType, UtcTimestamp

revision = "0037_vxp_links"
down_revision = "0036_recipient_indexes"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns and tables."""
    op.add_column("peer", sa.Column("vxp_system_id", sa.Text))
    op.add_column("peer", sa.Column("office_list", JsonType))
    op.create_table(
        "peer_send",
        sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("doc_id", sa.String(128)),
        sa.Column("started_at", UtcTimestamp(), nullable=False),
        sa.Column("is_uncertain", sa.Boolean, nullable=False),
        sa.Column("duplicates", sa.Integer, nullable=False),
    )
    op.create_index("ix_peer_send_digest", "peer_send", ["digest"])
    op.create_index("ix_peer_send_started_at", "peer_send", ["system_id", "started_at"])
    op.create_table(
        "peer_held_item",
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("doc_id", sa.String(128), primary_key=True),
        sa.Column("sender", sa.Text, nullable=False),
        sa.Column("recipients", sa.Text, nullable=False),
        sa.Column("refusal", JsonType, nullable=False),
        sa.Column("tries", sa.Integer, nullable=False),
        sa.Column("since", UtcTimestamp(), nullable=False),
        sa.Column("again_at", UtcTimestamp(), nullable=False),
    )


def downgrade() -> None:
    """Drop the columns and tables."""
    op.drop_table("peer_held_item")
    op.drop_table("peer_send")
    op.drop_column("peer", "office_list")
    op.drop_column("peer", "vxp_system_id")
