"""Let the planner create, restart, stop and combine deliveries, with their ledger entries."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Final

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.lanes import get_priority_lane
from axis.delivery.transport.rerouting import reroute_delivery
from axis.delivery.transport.routing import DeliveryRoute, RoutingResult
from axis.delivery.transport.states import DeliveryEvent, DeliveryState
from axis.delivery.transport.transitions import apply_event
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import RECEIVER_FACT, LedgerEvent

#: Cause of a delivery that another one carries, because both go to the same office.
SAME_OFFICE_REASON: Final = "same-office"


def add_delivery(
    documents: DocumentSet, package: Package, route: DeliveryRoute, now: datetime, role: str | None
) -> Delivery:
    """Create a delivery. ``role`` says why an office gets a package that does not address it."""
    sealer, is_held = documents.sealer, route.held_reason is not None
    group = {"group": route.group} if route.group else None
    delivery_id = derive_delivery_id(package.id, route.address)
    # A document may have followed an urgent update into the express lane of another office.
    lane = documents.get_lane(package.id) if package.priority or package.status_code else None
    entry = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CONSIGNMENT_HELD if is_held else LedgerEvent.CONTENT_CONSIGNMENT,
            at=now,
            package_id=package.id,
            delivery_id=delivery_id,
            prev=sealer.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, package.id),
            recipient=route.address,
            served=route.served,
            system=route.system_id,
            reason=route.held_reason,
            facts={RECEIVER_FACT: role} if role else group,
        )
    )
    delivery = Delivery(
        id=delivery_id,
        package_id=package.id,
        position=documents.get_next_position(package.id),
        address=route.address,
        office_id=route.office_id,
        system_id=route.system_id,
        lane=lane or get_priority_lane(package.priority or 0),
        state=DeliveryState.HELD if is_held else DeliveryState.ROUTED,
        held_reason=route.held_reason,
        routed_at=now,
        last_entry=entry.entry_id,
    )
    documents.add_delivery(delivery, entry)
    documents.note_opened(package.id)
    return delivery


def restart_delivery(
    documents: DocumentSet,
    delivery: Delivery,
    route: DeliveryRoute,
    now: datetime,
    *,
    reason: str | None = None,
    status_code: str | None = None,
    fetched_at: datetime | None = None,
) -> Delivery:
    """Start a delivery again, with what it keeps of its last attempt. Hold it without a system."""
    sealer, system = documents.sealer, route.system_id
    documents.screened.discard(delivery.id)
    documents.note_opened(delivery.package_id)
    ended = replace(
        delivery, state=DeliveryState.REFUSED, office_id=route.office_id, system_id=system
    )
    event = DeliveryEvent.SEND_AGAIN
    steps = [
        apply_event(
            ended, event, sealer=sealer, now=now, system=system, served=route.served, reason=reason
        )
    ]
    if system is None:
        event, reason = DeliveryEvent.HOLD, route.held_reason
        steps.append(apply_event(steps[0].delivery, event, sealer=sealer, now=now, reason=reason))
    restarted = documents.changes.record(delivery, *steps)
    restarted = replace(restarted, status_code=status_code, fetched_at=fetched_at)
    documents.changes.update(restarted)
    return restarted


def move_delivery(
    documents: DocumentSet, delivery: Delivery, route: DeliveryRoute, now: datetime
) -> None:
    """Take an unfetched delivery to the mailbox of another office, or hold it for that office."""
    moved = replace(delivery, office_id=route.office_id, system_id=route.system_id)
    result, directory = (
        RoutingResult(moved, route.served, route.held_reason),
        documents.get_directory(),
    )
    documents.changes.record(
        delivery, *reroute_delivery(delivery, result, directory, documents.sealer, now)
    )
    documents.screened.add(delivery.id)


def apply_step(
    documents: DocumentSet, delivery: Delivery, event: DeliveryEvent, reason: str, now: datetime
) -> Delivery:
    """Stop, park or requeue a delivery."""
    system = None if event is DeliveryEvent.RECALL else delivery.system_id
    transition = apply_event(
        delivery, event, sealer=documents.sealer, now=now, reason=reason, system=system
    )
    return documents.changes.record(delivery, transition)


def carry_delivery(
    documents: DocumentSet, delivery: Delivery, carrier: Delivery, now: datetime
) -> None:
    """End a delivery because another one takes the same bytes to the same office."""
    ended = apply_event(
        delivery,
        DeliveryEvent.REDIRECT,
        sealer=documents.sealer,
        now=now,
        reason=SAME_OFFICE_REASON,
        served=carrier.address,
    )
    documents.changes.update(replace(ended.delivery, carried_by=carrier.id), ended.entry)
