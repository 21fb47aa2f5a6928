"""CRLs and OCSP responses in the database, so that every machine has them."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp

revision = "0026_revocation_data"
down_revision = "0025_updates_without_original"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the tables."""
    op.create_table(
        "revocation_version",
        sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("crls", sa.BigInteger, nullable=False),
        sa.Column("responses", sa.BigInteger, nullable=False),
        sa.CheckConstraint("id = 1", name="one_row"),
    )
    op.create_table(
        "revocation_list",
        sa.Column("url", sa.Text, primary_key=True),
        sa.Column("version", sa.BigInteger, nullable=False),
        sa.Column("next_update", UtcTimestamp, nullable=False),
        sa.Column("der", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "ocsp_response",
        sa.Column("certificate_sha256", DigestType, primary_key=True),
        sa.Column("serial", sa.Text, nullable=False),
        sa.Column("version", sa.BigInteger, nullable=False),
        sa.Column("this_update", UtcTimestamp, nullable=False),
        sa.Column("next_update", UtcTimestamp, nullable=False),
        sa.Column("refresh_at", UtcTimestamp, nullable=False),
        sa.Column("der", sa.LargeBinary, nullable=False),
    )
    op.create_index("ix_ocsp_response_version", "ocsp_response", ["version"])


def downgrade() -> None:
    """Drop the tables."""
    op.drop_table("ocsp_response")
    op.drop_table("revocation_list")
    op.drop_table("revocation_version")
