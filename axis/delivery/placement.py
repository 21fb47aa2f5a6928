"""Add packages and addresses to a document, without deciding on any delivery."""

from __future__ import annotations

from msgspec import structs

from axis.delivery.document import Document, RecipientAddress
from axis.delivery.document_set import DocumentSet


def add_address(
    documents: DocumentSet, document: Document, office_id: str, code: str, group: str | None
) -> None:
    """Record that an address leads to an office. It keeps the decisions from its former office."""
    sent = filter(None, (documents.find_delivery_to(key, code) for key in document.package_ids))
    known = (
        address
        for key in (office_id, *(delivery.office_id for delivery in sent))
        if key in document.recipients
        for address in document.recipients[key].addresses
        if address.code == code
    )
    address = next(known, RecipientAddress(code))
    documents.put_address(
        document, office_id, structs.replace(address, group=address.group or group)
    )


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
    """Add the addresses of ``new`` to a document that does not have them."""
    for office_id, recipient in new.recipients.items():
        for address in recipient.addresses:
            add_address(documents, document, office_id, address.code, address.group)
