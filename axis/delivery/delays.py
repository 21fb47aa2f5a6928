"""Give a package that the national axis has delayed its place among its sender's decisions.

A sender can overtake its own packages, above all by moving to this axis while they are under way.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from axis.delivery.causes import VXP_LINK_DOOR
from axis.delivery.change_requests import get_withdrawal_kind, request_change
from axis.delivery.decisions import record_decision
from axis.delivery.document import DecisionKind, Document, is_change, is_recall, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.doubts import LATE_PACKAGE_DOUBT, UNKNOWN_HISTORY_DOUBT
from axis.delivery.link_outcomes import record_link_note
from axis.delivery.reconciliation import complete_additions
from axis.delivery.status_rules import SENDER_STATUSES
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Package
from axis.delivery.versions import list_current_packages

#: Delayed packages share this time before the next package. Each takes the middle of its gap.
_MAX_ROOM: Final = timedelta(milliseconds=100)


def list_sender_packages(documents: DocumentSet, document: Document) -> list[Package]:
    """Return a document's packages, its changes and the statuses 13 about it."""
    own = [documents.packages[key] for key in (*document.package_ids, *document.change_ids)]
    return own + [
        package
        for package in documents.packages.values()
        if package.status_code in SENDER_STATUSES
        if package.about_package_id in document.package_ids or _names_unmatched(package, document)
    ]


def _names_unmatched(status: Package, document: Document) -> bool:
    """Return whether a status names a document of which this axis had no delivery at that time."""
    is_own = status.about_package_id is None and status.sender_office == document.sender_office
    return is_own and status.document_id in {document.name, document.sign}


def date_delayed_package(
    others: Iterable[Package], sent_at: datetime, arrival: datetime, listed: Mapping[UUID, datetime]
) -> datetime:
    """Return the time that places a package before those that its sender has sent later.

    ``listed`` has the times at which the national axis got the packages that came from there.
    """

    def is_later(package: Package) -> bool:
        if package.door == VXP_LINK_DOOR:  # those of one second keep the order of the list
            return listed.get(package.id, sent_at) > sent_at
        return package.received_at >= sent_at

    sent = [package for package in others if package.status_code in {None, *SENDER_STATUSES}]
    if (following := min((p.received_at for p in sent if is_later(p)), default=None)) is None:
        return arrival
    room = min([_MAX_ROOM, *(following - p.received_at for p in sent if p.received_at < following)])
    return min(arrival, following - max(room / 2, TIMESTAMP_STEP))


def follow_later_decisions(documents: DocumentSet, package: Package, now: datetime) -> None:
    """Extend to a delayed national package what its sender has since decided here.

    The later packages cannot be applied again, because only their effects are stored. Their
    deliveries therefore get a doubt, unless a single package has overtaken a file.
    """
    apply_later_recalls(documents, package, package.received_at, now)
    for document in documents.documents.values():
        if package.id not in (*document.package_ids, *document.change_ids):
            continue
        local = [p for p in list_sender_packages(documents, document) if p.door != VXP_LINK_DOOR]
        later = [other for other in local if other.received_at > package.received_at]
        for update in filter(is_update, later):
            before = update.received_at - TIMESTAMP_STEP
            current = list_current_packages(documents, document, before=before)
            complete_additions(documents, document, [update.id], current, now)
        doubtful = later if len(later) > 1 or is_change(package) else []
        # The time of a repair does not show when its sender first sent the package.
        repairs = (other for other in local if documents.may_have_lost_fetch(other.id))
        for delivery in documents.list_deliveries(dict.fromkeys((*doubtful, *repairs))):
            if delivery.doubt in {None, UNKNOWN_HISTORY_DOUBT}:
                record_link_note(documents, delivery, LATE_PACKAGE_DOUBT, now)


def apply_later_recalls(
    documents: DocumentSet, package: Package, sent_at: datetime, now: datetime
) -> None:
    """Apply to a delayed national version the recalls that its sender has since sent here."""
    document = None if is_recall(package) else documents.get_owner(package.id)
    for recall in list_sender_packages(documents, document) if document else ():
        is_later = recall.door != VXP_LINK_DOOR and recall.received_at >= sent_at
        if not (is_later and (is_recall(recall) or recall.status_code)):
            continue
        targets = {
            r.target_package_id for r in documents.iter_requests() if r.package_id == recall.id
        }
        is_partial = targets and all(is_update(documents.packages[key]) for key in targets)
        builds_on = any(documents.packages[k].received_at < package.received_at for k in targets)
        if is_partial and not (builds_on and is_update(package)):
            continue
        for delivery in documents.list_deliveries([package]):
            is_named = documents.find_delivery_to(recall.id, delivery.address) is not None
            is_new = delivery.id in documents.changes.added or delivery.id in documents.arrived
            if is_named and is_new and not documents.is_withdrawn(delivery):
                if not is_partial:
                    record_decision(documents, delivery, DecisionKind.RECALL, recall)
                kind = get_withdrawal_kind(recall)
                request_change(documents, delivery.id, kind=kind, by_package=recall.id, now=now)
