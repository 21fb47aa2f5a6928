"""Apply a recall, update or replacement to a delivery.

The delivery is stopped if no office has the document yet. Otherwise the office receives a change
request.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from uuid import UUID

from axis.delivery.admission.admit import NO_SYSTEM, AdmissionResult, DeliveryRoute
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.ids import derive_delivery_id
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
    get_initial_outcome,
)
from axis.delivery.transitions import apply_event
from axis.delivery.values import Delivery
from axis.envelope.values import OrganId
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import RECEIVER_ADDED, RECEIVER_FACT, RECEIVER_HOLDER, LedgerEvent


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeResult:
    """A delivery affected by a document change, with its change request and ledger entry."""

    delivery: Delivery
    request: ChangeRequestRecord
    entry: SealedLedgerEntry

    def add_to(self, changes: DeliveryChanges) -> None:
        """Record this result as a new change request."""
        changes.update(self.delivery, self.entry)
        changes.new_requests.append(self.request)
        if self.delivery.state is DeliveryState.RECALLED:
            changes.stopped.append(self.delivery)


def request_change(
    delivery: Delivery,
    *,
    kind: ChangeKind,
    by_package: UUID,
    sealer: EntrySealer,
    now: datetime,
    office_id: str | None = None,
) -> ChangeResult:
    """Return the effect of a recall, update or replacement on a delivery.

    The caller must have locked the delivery. ``office_id`` names the office that receives and
    answers the request, if that is not the office that received the document.
    """
    outcome = _get_initial_outcome(kind, delivery)
    request = ChangeRequestRecord(
        package_id=by_package,
        delivery_id=delivery.id,
        target_package_id=delivery.package_id,
        office_id=office_id or delivery.office_id,
        kind=kind,
        outcome=outcome,
        asked_at=now,
    )
    if (
        outcome is ChangeOutcome.STOPPED
        and kind in STOPPING_CHANGE_KINDS
        and delivery.state is not DeliveryState.RECALLED
    ):
        moved = apply_event(
            delivery, DeliveryEvent.RECALL, sealer=sealer, now=now, reason="recalled"
        )
        assert moved.entry is not None  # noqa: S101  the delivery was not recalled before
        return ChangeResult(delivery=moved.delivery, request=request, entry=moved.entry)
    entry = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CHANGE_REQUEST,
            at=now,
            package_id=delivery.package_id,
            delivery_id=delivery.id,
            occurrence=f"{by_package} {delivery.last_entry}",  # the change may be resent
            prev=delivery.last_entry,
            reason=outcome.value,
            recipient=delivery.address,
            facts={"kind": kind.value},
        )
    )
    return ChangeResult(
        delivery=replace(delivery, last_entry=entry.entry_id), request=request, entry=entry
    )


def add_holder_routes(
    admission: AdmissionResult,
    concerned: Iterable[tuple[ChangeKind, Delivery]],
    offices: Mapping[str, Collection[str]],
) -> tuple[AdmissionResult, Mapping[str, str]]:
    """Add routes so that a change request also reaches the offices that now hold the document.

    A document may have gone to another office than the one addressed: an operator redirected it, or
    the rule of a divided office chose another successor. The request then follows the document.

    Args:
        admission: the admission of the requesting package, with the routes to its addresses.
        concerned: the affected deliveries, each with the kind of change requested.
        offices: the offices that each address resolves to.

    Returns:
        the admission with all routes, and a mapping from each office that received the document to
        the office that receives the request.
    """
    routes = {route.address: route for route in admission.routes}
    request_offices = {
        office: route.office_id
        for route in admission.routes
        for office in offices.get(route.address, ())
    }
    request_offices |= {route.office_id: route.office_id for route in admission.routes}
    for kind, delivery in concerned:
        if (
            delivery.office_id in request_offices
            or _get_initial_outcome(kind, delivery) is not ChangeOutcome.PENDING
        ):
            continue
        routes[OrganId(delivery.address)] = build_route_to_holder(delivery)
        request_offices[delivery.office_id] = delivery.office_id
    # Each address has one delivery. If that delivery follows a document, the office that holds the
    # document answers instead of the office that the address resolves to.
    reached = {route.office_id for route in routes.values()}
    substitutes = {
        route.office_id: routes[route.address].office_id
        for route in admission.routes
        if route.office_id not in reached
    }
    request_offices = {
        office: substitutes.get(target, target) for office, target in request_offices.items()
    }
    return replace(admission, routes=tuple(routes.values())), request_offices


def build_routes_to_removed_receivers(
    admission: AdmissionResult,
    concerned: Iterable[tuple[ChangeKind, Delivery]],
    reached: Collection[str],
) -> dict[str, DeliveryRoute]:
    """Return the missing routes to the receivers that an update removes from a document.

    ``admission`` and the offices in ``reached`` are the results of :func:`add_holder_routes`.
    """
    routed = {route.address for route in admission.routes}
    return {
        delivery.address: build_route_to_holder(delivery)
        for kind, delivery in concerned
        if kind is ChangeKind.REMOVAL
        and delivery.office_id not in reached
        and delivery.address not in routed
    }


def build_route_to_holder(delivery: Delivery) -> DeliveryRoute:
    """Return the route that takes a change request to the office holding the document."""
    return DeliveryRoute(
        address=OrganId(delivery.address),
        office_id=delivery.office_id,
        served=None,
        system_id=delivery.system_id,
        held_reason=None if delivery.system_id else NO_SYSTEM,
        is_holder=True,
    )


def add_delivery(
    changes: DeliveryChanges,
    siblings: Sequence[Delivery],
    route: DeliveryRoute,
    sealer: EntrySealer,
    *,
    now: datetime,
    is_addressed: bool = False,
) -> Delivery:
    """Add a further delivery to a package, given the stored deliveries of that package.

    Unless the package itself addresses the office, the ledger entry says why the office gets it.
    """
    sibling = siblings[0]
    unsaved = [other for other in changes.added.values() if other.package_id == sibling.package_id]
    position = max(other.position for other in (*siblings, *unsaved)) + 1
    held = route.held_reason is not None
    role = RECEIVER_HOLDER if route.is_holder else RECEIVER_ADDED
    group = {"group": route.group} if route.group else None
    delivery_id = derive_delivery_id(sibling.package_id, route.address)
    entry = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CONSIGNMENT_HELD if held else LedgerEvent.CONTENT_CONSIGNMENT,
            at=now,
            package_id=sibling.package_id,
            delivery_id=delivery_id,
            prev=sealer.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, sibling.package_id),
            recipient=route.address,
            served=route.served,
            system=route.system_id,
            reason=route.held_reason,
            facts=group if is_addressed else {RECEIVER_FACT: role},
        )
    )
    delivery = replace(
        sibling,
        id=delivery_id,
        position=position,
        address=route.address,
        office_id=route.office_id,
        system_id=route.system_id,
        state=DeliveryState.HELD if held else DeliveryState.ROUTED,
        held_reason=route.held_reason,
        routed_at=now,
        last_entry=entry.entry_id,
        offered_at=None,
        fetched_at=None,
        confirmed_at=None,
        ended_at=None,
        status_code=None,
        tries=0,
        redirect_of=None,
    )
    changes.add(delivery, entry)
    return delivery


def _get_initial_outcome(kind: ChangeKind, delivery: Delivery) -> ChangeOutcome:
    fetched = delivery.fetched_at is not None
    return get_initial_outcome(kind, delivery.state, delivery.status_code, fetched=fetched)
