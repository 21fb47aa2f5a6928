"""Previews of approval requests, the issuers of credentials, and roles of console accounts."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import JsonType, UtcTimestamp

revision = "0035_approval_effects"
down_revision = "0034_auditor_documents"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the columns, and limit each role that came with a console account to that account."""
    op.add_column("admin_request", sa.Column("preview", JsonType))
    op.add_column("admin_request", sa.Column("form", JsonType))
    op.add_column("admin_request", sa.Column("carried_out_at", UtcTimestamp()))
    op.add_column("admin_act", sa.Column("is_console", sa.Boolean))
    op.add_column("console_account", sa.Column("issuers", JsonType))
    op.execute(
        "update administrator set account = 'console:' || account where exists ("
        "select 1 from console_account c where c.name = administrator.account"
        " and c.kind = administrator.role and c.created_at = administrator.given_at)"
    )


def downgrade() -> None:
    """Drop the columns. Roles belong to names again."""
    op.execute(
        "update administrator set account = substr(account, 9) where account like 'console:%'"
    )
    op.drop_column("console_account", "issuers")
    op.drop_column("admin_act", "is_console")
    for name in ("carried_out_at", "form", "preview"):
        op.drop_column("admin_request", name)
