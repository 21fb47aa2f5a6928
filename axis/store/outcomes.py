"""Find confirmed copies and failed deliveries of packages, and reset their notifications."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.states import OVER, State
from axis.delivery.status_rules import REFUSED, STOPS, Outcome
from axis.delivery.values import Delivery
from axis.store.deliveries import record_of
from axis.store.peers import forget_relayed
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.webhooks import forget_pushes


def kept_for_others(connection: sa.Connection, deliveries: Collection[Delivery]) -> set[UUID]:
    """Return the deliveries whose system has confirmed the same package for another office."""
    packages = {delivery.package_id for delivery in deliveries}
    if not packages:
        return set()
    c = DELIVERY.c
    query = sa.select(c.id, c.package_id, c.system_id)
    rows = connection.execute(
        query.where(c.package_id.in_(packages), c.state == State.CONFIRMED.value)
    )
    kept = [tuple(row) for row in rows]
    return {
        delivery.id
        for delivery in deliveries
        for key, package_id, system_id in kept
        if (package_id, system_id) == (delivery.package_id, delivery.system_id)
        and key != delivery.id
    }


def ended_without(connection: sa.Connection, package_ids: Collection[UUID]) -> list[Delivery]:
    """Lock and return the deliveries that ended without the office keeping the document.

    This includes deliveries that the office returned, either with status 02 or by agreeing (status
    15) to a recall that came after the document.
    """
    c, request = DELIVERY.c, CHANGE_REQUEST.c
    final_states = [state.value for state in OVER - {State.REDIRECTED}]
    given_back = sa.exists().where(
        request.target_package_id == c.package_id,
        request.delivery_id == c.id,
        request.kind.in_(sorted(STOPS)),
        request.outcome == Outcome.AGREED.value,
        request.answered_at >= c.routed_at,
    )
    returned = sa.and_(
        c.state.in_([State.FETCHED.value, State.CONFIRMED.value]),
        sa.or_(c.status_code == REFUSED, given_back),
    )
    query = (
        sa.select(DELIVERY)
        .where(c.package_id.in_(package_ids), sa.or_(c.state.in_(final_states), returned))
        .order_by(c.id)
        .with_for_update()
    )
    return [record_of(row) for row in connection.execute(query)]


def returned_at(
    connection: sa.Connection, deliveries: Collection[Delivery]
) -> dict[UUID, datetime]:
    """Return, for each delivery, the time at which its document was recalled or returned.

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
            request.kind.in_(sorted(STOPS)),
            request.outcome.in_([Outcome.STOPPED.value, Outcome.AGREED.value, Outcome.MOOT.value]),
        )
        .group_by(request.delivery_id)
    )
    refusals = (
        sa.select(c.about_delivery_id, sa.func.max(c.received_at, type_=c.received_at.type))
        .where(c.about_package_id.in_(packages), c.status_code == REFUSED)
        .group_by(c.about_delivery_id)
    )
    found: dict[UUID, datetime] = {}
    for query in (recalls, refusals):
        for delivery_id, at in connection.execute(query):
            found[delivery_id] = max(at, found.get(delivery_id, at))
    return found


def begin_anew(connection: sa.Connection, delivery_ids: Collection[UUID]) -> None:
    """Reset the notifications of deliveries, so that they are treated as new.

    The deliveries are then forwarded to another axis, or pushed to a webhook, once more.
    """
    forget_relayed(connection, delivery_ids)
    forget_pushes(connection, delivery_ids)
