"""Indexes that find one recipient's rows among those of a circular."""

from __future__ import annotations

from alembic import op

revision = "0036_recipient_indexes"
down_revision = "0035_approval_effects"
branch_labels = None
depends_on = None

_LEDGER_TABLES = ("ledger_entry", "ledger_inbox")


def upgrade() -> None:
    """Create the indexes, unless an operator has built them beforehand without blocking writes."""
    for name in ("office", "system"):
        columns = ["package_id", f"{name}_id"]
        op.create_index(f"ix_delivery_{name}", "delivery", columns, if_not_exists=True)
    for table in _LEDGER_TABLES:
        columns = ["package_id", "delivery_id"]
        op.create_index(f"ix_{table}_delivery", table, columns, if_not_exists=True)
    for table in _LEDGER_TABLES:
        op.drop_index(f"ix_{table}_package_id", table)


def downgrade() -> None:
    """Restore the indexes by package."""
    op.drop_index("ix_delivery_office", "delivery")
    op.drop_index("ix_delivery_system", "delivery")
    for table in _LEDGER_TABLES:
        op.create_index(f"ix_{table}_package_id", table, ["package_id"])
        op.drop_index(f"ix_{table}_delivery", table)
