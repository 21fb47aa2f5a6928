"""Let auditors read the tables from which the audit report derives the state of a document."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0034_auditor_documents"
down_revision = "0033_auditor_tasks"
branch_labels = None
depends_on = None

_PRIVILEGES = (
    "select on document, ledger_inbox",
    "select (package_id, quarantined) on package_attachment",
)


def upgrade() -> None:
    """Grant the privileges."""
    for privilege in _PRIVILEGES if _has_auditor_role() else ():
        op.execute(f"grant {privilege} to axis_auditor")


def downgrade() -> None:
    """Revoke the privileges."""
    for privilege in _PRIVILEGES if _has_auditor_role() else ():
        op.execute(f"revoke {privilege} from axis_auditor")


def _has_auditor_role() -> bool:
    connection = op.get_bind()
    query = sa.text("select 1 from pg_roles where rolname = 'axis_auditor'")
    return connection.dialect.name == "postgresql" and connection.scalar(query) is not None
