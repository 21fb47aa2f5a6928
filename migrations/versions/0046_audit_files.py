"""Find the ledger entries of a period quickly, and let auditors read actions and failures."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0046_audit_files"
down_revision = "0045_search_by_office"
branch_labels = None
depends_on = None

_TIMES = {
    "postgresql": """encode(substr(leaf, position('"time":"'::bytea in leaf) + 8, 24), 'escape')""",
    "sqlite": """cast(substr(leaf, instr(leaf, cast('"time":"' as blob)) + 8, 24) as text)""",
}
_FILL = """
insert into ledger_span (log, start, earliest, latest)
select log, leaf_index / 1024 * 1024, min({time}), max({time}) from ledger_entry
group by 1, 2 having count(*) = 1024
"""
#: Auditors select documents in the same ways as administrators.
_PRIVILEGES = (
    ("select, insert on ledger_span", "axis_notary"),
    ("select on ledger_span, admin_act, story, change_request", "axis_auditor"),
    ("select on peer_refusal, peer_relay", "axis_auditor"),
)


def upgrade() -> None:
    """Create the table and fill it, which reads the ledger once."""
    op.create_table(
        "ledger_span",
        sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
        sa.Column("start", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("earliest", sa.String(24), nullable=False),
        sa.Column("latest", sa.String(24), nullable=False),
    )
    op.add_column("admin_act", sa.Column("failure", sa.String(64)))
    connection = op.get_bind()
    connection.exec_driver_sql(_FILL.format(time=_TIMES[connection.dialect.name]))
    for privilege, role in _list_privileges():
        op.execute(f"grant {privilege} to {role}")


def downgrade() -> None:
    """Drop the table and the column."""
    for privilege, role in _list_privileges():
        op.execute(f"revoke {privilege} from {role}")
    op.drop_table("ledger_span")
    op.drop_column("admin_act", "failure")


def _list_privileges() -> list[tuple[str, str]]:
    connection = op.get_bind()
    if connection.dialect.name != "postgresql":
        return []
    roles = set(connection.scalars(sa.text("select rolname from pg_roles")))
    return [each for each in _PRIVILEGES if each[1] in roles]
