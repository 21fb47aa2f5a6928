"""Decide how unfinished deliveries react to a change of the directory or to a deadline."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Final

from axis.delivery.model.status_rules import REGISTERED_STATUSES
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import (
    EARLIER_VERSION_CAUSE,
    EXPIRED_PARKED_CAUSE,
    LINK_CAUSES,
    QUARANTINED_CAUSE,
    QUEUE_CAUSES,
    LinkCause,
)
from axis.delivery.transport.routing import (
    NO_SYSTEM,
    RoutingFacts,
    RoutingResult,
    resolve_delivery_address,
    route_delivery,
)
from axis.delivery.transport.states import OPEN_STATES, DeliveryEvent, DeliveryState
from axis.delivery.transport.transitions import DeliveryTransition, apply_event
from axis.directory.snapshot import Directory
from axis.directory.values import QUEUED_RECEIVE_METHODS, OfficeState, SystemState
from axis.ledger.entry import EntrySealer

#: The ledger's reason for a delivery that starts again because the wrong office had received it.
MISDELIVERED_REASON: Final = "misdelivered"
#: States of a delivery that starts again if it has gone to the wrong office.
MISDELIVERED_STATES: Final = frozenset(
    {DeliveryState.FETCHED, DeliveryState.CONFIRMED, DeliveryState.REFUSED, DeliveryState.EXPIRED}
)
#: Causes of parked deliveries for which the recipient is not responsible.
_WITHHOLDING_CAUSES: Final = frozenset(
    {QUARANTINED_CAUSE, EARLIER_VERSION_CAUSE, "by-operator", LinkCause.WAITING, LinkCause.REFUSED}
)


def end_overdue_delivery(
    delivery: Delivery, sealer: EntrySealer, now: datetime
) -> DeliveryTransition:
    """Return the transition for a delivery that was not confirmed within its lifetime."""
    if delivery.fetched_at is None:
        is_withheld = delivery.held_reason in _WITHHOLDING_CAUSES
        reason = EXPIRED_PARKED_CAUSE if is_withheld else "expired"
        return apply_event(delivery, DeliveryEvent.EXPIRE, sealer=sealer, now=now, reason=reason)
    if delivery.status_code in REGISTERED_STATUSES:
        return apply_event(
            delivery, DeliveryEvent.CONFIRM, sealer=sealer, now=now, reason="registered"
        )
    reason = LinkCause.UNCONFIRMED.value if delivery.held_reason in LINK_CAUSES else "unconfirmed"
    return apply_event(delivery, DeliveryEvent.EXPIRE, sealer=sealer, now=now, reason=reason)


def plan_rerouting(
    delivery: Delivery,
    directory: Directory,
    sealer: EntrySealer,
    now: datetime,
    facts: RoutingFacts,
) -> list[DeliveryTransition]:
    """Return the transitions by which an unfinished delivery follows the directory.

    An update that waits for an earlier package is released too, so pass it only when it is ready.
    """
    if delivery.state is DeliveryState.HELD:
        return release_held_delivery(delivery, directory, sealer, now, facts)
    route, cause = find_current_route(delivery, directory, now, facts), delivery.held_reason
    if delivery.state in OPEN_STATES:
        return reroute_delivery(delivery, route, directory, sealer, now)
    if cause == LinkCause.REFUSED:  # the national axis has refused it, and its office has moved
        is_ready = delivery.fetched_at is None and route.delivery.system_id != delivery.system_id
    elif cause in QUEUE_CAUSES:  # its office no longer uses the queue
        is_ready = not is_notified_through(delivery.system_id, route, directory)
    else:
        is_ready = cause == EARLIER_VERSION_CAUSE
    is_parked = delivery.state is DeliveryState.PARKED
    return release_delivery(route, sealer, now) if is_parked and is_ready else []


def find_current_route(
    delivery: Delivery, directory: Directory, now: datetime, facts: RoutingFacts
) -> RoutingResult:
    """Return a delivery's route according to the current directory."""
    if not _stays_with_office(delivery, directory, now, facts):
        return route_delivery(delivery, directory, now, facts)
    system = directory.get_office_system(delivery.office_id, now)
    if system is None:
        return RoutingResult(delivery, held_reason=NO_SYSTEM)
    return RoutingResult(replace(delivery, system_id=system.system_id))


def _stays_with_office(
    delivery: Delivery, directory: Directory, now: datetime, facts: RoutingFacts
) -> bool:
    """Return whether a delivery still belongs to its office.

    It does not if the office has closed, or if the reorganisation that led to the office has been
    revoked. A change follows the document that it changes, so it stays with an office that has it.
    """
    office = directory.get_office(delivery.office_id, now)
    if office is None or office.state != OfficeState.ACTIVE:
        return False
    resolution = resolve_delivery_address(delivery, directory, now, facts)
    if resolution is None or resolution.office_id == delivery.office_id:
        return True
    if (is_fetched := facts.asked.get((delivery.address, delivery.office_id))) is None:
        return False
    return is_fetched or resolution.office_id != resolution.written_office_id


