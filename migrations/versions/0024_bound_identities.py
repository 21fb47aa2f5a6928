"""Columns that bind enrolments to offices, accounts to persons, and uploads to reserved bytes."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0024_bound_identities"
down_revision = "0023_readings"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns; older rows are bound when they are next used."""
    op.add_column("enrollment", sa.Column("former_token_id", sa.String(16)))
    op.add_column("enrollment", sa.Column("office_id", sa.String(64)))
    op.add_column("console_account", sa.Column("openid_issuer", sa.Text))
    op.add_column("console_account", sa.Column("openid_subject", sa.Text))
    op.add_column(
        "part_upload",
        sa.Column("reserved_bytes", sa.BigInteger, nullable=False, server_default="0"),
    )
    op.add_column("part_upload", sa.Column("expires_at", UtcTimestamp()))


def downgrade() -> None:
    """Take the columns away."""
    op.drop_column("part_upload", "expires_at")
    op.drop_column("part_upload", "reserved_bytes")
    op.drop_column("console_account", "openid_subject")
    op.drop_column("console_account", "openid_issuer")
    op.drop_column("enrollment", "office_id")
    op.drop_column("enrollment", "former_token_id")
