"""The table of alarms for the operator."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, JsonType, UtcTimestamp

#: One row for each problem of a subject; repeated occurrences are counted in the same row.
ALARM = sa.Table(
    "alarm",
    METADATA,
    sa.Column("code", sa.String(64), primary_key=True),
    sa.Column("subject", sa.String(512), primary_key=True),  # a package, an address, a certificate
    sa.Column("facts", JsonType, nullable=False),
    sa.Column("first_at", UtcTimestamp, nullable=False),
    sa.Column("last_at", UtcTimestamp, nullable=False),
    sa.Column("times", sa.Integer, nullable=False),
    sa.Column("ended_at", UtcTimestamp),  # null while it is active
    sa.Index("ix_alarm_last_at", "last_at"),
)
