"""Tables for message types, the offices and systems that accept them, and the data of messages."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp

#: One row. A change of types or subscribers increments the version, and every process then reloads
#: them.
TYPE_CHANGE = sa.Table(
    "type_change",
    METADATA,
    sa.Column("singleton", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("version", sa.BigInteger, nullable=False),
    sa.CheckConstraint("singleton = 1", name="singleton"),
)

#: One row for each version of an added type; edXML's own types have none.
MESSAGE_TYPE = sa.Table(
    "message_type",
    METADATA,
    sa.Column("type", sa.String(16), primary_key=True),
    sa.Column("version", sa.String(16), primary_key=True),
    sa.Column("state", sa.String(8), nullable=False),  # added | active | retired
    sa.Column("files", sa.LargeBinary, nullable=False),  # the type's folder, as MessagePack
    sa.Column("digest", DigestType, nullable=False),  # SHA-256 of ``files``
    sa.Column("added_at", UtcTimestamp, nullable=False),
    sa.Column("activated_at", UtcTimestamp),
    sa.Column("retired_at", UtcTimestamp),
)

#: One row for each type version that an office or system has declared to accept.
TYPE_TAKER = sa.Table(
    "type_taker",
    METADATA,
    sa.Column("kind", sa.String(8), primary_key=True),  # office | system
    sa.Column("taker", sa.String(64), primary_key=True),  # office_id or system_id
    sa.Column("type", sa.String(16), primary_key=True),
    sa.Column("version", sa.String(16), primary_key=True),
    sa.Column("since", UtcTimestamp, nullable=False),
)

#: One row for each accepted package of a type beyond edXML's own.
MESSAGE = sa.Table(
    "message",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("type", sa.String(16), nullable=False),
    sa.Column("version", sa.String(16), nullable=False),
    sa.Column("sender_office", sa.String(64), nullable=False),
    sa.Column("step", sa.String(255)),
    sa.Column("order_key", sa.String(255)),  # the key of its series of revisions
    sa.Column("revision", sa.Integer),
    sa.Column("content", DigestType, nullable=False),  # SHA-256 of the canonical payload
    sa.Column("due_at", UtcTimestamp),
    sa.Column("facts", JsonType),  # shown in lists
    sa.UniqueConstraint("type", "sender_office", "order_key", "revision"),
    sa.Index("ix_message_type", "type", "version"),
)

#: The cases that packages belong to, such as a dossier, the period of a report, or a task.
STORY = sa.Table(
    "story",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("type", sa.String(16), primary_key=True),
    sa.Column("key", sa.String(255), primary_key=True),
    sa.Index("ix_story_key", "key", "type"),
)

#: One row for each call that the Portal API has stored, and each dossier in it.
DOSSIER_CALL = sa.Table(
    "dossier_call",
    METADATA,
    sa.Column("dossier", sa.String(255), primary_key=True),  # its code in upper case
    sa.Column("package_id", sa.Uuid, primary_key=True),  # the package may not be validated yet
    sa.Column("digest", DigestType, nullable=False),
    sa.Column("step", sa.String(16), nullable=False),
    sa.Column("content_id", sa.String(255), nullable=False),
    sa.Column("received_at", UtcTimestamp, nullable=False),
    sa.Column("destination", sa.String(100), nullable=False),  # the code of the receiving office
    sa.Column("owner_id", sa.String(64), nullable=False),
    sa.Column("has_arrived", sa.Boolean),  # set if this dossier has arrived before the whole call
    sa.Index("ix_dossier_call_package_id", "package_id"),
)

#: The offices whose dossiers a system may synchronize, besides those that it serves.
DOSSIER_GRANT = sa.Table(
    "dossier_grant",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("office_id", sa.String(64), primary_key=True),
    sa.Column("province_id", sa.String(64), nullable=False),
)
