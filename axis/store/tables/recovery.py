"""Tables for the recovery after a restore."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, UtcTimestamp

#: Evidence of lost entries. A row stops the axis until a later segment has been started.
LEDGER_CONTRADICTION = sa.Table(
    "ledger_contradiction",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("size", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("source", sa.Text, primary_key=True),
    sa.Column("root", DigestType),
    sa.Column("note", sa.Text),  # null if the source has shown no checkpoint
    sa.Column("found_at", UtcTimestamp, nullable=False),
    # the newest checkpoint that the source is known to share with the database
    sa.Column("common_log", sa.SmallInteger, nullable=False),
    sa.Column("common_size", sa.BigInteger, nullable=False),
)

#: The newest checkpoint that each system has presented and that the database extends.
LEDGER_HOLDER = sa.Table(
    "ledger_holder",
    METADATA,
    sa.Column("system_id", sa.String(255), primary_key=True),
    sa.Column("log", sa.SmallInteger, nullable=False),
    sa.Column("size", sa.BigInteger, nullable=False),
)

#: What may be missing after a restore.
RECOVERY_ITEM = sa.Table(
    "recovery_item",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("system_id", sa.String(255), nullable=False, index=True),
    sa.Column("log", sa.SmallInteger),  # of the gap; null for lost content
    sa.Column("subject", sa.Text, nullable=False),
    sa.Column("closed_at", UtcTimestamp),
    sa.Column("closed_by", sa.Text),
    sa.Column("why", sa.Text),
)
