"""Apply a recall, update or replacement to a delivery.

The delivery is stopped if no office has the document yet. Otherwise the office receives a change
request.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from uuid import UUID

from axis.delivery.admission.admit import NO_SYSTEM, Admission, Route
from axis.delivery.ids import delivery_id_of
from axis.delivery.states import Event, State
from axis.delivery.status_rules import STOPS, Kind, Outcome, initial_outcome
from axis.delivery.transitions import move
from axis.delivery.values import Delivery
from axis.envelope.values import OrganId
from axis.ledger.entry import Entry, SealedEntry, Sealer
from axis.ledger.events import ADDED, HOLDER, RECEIVER
from axis.ledger.events import Event as Evidence
from axis.store.requests import RequestRecord


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeResult:
    """A delivery affected by a document change, with its change request and ledger entry."""

    delivery: Delivery
    request: RequestRecord
    entry: SealedEntry


def request_change(
    delivery: Delivery,
    *,
    kind: Kind,
    by_package: UUID,
    sealer: Sealer,
    now: datetime,
    office_id: str | None = None,
) -> ChangeResult:
    """Return the effect of a recall, update or replacement on a delivery.

    The caller must have locked the delivery. ``office_id`` names the office that receives and
    answers the request, if that is not the office that received the document.
    """
    outcome = _outcome(kind, delivery)
    request = RequestRecord(
        package_id=by_package,
        delivery_id=delivery.id,
        target_package_id=delivery.package_id,
        office_id=office_id or delivery.office_id,
        kind=kind,
        outcome=outcome,
        asked_at=now,
    )
    if outcome is Outcome.STOPPED and kind in STOPS and delivery.state is not State.RECALLED:
        moved = move(delivery, Event.RECALL, sealer=sealer, now=now, reason="recalled")
        assert moved.entry is not None  # noqa: S101  the delivery was not recalled before
        return ChangeResult(delivery=moved.delivery, request=request, entry=moved.entry)
    entry = sealer.seal(
        Entry(
            event=Evidence.CHANGE_REQUEST,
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


def with_holders(
    admission: Admission,
    concerned: Iterable[tuple[Kind, Delivery]],
    offices: Mapping[str, Collection[str]],
) -> tuple[Admission, Mapping[str, str]]:
    """Route a change request to the offices that hold the document as well as its addressees.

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
        if delivery.office_id in request_offices or _outcome(kind, delivery) is not Outcome.PENDING:
            continue
        routes[OrganId(delivery.address)] = route_to_holder(delivery)
        request_offices[delivery.office_id] = delivery.office_id
    # Each address has one delivery. If that delivery follows a document, the office that holds the
    # document answers instead of the office that the address resolves to.
    reached = {route.office_id for route in routes.values()}
    substitutes = {
        route.office_id: routes[route.address].office_id
        for route in admission.routes
        if route.office_id not in reached
    }
    request_offices = {office: substitutes.get(target, target) for office, target in request_offices.items()}
    return replace(admission, routes=tuple(routes.values())), request_offices


def routes_to_removed(
    admission: Admission, concerned: Iterable[tuple[Kind, Delivery]], reached: Collection[str]
) -> dict[str, Route]:
    """Return routes, by address, to offices that an update removes but does not reach.

    ``admission`` and the offices in ``reached`` are the results of :func:`with_holders`.
    """
    routed = {route.address for route in admission.routes}
    return {
        delivery.address: route_to_holder(delivery)
        for kind, delivery in concerned
        if kind is Kind.REMOVAL
        and delivery.office_id not in reached
        and delivery.address not in routed
    }


def route_to_holder(delivery: Delivery) -> Route:
    """Return the route of a change request to the office that holds a delivery's document."""
    return Route(
        address=OrganId(delivery.address),
        office_id=delivery.office_id,
        served=None,
        system_id=delivery.system_id,
        held_reason=None if delivery.system_id else NO_SYSTEM,
        is_holder=True,
    )


def further_delivery(
    sibling: Delivery, route: Route, position: int, sealer: Sealer, *, now: datetime
) -> tuple[Delivery, SealedEntry]:
    """Return an additional delivery of a package, copied from ``sibling``, and its ledger entry."""
    held = route.held_reason is not None
    delivery_id = delivery_id_of(sibling.package_id, route.address)
    entry = sealer.seal(
        Entry(
            event=Evidence.CONSIGNMENT_HELD if held else Evidence.CONTENT_CONSIGNMENT,
            at=now,
            package_id=sibling.package_id,
            delivery_id=delivery_id,
            prev=sealer.entry_id(Evidence.SUBMISSION_ACCEPTANCE, sibling.package_id),
            recipient=route.address,
            served=route.served,
            system=route.system_id,
            reason=route.held_reason,
            facts={RECEIVER: HOLDER if route.is_holder else ADDED},
        )
    )
    delivery = replace(
        sibling,
        id=delivery_id,
        position=position,
        address=route.address,
        office_id=route.office_id,
        system_id=route.system_id,
        state=State.HELD if held else State.ROUTED,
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
    return delivery, entry


def _outcome(kind: Kind, delivery: Delivery) -> Outcome:
    fetched = delivery.fetched_at is not None
    return initial_outcome(kind, delivery.state, delivery.status_code, fetched=fetched)
