"""Adjust deliveries and requests to the copies that the national axis has given an office."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Final

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.causes import LinkCause
from axis.delivery.change_requests import request_change
from axis.delivery.decisions import record_decision
from axis.delivery.document import DecisionKind, is_recall
from axis.delivery.document_set import DocumentSet
from axis.delivery.link_outcomes import record_unwanted_copy
from axis.delivery.reconciliation import build_route_to_holder, reopen_delivery
from axis.delivery.rerouting import to_delivery_route
from axis.delivery.routing import RoutingResult
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.delivery.status_rules import REFUSED_STATUS, ChangeKind, ChangeOutcome
from axis.delivery.transitions import apply_event
from axis.delivery.values import Delivery, Package
from axis.envelope.values import DocumentEnvelope, ReceiverType

#: The ledger's reason for a delivery that passes from the link to a local system.
MOVED_REASON: Final = "moved-here"
_SENT_STATES: Final = frozenset({DeliveryState.FETCHED, DeliveryState.CONFIRMED})
_CANCELLED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE})


def take_over_delivery(
    documents: DocumentSet, delivery: Delivery, route: RoutingResult, now: datetime
) -> Delivery:
    """Route a delivery of the link to a local system, because the national axis has returned it.

    A status does not prevent this, because it may be about an update that has come first.
    """
    is_reported = delivery.held_reason == LinkCause.REPORTED
    if is_reported or delivery.status_code == REFUSED_STATUS or delivery.carried_by:
        return delivery
    target = to_delivery_route(route)
    if delivery.state in _CANCELLED_STATES:  # the sent list will show our own confirmation
        documents.changes.update(replace(delivery, system_id=target.system_id))
        return documents.get_delivery(delivery.id)
    withdrawals = [
        request
        for request in documents.list_current_withdrawals(delivery)
        if request.outcome is not ChangeOutcome.REFUSED
    ]
    ended = replace(delivery, state=DeliveryState.REFUSED)  # the link's fetch no longer counts
    local = reopen_delivery(documents, ended, target, now, reason=MOVED_REASON)
    if not withdrawals:
        documents.changes.update(replace(local, status_code=delivery.status_code))
        return documents.get_delivery(delivery.id)
    for request in withdrawals:
        if request.outcome is ChangeOutcome.PENDING:
            documents.put_request(replace(request, outcome=ChangeOutcome.STOPPED, asked_at=now))
    recall = DeliveryEvent.RECALL
    stopped = apply_event(local, recall, sealer=documents.sealer, now=now, reason="recalled")
    return documents.changes.record(local, stopped)


def follow_unwanted_copy(
    documents: DocumentSet, delivery: Delivery, link_id: str, sent_at: datetime, now: datetime
) -> bool:
    """Repeat the recall for an outside office that has got an upload for the other recipients.

    Return whether the delivery had been stopped, and is now under way.
    """
    for request in documents.list_current_withdrawals(delivery):
        if request.outcome is ChangeOutcome.AGREED and (request.answered_at or now) < sent_at:
            unanswered = replace(request, answered_at=None, answer_package_id=None)
            documents.put_request(replace(unanswered, outcome=ChangeOutcome.PENDING, asked_at=now))
        elif request.outcome is not ChangeOutcome.STOPPED:
            continue
        for notice in documents.list_deliveries([documents.packages[request.package_id]]):
            is_earlier = notice.fetched_at is not None and notice.fetched_at < sent_at
            if (
                notice.office_id == request.office_id
                and is_earlier
                and notice.state in _SENT_STATES
            ):
                route = replace(build_route_to_holder(notice), system_id=link_id, held_reason=None)
                if notice.package_id not in documents.purged:
                    reopen_delivery(documents, notice, route, now)
    linked = replace(delivery, system_id=link_id)
    return record_unwanted_copy(documents, linked, now) != linked


def stop_returned_copies(documents: DocumentSet, original: Package, now: datetime) -> None:
    """Stop a national document for the offices that have given it back without having it here."""
    document = documents.get_owner(original.id)
    recalls = [
        key
        for key in (document.change_ids if document else ())
        if is_recall(documents.packages[key])
    ]
    agreed = {
        request.office_id: request.package_id
        for request in documents.iter_requests()
        if request.outcome is ChangeOutcome.AGREED and request.target_package_id in recalls
    }
    for delivery in documents.list_deliveries([original]):
        if delivery.id in documents.changes.added and (key := agreed.get(delivery.office_id)):
            record_decision(documents, delivery, DecisionKind.RECALL, documents.packages[key])
            request_change(documents, delivery.id, kind=ChangeKind.RECALL, by_package=key, now=now)


def repeat_requests(
    documents: DocumentSet, change: Package, admission: AdmissionResult, now: datetime
) -> None:
    """Apply a national change to the offices that have got its document only after it.

    The national axis lists both packages for such an office when it has moved.
    """
    if not isinstance(admission.envelope, DocumentEnvelope):
        return
    requests = [request for request in documents.iter_requests() if request.package_id == change.id]
    kinds = {r.target_package_id: r.kind for r in requests if r.target_package_id != change.id}
    asked, offices = {r.delivery_id for r in requests}, {r.office_id for r in admission.routes}
    receivers = admission.envelope.business.receivers
    removed = {r.organ_id for r in receivers if r.receiver_type is ReceiverType.REMOVED}
    for delivery in documents.list_deliveries(map(documents.packages.__getitem__, kinds)):
        if delivery.id in asked or delivery.office_id not in offices or delivery.carried_by:
            continue
        kind = kinds[delivery.package_id]
        if kind is ChangeKind.RECALL:
            record_decision(documents, delivery, DecisionKind.RECALL, change)
        elif delivery.address in removed - set(admission.envelope.added):
            record_decision(documents, delivery, DecisionKind.REMOVE, change)
            kind = ChangeKind.REMOVAL
        elif documents.get_address(delivery).added_by == change.id:
            continue
        elif kind is ChangeKind.REMOVAL:
            kind = ChangeKind.UPDATE
        request_change(documents, delivery.id, kind=kind, by_package=change.id, now=now)