def is_notified_through(system_id: str | None, route: RoutingResult, directory: Directory) -> bool:
    """Return whether a delivery is still routed through the given system's queue."""
    system = directory.get_system(system_id or "")
    is_same = route.held_reason is None and route.delivery.system_id == system_id
    return is_same and system is not None and system.receives_by in QUEUED_RECEIVE_METHODS


def release_delivery(
    route: RoutingResult,
    sealer: EntrySealer,
    now: datetime,
    *,
    who: str | None = None,
    why: str | None = None,
) -> list[DeliveryTransition]:
    """Return the state transitions that release a held or parked delivery.

    A delivery that cannot be routed is held instead.
    """
    system = None if route.held_reason else route.delivery.system_id
    rerouted = replace(route.delivery, system_id=system)
    released = apply_event(
        rerouted,
        DeliveryEvent.RELEASE,
        sealer=sealer,
        now=now,
        system=system,
        served=route.served,
        who=who,
        why=why,
    )
    if route.held_reason is None:
        return [released]
    held = apply_event(
        released.delivery, DeliveryEvent.HOLD, sealer=sealer, now=now, reason=route.held_reason
    )
    return [released, held]


def release_held_delivery(
    delivery: Delivery,
    directory: Directory,
    sealer: EntrySealer,
    now: datetime,
    facts: RoutingFacts,
) -> list[DeliveryTransition]:
    """Return the transitions that release a held delivery, or that update why it is held."""
    route = route_delivery(delivery, directory, now, facts)
    if route.held_reason is None:
        return release_delivery(route, sealer, now)
    if route.held_reason == delivery.held_reason:
        return []
    # Operators rely on the reason, which changes when an office closes.
    held = replace(route.delivery, held_reason=route.held_reason)
    return [apply_event(held, DeliveryEvent.HOLD, sealer=sealer, now=now)]


def reroute_delivery(
    delivery: Delivery,
    route: RoutingResult,
    directory: Directory,
    sealer: EntrySealer,
    now: datetime,
) -> list[DeliveryTransition]:
    """Return the transitions that move a delivery to its new route, if the route changed.

    A fetched delivery stays with its system as long as that system is connected and may confirm.
    """
    rerouted = route.delivery
    before = directory.get_system(delivery.system_id or "")
    may_confirm = before is not None and before.connected and before.state is not SystemState.CLOSED
    if delivery.state is DeliveryState.FETCHED and may_confirm:
        return []
    if route.held_reason is not None:
        if delivery.state is DeliveryState.FETCHED:
            return []  # it was fetched, and no other system can receive it yet
        held = replace(rerouted, system_id=None)
        return [
            apply_event(held, DeliveryEvent.HOLD, sealer=sealer, now=now, reason=route.held_reason)
        ]
    if (rerouted.office_id, rerouted.system_id) == (delivery.office_id, delivery.system_id):
        return []
    first = []
    if delivery.state is DeliveryState.FETCHED:
        first = [
            apply_event(delivery, DeliveryEvent.PARK, sealer=sealer, now=now, reason=NO_SYSTEM)
        ]
        parked = first[0].delivery
        rerouted = replace(parked, office_id=rerouted.office_id, system_id=rerouted.system_id)
    elif rerouted.system_id != delivery.system_id:
        rerouted = replace(rerouted, routed_at=now)
    released = apply_event(
        rerouted,
        DeliveryEvent.RELEASE,
        sealer=sealer,
        now=now,
        system=rerouted.system_id,
        served=route.served,
    )
    return [*first, released]


def is_still_carried(
    delivery: Delivery, directory: Directory, now: datetime, facts: RoutingFacts
) -> bool:
    """Return whether the address of a carried delivery still leads through the same office."""
    resolution = resolve_delivery_address(delivery, directory, now, facts)
    if resolution is None:
        return True
    offices = {resolution.written_office_id, *(step.to_office_id for step in resolution.via)}
    return delivery.office_id in offices


def is_misdelivered(
    delivery: Delivery, directory: Directory, now: datetime, facts: RoutingFacts
) -> bool:
    """Return whether a delivery went to an office or system that had no claim to it, then or now.

    This is the case if the directory change that routed it has been revoked.
    """

    def is_right(at: datetime) -> bool:
        system = directory.get_office_system(delivery.office_id, at)
        if system is None or system.system_id != delivery.system_id:
            return False
        if is_still_carried(delivery, directory, at, facts):
            return True
        # A change follows its document to any successor of a divided office.
        resolution = resolve_delivery_address(delivery, directory, at, facts)
        is_asked = (delivery.address, delivery.office_id) in facts.asked
        return is_asked and resolution is not None and resolution.by_rule

    is_handed_over = delivery.state in MISDELIVERED_STATES and delivery.system_id is not None
    is_handed_over |= delivery.state is DeliveryState.PARKED and delivery.fetched_at is not None
    return is_handed_over and not any(
        map(is_right, (delivery.routed_at, delivery.fetched_at or now, now))
    )
