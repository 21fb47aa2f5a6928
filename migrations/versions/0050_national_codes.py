"""Store the codes that the national list has had, so that an office that leaves it is noticed."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

revision = "0050_national_codes"
down_revision = "0049_link_copies"
branch_labels = None
depends_on = None

#: A synchronisation adds an office's codes and its assignment to the link in the same import.
_INSERT_SYNCHRONISED = """
insert into peer_listed_code (system_id, code, has_left)
select distinct a.system_id, c.code, false
from system_office a
join peer p on p.system_id = a.system_id and p.vxp_system_id is not null
join directory_change d on d.version = a.since_version and d.kind = 'import'
join office_code c on c.office_id = a.office_id and c.since_version = a.since_version
"""


def upgrade() -> None:
    """Create the table, with the codes that earlier lists have added to the directory."""
    op.create_table(
        "peer_listed_code",
        sa.Column("system_id", sa.String(64), primary_key=True),
        sa.Column("code", sa.String(64), primary_key=True),
        sa.Column("has_left", sa.Boolean, nullable=False),
    )
    op.execute(_INSERT_SYNCHRONISED)
    where = sa.text("has_left")
    op.create_index(
        "ix_peer_listed_code_left",
        "peer_listed_code",
        ["system_id"],
        postgresql_where=where,
        sqlite_where=where,
    )


def downgrade() -> None:
    """Drop the table."""
    op.drop_table("peer_listed_code")
