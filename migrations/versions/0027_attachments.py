"""Attachments of accepted packages, their signature reports, and blocked files."""

from __future__ import annotations

from datetime import UTC, datetime

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, UtcTimestamp

revision = "0027_attachments"
down_revision = "0026_revocation_data"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Create the tables, and record whether the installation is already in use."""
    op.create_table(
        "package_attachment",
        sa.Column("package_id", sa.Uuid, primary_key=True),
        sa.Column("position", sa.SmallInteger, primary_key=True),
        sa.Column("content_id", sa.Text, nullable=False),
        sa.Column("name", sa.Text),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("size_bytes", sa.BigInteger),
        sa.Column("finding", sa.String(64)),
        sa.Column("finding_detail", sa.Text),
        sa.Column("quarantined", sa.Boolean, nullable=False),
        sa.Column("check_due_at", UtcTimestamp()),
        sa.Column("report_id", DigestType),
    )
    op.create_index("ix_package_attachment_digest", "package_attachment", ["digest"])
    op.create_index(
        "ix_package_attachment_due",
        "package_attachment",
        ["check_due_at"],
        postgresql_where=sa.text("check_due_at is not null"),
        sqlite_where=sa.text("check_due_at is not null"),
    )
    op.create_table(
        "archive_member",
        sa.Column("digest", DigestType, primary_key=True),
        sa.Column("archive_digest", DigestType, primary_key=True),
    )
    op.create_table(
        "signature_report",
        sa.Column("id", DigestType, primary_key=True),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("checked_at", UtcTimestamp(), nullable=False),
        sa.Column("status", sa.String(16), nullable=False),
        sa.Column("report", sa.LargeBinary, nullable=False),
    )
    op.create_index("ix_signature_report_digest", "signature_report", ["digest"])
    op.create_table(
        "signature_evidence",
        sa.Column("digest", DigestType, primary_key=True),
        sa.Column("kind", sa.String(8), nullable=False),
        sa.Column("der", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "blocked_file",
        sa.Column("digest", DigestType, primary_key=True),
        sa.Column("at", UtcTimestamp(), nullable=False),
        sa.Column("who", sa.String(255), nullable=False),
        sa.Column("why", sa.Text, nullable=False),
    )
    upgraded = op.create_table(
        "attachment_upgrade", sa.Column("at", UtcTimestamp(), primary_key=True)
    )
    connection = op.get_bind()
    if connection.scalar(sa.text("select 1 from office limit 1")):
        connection.execute(sa.insert(upgraded).values(at=datetime.now(UTC)))


def downgrade() -> None:
    """Drop the tables."""
    for table in (
        *("attachment_upgrade", "blocked_file", "signature_evidence"),
        *("signature_report", "archive_member", "package_attachment"),
    ):
        op.drop_table(table)
