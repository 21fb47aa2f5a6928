"""Tables of the console: the search index and precomputed hourly counts."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.administrators import CONSOLE_ACCOUNT, CONSOLE_SESSION  # noqa: F401
from axis.store.tables.base import METADATA, PostgresType, UtcTimestamp, add_index

_WORDS_TYPE = sa.Text().with_variant(PostgresType("TSVECTOR"), "postgresql")

#: The search index, written in the background: one row for each listed package, with the words of
#: its number and subject without diacritics.
DOCUMENT_SEARCH = sa.Table(
    "document_search",
    METADATA,
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),  # when the package was validated
    sa.Column("words", _WORDS_TYPE, nullable=False),
    sa.Index("ix_document_search_at", "at", "package_id"),
)
add_index(
    DOCUMENT_SEARCH,
    "ix_document_search_words",
    "words",
    postgresql_using="gin",
    info={"only": "postgresql"},
)

#: The hours that are counted in ``traffic``, and when they were counted.
TRAFFIC_HOUR = sa.Table(
    "traffic_hour",
    METADATA,
    sa.Column("hour", UtcTimestamp, primary_key=True),
    sa.Column("counted_at", UtcTimestamp, nullable=False),
)

#: Numbers of deliveries by the hour in which their package was validated. ``bucket`` encodes their
#: duration or outcome; see axis.store.statistics.
TRAFFIC = sa.Table(
    "traffic",
    METADATA,
    sa.Column("hour", UtcTimestamp, primary_key=True),
    sa.Column("sender_level", sa.String(16), primary_key=True),
    sa.Column("receiver_level", sa.String(16), primary_key=True),
    sa.Column("lane", sa.String(8), primary_key=True),
    sa.Column("bucket", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("deliveries", sa.BigInteger, nullable=False),
)

#: Unfinished deliveries at the start of an hour, for the offices with the largest backlog. The
#: office ``*`` holds the total.
BACKLOG = sa.Table(
    "backlog",
    METADATA,
    sa.Column("hour", UtcTimestamp, primary_key=True),
    sa.Column("office_id", sa.String(64), primary_key=True),
    sa.Column("waiting", sa.BigInteger, nullable=False),
)
add_index(BACKLOG, "ix_backlog_sum", "hour", where="office_id = '*'")
