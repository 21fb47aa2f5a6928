"""Give each office one copy of each package, and let recipients and requests follow deliveries.

Every event that can change a document's recipients ends with :func:`reconcile`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final
from uuid import UUID

from msgspec import structs

from axis.delivery.admission.routes import NO_SYSTEM, DeliveryRoute
from axis.delivery.causes import LINK_CAUSES, SUPERSEDED_CAUSE, LinkCause
from axis.delivery.document import Document, is_change, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.ids import derive_delivery_id
from axis.delivery.lanes import get_priority_lane
from axis.delivery.placement import add_address
from axis.delivery.states import ENDED_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    REGISTERED_STATUSES,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.transitions import apply_event
from axis.delivery.values import Delivery, Package
from axis.envelope.values import OrganId
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import RECEIVER_ADDED, RECEIVER_FACT, RECEIVER_HOLDER, LedgerEvent

#: Hold reason of a reopened delivery that has no route yet. The scheduler routes it.
SENT_AGAIN_REASON: Final = "sent-again"
#: Cause of a delivery that another one carries, because both go to the same office.
SAME_OFFICE_REASON: Final = "same-office"


def reconcile(documents: DocumentSet, now: datetime) -> None:
    """Give each office one copy of each package, and keep recipients and requests in step."""
    moved = {after.id for _, after in documents.changes.moves}
    moved |= {
        key
        for key in documents.changes.restarted
        if documents.get_stored_state(key) is DeliveryState.PARKED
    }
    _close_obsolete_requests(documents)
    _separate_addresses(documents, now)
    _follow_moves(documents)
    for deliveries in _group_copies(documents):
        _combine_copies(documents, deliveries, moved, now)
    for delivery in documents.list_deliveries(documents.packages.values()):
        carrier = documents.get_carrier(delivery)
        if carrier.carried_by not in {None, delivery.carried_by}:  # it is now carried itself
            documents.changes.update(replace(delivery, carried_by=carrier.carried_by))


def build_pending_route(delivery: Delivery) -> DeliveryRoute:
    """Return a route to a delivery's address, for which the scheduler finds the system."""
    reason = SENT_AGAIN_REASON if delivery.system_id else NO_SYSTEM
    route = build_route_to_holder(delivery)
    return replace(route, system_id=None, held_reason=reason, is_holder=False)


def ensure_delivery(
    documents: DocumentSet,
    package: Package,
    route: DeliveryRoute,
    now: datetime,
    *,
    is_addressed: bool = False,
) -> Delivery:
    """Deliver a stored package by a route, unless the office has it or is about to get it.

    Unless the package itself addresses the office, the ledger entry says why the office gets it.
    """
    delivery = documents.find_delivery_to(package.id, route.address)
    if delivery is None:
        return _add_delivery(documents, package, route, now, is_addressed=is_addressed)
    is_replaced = delivery.state is DeliveryState.REDIRECTED and delivery.carried_by is None
    if is_replaced or documents.is_missing(delivery):
        documents.cancel_withdrawals(delivery, now)
        return reopen_delivery(documents, delivery, route, now)
    return delivery


def complete_additions(
    documents: DocumentSet,
    document: Document,
    updates: Collection[UUID],
    packages: Sequence[Package],
    now: datetime,
) -> None:
    """Deliver packages to the offices that some updates have added, unless they were sent them."""
    sent = {d.address: d for d in documents.list_deliveries(documents.list_packages(document))}
    for code, last in sent.items():
        address = documents.get_address(last)
        for package in packages if address.is_wanted and address.added_by in updates else ():
            if documents.find_delivery_to(package.id, code) is None:
                ensure_delivery(documents, package, build_pending_route(last), now)


def reopen_delivery(
    documents: DocumentSet,
    delivery: Delivery,
    route: DeliveryRoute | None,
    now: datetime,
    *,
    reason: str | None = None,
) -> Delivery:
    """Start a delivery again. If it has no route to a system, it is held."""
    sealer, event = documents.sealer, DeliveryEvent.SEND_AGAIN
    status = None if reason else _find_standing_status(documents, delivery)
    documents.screened.discard(delivery.id)
    if delivery.fetched_at or delivery.status_code == REFUSED_STATUS:
        documents.put_former_fetch(delivery, None)
    if delivery.state in {DeliveryState.HELD, DeliveryState.PARKED}:  # its office has returned it
        delivery = replace(delivery, state=DeliveryState.FETCHED)
    if route is not None and route.system_id is not None:
        rerouted = replace(delivery, office_id=route.office_id, system_id=route.system_id)
        system, served = route.system_id, route.served
        reopened = apply_event(
            rerouted, event, sealer=sealer, now=now, system=system, served=served, reason=reason
        )
        return _keep_status(documents, documents.changes.record(delivery, reopened), status)
    reopened = apply_event(delivery, event, sealer=sealer, now=now, reason=reason)
    reason = route.held_reason if route is not None else SENT_AGAIN_REASON
    waiting = replace(reopened.delivery, system_id=None)
    held = apply_event(waiting, DeliveryEvent.HOLD, sealer=sealer, now=now, reason=reason)
    return _keep_status(documents, documents.changes.record(delivery, reopened, held), status)


