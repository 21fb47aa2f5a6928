"""Record the resubmission of an accepted package (rule 5).

The same bytes from one system are the same package, so a system can safely repeat a request whose
response was lost. A repair only replaces what a restore has lost, so it says nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from msgspec import structs

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.model.document import Document, is_recall
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.moves import MOVED_REASON
from axis.delivery.planning.changes import expect_listed
from axis.delivery.planning.history import DocumentRows, list_cancelled, read_intent
from axis.delivery.planning.placement import add_addresses
from axis.delivery.planning.recording import prepare_document, record_statement
from axis.delivery.planning.retries import retry_failures
from axis.delivery.planning.routes import DocumentRouter
from axis.delivery.transport.causes import SUPERSEDED_CAUSE, LinkCause
from axis.delivery.transport.routing import DeliveryRoute
from axis.delivery.transport.states import ENDED_STATES, DeliveryState
from axis.delivery.versions import index_version_chains

#: The cause of a failed delivery whose package was submitted again but is no longer valid.
REFUSED_AGAIN_REASON: Final = "resubmission-refused"


@dataclass(frozen=True, slots=True, kw_only=True)
class Resubmission:
    """A further submission of an accepted package."""

    package: Package
    admission: AdmissionResult | None  #: None if the package no longer passes validation
    received_at: datetime
    #: the addresses for which a peer forwards the package; None means all
    forwarded_to: tuple[str, ...] | None = None
    routed_at: datetime | None = None  #: when the peer last routed the package to these addresses
    is_repair: bool = False
    sent_at: datetime | None = None  #: for a download, its place among the sender's other packages

    def is_meant_for(self, address: str) -> bool:
        """Return whether the submission says anything about an address."""
        if self.admission and self.admission.is_national:  # its list may use other codes
            routes = (*self.admission.routes, *self.admission.added, *self.admission.unnamed)
            return self.forwarded_to is None or any(route.address == address for route in routes)
        return self.forwarded_to is None or address in self.forwarded_to

    def repeats(self, delivery: Delivery) -> bool:
        """Return whether it is meant for a delivery. A peer must have routed that one again."""
        is_retry = self.routed_at is not None and self.routed_at <= delivery.routed_at
        has_moved_here = delivery.held_reason == LinkCause.RETURNED
        return self.is_meant_for(delivery.address) and (has_moved_here or not is_retry)


def record_resubmissions(
    documents: DocumentSet, resubmissions: Iterable[Resubmission], now: datetime
) -> list[Resubmission]:
    """Record resubmissions, and return those that are refused.

    A package that no longer passes validation is refused if it would be delivered again.
    """
    refused = []
    # A peer's repair may be the first submission for some addresses. Its routing time makes it a
    # retry for the others.
    effective = (
        r for r in resubmissions if not r.is_repair or (r.admission and r.admission.from_peer)
    )
    for resent in sorted(effective, key=lambda item: item.package.decided_at):
        package = resent.package
        sent = list(filter(resent.repeats, documents.list_deliveries([package])))
        lacking, codes = list_lacking(documents, sent, resent.received_at)
        if resent.admission is None:
            due = [d for d in lacking if documents.is_missing(d) and _may_reach(documents, d)]
            for delivery in due:
                if delivery.state in ENDED_STATES and delivery.carried_by is None:
                    documents.changes.update(replace(delivery, held_reason=REFUSED_AGAIN_REASON))
            refused += [resent] if due else []
            continue
        documents.resubmitted.add(package.id)
        retry_failures(documents, lacking, resent.received_at)
        for document in list(documents.documents.values()):
            if package.id in (*document.package_ids, *(s.package_id for s in document.statements)):
                prepare_document(documents, document)
                _record(documents, document, resent, resent.admission, codes, now)
    return refused


def list_lacking(
    documents: DocumentSet, deliveries: list[Delivery], at: datetime
) -> tuple[list[Delivery], set[str]]:
    """Return those deliveries of a file that another attempt may serve, and their addresses.

    Their offices do not have the file or a later one, and have not agreed to give it back. The
    addresses are those that the sender wrote, before any redirection.
    """
    live = [d for d in deliveries if documents.get_carrier(d).state is not DeliveryState.REDIRECTED]
    document = documents.get_owner(live[0].package_id) if live else None
    if document is None or is_recall(documents.packages[live[0].package_id]):
        return live, set()
    rows = DocumentRows(documents, document)
    router, item = (
        DocumentRouter(rows, at),
        rows.intent.get_item(live[0].package_id),
    )
    copies = documents.list_deliveries(p for p in rows.papers if rows.intent.get_item(p.id) == item)
    replacements = {s.package_id for s in document.statements if s.kind is StatementKind.REPLACE}
    replacing = documents.list_deliveries(
        documents.packages[k] for k in replacements if not rows.is_paper(k)
    )
    holders = {
        router.find_route(copy.address).office_id
        for copy in (*copies, *(d for d in replacing if not documents.is_withdrawn(d)))
        if (carrier := documents.restore_former_fetch(documents.get_carrier(copy)))
        if (carrier.fetched_at or at) < at or carrier.status_code
        if not documents.is_missing(copy) or _needs_no_repetition(rows, copy)
        if not documents.is_returned(carrier)
        if carrier.state is not DeliveryState.REDIRECTED
    }
    # An address whose file was redirected is served by the office that has got it instead.
    moved = {d.address for d in copies if d.state is DeliveryState.REDIRECTED and not d.carried_by}
    named = {delivery.address for delivery in deliveries}
    live += [d for d in copies if d.redirect_of and d.address not in named and moved & named]
    live = [delivery for delivery in live if delivery.address not in moved]
    chains = index_version_chains(documents, list(filter(documents.is_missing, live)))
    agreed = {router.find_route(d.address).office_id for d in live if _has_agreed(rows, d)}
    lacking, codes, served = [], set[str](), set[str]()
    for delivery in live:
        carrier = documents.get_carrier(delivery)
        sources = {share.source for share in rows.list_shares(delivery.address)}
        office_id = router.find_route(delivery.address).office_id
        if rows.find_wish(delivery.address).is_wanted:
            is_served = carrier.id in chains and chains[carrier.id].is_covered(carrier)
        else:
            is_served = office_id in agreed
        if is_served or office_id in holders or _has_agreed(rows, delivery):
            served |= sources - {delivery.address}
        else:
            lacking.append(delivery)
            meant = {code for code in sources if item in rows.intent.wishes[code].given}
            codes |= meant - {delivery.address} or meant
    return lacking, codes - served


def _needs_no_repetition(rows: DocumentRows, delivery: Delivery) -> bool:
    """Return whether an office has an earlier copy, and is not waiting for the failed one."""
    carrier = rows.documents.get_carrier(delivery)
    is_over = (
        carrier.held_reason == SUPERSEDED_CAUSE or not rows.find_wish(delivery.address).is_wanted
    )
    return is_over and rows.documents.keeps_former_copy(carrier)


def _has_agreed(rows: DocumentRows, delivery: Delivery) -> bool:
    """Return whether an office has agreed to a withdrawal that still keeps a package from it."""
    documents, wish = rows.documents, rows.find_wish(delivery.address)
    item = rows.intent.get_item(delivery.package_id)
    keys = {
        change.statement.package_id
        for change in wish.changes
        if change.is_withdrawal
        if change in wish.standing or (change.concerns(item) and not change.find_cancellation(item))
    }
    copies = map(documents.get_carrier, rows.list_papers(delivery.address))
    requests = [request for copy in copies for request in documents.list_withdrawals(copy)]
    requests += [r for key in keys for r in documents.list_answers(key, delivery.office_id)]
    answers = [
        (request.answered_at, request.outcome is ChangeOutcome.AGREED)
        for request in requests
        if request.answered_at and request.package_id in keys
    ]
    return bool(answers) and max(answers)[1]


def _may_reach(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether a valid resubmission could start a delivery again."""
    package, address = documents.packages[delivery.package_id], documents.get_address(delivery)
    if is_recall(package) or address.removed_by == package.id:
        return delivery.state is not DeliveryState.RECALLED
    return address.is_wanted or (documents.has_content(package) and not address.removed_by)


