"""Find confirmed copies and failed deliveries of packages, and reset their notifications."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.resubmission import DeliveryHistory
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import REFUSED_STATUS, ChangeKind
from axis.delivery.values import Delivery
from axis.store.deliveries import list_package_deliveries, lock_deliveries
from axis.store.packages import find_packages
from axis.store.peers import delete_forwarded_deliveries
from axis.store.requests import list_change_requests
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.webhooks import delete_webhook_pushes


def find_confirmed_copies(connection: sa.Connection, deliveries: Collection[Delivery]) -> set[UUID]:
    """Return the IDs of the deliveries whose package the receiving system already has.

    This is the case if the system has confirmed the same package for another office.
    """
    packages = {delivery.package_id for delivery in deliveries}
    if not packages:
        return set()
    c = DELIVERY.c
    query = sa.select(c.id, c.package_id, c.system_id)
    rows = connection.execute(
        query.where(c.package_id.in_(packages), c.state == DeliveryState.CONFIRMED.value)
    )
    kept = [tuple(row) for row in rows]
    return {
        delivery.id
        for delivery in deliveries
        for key, package_id, system_id in kept
        if (package_id, system_id) == (delivery.package_id, delivery.system_id)
        and key != delivery.id
    }


def lock_missing_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, DeliveryHistory]:
    """Lock the deliveries whose offices lack the given packages, and return their histories."""
    all_requests = list_change_requests(connection, package_ids)
    requests, updates = defaultdict(list), defaultdict(set)
    for request in all_requests:
        requests[request.delivery_id].append(request)
    if any(request.kind is ChangeKind.REMOVAL for request in all_requests):
        kinds = {ChangeKind.UPDATE, ChangeKind.REMOVAL}
        targets = {(r.package_id, r.target_package_id) for r in all_requests if r.kind in kinds}
        for sent in list_package_deliveries(connection, {update for update, _ in targets}):
            for update, target in targets:
                if update == sent.package_id:
                    updates[target, sent.office_id].add(update)
    involved = {key for r in all_requests for key in (r.package_id, r.answer_package_id) if key}
    received_at = {
        key: found.received_at for key, found in find_packages(connection, involved).items()
    }
    c = PACKAGE.c
    refusals = (
        sa.select(c.about_delivery_id, sa.func.max(c.received_at, type_=c.received_at.type))
        .where(c.about_package_id.in_(package_ids), c.status_code == REFUSED_STATUS)
        .group_by(c.about_delivery_id)
    )
    refused_at = {row[0]: row[1] for row in connection.execute(refusals)}

    def load(delivery: Delivery) -> DeliveryHistory:
        return DeliveryHistory(
            delivery=delivery,
            requests=requests[delivery.id],
            received_at=received_at,
            refused_at=refused_at.get(delivery.id),
            updates=updates[delivery.package_id, delivery.office_id],
        )

    deliveries = list_package_deliveries(connection, package_ids)
    missing = [delivery.id for delivery in deliveries if load(delivery).is_missing]
    return {key: load(delivery) for key, delivery in lock_deliveries(connection, missing).items()}


def reset_notifications(connection: sa.Connection, delivery_ids: Collection[UUID]) -> None:
    """Reset the notification state of the given deliveries.

    The deliveries are then treated as new, so they are forwarded to a peer or pushed to a webhook
    again.
    """
    delete_forwarded_deliveries(connection, delivery_ids)
    delete_webhook_pushes(connection, delivery_ids)
