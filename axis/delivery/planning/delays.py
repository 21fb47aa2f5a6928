"""Give a package that the national axis has delayed its place among its sender's decisions.

A sender can overtake its own packages, above all by moving to this axis while they are under way.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from msgspec import structs

from axis.delivery.model.document import Document, is_change
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.model.values import Package
from axis.delivery.national.doubts import LATE_PACKAGE_DOUBT, UNKNOWN_HISTORY_DOUBT
from axis.delivery.national.outcomes import record_link_note
from axis.delivery.planning.conversion import start_statement
from axis.delivery.planning.recording import prepare_document, record_statement
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.delivery.transport.transitions import TIMESTAMP_STEP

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


def adopt_take_backs(documents: DocumentSet, now: datetime) -> None:
    """Give documents the statuses 13 that a moved sender has sent here before they arrived."""
    for status in documents.packages.values():
        if status.status_code not in SENDER_STATUSES or status.about_package_id:
            continue
        codes = frozenset(delivery.address for delivery in documents.list_deliveries([status]))
        for document in documents.documents.values():
            if _names_unmatched(status, document) and not document.count_statements(status.id):
                prepare_document(documents, document)
                statement = structs.replace(start_statement(status, now), to=codes, takes=codes)
                record_statement(documents, document, statement)


def note_late_package(documents: DocumentSet, package: Package, now: datetime) -> None:
    """Record a doubt for what the sender has sent here before a delayed national package came.

    The national axis has other recipients, for whom the later packages may have meant more. There
    is no doubt if a single package has overtaken a file.
    """
    for document in documents.documents.values():
        if package.id not in (*document.package_ids, *document.change_ids):
            continue
        local = [p for p in list_sender_packages(documents, document) if p.door != VXP_LINK_DOOR]
        later = [other for other in local if other.received_at > package.received_at]
        doubtful = later if len(later) > 1 or is_change(package) else []
        # The time of a repair does not show when its sender first sent the package.
        repairs = (other for other in local if documents.may_have_lost_fetch(other.id))
        for delivery in documents.list_deliveries(dict.fromkeys((*doubtful, *repairs))):
            if delivery.doubt in {None, UNKNOWN_HISTORY_DOUBT}:
                record_link_note(documents, delivery, LATE_PACKAGE_DOUBT, now)
