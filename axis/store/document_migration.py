"""Read what earlier releases have recorded about documents, and track the migration's progress."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.ledger.entry import parse_leaf
from axis.store.bulk import prefer_indexes
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.delivery_tracking import (
    CHANGE_REQUEST,
    EARLY_RECALL,
    UPDATE_WITHOUT_ORIGINAL,
)
from axis.store.tables.directory import OFFICE_GROUP
from axis.store.tables.documents import DOCUMENT, DOCUMENT_LINK, DOCUMENT_MIGRATION
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX


class MigrationPosition(NamedTuple):
    """The last package that the migration has dealt with; both are None at the start."""

    decided_at: datetime | None
    package_id: UUID | None


def lock_migration_position(connection: sa.Connection) -> MigrationPosition | None:
    """Lock and return the position of the migration, or None if it has finished."""
    c = DOCUMENT_MIGRATION.c
    row = connection.execute(sa.select(c.decided_at, c.package_id).with_for_update()).first()
    return None if row is None else MigrationPosition(*row)


def save_migration_position(connection: sa.Connection, position: MigrationPosition | None) -> None:
    """Record the position of the migration. None means that it has finished."""
    if position is None:
        connection.execute(sa.delete(DOCUMENT_MIGRATION))
    else:
        connection.execute(sa.update(DOCUMENT_MIGRATION).values(position._asdict()))


def list_next_packages(
    connection: sa.Connection, after: MigrationPosition, *, limit: int
) -> list[MigrationPosition]:
    """Return the next packages in the order of their verdicts."""
    c = PACKAGE.c
    query = sa.select(c.decided_at, c.id).order_by(c.decided_at, c.id).limit(limit)
    if after.decided_at is not None:
        is_later = (c.decided_at > after.decided_at) | (c.id > after.package_id)
        query = query.where(c.decided_at >= after.decided_at, is_later)
    return [MigrationPosition(*row) for row in connection.execute(query)]


def filter_packages_without_document(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return those accepted packages that should be part of a document but are not."""
    prefer_indexes(connection)
    c, link = PACKAGE.c, DOCUMENT_LINK.c
    query = sa.select(c.id).where(c.id.in_(ids), c.accepted, c.status_code.is_(None))
    first = sa.select(DOCUMENT.c.id).where(DOCUMENT.c.id.in_(ids))
    later = sa.select(link.package_id).where(link.package_id.in_(ids), link.is_part)
    found = set(connection.scalars(query))
    return found.difference(connection.scalars(first), connection.scalars(later))


def find_related_packages(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return the packages that change the given ones, and the packages that these change."""
    c = CHANGE_REQUEST.c
    changes = sa.select(c.package_id).where(c.target_package_id.in_(ids))
    targets = sa.select(c.target_package_id).where(c.package_id.in_(ids))
    return set(connection.scalars(sa.union(changes, targets)))


def find_unknown_targets(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, str]:
    """Return, for changes of documents that the axis had not carried, the names of those."""
    return {
        row.package_id: row.document_id
        for table in (EARLY_RECALL, UPDATE_WITHOUT_ORIGINAL)
        for row in connection.execute(sa.select(table).where(table.c.package_id.in_(ids)))
    }


def find_delivery_groups(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, str]:
    """Return, for the packages' deliveries to members of a group, the id of that group."""
    found: dict[UUID, str] = {}
    if connection.scalar(sa.select(OFFICE_GROUP.c.group_id).limit(1)) is None:
        return found
    for table in (LEDGER_INBOX, LEDGER_ENTRY):
        c = table.c
        query = sa.select(c.delivery_id, c.leaf).where(c.package_id.in_(ids))
        for row in connection.execute(query.where(c.delivery_id.is_not(None))):
            if b'"group":' in row.leaf and (facts := parse_leaf(row.leaf).facts):
                found[row.delivery_id] = str(facts.get("group"))
    return found
