"""Insert and update rows in bulk, using a single statement or COPY on PostgreSQL."""

from __future__ import annotations

import itertools
import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache, lru_cache
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.store.review import note_statement
from axis.store.tables.base import METADATA

_CURSORS_KEY: Final = "axis cursors"
_MAX_KEPT_CURSORS: Final = 16


def insert_rows(
    connection: sa.Connection, table: sa.Table, rows: Sequence[Mapping[str, Any]]
) -> None:
    """Bulk-insert rows with identical keys in the caller's transaction.

    Raises:
        sqlalchemy.exc.IntegrityError: a row exists already; the transaction must be rolled back.
    """
    if not rows:
        return
    if connection.dialect.name != "postgresql":
        connection.execute(sa.insert(table), rows)
        return
    names = list(rows[0])
    dialect = connection.dialect
    binds = [table.c[name].type.dialect_impl(dialect).bind_processor(dialect) for name in names]
    columns = ", ".join(names)
    statement = f"copy {table.name} ({columns}) from stdin"
    with open_raw_cursor(connection, statement) as cursor, cursor.copy(statement) as copy:
        for row in rows:
            copy.write_row(
                [
                    bind(row[name]) if bind is not None else row[name]
                    for name, bind in zip(names, binds, strict=True)
                ]
            )


@contextmanager
def open_raw_cursor(connection: sa.Connection, statement: str) -> Iterator[Any]:
    """Yield a raw driver cursor, and translate its errors into SQLAlchemy exceptions.

    Parameters are written ``$1``, ``$2`` and so on. With more than 50 of its own placeholders, the
    driver would parse the statement again each time.
    """
    with _translate_driver_errors(connection, statement), _create_cursor(connection) as cursor:
        yield cursor


def run_frequent_statement(
    connection: sa.Connection, statement: str, values: Sequence[Any] = ()
) -> list[Any]:
    """Run a statement of every batch on PostgreSQL, and return its rows, if it has any.

    The statement keeps its cursor, because SQLAlchemy's work and the driver's choice of adapters
    would cost as much as running it. Parameters are written as for :func:`open_raw_cursor`.
    """
    cursors: dict[str, Any] = connection.info.setdefault(_CURSORS_KEY, {})
    with _translate_driver_errors(connection, statement):
        cursor = cursors.pop(statement, None) or _create_cursor(connection)
        cursors[statement] = cursor.execute(statement, values, binary=True)
        if len(cursors) > _MAX_KEPT_CURSORS:
            del cursors[next(iter(cursors))]
        return cursor.fetchall() if cursor.rownumber is not None else []


def _create_cursor(connection: sa.Connection) -> Any:
    from psycopg import RawCursor

    driver: Any = connection.connection.driver_connection
    return RawCursor(driver)


@contextmanager
def _translate_driver_errors(connection: sa.Connection, statement: str) -> Iterator[None]:
    note_statement(connection, statement)
    driver: Any = connection.connection.driver_connection
    try:
        yield
    except get_driver_error_class() as error:
        if driver.closed:
            connection.invalidate()
        raise sa.exc.DBAPIError.instance(
            statement,
            None,
            error,
            get_driver_error_class(),
            connection_invalidated=driver.closed,
            dialect=connection.dialect,
        ) from error


#: SQLAlchemy type → PostgreSQL type; the first match counts.
_POSTGRES_TYPES: Final = (
    (sa.Uuid, "uuid"),
    (sa.LargeBinary, "bytea"),
    (sa.DateTime, "timestamptz"),
    (sa.Date, "date"),
    (sa.Boolean, "bool"),
    (sa.SmallInteger, "int2"),
    (sa.BigInteger, "int8"),
    (sa.Text, "text"),
    (sa.String, "varchar"),
)


@cache
def get_postgres_types(table: sa.Table, names: Sequence[str]) -> Mapping[str, str]:
    """Map column names to their PostgreSQL types, for use in an :class:`InsertBatch`."""

    def type_of(name: str) -> str:
        given: Any = table.c[name].type
        given = given.impl if isinstance(given, sa.types.TypeDecorator) else given
        return next(name for kind, name in _POSTGRES_TYPES if isinstance(given, kind))

    return {name: type_of(name) for name in names}


def get_driver_error_class() -> type[Exception]:
    """Return the base class of the PostgreSQL driver's exceptions."""
    import psycopg

    return psycopg.Error


class InsertBatch(NamedTuple):
    """Rows to insert into a table."""

    table: str
    columns: Mapping[str, str]  #: name → PostgreSQL type
    rows: Sequence[Sequence[Any]]  #: values in column order, in the driver's types


#: Up to this many rows are inserted with one statement. That is faster than COPY, which needs two
#: round trips for each table and pays off only for many rows.
MAX_ROWS_WITHOUT_COPY: Final = 100


def insert_batches(connection: sa.Connection, new: Sequence[InsertBatch]) -> None:
    """Insert rows into several tables of either database, in order."""
    if is_postgresql(connection):
        insert_into_tables(connection, new)
        return
    for batch in new:
        rows = [dict(zip(batch.columns, row, strict=True)) for row in batch.rows]
        insert_rows(connection, METADATA.tables[batch.table], rows)


