"""Summarise the traffic of VXP links for the console."""

from __future__ import annotations

from datetime import datetime

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.store.delivery_filter import DeliveryFilter, build_delivery_conditions
from axis.store.packages import row_to_package
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.peers import PEER_RECEIVED_ITEM, PEER_SEND


def select_possible_duplicates(
    connection: sa.Connection, system_id: str, since: datetime, limit: int
) -> list[Package]:
    """Return the latest of the packages since a time that the other axis may have twice."""
    c = PEER_SEND.c
    query = (
        sa.select(PACKAGE)
        .join(PEER_SEND, c.package_id == PACKAGE.c.id)
        .where(c.system_id == system_id, c.started_at >= since, sa.text("duplicates > 0"))
    )
    rows = connection.execute(query.order_by(c.started_at.desc()).limit(limit))
    return list(map(row_to_package, rows))


def count_unconfirmed_incoming(connection: sa.Connection, system_id: str) -> int:
    """Count the unfinished deliveries of the packages that a link has brought."""
    sender = sa.select(PACKAGE.c.system_id).where(PACKAGE.c.id == DELIVERY.c.package_id)
    query = sa.select(sa.func.count()).where(*build_delivery_conditions(DeliveryFilter()))
    is_local = DELIVERY.c.system_id.is_distinct_from(system_id)
    query = query.select_from(DELIVERY).where(is_local, sender.scalar_subquery() == system_id)
    return connection.scalar(query) or 0


def has_exchanged_documents(connection: sa.Connection) -> tuple[bool, bool]:
    """Return whether any link has handed over a document, and whether any has brought one."""
    sent, received, p = PEER_SEND.c, PEER_RECEIVED_ITEM.c, PACKAGE.c

    def has_document(table: sa.Table, *conditions: sa.ColumnElement[bool]) -> bool:
        # A subquery keeps the database from searching all packages for one that has a row.
        is_document = sa.select(p.status_code.is_(None)).where(
            p.id == table.c.package_id, *conditions
        )
        query = sa.select(table.c.package_id).where(is_document.scalar_subquery())
        return connection.scalar(query.limit(1)) is not None

    is_foreign = (p.system_id == received.system_id) & p.accepted
    return (
        has_document(PEER_SEND, sent.doc_id.is_not(None)),
        has_document(PEER_RECEIVED_ITEM, is_foreign, received.reported_at.is_not(None)),
    )
