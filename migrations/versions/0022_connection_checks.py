"""What each system did last, and its connection checks."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0022_connection_checks"
down_revision = "0021_overview"
branch_labels = None
depends_on = None

_COLUMNS = ("fetched_at", "confirmed_at", "answers_checks", "checked_at", "answered_at")


def upgrade() -> None:
    """Add the columns."""
    for name in _COLUMNS:
        kind = sa.Boolean() if name == "answers_checks" else UtcTimestamp()
        op.add_column("system_call", sa.Column(name, kind))


def downgrade() -> None:
    """Take the columns away."""
    for name in reversed(_COLUMNS):
        op.drop_column("system_call", name)
