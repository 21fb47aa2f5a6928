"""Find confirmed copies and failed deliveries of packages, and reset their notifications."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.states import ENDED_STATES, DeliveryState
from axis.delivery.status_rules import REFUSED_STATUS, STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.values import Delivery
from axis.store.deliveries import row_to_delivery
from axis.store.peers import delete_forwarded_deliveries
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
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


def lock_failed_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[Delivery]:
    """Lock and return the deliveries that failed or whose document was returned.

    This includes deliveries that the office returned, either with status 02 or by agreeing (status
    15) to a recall that came after the document.
    """
    c, request = DELIVERY.c, CHANGE_REQUEST.c
    final_states = [state.value for state in ENDED_STATES - {DeliveryState.REDIRECTED}]
    given_back = sa.exists().where(
        request.target_package_id == c.package_id,
        request.delivery_id == c.id,
        request.kind.in_(sorted(STOPPING_CHANGE_KINDS)),
        request.outcome == ChangeOutcome.AGREED.value,
        request.answered_at >= c.routed_at,
    )
    returned = sa.and_(
        c.state.in_([DeliveryState.FETCHED.value, DeliveryState.CONFIRMED.value]),
        sa.or_(c.status_code == REFUSED_STATUS, given_back),
    )
    query = (
        sa.select(DELIVERY)
        .where(c.package_id.in_(package_ids), sa.or_(c.state.in_(final_states), returned))
        .order_by(c.id)
        .with_for_update()
    )
    return [row_to_delivery(row) for row in connection.execute(query)]


def find_return_times(
    connection: sa.Connection, deliveries: Collection[Delivery]
) -> dict[UUID, datetime]:
    """Return when the document of each delivery was recalled or returned.

    This is when the axis received the recall that stopped the delivery, the answer 15 to a recall,
    or the status 02.
    """
    request, c = CHANGE_REQUEST.c, PACKAGE.c
    packages = {delivery.package_id for delivery in deliveries}
    ended_by = sa.func.coalesce(request.answer_package_id, request.package_id)
    recalls = (
        sa.select(request.delivery_id, sa.func.max(c.received_at, type_=c.received_at.type))
        .join(PACKAGE, c.id == ended_by)
        .where(
            request.target_package_id.in_(packages),
            request.delivery_id.in_({delivery.id for delivery in deliveries}),
            request.kind.in_(sorted(STOPPING_CHANGE_KINDS)),
            request.outcome.in_(
                [ChangeOutcome.STOPPED.value, ChangeOutcome.AGREED.value, ChangeOutcome.MOOT.value]
            ),
        )
        .group_by(request.delivery_id)
    )
    refusals = (
        sa.select(c.about_delivery_id, sa.func.max(c.received_at, type_=c.received_at.type))
        .where(c.about_package_id.in_(packages), c.status_code == REFUSED_STATUS)
        .group_by(c.about_delivery_id)
    )
    found: dict[UUID, datetime] = {}
    for query in (recalls, refusals):
        for delivery_id, at in connection.execute(query):
            found[delivery_id] = max(at, found.get(delivery_id, at))
    return found


def reset_notifications(connection: sa.Connection, delivery_ids: Collection[UUID]) -> None:
    """Reset the notification state of the given deliveries.

    The deliveries are then treated as new, so they are forwarded to a peer or pushed to a webhook
    again.
    """
    delete_forwarded_deliveries(connection, delivery_ids)
    delete_webhook_pushes(connection, delivery_ids)
