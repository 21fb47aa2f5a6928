"""Whether an upload's copies for local offices are accounted for, and a new synchronisation."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0041_office_moves"
down_revision = "0040_vxp_outcomes"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Add the column, and make each link assign the imported offices that have no system."""
    op.add_column(
        "peer_send", sa.Column("is_checked", sa.Boolean, nullable=False, server_default=sa.true())
    )
    op.execute("update peer set office_list = null")


def downgrade() -> None:
    """Drop the column, and the packages that an office has fetched from the national axis."""
    op.execute("delete from peer_held_item where state = 'returned'")
    op.drop_column("peer_send", "is_checked")