def _record(
    documents: DocumentSet,
    document: Document,
    resent: Resubmission,
    admission: AdmissionResult,
    codes: set[str],
    now: datetime,
) -> None:
    """Record a resubmission. ``codes`` are the addresses that it gives the package to again."""
    package, known = resent.package, document.index_addresses()
    first = next((s for s in document.statements if s.key == (package.id, 0)), None)
    if first is None:
        return  # a recall is a document of its own, which has no statements
    meant = [route for route in admission.routes if resent.is_meant_for(route.address)]
    new = [route for route in meant if not documents.find_delivery_to(package.id, route.address)]
    added = [
        r for r in admission.added if r.address not in known and resent.is_meant_for(r.address)
    ]
    if admission.is_national:
        _add_listed(documents, document, structs.replace(first, recorded_at=now), meant, added)
        new, added = [], []
    elif not first.is_recall:  # a new member of a group that was removed is removed too
        removed = {key for a in known.values() if a.removed_by for key in (a.code, a.group) if key}
        new = [route for route in new if removed.isdisjoint({route.address, route.group})]
        added = [route for route in added if removed.isdisjoint({route.address, route.group})]
    wishes = read_intent(documents, document).wishes
    awaiting = [
        route
        for route in admission.unnamed
        if wishes[route.address].is_wanted
        and not documents.find_delivery_to(package.id, route.address)
    ]
    is_text = documents.has_content(package) and package.id in document.package_ids
    joined = (r for r in new if r.address not in known or wishes[r.address].is_wanted is None)
    gifts = [*added, *(joined if is_text else ())]
    takes = first.takes if _is_renewal(documents, resent) else frozenset()
    if first.is_recall:
        codes = set(first.to if takes else ())
    repeated = structs.replace(
        first,
        number=document.count_statements(package.id),
        at=resent.sent_at or resent.received_at,
        recorded_at=now,
        first_at=first.first_at or first.at,
        is_repeated=True,
        to=frozenset(codes).union(route.address for route in (*new, *added, *awaiting)),
        adds=frozenset(route.address for route in gifts),
        takes=takes,
        redirected=frozenset(),
        omits=list_cancelled(documents, document) - {package.id},
    )
    # Of a series of retries, only the first and the last can have an effect.
    latest = sorted(document.statements, key=lambda statement: statement.place)[-2:]
    if all(_is_retry(repeated, statement) for statement in latest):
        repeated = structs.replace(repeated, number=latest[-1].number)
    if repeated.to or repeated.takes:
        add_addresses(documents, document, (*new, *added))
        record_statement(documents, document, repeated, repeated.adds)
    intent = read_intent(documents, document)
    for route in new:
        if first.is_recall or intent.get_item(package.id) in intent.wishes[route.address].papers:
            documents.expected.append((package.id, route, None))
    expect_listed(documents, document, package, admission)


