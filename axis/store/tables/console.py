"""Tables of the console: accounts, sessions, search index, and precomputed hourly counts."""

from __future__ import annotations

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp

#: One row for each account; a removed account stays, without its secrets.
CONSOLE_ACCOUNT = sa.Table(
    "console_account",
    METADATA,
    sa.Column("name", sa.String(64), primary_key=True),
    sa.Column("kind", sa.String(16), nullable=False),  # operator, registrar, auditor, viewer
    sa.Column("office_id", sa.String(64)),  # a viewer's office, or another account's province
    sa.Column("password", sa.Text),  # Argon2id; null: external sign-in only, or removed
    sa.Column("totp", sa.LargeBinary),  # encrypted with the key in ``[access] key``
    sa.Column("totp_step", sa.BigInteger),  # of the last used code, to prevent replay
    sa.Column("must_change", sa.Boolean, nullable=False),  # the password was set by somebody else
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("created_by", sa.String(255), nullable=False),
    sa.Column("removed_at", UtcTimestamp),
    sa.Column("removed_by", sa.String(255)),
    sa.Column("openid_issuer", sa.Text),  # with the subject, the identity of the first sign-in
    sa.Column("openid_subject", sa.Text),
    sa.Column("issuers", JsonType),  # everyone who may know its credentials; null: ``created_by``
)

#: One row for each browser that is signed in; only a digest of the secret is stored.
CONSOLE_SESSION = sa.Table(
    "console_session",
    METADATA,
    sa.Column("digest", DigestType, primary_key=True),
    sa.Column("account", sa.String(64), nullable=False, index=True),
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("seen_at", UtcTimestamp, nullable=False),
)

_WORDS_TYPE = sa.Text().with_variant(postgresql.TSVECTOR(), "postgresql")
_OFFICES_TYPE = sa.Text().with_variant(postgresql.ARRAY(sa.Text), "postgresql")

#: The search index, written in the background: one row for each document package, with its words
#: without diacritics, and the offices that sent or receive it.
DOCUMENT_SEARCH = sa.Table(
    "document_search",
    METADATA,
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),  # when the package was validated
    sa.Column("words", _WORDS_TYPE, nullable=False),
    sa.Column("offices", _OFFICES_TYPE, nullable=False),
    sa.Index("ix_document_search_at", "at", "package_id"),
)
sa.Index(
    "ix_document_search_words",
    DOCUMENT_SEARCH.c.words,
    DOCUMENT_SEARCH.c.offices,
    postgresql_using="gin",
    info={"only": "postgresql"},
).ddl_if(dialect="postgresql")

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
    sa.Index(
        "ix_backlog_sum",
        "hour",
        postgresql_where=sa.text("office_id = '*'"),
        sqlite_where=sa.text("office_id = '*'"),
    ),
)
