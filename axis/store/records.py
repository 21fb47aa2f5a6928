"""Store small named records about the installation."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import sqlalchemy as sa

from axis.store.bulk import upsert_rows
from axis.store.tables.operations import INSTALLATION_RECORD

# Every process reads records periodically, so these queries are built once.
_C: Final = INSTALLATION_RECORD.c
_BY_NAME: Final = sa.select(_C.value).where(_C.name == sa.bindparam("name"))
_BY_PREFIX: Final = (
    sa.select(INSTALLATION_RECORD).where(_C.name.startswith(sa.bindparam("name"))).order_by(_C.name)
)


def select_record(connection: sa.Connection, name: str) -> dict[str, Any]:
    """Return a record, which is empty if it has never been saved."""
    return connection.scalar(_BY_NAME, {"name": name}) or {}


def upsert_record(connection: sa.Connection, name: str, value: Mapping[str, Any]) -> None:
    """Insert or replace a record."""
    upsert_rows(connection, INSTALLATION_RECORD, [{"name": name, "value": value}])


def select_records(connection: sa.Connection, prefix: str) -> dict[str, dict[str, Any]]:
    """Return the records whose names start with a prefix, by name."""
    return {row.name: row.value for row in connection.execute(_BY_PREFIX, {"name": prefix})}


def select_record_names(connection: sa.Connection, prefix: str) -> set[str]:
    """Return the names that start with a prefix, without that prefix."""
    name = INSTALLATION_RECORD.c.name
    found = connection.scalars(sa.select(name).where(name.startswith(prefix)))
    return {each.removeprefix(prefix) for each in found}


def delete_record(connection: sa.Connection, name: str) -> None:
    """Delete a record if it exists."""
    connection.execute(sa.delete(INSTALLATION_RECORD).where(INSTALLATION_RECORD.c.name == name))
