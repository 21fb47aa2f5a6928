"""Add packages and addresses to documents."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from msgspec import structs

from axis.delivery.model.document import Document, RecipientAddress, is_update
from axis.delivery.model.document_set import DocumentSet

if TYPE_CHECKING:
    from axis.delivery.transport.routing import DeliveryRoute


def place_document(documents: DocumentSet, new: Document) -> Document:
    """Add a new document, or add its package to the same document; return the result."""
    document = documents.find_same_document(new)
    if document is None:
        documents.add_document(new)
        return new
    add_part(documents, document, new)
    return document


def add_part(
    documents: DocumentSet, document: Document, new: Document, removed: Collection[str] = ()
) -> None:
    """Make the package that would start the document ``new`` a part of another one.

    A known address does not become a member of a group that this package lists as ``removed``.
    """
    documents.link(document, new.id, is_part=True)
    known = document.index_addresses()
    for office_id, recipient in new.recipients.items():
        for address in recipient.addresses:
            if not (address.code in known and address.group in removed):
                _add_address(documents, document, office_id, known.get(address.code), address)


def add_addresses(
    documents: DocumentSet, document: Document, routes: Iterable[DeliveryRoute]
) -> None:
    """Note the addresses of some routes, so that the planner looks at them."""
    known = document.index_addresses()
    for route in routes:
        address = known.get(route.address)
        if address is None or not address.is_wanted:
            new = RecipientAddress(route.address, route.group)
            _add_address(documents, document, route.office_id, address, new)


def _add_address(
    documents: DocumentSet,
    document: Document,
    office_id: str,
    known: RecipientAddress | None,
    new: RecipientAddress,
) -> None:
    if known is None or (new.group and not known.group) or (new.subunit and not known.subunit):
        fetches = document.get_address(office_id, new.code).former_fetches
        address = structs.replace(
            known or new,
            group=(known and known.group) or new.group,
            subunit=new.subunit or (known.subunit if known else None),
            former_fetches=fetches,
        )
        documents.put_address(document, office_id, address)


def link_change(
    documents: DocumentSet,
    own: Document,
    targets: Collection[Document],
    removed: Collection[str] = (),
) -> Document:
    """Link a change to its targets, and return the document that it becomes part of.

    An update is part of the document that it updates. A recall or replacement is a document of its
    own, unless it reuses the DocumentId of its target.
    """
    package = documents.packages[own.id]
    owner = next((t for t in targets if is_update(package) or t.name == own.name), None)
    if owner is None:
        owner = place_document(documents, own)
    else:
        add_part(documents, owner, own, removed)
    for target in targets:
        documents.link(target, package.id, is_part=False)
    return owner
