"""Let auditors read the tables from which the audit report derives tasks."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0033_auditor_tasks"
down_revision = "0032_credential_use"
branch_labels = None
depends_on = None

_PRIVILEGE = "select on message_type, document_link, recipient, change_request, document_answer"


def upgrade() -> None:
    """Grant the privilege."""
    if _has_auditor_role():
        op.execute(f"grant {_PRIVILEGE} to axis_auditor")


def downgrade() -> None:
    """Revoke the privilege."""
    if _has_auditor_role():
        op.execute(f"revoke {_PRIVILEGE} from axis_auditor")


def _has_auditor_role() -> bool:
    connection = op.get_bind()
    query = sa.text("select 1 from pg_roles where rolname = 'axis_auditor'")
    return connection.dialect.name == "postgresql" and connection.scalar(query) is not None
