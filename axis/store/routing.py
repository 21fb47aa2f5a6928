"""Load the facts that are needed to route the deliveries of stored packages again."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.routing import RoutingFacts
from axis.delivery.values import Delivery
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST


def load_routing_facts(
    connection: sa.Connection, deliveries: Iterable[Delivery]
) -> dict[UUID, RoutingFacts]:
    """Return the routing facts of the given deliveries, by package id."""
    ids = {delivery.package_id for delivery in deliveries}
    request, asked = CHANGE_REQUEST.c, defaultdict[UUID, dict[str, bool]](dict)
    requests = (
        sa.select(request.package_id, request.office_id, sa.func.count(DELIVERY.c.fetched_at))
        .join(DELIVERY, DELIVERY.c.id == request.delivery_id)
        .where(request.package_id.in_(ids))
        .group_by(request.package_id, request.office_id)
    )
    for package_id, office_id, fetched in connection.execute(requests):
        asked[package_id][office_id] = fetched > 0
    c = PACKAGE.c
    packages = sa.select(c.id, c.document_type).where(c.id.in_(ids))
    return {
        row.id: RoutingFacts(document_type=row.document_type, asked=asked[row.id])
        for row in connection.execute(packages)
    }
