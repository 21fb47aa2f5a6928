"""Find the directory entries that console accounts of a province have recorded."""

from __future__ import annotations

from typing import Any

import sqlalchemy as sa

from axis.store.tables.administrators import CONSOLE_ACCOUNT
from axis.store.tables.directory import DIRECTORY_CHANGE, OFFICE, SYSTEM_OFFICE


def list_provincial_offices(connection: sa.Connection) -> set[str]:
    """Return the ids of the offices that a province has added."""
    return set(connection.scalars(_select_recorded(OFFICE, OFFICE.c.office_id)))


def list_provincial_assignments(connection: sa.Connection) -> dict[tuple[str, str], str]:
    """Return the province that has recorded an assignment, by office and system."""
    c = SYSTEM_OFFICE.c
    query = _select_recorded(SYSTEM_OFFICE, c.office_id, c.system_id, CONSOLE_ACCOUNT.c.office_id)
    return {(office, system): province for office, system, province in connection.execute(query)}


def _select_recorded(table: sa.Table, *columns: sa.Column[Any]) -> sa.Select[*tuple[Any, ...]]:
    change, account = DIRECTORY_CHANGE.c, CONSOLE_ACCOUNT.c
    return (
        sa.select(*columns)
        .join_from(table, DIRECTORY_CHANGE, change.version == table.c.since_version)
        .join(CONSOLE_ACCOUNT, account.name == change.recorded_by)
        .where(table.c.until_version.is_(None), account.office_id.is_not(None))
        .where(account.created_at <= change.recorded_at)
    )
