"""Adjust deliveries and requests to the copies that the national axis has given an office."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime, timedelta
from operator import attrgetter
from typing import Final
from uuid import UUID

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.causes import DUPLICATE_CAUSE, VXP_LINK_DOOR, LinkCause
from axis.delivery.change_requests import request_change
from axis.delivery.decisions import record_decision
from axis.delivery.document import (
    DecisionKind,
    Document,
    is_real_document_number,
    is_recall,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.doubts import NEW_FILE_DOUBT
from axis.delivery.early_changes import list_recalls
from axis.delivery.link_outcomes import record_link_note, record_unwanted_copy
from axis.delivery.reconciliation import build_route_to_holder, reopen_delivery
from axis.delivery.rerouting import find_current_route, to_delivery_route
from axis.delivery.routing import RoutingFacts, RoutingResult
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    UNANSWERED_OUTCOMES,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.submission import PackageSubmission
from axis.delivery.transitions import apply_event
from axis.delivery.values import Delivery, Package
from axis.directory.moves import is_outside_office
from axis.directory.snapshot import Directory
from axis.envelope.values import DocumentEnvelope, ReceiverType

#: The ledger's reason for a delivery that passes from the link to a local system.
MOVED_REASON: Final = "moved-here"
_MAX_CLOCK_SKEW: Final = timedelta(minutes=10)  #: of a sender's system
_SENT_STATES: Final = frozenset({DeliveryState.FETCHED, DeliveryState.CONFIRMED})
_CANCELLED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE})


def take_over_deliveries(
    documents: DocumentSet,
    ids: Iterable[UUID],
    directory: Directory,
    facts: RoutingFacts,
    now: datetime,
) -> None:
    """Take over those deliveries of a returned upload whose offices have moved here."""
    for before in map(documents.get_delivery, ids) if not documents.purged else ():
        route = find_current_route(before, directory, now, facts)
        is_local = not is_outside_office(directory, route.delivery.office_id, now)
        if is_local and directory.is_peer(before.system_id):
            after = take_over_delivery(documents, before, route, now)
            if after.status_code and after.system_id != before.system_id:
                record_link_note(documents, after, DUPLICATE_CAUSE, now)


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
    # An office that has reported a status is asked, as if it had fetched the document.
    if all(delivery.status_code and r.outcome is ChangeOutcome.PENDING for r in withdrawals):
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
        elif request.outcome not in {ChangeOutcome.STOPPED, *UNANSWERED_OUTCOMES}:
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


def note_repaired_copies(documents: DocumentSet, repair: Package, now: datetime) -> None:
    """Record the offices that have got a lost package from the national axis before its repair.

    If a restore has also lost the sender's move, the link cannot tell that upload from the
    packages of the sender's former system.
    """
    identify = attrgetter("sender_office", "document_id", "sign", "subject", "business_type")
    copies = (
        package
        for package in documents.packages.values()
        if package.door == VXP_LINK_DOOR and identify(package) == identify(repair)
        if package.id not in documents.contents or documents.is_same_text(package, repair)
    )
    offices = {delivery.office_id for delivery in documents.list_deliveries(copies)}
    for delivery in documents.list_deliveries([repair]):
        if delivery.office_id in offices:
            record_link_note(documents, delivery, DUPLICATE_CAUSE, now)


def list_agreed_recalls(
    documents: DocumentSet, document: Document | None
) -> dict[str, ChangeRequestRecord]:
    """Return by office the agreements to give back a document that this axis has not carried."""
    recalls = {recall.id for recall in list_recalls(documents, document)} if document else ()
    return {
        request.office_id: request
        for request in documents.iter_requests()
        if request.outcome is ChangeOutcome.AGREED and request.target_package_id in recalls
    }


def may_repeat_returned_file(
    documents: DocumentSet, stub: Document, submission: PackageSubmission
) -> bool:
    """Return whether an original may be the file from before a move that an office has given back.

    This axis has never seen that file. It is another one if its first hop is later than the recall.
    """
    envelope, agreed = submission.admission.envelope, list_agreed_recalls(documents, stub)
    if not (agreed and submission.vxp_links and isinstance(envelope, DocumentEnvelope)):
        return False
    recalled_at = min(documents.packages[r.package_id].received_at for r in agreed.values())
    hops = (hop for hop in envelope.trace[:1] if hop.organ_id == envelope.sender.organ_id)
    times = filter(None, (hop.timestamp.at for hop in hops if hop.timestamp))
    is_new = any(recalled_at < at < submission.received_at + _MAX_CLOCK_SKEW for at in times)
    return is_real_document_number(envelope.sign) and not is_new


def stop_returned_copies(documents: DocumentSet, original: Package, now: datetime) -> None:
    """Stop a document for the offices that have given it back without having got it here."""
    agreed = list_agreed_recalls(documents, documents.get_owner(original.id))
    for delivery in documents.list_deliveries([original]):
        is_first_file = delivery.id in documents.arrived
        is_new = is_first_file or delivery.id in documents.changes.added
        if is_new and not is_recall(original) and (answer := agreed.get(delivery.office_id)):
            recall = documents.packages[answer.package_id]
            record_decision(documents, delivery, DecisionKind.RECALL, recall, now)
            request_change(documents, delivery.id, kind=answer.kind, by_package=recall.id, now=now)
            # With its answer, the recall also stands against further resubmissions.
            documents.put_request(
                replace(answer, delivery_id=delivery.id, target_package_id=original.id)
            )
            if is_first_file:
                record_link_note(
                    documents, documents.get_delivery(delivery.id), NEW_FILE_DOUBT, now
                )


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
