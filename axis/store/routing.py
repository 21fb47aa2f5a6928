"""Load the facts that are needed to route the deliveries of stored packages again."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import ANSWER_STATUSES
from axis.delivery.model.values import Delivery
from axis.delivery.transport.routing import RoutingFacts
from axis.store.deliveries import row_to_delivery
from axis.store.documents import decode_addresses, find_owner_ids
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.directory import (
    DIRECTORY_CHANGE,
    OFFICE_CODE,
    SPLIT_RULE,
    SUCCESSION,
    SYSTEM_OFFICE,
)
from axis.store.tables.documents import RECIPIENT
from axis.store.visibility import build_membership_filter


def load_routing_facts(
    connection: sa.Connection, deliveries: Iterable[Delivery]
) -> dict[UUID, RoutingFacts]:
    """Return the routing facts of the given deliveries, by package id."""
    chosen = list(deliveries)
    ids = {delivery.package_id for delivery in chosen}
    owners, subunits = find_owner_ids(connection, ids), defaultdict[UUID, dict[str, str]](dict)
    recipients = sa.select(RECIPIENT.c.document_id, RECIPIENT.c.addresses).where(
        RECIPIENT.c.document_id.in_(set(owners.values())),
        RECIPIENT.c.office_id.in_({delivery.office_id for delivery in chosen}),
    )
    for key, addresses in connection.execute(recipients):
        subunits[key] |= {a.code: a.subunit for a in decode_addresses(addresses) if a.subunit}
    request, target = CHANGE_REQUEST.c, DELIVERY.c
    asked = defaultdict[UUID, dict[tuple[str, str], bool]](dict)
    place = request.package_id, target.address, target.office_id
    requests = (
        sa.select(*place, sa.func.count(target.fetched_at))
        .join(DELIVERY, target.id == request.delivery_id)
        .where(request.package_id.in_(ids))
        .group_by(*place)
    )
    for package_id, address, office_id, fetched in connection.execute(requests):
        asked[package_id][address, office_id] = fetched > 0
    c = PACKAGE.c
    packages = sa.select(c.id, c.document_type).where(c.id.in_(ids))
    return {
        row.id: RoutingFacts(
            document_type=row.document_type, subunits=subunits[owners[row.id]], asked=asked[row.id]
        )
        for row in connection.execute(packages)
    }


def list_deliveries_under_revoked_changes(
    connection: sa.Connection, *, revoked_after: datetime, routed_after: datetime
) -> list[Delivery]:
    """Return the deliveries that a recently revoked change may have routed, stopped or answered."""
    change = DIRECTORY_CHANGE.c
    query = sa.select(change.version).where(
        change.kind == "revoke", change.recorded_at > revoked_after
    )
    versions = list(connection.scalars(query))
    columns = (
        *(SUCCESSION.c.successor_id, SPLIT_RULE.c.successor_id),
        *(SYSTEM_OFFICE.c.office_id, OFFICE_CODE.c.office_id),
    )
    retired = [
        row
        for column in (columns if versions else ())
        for row in connection.execute(
            sa.select(column, change.recorded_at)
            .join(DIRECTORY_CHANGE, change.version == column.table.c.since_version)
            .where(column.table.c.until_version.in_(versions), column.is_not(None))
        )
    ]
    if not retired:
        return []
    c, since = DELIVERY.c, min(recorded_at for _, recorded_at in retired)
    offices = {office_id for office_id, _ in retired}
    is_there = build_membership_filter(c.office_id, offices) & (
        sa.func.coalesce(c.ended_at, c.fetched_at, c.routed_at) >= since
    )
    answered = sa.select(PACKAGE.c.about_delivery_id).where(
        PACKAGE.c.decided_at >= since,
        PACKAGE.c.status_code.in_(sorted(ANSWER_STATUSES)),
        build_membership_filter(PACKAGE.c.sender_office, offices),
    )
    deliveries = sa.select(DELIVERY).where(
        c.routed_at > routed_after, is_there | c.id.in_(answered)
    )
    return [row_to_delivery(row) for row in connection.execute(deliveries.order_by(c.routed_at))]
