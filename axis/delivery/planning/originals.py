"""Add a new package with original content to its document.

Most packages start a document, and need none of this. The exceptions are a package that a system
has generated again, and a document to which a change has referred before it arrived.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from msgspec import structs

from axis.delivery.admission.routes import build_no_local_recipient_error
from axis.delivery.model.document import Document, is_real_document_number, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.doubts import NEW_FILE_DOUBT
from axis.delivery.national.moves import list_agreed_recalls, may_repeat_returned_file
from axis.delivery.national.outcomes import record_link_note
from axis.delivery.planning.conversion import start_statement
from axis.delivery.planning.delays import date_delayed_package, list_sender_packages
from axis.delivery.planning.history import list_cancelled, read_intent
from axis.delivery.planning.placement import add_part
from axis.delivery.planning.planner import plan_deliveries
from axis.delivery.planning.recording import prepare_document, record_statement
from axis.delivery.planning.resubmission import list_lacking
from axis.delivery.planning.retries import retry_failures
from axis.delivery.transport.routing import DeliveryRoute
from axis.ledger.events import RECEIVER_ADDED


def find_stub(
    documents: DocumentSet, new: Document, package: Package, submission: PackageSubmission
) -> Document | None:
    """Return the stub that stands for a new document, if there is one."""
    for stub in documents.documents.values():
        if stub.is_stub_of(new):
            changes = [documents.packages[key] for key in (*stub.package_ids, *stub.change_ids)]
            is_overtaken = any(package.received_at <= change.received_at for change in changes)
            # A placeholder such as N/A is also the DocumentId of the sender's next document.
            is_updated = is_real_document_number(new.sign) and any(
                is_update(change) and change.document_id != new.name for change in changes
            )
            is_awaited = bool(_list_awaiting(documents, stub, submission.admission.unnamed))
            is_returned = may_repeat_returned_file(documents, stub, submission)
            if is_overtaken or is_updated or is_awaited or is_returned:
                return stub
    return None


def place_repair(
    documents: DocumentSet, new: Document, package: Package, submission: PackageSubmission
) -> Package:
    """Return a repaired original, dated before the changes that have overtaken its repair.

    Otherwise it would count as a corrected document, to which an earlier recall does not apply.
    """
    if (period := documents.lost_period) is None:
        return package
    documents.lost_period = replace(period, repairs={*period.repairs, package.id})
    if documents.find_same_document(new):
        return package
    changes = list_related_packages(documents, new, package, submission, period.since)
    at = date_delayed_package(changes, period.since, package.received_at, {})
    return replace(package, received_at=at)


def list_related_packages(
    documents: DocumentSet,
    new: Document,
    package: Package,
    submission: PackageSubmission,
    sent_at: datetime,
) -> list[Package]:
    """Return the other packages about an original that was sent at an earlier time."""
    if same := documents.find_same_document(new):
        return list_sender_packages(documents, same)
    if not is_real_document_number(new.sign):
        return []
    stub = find_stub(documents, new, replace(package, received_at=sent_at), submission)
    return list_sender_packages(documents, stub or replace(new, package_ids=[]))


def _list_awaiting(
    documents: DocumentSet, document: Document, routes: Sequence[DeliveryRoute]
) -> list[str]:
    """Return those addresses of some routes that the sender has made recipients."""
    wishes = read_intent(documents, document).wishes if routes else {}
    return [route.address for route in routes if wishes[route.address].is_wanted]


def record_original(
    documents: DocumentSet,
    new: Document,
    package: Package,
    deliveries: Sequence[Delivery],
    submission: PackageSubmission,
    now: datetime,
) -> None:
    """Add a package to the same document, to its stub, or else as the new document ``new``.

    Raises:
        AxisError: ``recipient.not-here``: a peer forwarded it for offices that the sender has
            neither addressed nor added; nothing is changed.
    """
    admission = submission.admission
    document = documents.find_same_document(new) or find_stub(documents, new, package, submission)
    awaiting = _list_awaiting(documents, document, admission.unnamed) if document else []
    if not (deliveries or awaiting):
        raise build_no_local_recipient_error(admission.envelope, submission.system_id)
    documents.accept_package(package, deliveries, admission)
    unlisted = frozenset(route.address for route in admission.unlisted)
    if document is None:
        documents.add_document(new)
        if unlisted:  # one of these offices may move here, and report on the document
            to = frozenset(delivery.address for delivery in deliveries)
            first = structs.replace(
                start_statement(package, now), to=to, unlisted=unlisted, is_forwarded=True
            )
            documents.put_statement(new, first)
        return
    prepare_document(documents, document)
    is_returned = document.is_stub and may_repeat_returned_file(documents, document, submission)
    agreed = list_agreed_recalls(documents, document) if is_returned else {}
    returned = [delivery for delivery in deliveries if delivery.office_id in agreed]
    to = frozenset(delivery.address for delivery in deliveries if delivery.office_id not in agreed)
    statement = structs.replace(
        start_statement(package, now),
        to=to.union(awaiting),
        unlisted=unlisted,
        omits=list_cancelled(documents, document),
        is_forwarded=admission.from_peer,
        relayed=frozenset(route.address for route in admission.routes if route.to_peer),
    )
    known = document.index_addresses()
    # The same bytes from the sender's next system are a resubmission.
    if same := [p for p in documents.list_packages(document) if p.digest == package.digest]:
        sent = documents.list_deliveries(same)
        lacking, codes = list_lacking(
            documents, [] if submission.is_repair else sent, package.received_at
        )
        # An address gets a new delivery, but the office that stands in for it does not.
        retry_failures(documents, (d for d in lacking if d.address not in to), package.received_at)
        having = {delivery.address for delivery in sent} - codes
        unknown = frozenset(to - known.keys())
        statement = structs.replace(
            statement, is_repeated=True, to=statement.to - having, adds=unknown
        )
    if document.is_stub:
        _fill_stub(documents, document, new)
    add_part(documents, document, new)
    record_statement(documents, document, statement, to - known.keys())
    documents.expected += [
        (package.id, r, RECEIVER_ADDED) for r in admission.unnamed if r.address in awaiting
    ]
    if returned:
        plan_deliveries(documents, now)
    for delivery in returned:
        record_link_note(documents, documents.get_delivery(delivery.id), NEW_FILE_DOUBT, now)


def _fill_stub(documents: DocumentSet, stub: Document, new: Document) -> None:
    """Give a stub the identity of the document that it stood for."""
    stub.name, stub.sign, stub.issued_on = new.name, new.sign, new.issued_on
    stub.fingerprint = new.fingerprint
    documents.load_document(stub)
    documents.changes.filled_stubs[stub.id] = stub