def insert_into_tables(connection: sa.Connection, new: Sequence[InsertBatch]) -> None:
    """Insert rows into several PostgreSQL tables, in order, in the caller's transaction.

    Raises:
        sqlalchemy.exc.IntegrityError: a row exists already; the transaction must be rolled back.
    """
    new = [batch for batch in new if batch.rows]
    if sum(len(batch.rows) for batch in new) > MAX_ROWS_WITHOUT_COPY:
        for batch in new:
            _copy_rows(connection, batch)
    elif new:
        tables = tuple(
            (batch.table, tuple(batch.columns.items()), len(batch.rows)) for batch in new
        )
        values = tuple(value for batch in new for row in batch.rows for value in row)
        run_frequent_statement(connection, _build_multi_insert(tables), values)


@lru_cache(maxsize=256)
def _build_multi_insert(tables: Sequence[tuple[str, Sequence[tuple[str, str]], int]]) -> str:
    """Build one statement that inserts a given number of rows into each of several tables."""
    inserts, numbers = [], itertools.count(1)
    for table, columns, count in tables:
        names = ", ".join(name for name, _ in columns)
        rows = (", ".join(f"${next(numbers)}::{kind}" for _, kind in columns) for _ in range(count))
        values = ", ".join(f"({row})" for row in rows)
        inserts.append(f"insert into {table} ({names}) values {values}")  # noqa: S608  constants only
    *before, last = inserts
    named = ", ".join(f"part_{number} as ({insert})" for number, insert in enumerate(before))
    return f"with {named} {last}" if named else last


def _copy_rows(connection: sa.Connection, new: InsertBatch) -> None:
    """Insert many rows with binary COPY, using fixed column types for speed."""
    statement = f"copy {new.table} ({', '.join(new.columns)}) from stdin (format binary)"
    types = ["text" if kind == "json" else kind for kind in new.columns.values()]
    with open_raw_cursor(connection, statement) as cursor, cursor.copy(statement) as copy:
        copy.set_types(types)
        for row in new.rows:
            copy.write_row(row)


def build_upsert(connection: sa.Connection, table: sa.Table) -> Any:
    """Return a dialect-specific INSERT statement that supports ``ON CONFLICT`` clauses."""
    # Import each dialect only when needed, because the PostgreSQL dialect loads all its drivers.
    if connection.dialect.name == "sqlite":
        from sqlalchemy.dialects import sqlite

        return sqlite.insert(table)
    from sqlalchemy.dialects import postgresql

    return postgresql.insert(table)


def upsert_rows(connection: sa.Connection, table: sa.Table, rows: Sequence[dict[str, Any]]) -> None:
    """Insert rows, or replace those with the same keys."""
    if not rows:
        return
    new = build_upsert(connection, table)
    keys = [column.name for column in table.primary_key]
    changes = {
        name: new.excluded[name] for name in (c.name for c in table.columns) if name not in keys
    }
    connection.execute(new.on_conflict_do_update(index_elements=keys, set_=changes), rows)


def is_postgresql(connection: sa.Connection) -> bool:
    """Return whether the connection is to a PostgreSQL database."""
    return connection.dialect.name == "postgresql"


def prefer_indexes(connection: sa.Connection) -> None:
    """Make PostgreSQL use indexes for the rest of the transaction, even on small tables.

    A plan that is prepared while a table is small would compare each of its rows with each id in a
    list, and would stay in use while the table grows.
    """
    if is_postgresql(connection):
        connection.exec_driver_sql(
            "select set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)"
        )


def build_id_array_filter(
    connection: sa.Connection, column: sa.ColumnElement[Any], ids: Collection[UUID]
) -> sa.ColumnElement[bool]:
    """Build an IN condition with a single parameter.

    With one for each id, every connection would cache a large statement for each length of list.
    """
    if is_postgresql(connection):
        return column == sa.any_(sa.literal(list(ids), sa.ARRAY(sa.Uuid)))
    listed = sa.func.json_each(json.dumps([each.hex for each in ids])).table_valued("value")
    return column.in_(sa.select(listed.c.value))


def select_rows_by_ids(
    connection: sa.Connection, statement: str, ids: Collection[UUID] | Collection[str]
) -> Sequence[Sequence[Any]]:
    """Run a query for the given ids and return its rows.

    The statement's only parameter, ``%b``, must be an array of ids.
    """
    return connection.exec_driver_sql(statement, (list(ids),)).fetchall()


def build_select_by_ids(table: sa.Table, columns: Sequence[str], *, locked: bool) -> str:
    """Build the SQL that selects rows by ``id``, optionally locking them in a fixed order."""
    ending = " order by id for update" if locked else ""
    return f"select {', '.join(columns)} from {table.name} where id = any(%b::uuid[]){ending}"  # noqa: S608  constants only


def build_update_by_ids(table: sa.Table, columns: dict[str, str]) -> str:
    """Build the SQL that updates many rows by ``id``.

    Its parameters are an array of ids, then one array for each column.

    Args:
        table: the table to update.
        columns: name → PostgreSQL type.
    """
    names = list(columns)
    arrays = ", ".join(f"%b::{kind}[]" for kind in ("uuid", *columns.values()))
    return (
        f"update {table.name} set {', '.join(f'{name} = new.{name}' for name in names)} "  # noqa: S608  constants only
        f"from unnest({arrays}) as new(key, {', '.join(names)}) where id = new.key"
    )


#: Marks deliveries whose notices are in RabbitMQ, skipping locked and fetched deliveries. ``is not
#: distinct from`` keeps the planner from reading the index of all open deliveries.
MARK_OFFERED_SQL: Final = """
update delivery set offered_at = %b::timestamptz where id in (
  select id from delivery
  where id = any(%b::uuid[]) and state is not distinct from 'routed' and offered_at is null
  order by id for update skip locked
)
"""
