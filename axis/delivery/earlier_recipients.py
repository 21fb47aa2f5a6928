"""Track the offices that got a document through the national axis before its sender moved here.

This axis has no delivery of the document to them. The request of a recall or removal therefore
refers to the delivery of the change itself.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from datetime import datetime

from axis.delivery.change_requests import get_withdrawal_kind
from axis.delivery.document import Document
from axis.delivery.document_set import DocumentSet
from axis.delivery.doubts import UNKNOWN_HISTORY_DOUBT
from axis.delivery.link_outcomes import record_link_note
from axis.delivery.status_rules import ChangeOutcome, ChangeRequestRecord
from axis.delivery.submission import PackageSubmission
from axis.delivery.values import Package


def find_earlier_recipients(
    documents: DocumentSet,
    submission: PackageSubmission,
    packages: Sequence[Package],
    codes: Iterable[str],
) -> set[str]:
    """Return the addresses to which a moved sender may have sent a document without this axis."""
    has_moved = submission.moved_at and not submission.admission.from_peer
    if not (has_moved and submission.may_lack_recipients(packages)):
        return set()
    known = {delivery.office_id for delivery in documents.list_deliveries(packages)}
    return {
        code for code, offices in submission.resolve(codes).items() if known.isdisjoint(offices)
    }


def ask_earlier_recipients(
    documents: DocumentSet, change: Package, codes: Collection[str], now: datetime
) -> None:
    """Record what a recall or removal asks of those addresses about which it has no request."""
    asked = {r.office_id for r in documents.iter_requests() if r.package_id == change.id}
    for notice in documents.list_deliveries([change]):
        if notice.address not in codes or notice.office_id in asked:
            continue
        asked.add(notice.office_id)
        documents.put_request(
            ChangeRequestRecord(
                package_id=change.id,
                delivery_id=notice.id,
                target_package_id=change.id,
                office_id=notice.office_id,
                kind=get_withdrawal_kind(change),
                outcome=ChangeOutcome.PENDING,
                asked_at=now,
            )
        )
        record_link_note(documents, notice, UNKNOWN_HISTORY_DOUBT, now)


def cancel_earlier_withdrawals(
    documents: DocumentSet, document: Document, code: str, at: datetime
) -> None:
    """Cancel the requests of :func:`ask_earlier_recipients` for an address that is added again.

    An open request passes to the address's new copies, which a late agreement gives back.
    """
    sent = (
        documents.find_delivery_to(k, code) for k in (*document.package_ids, *document.change_ids)
    )
    times = {d: documents.packages[d.package_id].received_at for d in filter(None, sent)}
    for notice, sent_at in times.items():
        request = documents.find_own_withdrawal(notice)
        if request is None or request.cancelled_at or sent_at >= at:
            continue
        request = replace(request, cancelled_at=at)
        earlier = (d for d in times if times[d] < sent_at and d.id in documents.changes.added)
        copies = [] if request.answered_at else list(earlier)
        documents.put_request(replace(request, outcome=ChangeOutcome.MOOT) if copies else request)
        for copy in copies:
            documents.put_request(
                replace(request, delivery_id=copy.id, target_package_id=copy.package_id)
            )


def note_unknown_versions(
    documents: DocumentSet, document: Document, codes: Collection[str], now: datetime
) -> None:
    """Record that added addresses may lack a correction that went only to outside offices."""
    for delivery in documents.list_deliveries(documents.list_packages(document)):
        if delivery.address in codes and delivery.doubt is None:
            record_link_note(documents, delivery, UNKNOWN_HISTORY_DOUBT, now)