def _is_retry(new: Statement, earlier: Statement) -> bool:
    same = structs.replace(earlier, number=new.number, at=new.at, recorded_at=new.recorded_at)
    return earlier.number > 0 and same == new and earlier.at <= new.at


def _add_listed(
    documents: DocumentSet,
    document: Document,
    first: Statement,
    routes: list[DeliveryRoute],
    added: list[DeliveryRoute],
) -> None:
    """Extend a national package to further offices. That axis lists it for each of them apart."""
    new = []
    for route in routes:
        delivery = documents.find_delivery_to(first.package_id, route.address)
        if delivery is None:
            new.append(route)
            documents.expected.append((first.package_id, route, None))
        elif delivery.system_id == documents.packages[first.package_id].system_id:
            documents.restarts[delivery.id] = route, MOVED_REASON  # it has only reported a status
    codes, known = frozenset(route.address for route in new), document.index_addresses()
    amended = structs.replace(
        first,
        to=first.to | codes,
        adds=first.adds.union(route.address for route in added),
        unlisted=first.unlisted - codes,
    )
    if new or added:
        add_addresses(documents, document, (*new, *added))
        record_statement(documents, document, amended, (codes | amended.adds) - known.keys())


def _is_renewal(documents: DocumentSet, resent: Resubmission) -> bool:
    """Return whether a withdrawal is meant to apply again. A peer may only be retrying it."""
    requests = (r for r in documents.iter_requests() if r.package_id == resent.package.id)
    return resent.routed_at is None or any(resent.routed_at > r.asked_at for r in requests)
