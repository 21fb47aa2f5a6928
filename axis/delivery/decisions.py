"""Record the sender's decisions about the addresses of a document.

A decision is only appended. Decisions count in the order in which they reached the axis, so their
result does not depend on the order of validation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import UTC, datetime
from typing import Final

from msgspec import structs

from axis.delivery.document import (
    WITHDRAWING_DECISIONS,
    DecisionKind,
    Document,
    RecipientAddress,
    SenderDecision,
    is_change,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.values import Delivery, Package

_LONG_AGO: Final = datetime.fromtimestamp(0, UTC)


def list_decisions(documents: DocumentSet, address: RecipientAddress) -> list[SenderDecision]:
    """Return the decisions about an address, also if an earlier release stored only the result."""
    if address.decisions:
        return list(address.decisions)
    decisions, at = [], _LONG_AGO
    for kind, key in (
        (DecisionKind.ADD, address.added_by),
        (DecisionKind.REMOVE, address.removed_by),
        (DecisionKind.RECALL, address.recalled_by),
    ):
        if key is not None:
            arrival = max(
                at, documents.packages[key].received_at if key in documents.packages else at
            )
            decisions.append(SenderDecision(kind, key, arrival))
            at = arrival if kind is DecisionKind.ADD else at
    return decisions


def record_decisions(
    documents: DocumentSet,
    document: Document,
    office_id: str,
    code: str,
    decisions: Iterable[SenderDecision],
    *,
    group: str | None = None,
) -> None:
    """Append decisions to an address, at an office and wherever the address has led before."""
    sent = (documents.find_delivery_to(key, code) for key in document.package_ids)
    new = list(decisions)
    for key in dict.fromkeys((office_id, *(delivery.office_id for delivery in sent if delivery))):
        address = document.get_address(key, code)
        if group is not None:
            address = structs.replace(address, group=group)
        known = list_decisions(documents, address)
        if missing := [decision for decision in new if decision not in known]:
            documents.put_address(document, key, address.replay(known + missing))


def record_decision(
    documents: DocumentSet,
    delivery: Delivery,
    kind: DecisionKind,
    package: Package,
    at: datetime | None = None,
) -> None:
    """Record what a package, or its resubmission at ``at``, decides about a delivery's address."""
    document = documents.get_owner(delivery.package_id)
    if document is None:
        return
    decisions = [SenderDecision(kind, package.id, at or package.received_at)]
    packages = documents.list_packages(document)
    sent = [d for p in packages if (d := documents.find_delivery_to(p.id, delivery.address))]
    if delivery.redirect_of and sent[0].redirect_of is None:
        return  # the office is a recipient in its own right too
    for other in sent:  # a version that arrived later may have been validated first
        version = documents.packages[other.package_id]
        if version.received_at <= decisions[0].at or documents.is_added_copy(other):
            continue
        if not is_change(version):
            decisions.append(build_file_decision(documents, document, version))
        elif kind in WITHDRAWING_DECISIONS and _gives_document(documents, other):
            decisions.append(SenderDecision(DecisionKind.ADD, version.id, version.received_at))
    record_decisions(documents, document, delivery.office_id, delivery.address, decisions)


def _gives_document(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether an update has attachments, and has not added or removed this address yet."""
    update = documents.packages[delivery.package_id]
    is_decided = update.id in documents.get_address(delivery).list_changes()
    return is_update(update) and documents.has_content(update) and not is_decided


def add_withdrawn_addressees(
    documents: DocumentSet, update: Package, addresses: Collection[str]
) -> None:
    """Make the addressees of an update with attachments recipients again."""
    for delivery in documents.list_deliveries([update]):
        is_named = delivery.address in addresses and _gives_document(documents, delivery)
        if is_named and not was_wanted(documents, delivery, update.received_at):
            record_decision(documents, delivery, DecisionKind.ADD, update)


def was_wanted(documents: DocumentSet, delivery: Delivery, at: datetime) -> bool:
    """Return whether the sender wanted the address of a delivery to have the document at a time."""
    address = documents.get_address(delivery)
    return address.replay(d for d in list_decisions(documents, address) if d.at <= at).is_wanted


def build_file_decision(
    documents: DocumentSet, document: Document, file: Package
) -> SenderDecision:
    """Return the decision that a file of the original makes about its addressees."""
    is_new = find_first_arrival(documents, document, file) == file.received_at
    kind = DecisionKind.SEND if is_new else DecisionKind.RESEND
    return SenderDecision(kind, file.id, file.received_at)


def find_first_arrival(documents: DocumentSet, document: Document, package: Package) -> datetime:
    """Return when a package's bytes first arrived, from any system of the sender."""
    same = (p.received_at for p in documents.list_packages(document) if p.digest == package.digest)
    return min(same, default=package.received_at)
