"""Record signxml's result for each package that is accepted from now on."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0047_signxml_checks"
down_revision = "0046_audit_files"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column. It stays null for earlier packages, so they are no backlog."""
    op.add_column("package", sa.Column("signxml", sa.String(16)))
    where = sa.text("signxml = 'pending'")
    op.create_index(
        "ix_package_signxml",
        "package",
        ["decided_at", "id"],
        postgresql_where=where,
        sqlite_where=where,
    )


def downgrade() -> None:
    """Drop the column and the totals."""
    op.drop_index("ix_package_signxml", "package")
    op.drop_column("package", "signxml")
    op.execute("delete from installation_record where name = 'signxml'")
