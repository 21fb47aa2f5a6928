"""Apply the resubmission of an accepted package.

The same bytes from one system are the same package, so a system can safely repeat a request whose
response was lost. A later submission reaches the offices that lack the package and that the sender
still wants. A repair only replaces what a restore has lost, so it reopens nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.routes import DeliveryRoute
from axis.delivery.causes import LinkCause
from axis.delivery.change_requests import request_change
from axis.delivery.changes import add_recipient
from axis.delivery.decisions import list_decisions, record_decision, was_wanted
from axis.delivery.delays import apply_later_recalls
from axis.delivery.document import (
    WITHDRAWING_DECISIONS,
    DecisionKind,
    Document,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.moves import repeat_requests, stop_returned_copies
from axis.delivery.originals import add_current_updates, list_awaiting_routes, reopen_substitute
from axis.delivery.reconciliation import (
    build_pending_route,
    build_route_to_holder,
    ensure_delivery,
    reopen_delivery,
)
from axis.delivery.references import list_request_targets
from axis.delivery.states import ENDED_STATES, DeliveryState
from axis.delivery.status_rules import UNANSWERED_OUTCOMES, ChangeOutcome, ChangeRequestRecord
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import VersionChain, index_version_chains, list_current_packages

#: Maximum tolerated difference between the clocks of two machines.
MAX_CLOCK_SKEW: Final = timedelta(minutes=1)

#: The cause of a failed delivery whose package was submitted again but is no longer valid.
REFUSED_AGAIN_REASON: Final = "resubmission-refused"

_CANCELLING_DECISIONS: Final = {DecisionKind.ADD, DecisionKind.RESEND}
_SETTLED_OUTCOMES: Final = {
    ChangeOutcome.STOPPED,
    ChangeOutcome.UNKNOWN,
    ChangeOutcome.AGREED,
    ChangeOutcome.MOOT,
}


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

    @property
    def effective_at(self) -> datetime:
        """The time at which the submission counts as a decision of the sender."""
        return self.sent_at or self.received_at

    def is_meant_for(self, address: str) -> bool:
        """Return whether the submission says anything about an address."""
        if self.admission and self.admission.is_national:  # its list may use other codes
            routes = (*self.admission.routes, *self.admission.added, *self.admission.unnamed)
            return self.forwarded_to is None or any(route.address == address for route in routes)
        return self.forwarded_to is None or address in self.forwarded_to


def apply_resubmissions(
    documents: DocumentSet, resubmissions: Iterable[Resubmission], now: datetime
) -> list[Resubmission]:
    """Deliver packages to the offices that lack them, and return the refused resubmissions.

    A package that no longer passes validation is refused if it would be delivered again.
    """
    refused = []
    # A peer's repair may be the first submission for some addresses. Its routing time makes it a
    # retry for the others.
    effective = (
        r for r in resubmissions if not r.is_repair or (r.admission and r.admission.from_peer)
    )
    resubmissions = sorted(effective, key=lambda item: item.package.decided_at)
    for resent in resubmissions:
        due = _list_due_deliveries(documents, resent)
        if resent.admission is None:
            for delivery in due:
                if delivery.state in ENDED_STATES and delivery.carried_by is None:
                    documents.changes.update(replace(delivery, held_reason=REFUSED_AGAIN_REASON))
            refused += [resent] if due else []
            continue
        opened = len(documents.changes.list_opened())
        routes = {str(r.address): r for r in (*resent.admission.routes, *resent.admission.unnamed)}
        given = _reopen_deliveries(documents, resent, due, routes, now)
        for carrier in map(documents.get_carrier, documents.list_deliveries([resent.package])):
            if (
                carrier.package_id != resent.package.id
                and carrier.state is DeliveryState.REDIRECTED
            ):
                reopen_substitute(documents, carrier, resent.package, resent.effective_at, now)
        if document := documents.get_owner(resent.package.id):
            given += _deliver_to_new_addresses(documents, document, resent, resent.admission, now)
            if not resent.admission.from_peer:  # a peer's axis forwards the updates itself
                add_current_updates(documents, document, given, now)
        if len(documents.changes.list_opened()) > opened:
            if resent.admission.is_national:
                repeat_requests(documents, resent.package, resent.admission, now)
                apply_later_recalls(documents, resent.package, resent.effective_at, now)
                stop_returned_copies(documents, resent.package, now)
            documents.changes.restored.add(resent.package.id)
            now += TIMESTAMP_STEP  # mailboxes sort by time, and a document precedes its update
    for resent in resubmissions:
        if resent.admission is not None:
            _renew_withdrawals(documents, resent, now)
    return refused


def _reopen_deliveries(
    documents: DocumentSet,
    resent: Resubmission,
    due: Iterable[Delivery],
    routes: Mapping[str, DeliveryRoute],
    now: datetime,
) -> list[DeliveryRoute]:
    """Start deliveries again, and return the routes of offices that updates have not addressed."""
    package, given = resent.package, []
    for delivery in sorted(due, key=lambda item: item.carried_by is not None):
        route, is_missing = routes.get(delivery.address), documents.is_missing(delivery)
        is_recalled = documents.get_address(delivery).recalled_by is not None
        if is_recalled and documents.has_content(package):
            record_decision(documents, delivery, DecisionKind.RESEND, package, resent.effective_at)
        if documents.has_content(package) and (is_recalled or delivery.redirect_of):
            given.append(route or build_pending_route(delivery))
        documents.cancel_withdrawals(delivery, resent.effective_at)
        if is_missing:  # its carrier may just have been reopened
            reopen_delivery(documents, delivery, route, now)
    return given


def _list_due_deliveries(documents: DocumentSet, resent: Resubmission) -> list[Delivery]:
    """Return the deliveries that a submission reopens.

    A submission from before the failure is a retry, or a message that a crash left behind. A peer's
    submission is a retry unless the peer has routed the delivery again.
    """
    missing = list(filter(documents.is_missing, documents.list_deliveries([resent.package])))
    chains = index_version_chains(documents, missing)
    return [
        delivery
        for delivery in missing
        if resent.is_meant_for(delivery.address)
        and not _is_covered(documents, chains, documents.get_carrier(delivery))
        and _is_wanted(documents, delivery)
        and not documents.has_agreed_to_return(delivery)
        and not _is_overtaken(documents, resent, delivery)
        and not _has_left(documents, resent.package, delivery.office_id)
        and resent.received_at > _get_failure_time(documents, documents.get_carrier(delivery))
        and (
            resent.routed_at is None
            or resent.routed_at > delivery.routed_at
            or delivery.held_reason == LinkCause.RETURNED  # its office has moved here again
        )
    ]


def _is_overtaken(documents: DocumentSet, resent: Resubmission, delivery: Delivery) -> bool:
    """Return whether a download is older than the decision that has stopped its delivery."""
    if resent.sent_at is None or delivery.held_reason == LinkCause.RETURNED:
        return False
    withdrawals = documents.list_current_withdrawals(delivery)
    times = [documents.packages[request.package_id].received_at for request in withdrawals]
    own = (r for r in documents.iter_requests() if r.package_id == delivery.package_id)
    times += [r.cancelled_at for r in own if r.cancelled_at and r.office_id == delivery.office_id]
    return any(at > resent.sent_at for at in times)


def _is_covered(
    documents: DocumentSet, chains: Mapping[UUID, VersionChain], delivery: Delivery
) -> bool:
    """Return whether an office has another copy. If that is being recalled, the recall stands."""
    chain = chains.get(delivery.id)
    return chain is not None and (
        chain.is_covered(delivery)
        or any(
            documents.packages[other.package_id].digest
            == documents.packages[delivery.package_id].digest
            and documents.is_withdrawn(other)
            and not documents.is_missing(other)
            for other in chain
        )
    )


def _is_wanted(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether a resubmission may reach an address.

    A version cancels a recall, but a removal stands. A withdrawal always reaches its addressees,
    unless the sender has cancelled it.
    """
    address, package = documents.get_address(delivery), documents.packages[delivery.package_id]
    if address.removed_by == package.id:
        return delivery.state is not DeliveryState.RECALLED
    if address.removed_by is not None and not is_recall(package):
        return False
    recall = documents.packages.get(address.recalled_by) if address.recalled_by else None
    is_recalled = recall is not None and package.received_at <= recall.received_at
    is_removal = (DecisionKind.REMOVE, package.id) in {
        (d.kind, d.package_id) for d in address.decisions
    }
    gives = documents.has_content(package) and not is_removal
    return not (is_recalled and is_update(package) and not gives)