def _find_standing_status(documents: DocumentSet, delivery: Delivery) -> str | None:
    """Return the progress that an office has reported although its delivery has failed."""
    has_failed = delivery.state in ENDED_STATES and delivery.held_reason not in LINK_CAUSES
    is_registered = delivery.status_code in REGISTERED_STATUSES
    is_asked = documents.list_withdrawals(delivery)  # it may have given the document back
    return delivery.status_code if has_failed and is_registered and not is_asked else None


def _keep_status(documents: DocumentSet, delivery: Delivery, status: str | None) -> Delivery:
    documents.changes.update(kept := replace(delivery, status_code=status))
    return kept


def _add_delivery(
    documents: DocumentSet,
    package: Package,
    route: DeliveryRoute,
    now: datetime,
    *,
    is_addressed: bool,
) -> Delivery:
    sealer, is_held = documents.sealer, route.held_reason is not None
    role = RECEIVER_HOLDER if route.is_holder else RECEIVER_ADDED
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
            facts=group if is_addressed else {RECEIVER_FACT: role},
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
    if document := documents.get_owner(package.id):
        add_address(documents, document, route.office_id, route.address, route.group)
    return delivery


def _close_obsolete_requests(documents: DocumentSet) -> None:
    """Close the requests about a stopped delivery, and the requests of a stopped change."""
    stopped = [
        delivery
        for delivery in documents.changes.updated.values()
        # An office that has moved back answers a national sender without this axis.
        if delivery.state is DeliveryState.RECALLED or delivery.held_reason == LinkCause.RETURNED
    ]
    targets = {delivery.id for delivery in stopped}
    # A change that was stopped earlier may reach the office under another address by now.
    ended = (d for d in stopped if documents.get_stored_state(d.id) is not DeliveryState.RECALLED)
    superseded = (
        d for d in documents.changes.updated.values() if d.held_reason == SUPERSEDED_CAUSE
    )
    changes = {(delivery.package_id, delivery.office_id) for delivery in (*ended, *superseded)}
    replaced = {(delivery.redirect_of, delivery.office_id) for delivery in stopped}
    for request in list(documents.iter_requests()):
        is_obsolete = (
            request.delivery_id in targets
            or (request.delivery_id, request.office_id) in replaced
            or (request.package_id, request.office_id) in changes
        )
        if is_obsolete and request.outcome is ChangeOutcome.PENDING:
            documents.put_request(replace(request, outcome=ChangeOutcome.MOOT))


def _separate_addresses(documents: DocumentSet, now: datetime) -> None:
    """Give an address its own delivery again if its carrier was recalled or went elsewhere."""
    for delivery in documents.list_deliveries(documents.packages.values()):
        carrier = documents.get_carrier(delivery)
        if carrier.id == delivery.id or carrier.id not in documents.changes.updated:
            continue
        if carrier.office_id != delivery.office_id:
            reopen_delivery(documents, delivery, None, now)
        elif carrier.state is DeliveryState.RECALLED:
            reopen_delivery(documents, delivery, build_route_to_holder(carrier), now)


def build_route_to_holder(delivery: Delivery) -> DeliveryRoute:
    """Return the route to the office and system that a delivery went to."""
    return DeliveryRoute(
        address=OrganId(delivery.address),
        office_id=delivery.office_id,
        served=None,
        system_id=delivery.system_id,
        held_reason=None if delivery.system_id else NO_SYSTEM,
        is_holder=True,
    )


