"""Store the state of each office's copy on a VXP link, and the doubt about a delivery."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import JsonType

revision = "0049_link_copies"
down_revision = "0048_cancelled_withdrawals"
branch_labels = None
depends_on = None

#: Earlier releases left an upload unchecked if it was refused or had no local recipient.
_MARK_CHECKED = """
update peer_send set is_checked = true where not is_checked and (is_refused or not exists (
  select 1 from delivery d
  where d.package_id = peer_send.package_id and coalesce(d.system_id, '') != peer_send.system_id))
"""


def upgrade() -> None:
    """Add the columns. The link derives the copies of an earlier row from its other columns."""
    op.add_column("delivery", sa.Column("doubt", sa.String(32)))
    op.add_column("peer_received_item", sa.Column("copies", JsonType))
    op.create_index("ix_peer_received_package", "peer_received_item", ["package_id"])
    op.execute(_MARK_CHECKED)
    where = sa.text("not is_checked")
    op.create_index(
        "ix_peer_send_unchecked",
        "peer_send",
        ["system_id"],
        postgresql_where=where,
        sqlite_where=where,
    )


def downgrade() -> None:
    """Drop the columns and the indexes."""
    op.drop_index("ix_peer_received_package", "peer_received_item")
    op.drop_index("ix_peer_send_unchecked", "peer_send")
    op.drop_column("peer_received_item", "copies")
    op.drop_column("delivery", "doubt")
