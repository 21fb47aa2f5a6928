"""Link a document to the recalls and replacements that named it before it reached the axis.

Such a change asks nothing of the document's recipients. The link lets the planner deliver a recall
before the document, and lets an office answer the change under the document's name.
"""

from __future__ import annotations

from uuid import UUID

from axis.delivery.document import Document, is_real_document_number, is_recall, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.values import Package


def list_early_changes(documents: DocumentSet, document: Document) -> list[UUID]:
    """Return the recalls and replacements of the stubs that have a document's name."""
    if not is_real_document_number(document.sign):
        return []  # a placeholder such as N/A is also the name of the sender's next document
    return [
        key
        for stub in documents.documents.values()
        if stub.is_stub_of(document)
        for key in (*stub.package_ids, *stub.change_ids)
        if not is_update(documents.packages[key])
    ]


def link_early_changes(documents: DocumentSet) -> None:
    """Link each document to its early changes, whichever of them was validated first."""
    if not any(document.is_stub for document in documents.documents.values()):
        return
    for document in documents.documents.values():
        for key in list_early_changes(documents, document):
            documents.link(document, key, is_part=False)


def list_recalls(documents: DocumentSet, document: Document) -> list[Package]:
    """Return the recalls that name a document."""
    packages = (documents.packages[key] for key in (*document.package_ids, *document.change_ids))
    return list(filter(is_recall, packages))