def _follow_moves(documents: DocumentSet) -> None:
    """Move the sender's decisions and the open requests to the offices that now get deliveries."""
    moves, documents.changes.moves = documents.changes.moves, []
    new_offices = {
        (before.package_id, before.office_id): after.office_id for before, after in moves
    }
    for request in list(documents.iter_requests()):
        office_id = new_offices.get((request.package_id, request.office_id))
        if office_id is None or request.outcome not in {
            ChangeOutcome.PENDING,
            ChangeOutcome.STOPPED,
            ChangeOutcome.UNKNOWN,
        }:
            continue
        if not _stays_asked(documents, request):
            documents.put_request(replace(request, office_id=office_id))
    owned = [(move, owner) for move in moves if (owner := documents.get_owner(move[0].package_id))]
    for (before, after), document in owned:
        address = structs.replace(documents.get_address(before), code=after.address)
        sent = (documents.find_delivery_to(key, after.address) for key in document.package_ids)
        first = next(filter(None, sent), after)
        # A redirection does not withdraw the document from a recipient in its own right.
        if address.is_wanted or before.address == after.address or first.redirect_of:
            documents.put_address(document, after.office_id, address)
    for (before, _), document in owned:
        left = (documents.find_delivery_to(key, before.address) for key in document.package_ids)
        if all(delivery is None or delivery.office_id != before.office_id for delivery in left):
            documents.remove_address(document, before.office_id, before.address)


def _stays_asked(documents: DocumentSet, request: ChangeRequestRecord) -> bool:
    """Return whether an office is asked about its own copy, and still gets the change."""
    target = documents.find_delivery(request.delivery_id)
    if target is None or target.office_id != request.office_id:
        return False
    return any(
        delivery.office_id == request.office_id and documents.may_reach_office(delivery)
        for delivery in documents.list_deliveries([documents.packages[request.package_id]])
        if delivery.carried_by is None
    )


def _group_copies(documents: DocumentSet) -> Iterable[list[Delivery]]:
    """Group the deliveries that take the same bytes to the same office.

    The bytes of a document can be in two packages, if the office's next system submitted them too.
    """
    copies: dict[tuple[object, str], list[Delivery]] = defaultdict(list)
    for document in documents.documents.values():
        digests = set[bytes]()
        for package in documents.list_packages(document):
            is_own = is_change(package) and not is_update(package)
            is_repeated = package.digest in digests
            digests.add(package.digest)
            for delivery in documents.list_deliveries([package]):
                # An update that adds or removes an office again is a new decision for that office.
                is_new = (
                    is_repeated and package.id in documents.get_address(delivery).list_changes()
                )
                content = package.id if is_own or is_new else (document.id, package.digest)
                if delivery.carried_by is None:
                    copies[content, delivery.office_id].append(delivery)
    return [deliveries for deliveries in copies.values() if len(deliveries) > 1]


def _combine_copies(
    documents: DocumentSet,
    deliveries: Sequence[Delivery],
    moved: Collection[UUID],
    now: datetime,
) -> None:
    """Let one delivery carry the others that the office's system has not fetched."""
    live = [
        delivery
        for delivery in deliveries
        if documents.may_reach_office(delivery)
        and not documents.is_missing(delivery)
        and delivery.state is not DeliveryState.PARKED
        and delivery.held_reason != SENT_AGAIN_REASON
    ]
    received = {d.id for d in live if d.status_code or (d.fetched_at and d.id not in moved)}
    live.sort(
        key=lambda d: (
            d.id not in received,
            d.fetched_at is None,
            d.state is DeliveryState.HELD,
            d.id in moved or d.id in documents.indirect,
        )
    )
    for delivery in live[1:]:
        # A copy that a former system has fetched is needless only if the office has another.
        if delivery.id not in received and (delivery.fetched_at is None or live[0].id in received):
            carry_delivery(documents, delivery, live[0], now)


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


def show_carried_deliveries(
    deliveries: Sequence[Delivery], others: Iterable[Delivery] = ()
) -> list[Delivery]:
    """Return deliveries as their sender sees them: a carried one has the state of its carrier.

    ``others`` are the deliveries of other packages that the carriers may be among.
    """
    known = {delivery.id: delivery for delivery in (*others, *deliveries)}
    replacements = {d.redirect_of: d for d in known.values() if d.redirect_of is not None}
    shown = []
    for delivery in deliveries:
        final = known.get(delivery.carried_by or delivery.id, delivery)
        while (
            delivery.carried_by
            and final.state is DeliveryState.REDIRECTED
            and final.id in replacements
        ):
            final = replacements[final.id]
        identity = {name: getattr(delivery, name) for name in _IDENTITY_FIELDS}
        identity["doubt"] = delivery.doubt or final.doubt
        shown.append(delivery if final is delivery else replace(final, **identity))
    return shown


_IDENTITY_FIELDS: Final = ("id", "package_id", "position", "address", "redirect_of", "carried_by")
