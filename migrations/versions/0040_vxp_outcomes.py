"""What a VXP link has received, the bytes that it holds, and the outcomes of its deliveries."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import DigestType, JsonType, UtcTimestamp

revision = "0040_vxp_outcomes"
down_revision = "0039_ledger_keys"
branch_labels = None
depends_on = None

_OPEN_OVER_LINK = """state in ('routed', 'fetched')
    and system_id in (select system_id from peer where vxp_system_id is not null)"""
#: A package that was refused is tried again within an hour, and gets its outcome then.
_OUTCOME = """case
    when state = 'routed' then 'national-waiting'
    when id in (select delivery_id from peer_relay) then 'national-axis'
    when package_id in (select package_id from peer_send where is_uncertain or duplicates > 0)
        then 'national-unknown'
    else 'national-waiting' end"""


def upgrade() -> None:
    """Add the table and the columns, and name the outcome of each open delivery over a link."""
    op.create_table(
        "peer_received_item",
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("doc_id", sa.String(128), primary_key=True),
        sa.Column("sender", sa.Text, nullable=False),
        sa.Column("recipients", JsonType, nullable=False),
        sa.Column("created_at", UtcTimestamp()),
        sa.Column("meaning", DigestType, nullable=False),
        sa.Column("digest", DigestType, nullable=False),
        sa.Column("package_id", sa.Uuid, nullable=False),
        sa.Column("seen_at", UtcTimestamp(), nullable=False),
        sa.Column("is_new_copy", sa.Boolean, nullable=False),
        sa.Column("submitted_at", UtcTimestamp(), nullable=False),
        sa.Column("decided_at", UtcTimestamp()),
        sa.Column("refusal", JsonType),
        sa.Column("is_settled", sa.Boolean, nullable=False),
        sa.Column("reported_at", UtcTimestamp()),
        sa.Column("is_watched", sa.Boolean, nullable=False),
    )
    op.create_index("ix_peer_received_meaning", "peer_received_item", ["meaning"])
    watched = sa.text("is_watched")
    op.create_index(
        "ix_peer_received_watched",
        "peer_received_item",
        ["system_id"],
        postgresql_where=watched,
        sqlite_where=watched,
    )
    op.add_column("peer_send", sa.Column("meaning", DigestType))
    op.add_column(
        "peer_send", sa.Column("is_refused", sa.Boolean, nullable=False, server_default=sa.false())
    )
    op.create_index("ix_peer_send_meaning", "peer_send", ["meaning"])
    op.add_column("peer_held_item", sa.Column("digest", DigestType))
    op.add_column("peer_held_item", sa.Column("package_id", sa.Uuid))
    op.add_column(
        "peer_held_item", sa.Column("state", sa.String(16), nullable=False, server_default="held")
    )
    op.execute(f"update delivery set held_reason = {_OUTCOME} where {_OPEN_OVER_LINK}")  # noqa: S608


def downgrade() -> None:
    """Drop the table, the columns and the outcomes."""
    op.execute(f"update delivery set held_reason = null where {_OPEN_OVER_LINK}")  # noqa: S608
    op.execute("delete from peer_held_item where state != 'held'")
    for name in ("state", "package_id", "digest"):
        op.drop_column("peer_held_item", name)
    op.drop_index("ix_peer_send_meaning", "peer_send")
    op.drop_column("peer_send", "is_refused")
    op.drop_column("peer_send", "meaning")
    op.drop_table("peer_received_item")