def _has_left(documents: DocumentSet, package: Package, office_id: str) -> bool:
    """Return whether a package is an original or update of a document that an office gave back."""
    is_part = is_update(package) or not is_change(package)
    return is_part and documents.has_agreed_to_recall(package.id, office_id)


def _get_failure_time(documents: DocumentSet, delivery: Delivery) -> datetime:
    times = [
        documents.packages[request.answer_package_id or request.package_id].received_at
        for request in documents.list_withdrawals(delivery)
        if request.outcome in _SETTLED_OUTCOMES
    ]
    if delivery.id in documents.refused_at:
        times.append(documents.refused_at[delivery.id])
    if not times or delivery.state in ENDED_STATES - {DeliveryState.RECALLED}:
        ended_at = delivery.ended_at or delivery.confirmed_at or delivery.routed_at
        times.append(ended_at - MAX_CLOCK_SKEW)
    return max(times)


def _deliver_to_new_addresses(
    documents: DocumentSet,
    document: Document,
    resent: Resubmission,
    admission: AdmissionResult,
    now: datetime,
) -> list[DeliveryRoute]:
    """Deliver a package to addresses that it had no route to, such as new members of a group.

    Return the routes of those that become recipients of the document.
    """
    package, given = resent.package, list[DeliveryRoute]()
    if _is_withdrawn_after(documents, document, resent.received_at):
        return given
    addresses = [address for item in document.recipients.values() for address in item.addresses]
    known = {address.code for address in addresses}
    removed = {key for a in addresses if a.removed_by for key in (a.code, a.group) if key}

    def is_wanted(route: DeliveryRoute) -> bool:
        is_removed = not is_recall(package) and not removed.isdisjoint({route.address, route.group})
        return not (is_removed or _has_left(documents, package, route.office_id))

    files = [p.id for p in documents.list_versions(document) if not is_change(p)]
    # The national axis lists a package for each office, so this is that office's first copy.
    is_file = package.id in files and not admission.is_national
    for route in admission.routes:
        if _lacks_delivery(documents, resent, route.address):
            copies = (documents.find_delivery_to(key, route.address) for key in files if is_file)
            is_needed = all(map(documents.is_missing, filter(None, copies)))
            if is_needed and (admission.is_national or is_wanted(route)):
                ensure_delivery(documents, package, route, now, is_addressed=True)
                given += [route] if is_file else []
    added = [
        r for r in admission.added if r.address not in known and resent.is_meant_for(r.address)
    ]
    if added := list(filter(is_wanted, added)):
        earlier, current = (
            list_current_packages(documents, document, before=before)
            for before in (package.received_at - TIMESTAMP_STEP, now)
        )
        available = [p for p in (*earlier, *current) if p.id not in documents.purged]
        for route in added:
            add_recipient(documents, document, package, route, (*available, package), now)
    for route in list_awaiting_routes(document, admission.unnamed):
        if _lacks_delivery(documents, resent, route.address):
            ensure_delivery(documents, package, route, now)
    return given


