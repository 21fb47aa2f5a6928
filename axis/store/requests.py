"""Store the recall, update and replacement requests that are made to receivers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.status_rules import (
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.values import Delivery, Package
from axis.store.bulk import is_postgresql
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, EARLY_RECALL


def insert_change_requests(
    connection: sa.Connection, requests: Sequence[ChangeRequestRecord]
) -> None:
    """Insert recall, update and replacement requests."""
    if requests:
        connection.execute(
            sa.insert(CHANGE_REQUEST), [_request_to_row(request) for request in requests]
        )


def update_change_requests(
    connection: sa.Connection, requests: Iterable[ChangeRequestRecord]
) -> None:
    """Overwrite change requests that were answered or made again."""
    for request in requests:
        connection.execute(
            sa.update(CHANGE_REQUEST)
            .where(
                CHANGE_REQUEST.c.package_id == request.package_id,
                CHANGE_REQUEST.c.delivery_id == request.delivery_id,
            )
            .values(_request_to_row(request))
        )


def mark_requests_stopped(connection: sa.Connection, delivery_id: UUID) -> None:
    """Close the open change requests for a stopped delivery.

    This applies to a delivery that was stopped before the office received it.
    """
    connection.execute(
        sa.update(CHANGE_REQUEST)
        .where(
            CHANGE_REQUEST.c.delivery_id == delivery_id,
            CHANGE_REQUEST.c.outcome == ChangeOutcome.PENDING.value,
            CHANGE_REQUEST.c.kind.in_(sorted(STOPPING_CHANGE_KINDS)),
        )
        .values(outcome=ChangeOutcome.STOPPED.value)
    )


def close_obsolete_requests(connection: sa.Connection, stopped: Collection[Delivery]) -> None:
    """Close the change requests that became obsolete when deliveries were stopped.

    These are updates of a document that its office will never get, and changes whose own delivery
    was stopped.
    """
    if not stopped:
        return
    c, packages = CHANGE_REQUEST.c, {delivery.package_id for delivery in stopped}
    of_document = c.target_package_id.in_(packages) & c.delivery_id.in_({d.id for d in stopped})
    own = c.package_id.in_(packages) & c.office_id.in_({d.office_id for d in stopped})
    connection.execute(
        sa.update(CHANGE_REQUEST)
        .where(sa.or_(of_document, own), c.outcome == ChangeOutcome.PENDING.value)
        .values(outcome=ChangeOutcome.MOOT.value)
    )


def transfer_change_requests(
    connection: sa.Connection, moved: Collection[tuple[UUID, str, str]]
) -> None:
    """Reassign open change requests to the new receiving offices.

    Args:
        connection: the transaction.
        moved: tuples of the package with the request, the old office and the new office.
    """
    for package_id, before, office_id in moved:
        connection.execute(
            sa.update(CHANGE_REQUEST)
            .where(
                CHANGE_REQUEST.c.package_id == package_id,
                CHANGE_REQUEST.c.office_id == before,
                CHANGE_REQUEST.c.outcome == ChangeOutcome.PENDING.value,
            )
            .values(office_id=office_id)
        )


def list_change_requests(
    connection: sa.Connection, package_ids: Collection[UUID], *, lock: bool = False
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
    if lock:
        query = query.with_for_update()
    return [_row_to_request(row) for row in connection.execute(query)]


def list_request_outcomes(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[tuple[UUID, ChangeKind, ChangeOutcome]]:
    """Return the outcomes of the change requests that target the given packages.

    Each item is a (delivery ID, kind, outcome) tuple.
    """
    if not package_ids:
        return []
    c = CHANGE_REQUEST.c
    query = sa.select(c.delivery_id, c.kind, c.outcome).where(c.target_package_id.in_(package_ids))
    return [
        (row[0], ChangeKind(row[1]), ChangeOutcome(row[2])) for row in connection.execute(query)
    ]


_SELECT_EARLY_RECALLS_SQL: Final = """
select package_id, document_id, sender_office, received_at from early_recall
where document_id = any(%b::text[])
"""


class EarlyRecall(NamedTuple):
    """A recall that arrived before the document that it recalls."""

    package_id: UUID
    document_id: str  #: the DocumentId of the recalled document
    sender_office: str
    at: datetime  #: when the recall was received

    def is_about(self, package: Package) -> bool:
        """Return whether this recall applies to the given newly validated package."""
        return (
            package.accepted
            and package.document_id == self.document_id
            and package.sender_office == self.sender_office
            and package.received_at <= self.at
        )


def insert_early_recall(connection: sa.Connection, recall: Package, document_id: str) -> None:
    """Record a recall of a document that has not arrived yet."""
    connection.execute(
        sa.insert(EARLY_RECALL).values(
            package_id=recall.id,
            document_id=document_id[:255],
            sender_office=recall.sender_office,
            received_at=recall.received_at,
        )
    )


def list_early_recalls(
    connection: sa.Connection, document_ids: Collection[str]
) -> list[EarlyRecall]:
    """Return the recalls that arrived before their documents, for the given DocumentIds."""
    if is_postgresql(connection):
        rows = connection.exec_driver_sql(
            _SELECT_EARLY_RECALLS_SQL, (list(document_ids),)
        ).fetchall()
        return [EarlyRecall(*row) for row in rows]
    c = EARLY_RECALL.c
    query = sa.select(c.package_id, c.document_id, c.sender_office, c.received_at)
    found = connection.execute(query.where(c.document_id.in_(list(document_ids))))
    return [EarlyRecall(*row) for row in found]


def _request_to_row(request: ChangeRequestRecord) -> dict[str, Any]:
    row = {name: getattr(request, name) for name in ChangeRequestRecord.__slots__}
    return row | {"kind": request.kind.value, "outcome": request.outcome.value}


def _row_to_request(row: sa.Row[Any]) -> ChangeRequestRecord:
    values = row._asdict()
    values["kind"], values["outcome"] = ChangeKind(values["kind"]), ChangeOutcome(values["outcome"])
    return ChangeRequestRecord(**values)
