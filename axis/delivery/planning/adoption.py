"""Build the documents of packages that an earlier release has recorded.

Nothing here changes a delivery or writes a ledger entry.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from uuid import UUID

from msgspec import structs

from axis.delivery.model.document import (
    Document,
    RecipientAddress,
    build_document,
    build_stub,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeKind
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.placement import link_change, place_document


def adopt_in_memory(documents: DocumentSet, orphans: Iterable[Package]) -> None:
    """Give loaded packages their documents, for a reader that cannot save them."""
    for package in sorted(orphans, key=lambda item: (is_change(item), item.decided_at)):
        deliveries = documents.list_deliveries([package])
        own = build_document(package, deliveries, groups={}, contents=package.digest.hex())
        if is_change(package):
            adopt_change(documents, package, own, {})
        else:
            place_document(documents, own)


def adopt_change(
    documents: DocumentSet, package: Package, own: Document, unknown: Mapping[UUID, str]
) -> None:
    """Link a recall, update or replacement to the documents that its requests concern.

    Args:
        documents: these documents, with the package and its requests.
        package: the change.
        own: the document that it would start.
        unknown: by package, the name of a target that the axis had not carried.
    """
    requests = [
        request
        for request in documents.iter_requests()
        if request.package_id == package.id != request.target_package_id
    ]
    owners = (documents.get_owner(request.target_package_id) for request in requests)
    targets = list({owner.id: owner for owner in owners if owner is not None}.values())
    if not targets and package.id in unknown:
        targets = [_get_stub(documents, package, unknown[package.id])]
    owner = link_change(documents, own, targets)
    if is_update(package):  # an update reached a removed office only if it added the office again
        reached = {delivery.office_id for delivery in documents.list_deliveries([package])}
        for delivery in documents.list_deliveries(documents.list_packages(owner)):
            if delivery.office_id in reached:
                _update_address(documents, delivery, removed_by=None)
    for request in requests:
        delivery = documents.get_delivery(request.delivery_id)
        if request.kind is ChangeKind.REMOVAL:
            _update_address(documents, delivery, removed_by=package.id)
        elif request.kind in STOPPING_CHANGE_KINDS and delivery.routed_at <= request.asked_at:
            _update_address(documents, delivery, recalled_by=package.id)


def _update_address(documents: DocumentSet, delivery: Delivery, **result: UUID | None) -> None:
    if document := documents.get_owner(delivery.package_id):
        address = structs.replace(documents.get_address(delivery), **result)
        documents.put_address(document, delivery.office_id, address)


def _get_stub(documents: DocumentSet, change: Package, name: str) -> Document:
    stub = next(
        (
            document
            for document in documents.documents.values()
            if document.is_stub
            and (document.name, document.sender_office) == (name, change.sender_office)
        ),
        None,
    )
    if stub is None:
        stub = build_stub(change, name, None)
        documents.add_document(stub)
    for delivery in documents.list_deliveries([change]) if is_recall(change) else ():
        address = RecipientAddress(delivery.address, recalled_by=change.id)
        documents.put_address(stub, delivery.office_id, address)
    return stub
