"""Adjust deliveries and requests to the copies that the national axis has given an office."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime, timedelta
from operator import attrgetter
from typing import Final
from uuid import UUID

from axis.delivery.model.document import Document, is_real_document_number
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import REFUSED_STATUS, ChangeOutcome, ChangeRequestRecord
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.outcomes import record_link_note, record_unwanted_copy
from axis.delivery.transport.causes import DUPLICATE_CAUSE, VXP_LINK_DOOR, LinkCause
from axis.delivery.transport.rerouting import find_current_route
from axis.delivery.transport.routing import RoutingFacts, to_delivery_route
from axis.delivery.transport.states import DeliveryState
from axis.directory.moves import is_outside_office
from axis.directory.snapshot import Directory
from axis.envelope.values import DocumentEnvelope

#: The ledger's reason for a delivery that passes from the link to a local system.
MOVED_REASON: Final = "moved-here"
_MAX_CLOCK_SKEW: Final = timedelta(minutes=10)  #: of a sender's system
_CANCELLED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE})


def take_over_deliveries(
    documents: DocumentSet,
    ids: Iterable[UUID],
    directory: Directory,
    facts: RoutingFacts,
    now: datetime,
) -> None:
    """Route those deliveries of a returned upload to local systems whose offices have moved here.

    A status does not prevent this, because it may be about an update that has come first.
    """
    for delivery in map(documents.get_delivery, ids) if not documents.purged else ():
        route = to_delivery_route(find_current_route(delivery, directory, now, facts))
        is_local = not is_outside_office(directory, route.office_id, now)
        is_over = (
            delivery.held_reason == LinkCause.REPORTED or delivery.status_code == REFUSED_STATUS
        )
        if (
            is_over
            or delivery.carried_by
            or not (is_local and directory.is_peer(delivery.system_id))
        ):
            continue
        if delivery.state in _CANCELLED_STATES:  # the sent list will show our own confirmation
            documents.changes.update(replace(delivery, system_id=route.system_id))
        else:
            documents.restarts[delivery.id] = route, MOVED_REASON
        if delivery.status_code:
            record_link_note(documents, documents.get_delivery(delivery.id), DUPLICATE_CAUSE, now)


def follow_unwanted_copy(
    documents: DocumentSet, delivery: Delivery, link_id: str, sent_at: datetime, now: datetime
) -> bool:
    """Record that an outside office has got an upload that was meant for the other recipients.

    Return whether the delivery had been stopped, and is now under way.
    """
    linked = replace(delivery, system_id=link_id)
    is_opened = record_unwanted_copy(documents, linked, now) != linked
    for request in documents.list_current_withdrawals(delivery):
        notices = documents.list_deliveries([documents.packages[request.package_id]])
        times = (d.fetched_at for d in notices if d.office_id == request.office_id)
        is_overtaken = any(at and at < sent_at for at in times) and delivery.routed_at < sent_at
        if is_overtaken and request.outcome is not ChangeOutcome.REFUSED:
            # The copy has entered the mailbox after its withdrawal, which must follow it again.
            documents.changes.update(
                replace(documents.get_delivery(delivery.id), routed_at=sent_at)
            )
    return is_opened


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
    recalls = {s.package_id for s in document.statements if s.is_recall} if document else ()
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
