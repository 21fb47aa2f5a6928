"""Tables for documents and their recipients."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, UtcTimestamp, add_index

#: One row for each document. Its id is that of its first package, unless it began as a stub.
DOCUMENT = sa.Table(
    "document",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("sender_office", sa.String(64), nullable=False),
    sa.Column("name", sa.String(255), nullable=False),  # the DocumentId
    sa.Column("sign", sa.String(128)),
    sa.Column("issued_on", sa.Date),
    sa.Column("fingerprint", sa.LargeBinary(16), unique=True),  # null for a stub
)
add_index(DOCUMENT, "ix_document_stub", "name", where="fingerprint is null")

#: One row for each further package of a document, and for each change that concerns it.
DOCUMENT_LINK = sa.Table(
    "document_link",
    METADATA,
    sa.Column("document_id", sa.Uuid, primary_key=True),
    sa.Column("package_id", sa.Uuid, primary_key=True, index=True),
    sa.Column("is_part", sa.Boolean, nullable=False),
)

#: One row for each document and receiving office.
RECIPIENT = sa.Table(
    "recipient",
    METADATA,
    sa.Column("document_id", sa.Uuid, primary_key=True),
    sa.Column("office_id", sa.String(64), primary_key=True),
    sa.Column("addresses", sa.Text, nullable=False),  # JSON list of RecipientAddress
)

#: One row for each statement of a sender. A document of one package needs none.
STATEMENT = sa.Table(
    "statement",
    METADATA,
    sa.Column("document_id", sa.Uuid, primary_key=True),
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("address", sa.String(64)),  # set if it is a status 13 that concerns no other address
    sa.Column("content", sa.Text, nullable=False),  # JSON of a Statement
)

#: One row as long as packages of earlier releases lack their documents: the last package done.
DOCUMENT_MIGRATION = sa.Table(
    "document_migration",
    METADATA,
    sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("decided_at", UtcTimestamp),
    sa.Column("package_id", sa.Uuid),
)
