"""Add a new package with original content to its document.

Most packages start a document, and need none of this. The exceptions are a package that a system
has generated again, and a document to which a change has referred before it arrived.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime

from msgspec import structs

from axis.delivery.admission.routes import NO_SYSTEM, DeliveryRoute, build_no_local_recipient_error
from axis.delivery.change_requests import request_change
from axis.delivery.document import (
    Document,
    RecipientAddress,
    is_real_document_number,
    is_recall,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.reconciliation import SENT_AGAIN_REASON, build_route_to_holder, ensure_delivery
from axis.delivery.status_rules import ChangeKind
from axis.delivery.submission import PackageSubmission
from axis.delivery.values import Delivery, Package


def find_stub(
    documents: DocumentSet, new: Document, package: Package, submission: PackageSubmission
) -> Document | None:
    """Return the stub that stands for a new document, if there is one."""
    for stub in documents.documents.values():
        is_named = stub.name == new.name or (
            stub.name == new.sign
            and stub.issued_on is not None
            and new.issued_on is not None
            and stub.issued_on.year == new.issued_on.year
        )
        if stub.is_stub and is_named and stub.sender_office == new.sender_office:
            changes = [documents.packages[key] for key in (*stub.package_ids, *stub.change_ids)]
            is_overtaken = any(package.received_at <= change.received_at for change in changes)
            # A placeholder such as N/A is also the DocumentId of the sender's next document.
            is_updated = is_real_document_number(new.sign) and any(
                is_update(change) and change.document_id != new.name for change in changes
            )
            is_awaited = bool(list_awaiting_routes(stub, submission.admission.unnamed))
            if is_overtaken or is_updated or is_awaited:
                return stub
    return None


def list_awaiting_routes(
    document: Document, routes: Iterable[DeliveryRoute]
) -> list[DeliveryRoute]:
    """Return those routes whose addresses an update has added, and that are still wanted."""
    addresses = ((route, document.get_address(route.office_id, route.address)) for route in routes)
    return [route for route, address in addresses if address.added_by and address.is_wanted]


def apply_original(
    documents: DocumentSet,
    new: Document,
    package: Package,
    deliveries: Sequence[Delivery],
    submission: PackageSubmission,
    *,
    stub: Document | None,
    now: datetime,
) -> None:
    """Add a package to the same document, to its stub, or else as the new document ``new``.

    Raises:
        AxisError: ``recipient.not-here``: a peer forwarded it for offices that the sender has
            neither addressed nor added; nothing is changed.
    """
    admission = submission.admission
    document = documents.find_same_document(new) or stub
    awaiting = list_awaiting_routes(document, admission.unnamed) if document else []
    if not (deliveries or awaiting):
        raise build_no_local_recipient_error(admission.envelope, submission.system_id)
    documents.load_package(package, deliveries)
    if document is None:
        documents.add_document(new)
        return
    if document.is_stub:
        if not admission.from_peer:
            awaiting = _list_added_offices(documents, document)
        fill_stub(documents, document, new)
    documents.link(document, package.id, is_part=True)
    withdrawn = {
        address.code: address
        for recipient in document.recipients.values()
        for address in recipient.addresses
        if not address.is_wanted
    }
    for delivery in deliveries:
        _apply_withdrawals(documents, document, new, delivery, withdrawn.get(delivery.address), now)
    for route in awaiting:
        ensure_delivery(documents, package, route, now)


def place_document(documents: DocumentSet, new: Document) -> Document:
    """Add a new document, or add its package to the same document; return the result."""
    document = documents.find_same_document(new)
    if document is None:
        documents.add_document(new)
        return new
    documents.link(document, new.id, is_part=True)
    add_addresses(documents, document, new)
    return document


def add_addresses(documents: DocumentSet, document: Document, new: Document) -> None:
    """Add the addresses of ``new`` to a document that does not have them.

    An update does not cancel the withdrawal of an address that now leads to another office.
    """
    stored = {(key, a.code): a for key, item in document.recipients.items() for a in item.addresses}
    wanted = {code for (_, code), address in stored.items() if address.is_wanted}
    withdrawn = {code: address for (_, code), address in stored.items() if code not in wanted}
    for office_id, recipient in new.recipients.items():
        for address in recipient.addresses:
            known = document.get_address(office_id, address.code)
            if (office_id, address.code) not in stored and is_update(documents.packages[new.id]):
                known = withdrawn.get(address.code, known)
            merged = structs.replace(known, group=known.group or address.group)
            documents.put_address(document, office_id, merged)


def fill_stub(documents: DocumentSet, stub: Document, new: Document) -> None:
    """Give a stub the identity of the document that it stood for."""
    stub.name, stub.sign, stub.issued_on = new.name, new.sign, new.issued_on
    stub.fingerprint = new.fingerprint
    documents.load_document(stub)
    documents.changes.filled_stubs[stub.id] = stub


def _list_added_offices(documents: DocumentSet, stub: Document) -> list[DeliveryRoute]:
    """Return routes to the offices that updates have added. The scheduler finds their systems."""
    updates = filter(is_update, documents.list_packages(stub))
    routes = {
        delivery.address: replace(
            build_route_to_holder(delivery),
            system_id=None,
            held_reason=SENT_AGAIN_REASON if delivery.system_id else NO_SYSTEM,
            is_holder=False,
        )
        for delivery in documents.list_deliveries(updates)
    }
    return list_awaiting_routes(stub, routes.values())


def _apply_withdrawals(
    documents: DocumentSet,
    document: Document,
    new: Document,
    delivery: Delivery,
    withdrawn: RecipientAddress | None,
    now: datetime,
) -> None:
    """Stop a new delivery if the sender withdrew its address or office after submitting it.

    A later submission cancels a recall or removal. If its bytes are the same as before, it cancels
    only a recall to which the office has not agreed.
    """
    package = documents.packages[delivery.package_id]
    same_bytes = (p for p in documents.list_packages(document) if p.digest == package.digest)
    first_received_at = min(other.received_at for other in same_bytes)
    recipient = document.recipients.get(delivery.office_id)
    others = recipient.addresses if recipient else ()
    known = withdrawn or next((a for a in others if not a.is_wanted), None)
    address = new.get_address(delivery.office_id, delivery.address)
    stored = documents.get_address(delivery)
    address = structs.replace(
        address, added_by=stored.added_by, former_changes=stored.former_changes
    )
    is_agreed = documents.has_agreed_to_recall(package.id, delivery.office_id)
    sent_at = first_received_at if is_agreed else package.received_at
    decisions = (
        ("removed_by", known and known.removed_by, first_received_at),
        ("recalled_by", known and known.recalled_by, sent_at),
    )
    for decision, change_id, received_at in decisions:
        change = documents.packages.get(change_id) if change_id else None
        if change is not None and received_at <= change.received_at:
            address = structs.replace(address, **{decision: change.id})
            kind = _get_withdrawal_kind(change)
            request_change(documents, delivery.id, kind=kind, by_package=change.id, now=now)
    documents.put_address(document, delivery.office_id, address)


def _get_withdrawal_kind(change: Package) -> ChangeKind:
    if is_update(change):
        return ChangeKind.REMOVAL
    return ChangeKind.RECALL if is_recall(change) else ChangeKind.TAKE_BACK
