"""Record what a recall, update or replacement (BussinessDocType 1, 2, 3) says about documents."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from msgspec import structs

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.matching.change_targets import ChangeTargets, list_receivers
from axis.delivery.matching.references import DocumentMatch, DocumentReference, find_documents
from axis.delivery.model.document import (
    Document,
    build_stub,
    is_recall,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Package
from axis.delivery.planning.conversion import start_statement
from axis.delivery.planning.earlier_recipients import add_presumed_holders, note_unknown_history
from axis.delivery.planning.history import DocumentRows, list_cancelled, read_intent
from axis.delivery.planning.placement import add_addresses, link_change
from axis.delivery.planning.recording import prepare_document, record_statement
from axis.delivery.planning.retries import retry_for_added
from axis.envelope.values import DocumentEnvelope, ReceiverType
from axis.ledger.events import RECEIVER_HOLDER


def record_change(
    documents: DocumentSet,
    submission: PackageSubmission,
    targets: ChangeTargets,
    own: Document,
    now: datetime,
) -> None:
    """Add a change to the documents that it names. ``own`` is the document that it would start."""
    package, admission = documents.packages[own.id], submission.admission
    matches = list(targets.known)
    for reference in targets.unknown:
        stub = _get_stub(documents, package, submission, reference)
        matches.append(DocumentMatch(document=stub, named=(), packages=(), is_whole=True))
    changed = [match.document for match in matches]
    known = {document.id: document.index_addresses() for document in changed}
    for document in filter(None, (documents.find_same_document(own), *changed)):
        prepare_document(documents, document)
    removed_names = list_receivers(admission.envelope, ReceiverType.REMOVED)
    owner = link_change(documents, own, changed, removed_names)
    if owner.id not in known and not is_recall(package):  # a replacement is a document too
        to = frozenset(route.address for route in admission.routes)
        record_statement(documents, owner, structs.replace(start_statement(package, now), to=to))
    statements = [build_change_statement(documents, submission, package, m, now) for m in matches]
    for document, statement in zip(changed, statements, strict=True):
        removed = [route for route in admission.removed if route.address in statement.to]
        recalled = admission.routes if document.is_stub and statement.is_recall else ()
        add_addresses(documents, document, (*admission.added, *removed, *recalled))
        new_codes = document.index_addresses().keys() - known[document.id]
        record_statement(documents, document, statement, new_codes)
        retry_for_added(documents, document, statement, admission.added)
        expect_listed(documents, document, package, admission)
    for document, statement in zip(changed, statements, strict=True):
        note_unknown_history(documents, submission, document, statement)


def build_change_statement(
    documents: DocumentSet,
    submission: PackageSubmission,
    package: Package,
    match: DocumentMatch,
    now: datetime,
) -> Statement:
    """Return what a change or a status 13 says about one document."""
    admission, envelope = submission.admission, submission.admission.envelope
    first_at = min(p.received_at for p in documents.packages.values() if p.digest == package.digest)
    statement = structs.replace(
        start_statement(package, now),
        first_at=first_at if first_at < package.received_at else None,
        is_forwarded=admission.from_peer,
        to=frozenset(route.address for route in admission.routes),
        unlisted=frozenset(route.address for route in admission.unlisted),
    )
    if statement.is_recall:
        named = None if match.is_whole else match.named[0].id
        statement = structs.replace(
            statement, takes=frozenset(envelope.addresses), recalled_update=named
        )
    elif is_update(package):
        statement = _describe_update(documents, submission, match.document, statement)
    elif isinstance(envelope, DocumentEnvelope):
        replaced = envelope.business.replacements
        own = (item for item in replaced if _names(documents, item.document_id, match.document))
        statement = structs.replace(
            statement,
            lists=frozenset(code for item in own for code in item.organ_ids),
            is_repeated=bool(statement.first_at) and package.id not in match.document.package_ids,
        )
    return add_presumed_holders(documents, submission, match.document, statement)


def _describe_update(
    documents: DocumentSet, submission: PackageSubmission, document: Document, statement: Statement
) -> Statement:
    admission = submission.admission
    takes = list_receivers(admission.envelope, ReceiverType.REMOVED) - set(admission.envelope.added)
    # A peer needs the signed update before it can give the document to an added office.
    to: set[str] = {
        route.address for route in admission.added if route.to_peer or admission.from_peer
    }
    # It must also learn that an office which has returned the document is no longer a recipient.
    for delivery in documents.list_deliveries(documents.list_packages(document)) if takes else ():
        is_remote = (
            documents.get_directory().is_peer(delivery.system_id) and not admission.from_peer
        )
        is_remote &= delivery.system_id not in submission.vxp_links
        if is_remote and delivery.address in takes and documents.is_returned(delivery):
            to.add(delivery.address)
    to |= _list_holders(documents, document, set(admission.envelope.addresses) - takes) - takes
    if admission.unnamed:
        wishes = read_intent(documents, document).wishes
        to |= {r.address for r in admission.unnamed if wishes[r.address].is_wanted} - takes
    adds = frozenset(route.address for route in admission.added)
    rows = DocumentRows(documents, document) if adds else None
    return structs.replace(
        statement,
        to=statement.to | to,
        adds=adds,
        redirected=frozenset(code for code in adds if rows and rows.is_address_redirected(code)),
        takes=frozenset(takes),
        relayed=frozenset(r.address for r in (*admission.routes, *admission.added) if r.to_peer),
        omits=list_cancelled(documents, document),
    )


def _list_holders(documents: DocumentSet, document: Document, groups: Collection[str]) -> set[str]:
    """Return the addresses that have a document, or will get it, as members of some groups."""
    members = {a.code for a in document.index_addresses().values() if a.group in groups}
    sent = documents.list_deliveries(documents.list_packages(document)) if members else ()
    return {
        delivery.address
        for delivery in sent
        if delivery.address in members
        and documents.has_content(documents.packages[delivery.package_id])
        if not documents.is_missing(delivery)
    }


def expect_listed(
    documents: DocumentSet, document: Document, package: Package, admission: AdmissionResult
) -> None:
    """Ask for a delivery to each further address for which a peer forwards a package.

    The peer cannot know that an office does not need it, and waits for its result.
    """
    known = document.index_addresses() if admission.unnamed and not admission.is_national else ()
    for route in (route for route in admission.unnamed if route.address in known):
        documents.expected.append((package.id, route, RECEIVER_HOLDER))


def _names(documents: DocumentSet, name: str, document: Document) -> bool:
    named = documents.references.get(name, ())
    return name == document.name or not set(document.package_ids).isdisjoint(named)


def _get_stub(
    documents: DocumentSet,
    change: Package,
    submission: PackageSubmission,
    reference: DocumentReference,
) -> Document:
    for match in find_documents(documents, reference, senders=submission.senders):
        if match.document.is_stub:
            return match.document
    stub = build_stub(change, reference.name, reference.issued_on)
    documents.add_document(stub)
    return stub
