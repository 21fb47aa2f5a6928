"""Explain why deliveries are not confirmed, from the state of the receiving systems."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import DeliveryExplanation
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.transport.states import FINAL_STATES
from axis.errors import Lang
from axis.services.deliveries.explanations import explain_delivery
from axis.settings import Settings
from axis.store.delivery_search import select_unreported_failures
from axis.store.engine import transaction
from axis.store.peers import find_peer_refusals, select_peers
from axis.store.systems import find_systems, list_last_requests, list_queue_health


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryLateness:
    """The number of overdue deliveries and the earliest confirmation deadline."""

    late: int
    due_at: datetime


def compute_lateness(
    deliveries: Iterable[Delivery],
    settings: Settings,
    *,
    now: datetime,
    count_of: Callable[[Delivery], int] = lambda _: 1,
) -> DeliveryLateness | None:
    """Count the overdue deliveries and find the earliest confirmation deadline.

    Return None if no delivery is unfinished.
    """
    deadlines = DeliveryDeadlines.from_settings(settings)
    due = [
        (deadlines.compute_deadline(delivery.lane, delivery.routed_at), count_of(delivery))
        for delivery in deliveries
        if delivery.state not in FINAL_STATES
    ]
    late = sum(count for at, count in due if at <= now)
    return DeliveryLateness(late=late, due_at=min(due)[0]) if due else None


def explain_unconfirmed_deliveries(
    engine: sa.Engine, deliveries: Sequence[Delivery], *, now: datetime, lang: Lang
) -> Mapping[UUID, DeliveryExplanation]:
    """Explain why each delivery is still unconfirmed, keyed by delivery id.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    names = {delivery.system_id for delivery in deliveries if delivery.system_id}
    with transaction(engine) as connection:
        systems = find_systems(connection, names)
        health, calls = list_queue_health(connection), list_last_requests(connection)
        refused = find_peer_refusals(connection, deliveries)
        links = {peer.system_id: peer for peer in select_peers(connection) if peer.vxp_system_id}
        unreported = select_unreported_failures(
            connection, [d.id for d in deliveries if d.ended_at]
        )
    reason_by_id = {
        delivery.id: explain_delivery(
            delivery,
            system=systems.get(delivery.system_id or ""),
            health=health.get(delivery.system_id or ""),
            called=calls.get(delivery.system_id or ""),
            refused=refused.get(delivery.id),
            link=links.get(delivery.system_id or ""),
            is_unreported=delivery.id in unreported,
            now=now,
            lang=lang,
        )
        for delivery in deliveries
    }
    return {key: reason for key, reason in reason_by_id.items() if reason is not None}
