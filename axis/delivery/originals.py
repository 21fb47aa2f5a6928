"""Add a new package with original content to its document.

Most packages start a document, and need none of this. The exceptions are a package that a system
has generated again, and a document to which a change has referred before it arrived.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime

from msgspec import structs

from axis.delivery.admission.routes import DeliveryRoute, build_no_local_recipient_error
from axis.delivery.change_requests import request_change
from axis.delivery.decisions import (
    build_file_decision,
    list_decisions,
    record_decision,
    record_decisions,
)
from axis.delivery.delays import date_delayed_package, list_sender_packages
from axis.delivery.document import (
    DecisionKind,
    Document,
    is_real_document_number,
    is_recall,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.moves import may_repeat_returned_file, stop_returned_copies
from axis.delivery.reconciliation import (
    build_pending_route,
    carry_delivery,
    ensure_delivery,
    reopen_delivery,
)
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeKind
from axis.delivery.submission import PackageSubmission
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import list_current_packages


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
            is_awaited = bool(list_awaiting_routes(stub, submission.admission.unnamed))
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
    now: datetime,
) -> None:
    """Add a package to the same document, to its stub, or else as the new document ``new``.

    Raises:
        AxisError: ``recipient.not-here``: a peer forwarded it for offices that the sender has
            neither addressed nor added; nothing is changed.
    """
    admission = submission.admission
    document = documents.find_same_document(new) or find_stub(documents, new, package, submission)
    awaiting = list_awaiting_routes(document, admission.unnamed) if document else []
    if not (deliveries or awaiting):
        raise build_no_local_recipient_error(admission.envelope, submission.system_id)
    documents.accept_package(package, deliveries, admission)
    if document is None:
        documents.add_document(new)
        return
    is_returned = document.is_stub and may_repeat_returned_file(documents, document, submission)
    if document.is_stub:
        if not admission.from_peer:
            awaiting = _list_added_offices(documents, document)
        fill_stub(documents, document, new)
    documents.link(document, package.id, is_part=True)
    given = _record_addressees(documents, document, new, deliveries, submission, now)
    if is_returned:
        stop_returned_copies(documents, package, now)
        given &= {d.address for d in deliveries if documents.get_address(d).is_wanted}
    _apply_overtaking_changes(documents, document, package, deliveries, now)
    for route in awaiting:
        ensure_delivery(documents, package, route, now)
    if not admission.from_peer:
        routes = [route for route in admission.routes if route.address in given]
        add_current_updates(documents, document, (*routes, *awaiting), now)


def add_current_updates(
    documents: DocumentSet, document: Document, routes: Iterable[DeliveryRoute], now: datetime
) -> None:
    """Give offices the updates that were sent while they were not recipients.

    A peer accepts an update only for the offices that the sender has named or added.
    """
    local = [route for route in routes if not route.to_peer]
    if not (local and any(map(is_update, documents.list_packages(document)))):
        return
    current = list_current_packages(documents, document, before=now)
    texts = list(filter(documents.has_content, current))
    outdated = texts[:-1] if texts and not is_update(texts[-1]) else []  # a new file stands alone
    for update in (package for package in current if is_update(package) if package not in outdated):
        for route in local:
            if route.system_id is None and _precedes_addition(documents, document, update, route):
                continue  # it may lead to a peer, which would take this version for the latest
            if lacks_update(documents, document, update, route.office_id, route.address):
                ensure_delivery(documents, update, route, now)


def _precedes_addition(
    documents: DocumentSet, document: Document, update: Package, route: DeliveryRoute
) -> bool:
    """Return whether a later version has added an address, and has chosen its earlier versions."""
    added_by = document.get_address(route.office_id, route.address).added_by
    versions = [package.id for package in documents.list_versions(document)]
    return added_by in versions and update.id in versions[: versions.index(added_by)]


def lacks_update(
    documents: DocumentSet, document: Document, update: Package, office_id: str, code: str
) -> bool:
    """Return whether an address has no delivery of an update, and was not left out on purpose."""
    if documents.find_delivery_to(update.id, code) is not None:
        return False
    sent = filter(None, (documents.find_delivery_to(key, code) for key in document.package_ids))
    is_substitute = any(delivery.redirect_of for delivery in sent)
    return is_substitute or not document.get_address(office_id, code).was_recipient(
        update.received_at
    )


def fill_stub(documents: DocumentSet, stub: Document, new: Document) -> None:
    """Give a stub the identity of the document that it stood for."""
    stub.name, stub.sign, stub.issued_on = new.name, new.sign, new.issued_on
    stub.fingerprint = new.fingerprint
    documents.load_document(stub)
    documents.changes.filled_stubs[stub.id] = stub


def _list_added_offices(documents: DocumentSet, stub: Document) -> list[DeliveryRoute]:
    """Return routes to the offices that updates have added."""
    updates = filter(is_update, documents.list_packages(stub))
    routes = {d.address: build_pending_route(d) for d in documents.list_deliveries(updates)}
    return list_awaiting_routes(stub, routes.values())


def _record_addressees(
    documents: DocumentSet,
    document: Document,
    new: Document,
    deliveries: Sequence[Delivery],
    submission: PackageSubmission,
    now: datetime,
) -> set[str]:
    """Record that a file is meant for its addressees, and return those that it makes recipients."""
    file = documents.packages[new.id]
    decision, given = build_file_decision(documents, document, file), set()
    known = {a.code: a for recipient in document.recipients.values() for a in recipient.addresses}
    is_repeated = decision.kind is DecisionKind.RESEND
    for delivery in deliveries:
        office_id, code = delivery.office_id, delivery.address
        recipient, own = document.recipients.get(office_id), new.get_address(office_id, code)
        # A withdrawal that names the office by another code applies to this address as well.
        others = (a for a in (recipient.addresses if recipient else ()) if not a.is_wanted)
        before = known.get(code) or next(others, own)
        decisions = list_decisions(documents, before)
        same = _list_same_files(documents, document, delivery) if is_repeated else []
        # The same bytes from the sender's next system do not cancel a recall from a holder.
        is_retry = is_repeated and (
            submission.is_repair
            or documents.has_agreed_to_recall(file.id, office_id)
            or not all(map(documents.is_missing, same))
        )
        adding = documents.find_delivery_to(before.added_by, code) if before.added_by else None
        is_substitute = adding is not None and adding.redirect_of is not None  # until this file
        if (is_substitute or not before.is_wanted) and not is_retry:
            decisions.append(decision)
        for other in same:
            is_replaced = other.state is DeliveryState.REDIRECTED and other.carried_by is None
            if is_replaced and other.address == code:
                carry_delivery(documents, delivery, other, now)
                if not submission.is_repair:
                    reopen_substitute(documents, other, file, file.received_at, now)
        address = structs.replace(
            own, former_changes=before.former_changes, former_fetches=before.former_fetches
        ).replay(decisions)
        documents.put_address(document, office_id, address)
        if not before.is_wanted:  # the address may have led to another office before
            record_decisions(documents, document, office_id, code, decisions)
        if address.is_wanted and not (code in known and before.is_wanted):
            given.add(code)
    return given


def reopen_substitute(
    documents: DocumentSet, redirected: Delivery, file: Package, at: datetime, now: datetime
) -> None:
    """Retry what a redirection has sent elsewhere, after another system has sent the same bytes."""
    document = documents.get_owner(file.id)
    for delivery in documents.list_deliveries([documents.packages[redirected.package_id]]):
        address = documents.get_address(delivery)
        is_due = documents.is_missing(delivery) and not documents.has_agreed_to_return(delivery)
        if document and delivery.redirect_of == redirected.id and is_due and not address.removed_by:
            if address.recalled_by:
                record_decision(documents, delivery, DecisionKind.RESEND, file, at)
            documents.cancel_withdrawals(delivery, at)
            reopen_delivery(documents, delivery, None, now)
            add_current_updates(documents, document, [build_pending_route(delivery)], now)


def _list_same_files(
    documents: DocumentSet, document: Document, delivery: Delivery
) -> list[Delivery]:
    """Return the deliveries to the same office of the same bytes from another system."""
    package, recipient = (
        documents.packages[delivery.package_id],
        document.recipients.get(delivery.office_id),
    )
    codes = {delivery.address, *(item.code for item in (recipient.addresses if recipient else ()))}
    same = (
        p for p in documents.list_packages(document) if p.digest == package.digest and p != package
    )
    sent = (documents.find_delivery_to(other.id, code) for other in same for code in codes)
    return list(filter(None, sent))


def _apply_overtaking_changes(
    documents: DocumentSet,
    document: Document,
    file: Package,
    deliveries: Sequence[Delivery],
    now: datetime,
) -> None:
    """Ask a file's addressees about later updates and replacements that were validated first."""
    for key in (*document.package_ids, *document.change_ids):
        change = documents.packages[key]
        if not change.business_type or is_recall(change) or change.received_at < file.received_at:
            continue
        kind = ChangeKind.UPDATE if is_update(change) else ChangeKind.REPLACE
        notices = documents.list_deliveries([change])
        offices = {d.office_id for d in notices if d.state is not DeliveryState.RECALLED}
        requests = (r for r in documents.iter_requests() if r.package_id == key)
        answers = {request.office_id: request for request in requests if request.answered_at}
        for delivery in deliveries:
            if delivery.office_id in offices and documents.get_address(delivery).is_wanted:
                request_change(documents, delivery.id, kind=kind, by_package=key, now=now)
                if (answer := answers.get(delivery.office_id)) and answer.kind is kind:
                    kept = replace(answer, delivery_id=delivery.id, target_package_id=file.id)
                    documents.put_request(kept)