def _lacks_delivery(documents: DocumentSet, resent: Resubmission, address: str) -> bool:
    return resent.is_meant_for(address) and not documents.find_delivery_to(
        resent.package.id, address
    )


def _is_withdrawn_after(documents: DocumentSet, document: Document, at: datetime) -> bool:
    return any(
        documents.packages[address.recalled_by].received_at >= at
        for recipient in document.recipients.values()
        for address in recipient.addresses
        if address.recalled_by in documents.packages
    )


def _renew_withdrawals(documents: DocumentSet, resent: Resubmission, now: datetime) -> None:
    """Let a resubmitted recall or removal apply again where the sender had cancelled it."""
    change, due = resent.package, dict[UUID, ChangeRequestRecord]()
    requests = [
        request
        for request in documents.iter_requests()
        if request.package_id == change.id and request.cancelled_at is not None
        if request.cancelled_at <= resent.effective_at
        if resent.routed_at is None or resent.routed_at > request.asked_at  # else a peer's retry
    ]
    # A delivery may have been redirected since. Its substitute has a later position.
    asked = {request.delivery_id: request for request in requests}
    targets = dict.fromkeys(request.target_package_id for request in requests)
    for delivery in documents.list_deliveries(documents.packages[key] for key in targets):
        if delivery.redirect_of and delivery.redirect_of in asked and delivery.id not in asked:
            former = asked[delivery.redirect_of]
            asked[delivery.id] = replace(
                former, delivery_id=delivery.id, office_id=delivery.office_id
            )
            requests.append(asked[delivery.id])
    kinds = _list_decided_addresses(documents, change) if requests else {}
    for request in sorted(requests, key=lambda each: each.delivery_id):
        target = documents.get_delivery(request.delivery_id)
        selected, address = [target], documents.get_address(target)
        if (
            kind := kinds.get(address.code)
            if kinds
            else _find_former_decision(documents, change, target)
        ):
            if not _is_renewable(documents, target, change):
                continue
            record_decision(documents, target, kind, change, resent.effective_at)
            selected = _list_withdrawable(documents, target, change)
        is_whole = kind is not None or not is_update(documents.packages[target.package_id])
        if not ((is_whole or is_update(change)) and documents.get_address(target).is_wanted):
            for delivery in list_request_targets(documents, selected, is_stopping=True):
                if delivery.id not in due or request.office_id == delivery.office_id:
                    due[delivery.id] = request
    # All targets are chosen first, because a carried delivery cannot be stopped after its carrier.
    for key, request in due.items():
        target = documents.get_delivery(key)
        agreed = [
            r for r in documents.list_withdrawals(target) if r.outcome is ChangeOutcome.AGREED
        ]
        if agreed and documents.is_given_back(target):
            documents.put_request(replace(agreed[-1], cancelled_at=None))
            continue
        repeated = request_change(
            documents,
            key,
            kind=request.kind,
            by_package=change.id,
            now=now,
            office_id=request.office_id,
        )
        if repeated.outcome in UNANSWERED_OUTCOMES:
            _deliver_request(documents, change, repeated, target, now)


