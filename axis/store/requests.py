"""Store the recall, update and replacement requests that are made to receivers."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import (
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.store.bulk import upsert_rows
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST


def save_change_requests(
    connection: sa.Connection, requests: Collection[ChangeRequestRecord]
) -> None:
    """Insert change requests, or overwrite them if they were answered or made again."""
    upsert_rows(connection, CHANGE_REQUEST, [_request_to_row(request) for request in requests])


def list_change_requests(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[ChangeRequestRecord]:
    """Return the change requests that involve the given packages, oldest first.

    A package is involved if it makes the request or is its target.
    """
    if not package_ids:
        return []
    query = (
        sa.select(CHANGE_REQUEST)
        .where(
            sa.or_(
                CHANGE_REQUEST.c.package_id.in_(package_ids),
                CHANGE_REQUEST.c.target_package_id.in_(package_ids),
            )
        )
        .order_by(
            CHANGE_REQUEST.c.asked_at, CHANGE_REQUEST.c.package_id, CHANGE_REQUEST.c.delivery_id
        )
    )
    return [row_to_request(row) for row in connection.execute(query)]


def _request_to_row(request: ChangeRequestRecord) -> dict[str, Any]:
    row = {name: getattr(request, name) for name in ChangeRequestRecord.__slots__}
    return row | {"kind": request.kind.value, "outcome": request.outcome.value}


def row_to_request(row: sa.Row[Any]) -> ChangeRequestRecord:
    """Convert a row of the change request table to a record."""
    values = row._asdict()
    values["kind"], values["outcome"] = ChangeKind(values["kind"]), ChangeOutcome(values["outcome"])
    return ChangeRequestRecord(**values)


def list_requested_packages(connection: sa.Connection, since: datetime) -> set[UUID]:
    """Return the packages that a recent recall, update or replacement concerns."""
    recent = sa.select(PACKAGE.c.id).where(PACKAGE.c.decided_at >= since)
    query = sa.select(CHANGE_REQUEST.c.target_package_id)
    return set(connection.scalars(query.where(CHANGE_REQUEST.c.package_id.in_(recent))))
