"""Tables of the bitemporal directory, in which each row is a versioned fact.

``valid_from`` and ``valid_to`` say when a fact is true in the country (null: unbounded);
``since_version`` and ``until_version`` say in which versions of the directory it is recorded. A
correction sets ``until_version`` of the old row, once, and adds a new row; other columns never
change.
"""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, JsonType, SerialType, UtcTimestamp, add_index

#: One row; a change of the directory updates it first, which serialises changes.
DIRECTORY_VERSION = sa.Table(
    "directory_version",
    METADATA,
    sa.Column("singleton", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("version", sa.BigInteger, nullable=False),
    sa.CheckConstraint("singleton = 1", name="singleton"),
)

#: One row for each directory version, with its author, summary and legal basis.
DIRECTORY_CHANGE = sa.Table(
    "directory_change",
    METADATA,
    sa.Column("version", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("kind", sa.String(32), nullable=False),
    sa.Column("recorded_at", UtcTimestamp, nullable=False),
    sa.Column("recorded_by", sa.String(255), nullable=False),
    sa.Column("legal_basis", sa.Text, nullable=False),
    sa.Column("facts", JsonType, nullable=False),
)

#: An office may be recorded, reverted and recorded again under the same id, so foreign keys cannot
#: refer to it. The planning code ensures, under the version's lock, that each fact has an office.
OFFICE = sa.Table(
    "office",
    METADATA,
    sa.Column("office_id", sa.String(64), primary_key=True),
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("since_version", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("until_version", sa.BigInteger),
    sa.Index("ix_office_since_version", "since_version"),
)


def _define_fact_table(
    name: str, *columns: sa.schema.SchemaItem, subject: str = "office_id"
) -> sa.Table:
    """Define a directory table, adding the columns and indexes needed for versioning."""
    table = sa.Table(
        name,
        METADATA,
        sa.Column("id", SerialType, primary_key=True),
        sa.Column(subject, sa.String(64), nullable=False),
        *columns,
        sa.Column("since_version", sa.BigInteger, nullable=False),
        sa.Column("until_version", sa.BigInteger),
        sa.Index(f"ix_{name}_since_version", "since_version"),
    )
    add_index(table, f"ix_{name}_current", subject, where="until_version is null")
    add_index(table, f"ix_{name}_until_version", "until_version", where="until_version is not null")
    return table


def _build_validity_columns() -> tuple[sa.schema.SchemaItem, ...]:
    return (
        sa.Column("valid_from", UtcTimestamp),
        sa.Column("valid_to", UtcTimestamp),
        sa.CheckConstraint("valid_from < valid_to", name="validity"),
    )


OFFICE_STANDING = _define_fact_table(
    "office_standing",
    sa.Column("level", sa.String(16), nullable=False),
    sa.Column("state", sa.String(16), nullable=False),
    *_build_validity_columns(),
)

OFFICE_NAME = _define_fact_table(
    "office_name",
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("variant", sa.Boolean, nullable=False),  # another spelling, used only for searching
    *_build_validity_columns(),
)

OFFICE_CODE = _define_fact_table(
    "office_code",
    sa.Column("code", sa.String(64), nullable=False),
    sa.Column("scheme", sa.String(16), nullable=False),
    *_build_validity_columns(),
)
add_index(
    OFFICE_CODE,
    "uq_office_code_current",
    "code",
    "scheme",
    "valid_from",
    unique=True,
    where="until_version is null",
)

OFFICE_PARENT = _define_fact_table(
    "office_parent",
    sa.Column("parent_id", sa.String(64), nullable=False),
    *_build_validity_columns(),
)

OFFICE_CONTACT = _define_fact_table(
    "office_contact",
    sa.Column("email", sa.Text, nullable=False),
    sa.Column("phone", sa.Text, nullable=False),
    sa.Column("address", sa.Text, nullable=False),
    *_build_validity_columns(),
)

SYSTEM = _define_fact_table(
    "system",
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("receives_by", sa.String(16), nullable=False),
    sa.Column("state", sa.String(16), nullable=False),
    sa.Column("connected", sa.Boolean, nullable=False),
    subject="system_id",
)
add_index(SYSTEM, "uq_system_current", "system_id", unique=True, where="until_version is null")

SYSTEM_OFFICE = _define_fact_table(
    "system_office",
    sa.Column("system_id", sa.String(64), nullable=False),
    *_build_validity_columns(),
)

#: One row for each pair of old and new office; rows of the same reform share a ``succession_id``.
SUCCESSION = _define_fact_table(
    "succession",
    sa.Column("succession_id", sa.String(64), nullable=False),
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("successor_id", sa.String(64)),
    sa.Column("effective_at", UtcTimestamp, nullable=False),
    sa.Column("legal_basis", sa.Text, nullable=False),
)

SPLIT_RULE = _define_fact_table(
    "split_rule",
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("matches", sa.Text, nullable=False),
    sa.Column("successor_id", sa.String(64)),
    *_build_validity_columns(),
)

#: A named group of addressees, defined by a rule, by a list of members, or both.
OFFICE_GROUP = _define_fact_table(
    "office_group",
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("rule", sa.Text, nullable=False),  # ``level=commune below=H44``; empty: members only
    *_build_validity_columns(),
    subject="group_id",
)

OFFICE_GROUP_MEMBER = _define_fact_table(
    "office_group_member",
    sa.Column("group_id", sa.String(64), nullable=False),
    sa.Column("included", sa.Boolean, nullable=False),  # False: an exception from the rule
    *_build_validity_columns(),
)

#: The lines of imported files: their order and remarks, which are not facts of the directory.
DIRECTORY_SOURCE = sa.Table(
    "directory_source",
    METADATA,
    sa.Column("file", sa.String(128), primary_key=True),
    sa.Column("line", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("cells", JsonType, nullable=False),
    sa.Column("since_version", sa.BigInteger, nullable=False),
)
