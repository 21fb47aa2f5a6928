"""Find packages by office, refusal and national id, also those that were held or refused."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import JsonType

revision = "0045_search_by_office"
down_revision = "0044_installation_records"
branch_labels = None
depends_on = None

_INDEXES = (
    ("ix_delivery_recipient", "delivery", ["office_id"], None),
    ("ix_package_sender", "package", ["sender_office", "decided_at"], "status_code is null"),
    ("ix_package_returned", "package", ["about_package_id"], "status_code = '02'"),
    ("ix_peer_send_doc_id", "peer_send", ["doc_id"], None),
    ("ix_peer_received_doc_id", "peer_received_item", ["doc_id"], None),
)
#: Auditors name documents in the same ways as administrators.
_PRIVILEGES = (
    "select on document_search, refused_claim",
    "select (doc_id, package_id) on peer_send, peer_received_item",
)


def upgrade() -> None:
    """Create the indexes, which replace the copy of each package's offices in the search index."""
    for name, table, columns, predicate in _INDEXES:
        where = predicate and sa.text(predicate)
        op.create_index(name, table, columns, postgresql_where=where, sqlite_where=where)
    op.add_column("peer_held_item", sa.Column("header", JsonType))
    op.create_table(
        "refused_claim",
        sa.Column("package_id", sa.Uuid, primary_key=True),
        sa.Column("kind", sa.String(16), primary_key=True),
        sa.Column("name", sa.String(255), primary_key=True),
    )
    op.create_index("ix_refused_claim_name", "refused_claim", ["name"])
    # Processes of 1.1.0 still use this column during an upgrade without an outage.
    with op.batch_alter_table("document_search") as batch:
        batch.alter_column("offices", nullable=True)
    _replace_word_index("words")
    for privilege in _PRIVILEGES if _has_auditor_role() else ():
        op.execute(f"grant {privilege} to axis_auditor")


def downgrade() -> None:
    """Drop them. The scheduler fills the search index again."""
    for privilege in _PRIVILEGES if _has_auditor_role() else ():
        op.execute(f"revoke {privilege} from axis_auditor")
    op.drop_table("refused_claim")
    op.execute("delete from document_search")
    with op.batch_alter_table("document_search") as batch:
        batch.alter_column("offices", nullable=False)
    _replace_word_index("words", "offices")
    op.execute("alter table peer_held_item drop column header")
    for name, table_name, _, _ in _INDEXES:
        op.drop_index(name, table_name)


def _replace_word_index(*columns: str) -> None:
    if op.get_bind().dialect.name == "postgresql":
        op.drop_index("ix_document_search_words", "document_search")
        op.create_index(
            "ix_document_search_words", "document_search", list(columns), postgresql_using="gin"
        )


def _has_auditor_role() -> bool:
    connection = op.get_bind()
    query = sa.text("select 1 from pg_roles where rolname = 'axis_auditor'")
    return connection.dialect.name == "postgresql" and connection.scalar(query) is not None