def _is_renewable(documents: DocumentSet, target: Delivery, change: Package) -> bool:
    """Return whether a resubmitted withdrawal applies to an address again.

    It undoes neither a later withdrawal, nor a later version that has given the document.
    """
    earlier = {p.digest for p in documents.packages.values() if p.received_at <= change.received_at}
    for delivery in _list_withdrawable(documents, target, change):
        version = documents.packages[delivery.package_id]
        is_later = version.digest not in earlier and documents.has_content(version)
        if is_later and was_wanted(documents, delivery, version.received_at):
            return False
    if not (decisions := documents.get_address(target).decisions):
        return True
    last = decisions[-1]
    package = documents.packages.get(last.package_id)
    is_addition = last.kind is DecisionKind.SEND and package is not None and is_update(package)
    return last.package_id == change.id or last.kind in _CANCELLING_DECISIONS or is_addition


def _list_decided_addresses(documents: DocumentSet, change: Package) -> dict[str, DecisionKind]:
    """Return, by address, how a change has withdrawn a whole document."""
    return {
        address.code: decision.kind
        for document in documents.documents.values()
        for recipient in document.recipients.values()
        for address in recipient.addresses
        for decision in list_decisions(documents, address)
        if decision.package_id == change.id and decision.kind in WITHDRAWING_DECISIONS
    }


def _list_withdrawable(documents: DocumentSet, target: Delivery, change: Package) -> list[Delivery]:
    """Return the deliveries of a document to an address, which a change can withdraw."""
    document = documents.get_owner(target.package_id)
    packages = documents.list_packages(document) if document else []
    sent = (
        documents.find_delivery_to(package.id, target.address)
        for package in packages
        if package.id != change.id and not is_recall(package)
    )
    return list(filter(None, sent))


def _find_former_decision(
    documents: DocumentSet, change: Package, target: Delivery
) -> DecisionKind | None:
    """Return what a withdrawal that an earlier release recorded has decided about an address.

    The result is None for the recall of an update.
    """
    if is_update(change):
        return DecisionKind.REMOVE
    first = _list_withdrawable(documents, target, change)[:1]
    first = [d for d in first if not is_update(documents.packages[d.package_id])]
    requests = (request for d in first for request in documents.list_withdrawals(d))
    is_whole = any(request.package_id == change.id for request in requests)
    return DecisionKind.RECALL if is_whole else None


def _deliver_request(
    documents: DocumentSet,
    change: Package,
    request: ChangeRequestRecord,
    target: Delivery,
    now: datetime,
) -> None:
    """Deliver a change again to the office that must answer it, or for the first time."""
    deliveries = documents.list_deliveries([change])
    own = [d for d in deliveries if d.office_id == request.office_id] or [
        d for d in deliveries if target.address == d.address or target.office_id == d.office_id
    ]
    if own:
        delivery = documents.get_carrier(own[0])
    else:
        delivery = ensure_delivery(documents, change, build_route_to_holder(target), now)
    if delivery.state is DeliveryState.CONFIRMED or documents.is_missing(delivery):
        documents.cancel_withdrawals(delivery, now)
        reopen_delivery(documents, delivery, build_route_to_holder(delivery), now)
    documents.put_request(replace(request, office_id=delivery.office_id))
    documents.changes.restored.add(change.id)
