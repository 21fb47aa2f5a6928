"""The metadata and column types that all tables share.

The same tables work on PostgreSQL and SQLite; the types here define how each database stores them.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import sqlalchemy as sa
from sqlalchemy.engine import Dialect
from sqlalchemy.types import TypeEngine

METADATA: Final = sa.MetaData(
    naming_convention={
        "ix": "ix_%(column_0_label)s",
        "uq": "uq_%(table_name)s_%(column_0_N_name)s",
        "ck": "ck_%(table_name)s_%(constraint_name)s",
        "fk": "fk_%(table_name)s_%(column_0_N_name)s",
        "pk": "pk_%(table_name)s",
    }
)

#: Indexes that are not yet part of their tables.
_DEFERRED_INDEXES: Final[list[Callable[[], sa.Index]]] = []


def add_index(
    table: sa.Table, name: str, *columns: str, where: str | None = None, **options: Any
) -> None:
    """Define a partial or dialect-specific index to be added to its table later.

    SQLAlchemy loads both dialects to check the options, and only migrations need these indexes. The
    index is therefore added when ``METADATA`` is read from the package.
    """
    if where is not None:
        options |= {"postgresql_where": sa.text(where), "sqlite_where": sa.text(where)}
    only = options.get("info", {}).get("only")
    _DEFERRED_INDEXES.append(
        lambda: sa.Index(name, *(table.c[c] for c in columns), **options).ddl_if(dialect=only)
    )


def add_deferred_indexes() -> sa.MetaData:
    """Add the indexes defined with :func:`add_index` and return the table metadata."""
    while _DEFERRED_INDEXES:
        _DEFERRED_INDEXES.pop()()
    return METADATA


_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)


class UtcTimestamp(sa.types.TypeDecorator[datetime]):
    """A column type for timezone-aware UTC timestamps.

    The value is stored as ``timestamptz`` on PostgreSQL, and as microseconds since 1970 on SQLite.
    """

    impl = sa.DateTime(timezone=True)
    cache_ok = True

    def load_dialect_impl(self, dialect: Dialect) -> TypeEngine[Any]:
        """Choose the column type for a database dialect."""
        if dialect.name == "sqlite":
            return dialect.type_descriptor(sa.BigInteger())
        return dialect.type_descriptor(sa.DateTime(timezone=True))

    def process_bind_param(self, value: datetime | None, dialect: Dialect) -> Any:
        """Convert a datetime for the database, rejecting naive datetimes."""
        if value is None:
            return None
        if value.tzinfo is None:
            raise ValueError("the timestamp must include a time zone")
        return (value - _EPOCH) // _MICROSECOND if dialect.name == "sqlite" else value

    def process_result_value(self, value: Any, dialect: Dialect) -> datetime | None:
        """Convert a database value to a timezone-aware UTC datetime."""
        if value is None:
            return None
        if dialect.name == "sqlite":
            elapsed: timedelta = value * _MICROSECOND
            return _EPOCH + elapsed
        timestamp: datetime = value.astimezone(UTC)
        return timestamp


#: An auto-incremented row number; SQLite supports that only in columns declared INTEGER.
SerialType: Final = sa.BigInteger().with_variant(sa.Integer(), "sqlite")

#: JSON that is only shown, never searched.
JsonType: Final = sa.JSON(none_as_null=True)

DigestType: Final = sa.LargeBinary(32)


class PostgresType(sa.types.UserDefinedType[Any]):
    """A type that only PostgreSQL has. Naming it here avoids importing that slow dialect."""

    cache_ok = True

    def __init__(self, name: str) -> None:
        self.name = name

    def get_col_spec(self, **_options: Any) -> str:
        """Return the name of the type in SQL."""
        return self.name
