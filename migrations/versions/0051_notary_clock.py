"""Let the notary's role read the last trusted time, which it needs to close a year."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0051_notary_clock"
down_revision = "0050_national_codes"
branch_labels = None
depends_on = None


def upgrade() -> None:
    """Grant the privilege."""
    if _has_role():
        op.execute("grant select on installation_record to axis_notary")


def downgrade() -> None:
    """Revoke the privilege."""
    if _has_role():
        op.execute("revoke select on installation_record from axis_notary")


def _has_role() -> bool:
    connection, query = op.get_bind(), "select 1 from pg_roles where rolname = 'axis_notary'"
    return connection.dialect.name == "postgresql" and bool(connection.scalar(sa.text(query)))
