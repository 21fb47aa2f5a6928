"""Ask the offices that have a document to accept a change, and stop it for those that do not."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Final, NamedTuple
from uuid import UUID

from axis.delivery.admission.routes import DeliveryRoute
from axis.delivery.causes import UNKNOWN_RECEPTION_CAUSE
from axis.delivery.document import is_recall, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.reconciliation import build_route_to_holder
from axis.delivery.states import ABANDONED_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
    get_initial_outcome,
)
from axis.delivery.transitions import apply_event
from axis.delivery.values import Delivery, Package
from axis.envelope.values import OrganId
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import LedgerEvent

if TYPE_CHECKING:
    from axis.delivery.submission import PackageSubmission


_FAILED_STATES: Final = {DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE}


class RequestedChange(NamedTuple):
    """A recall, update or replacement of one delivery."""

    kind: ChangeKind
    target: Delivery


class RequestRoutes(NamedTuple):
    """The routes of a package that makes change requests."""

    routes: tuple[DeliveryRoute, ...]
    #: by the office that received the document, the office that receives and answers the request
    answering_offices: Mapping[str, str]


def request_change(
    documents: DocumentSet,
    delivery_id: UUID,
    *,
    kind: ChangeKind,
    by_package: UUID,
    now: datetime,
    office_id: str | None = None,
) -> ChangeRequestRecord:
    """Apply a recall, update or replacement to a delivery, and return the request.

    ``office_id`` names the office that answers, if that is not the office of the delivery.
    """
    delivery = documents.get_delivery(delivery_id)
    if kind in STOPPING_CHANGE_KINDS:
        delivery = documents.restore_former_fetch(delivery)
    outcome = _get_initial_outcome(RequestedChange(kind, delivery))
    is_returned = outcome is ChangeOutcome.PENDING and documents.is_returned(delivery)
    if is_returned or documents.is_request_needless(kind, delivery):
        outcome = ChangeOutcome.MOOT
    is_stopped, reason = outcome is ChangeOutcome.STOPPED, "recalled"
    if _is_outcome_unknown(documents, RequestedChange(kind, delivery)):
        outcome, reason = ChangeOutcome.UNKNOWN, UNKNOWN_RECEPTION_CAUSE
    request = ChangeRequestRecord(
        package_id=by_package,
        delivery_id=delivery.id,
        target_package_id=delivery.package_id,
        office_id=office_id or delivery.office_id,
        kind=kind,
        outcome=outcome,
        asked_at=now,
    )
    notice = documents.find_delivery_to(by_package, delivery.address)
    if (own := notice and documents.find_own_withdrawal(notice)) and own.answered_at is None:
        # The office's copy was only delayed, and the new request takes the place of this one.
        documents.put_request(replace(own, outcome=ChangeOutcome.MOOT))
    documents.put_request(request)
    if is_stopped and delivery.state is not DeliveryState.RECALLED:
        stopped = apply_event(
            delivery, DeliveryEvent.RECALL, sealer=documents.sealer, now=now, reason=reason
        )
        documents.changes.record(delivery, stopped)
        return request
    entry = documents.sealer.seal(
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
    documents.changes.update(replace(delivery, last_entry=entry.entry_id), entry)
    return request


def get_withdrawal_kind(change: Package) -> ChangeKind:
    """Return the kind of the requests by which a package withdraws a document."""
    if is_update(change):
        return ChangeKind.REMOVAL
    return ChangeKind.RECALL if is_recall(change) else ChangeKind.TAKE_BACK


def route_requests(
    submission: PackageSubmission, requested: Iterable[RequestedChange], documents: DocumentSet
) -> RequestRoutes:
    """Return routes by which a change also reaches the offices that now hold the document.

    A document may have gone to another office than the one addressed: an operator redirected it, or
    the rule of a divided office chose another successor. The request then follows the document.
    """
    addressed = submission.admission.routes
    routes: dict[str, DeliveryRoute] = {route.address: route for route in addressed}
    answering = {
        office: route.office_id
        for route in addressed
        for office in submission.offices.get(route.address, ())
    }
    answering |= {route.office_id: route.office_id for route in addressed}
    unlisted = {route.office_id for route in submission.admission.unlisted}
    added = {(str(route.address), route.office_id): route for route in submission.admission.added}
    holders: dict[str, str] = {}  #: by office, the address whose delivery follows its copy
    asked = [c for c in requested if _needs_notice(c) or _is_outcome_unknown(documents, c)]
    # An address keeps its route if the office there has a copy too.
    copies = {(change.target.address, change.target.office_id) for change in asked}
    kept = {route.address for route in addressed if (route.address, route.office_id) in copies}
    for kind, target in asked:
        if kind in STOPPING_CHANGE_KINDS and target.address not in routes:
            # The successor's delivery carries this one, which is needed if the merger is revoked.
            office_id = answering.get(target.office_id, target.office_id)
            for route in () if submission.admission.from_peer else addressed:
                if target.office_id != office_id == route.office_id and not route.to_peer:
                    address = OrganId(target.address)
                    routes[address] = replace(
                        route,
                        address=address,
                        served=route.served or route.address,
                        group=None,
                        is_holder=True,
                    )
        if target.office_id not in answering and target.office_id not in unlisted:
            # A held delivery has no system to follow, but an update may add its office anyway.
            known = None if target.system_id else added.get((target.address, target.office_id))
            if target.address not in kept:
                routes[target.address] = known or build_route_to_holder(target)
            answering[target.office_id], holders[target.office_id] = (
                target.office_id,
                target.address,
            )
    # Each address has one delivery. If that delivery follows a document, the office that holds the
    # document answers instead of the office that the address resolves to.
    reached = {route.office_id for route in routes.values()}
    addresses = holders | {route.office_id: route.address for route in addressed}
    substitutes = {
        key: routes[code].office_id for key, code in addresses.items() if key not in reached
    }
    answering = {office: substitutes.get(other, other) for office, other in answering.items()}
    return RequestRoutes(tuple(routes.values()), answering)


def _needs_notice(change: RequestedChange) -> bool:
    """Return whether an office must answer, or stands in for an addressee and needs the change."""
    kind, target = change
    is_substitute = target.redirect_of is not None and target.state in _FAILED_STATES
    return _get_initial_outcome(change) is ChangeOutcome.PENDING or (
        is_substitute and kind not in STOPPING_CHANGE_KINDS
    )


def _is_outcome_unknown(documents: DocumentSet, change: RequestedChange) -> bool:
    """Return whether a withdrawal finds no fetch, but a restore may have lost one."""
    kind, target = change
    is_doubtful = target.held_reason == UNKNOWN_RECEPTION_CAUSE  # also if a peer has reported it
    if kind not in STOPPING_CHANGE_KINDS or not (
        is_doubtful or documents.may_have_lost_fetch(target.package_id)
    ):
        return False
    outcome = _get_initial_outcome(change)
    has_failed = outcome is ChangeOutcome.MOOT and target.state in ABANDONED_STATES
    return is_doubtful or has_failed or outcome is ChangeOutcome.STOPPED


def omit_outside_requests(
    submission: PackageSubmission, requested: Iterable[RequestedChange]
) -> list[RequestedChange]:
    """Omit the questions that a national change asks outside offices, which answer elsewhere."""
    outside = {route.office_id for route in submission.admission.unlisted if route.to_peer}
    return [
        change
        for change in requested
        if not submission.admission.is_national
        or _get_initial_outcome(change) is not ChangeOutcome.PENDING
        or not (
            change.target.office_id in outside or change.target.system_id == submission.system_id
        )
        or any(route.office_id == change.target.office_id for route in submission.admission.routes)
    ]


def _get_initial_outcome(change: RequestedChange) -> ChangeOutcome:
    delivery = change.target
    # A carried delivery is a target only while its carrier is unfetched or has just been stopped.
    state = DeliveryState.ROUTED if delivery.carried_by else delivery.state
    fetched = delivery.fetched_at is not None
    return get_initial_outcome(
        change.kind, state, delivery.status_code, fetched=fetched, cause=delivery.held_reason
    )
