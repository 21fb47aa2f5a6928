"""Apply the resubmission of an accepted package.

The same bytes from one system are the same package, so a system can safely repeat a request whose
response was lost. A later submission reaches the offices that lack the package and that the sender
still wants.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cache
from typing import Final
from uuid import UUID

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.causes import LinkCause
from axis.delivery.change_requests import request_change
from axis.delivery.changes import add_recipient
from axis.delivery.document import Document, is_change, is_recall, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.moves import repeat_requests, stop_returned_copies
from axis.delivery.originals import list_awaiting_routes
from axis.delivery.reconciliation import build_route_to_holder, ensure_delivery, reopen_delivery
from axis.delivery.references import list_request_targets
from axis.delivery.states import ENDED_STATES, DeliveryState
from axis.delivery.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome, ChangeRequestRecord
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import VersionChain, index_version_chains, list_current_packages

#: Maximum tolerated difference between the clocks of two machines.
MAX_CLOCK_SKEW: Final = timedelta(minutes=1)

#: The cause of a failed delivery whose package was submitted again but is no longer valid.
REFUSED_AGAIN_REASON: Final = "resubmission-refused"

_SETTLED_OUTCOMES: Final = {ChangeOutcome.STOPPED, ChangeOutcome.AGREED, ChangeOutcome.MOOT}


@dataclass(frozen=True, slots=True, kw_only=True)
class Resubmission:
    """A further submission of an accepted package."""

    package: Package
    admission: AdmissionResult | None  #: None if the package no longer passes validation
    received_at: datetime
    #: the addresses for which a peer forwards the package; None means all
    forwarded_to: tuple[str, ...] | None = None
    routed_at: datetime | None = None  #: when the peer last routed the package to these addresses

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
    for resent in sorted(resubmissions, key=lambda item: item.package.decided_at):
        due = _list_due_deliveries(documents, resent)
        if resent.admission is None:
            for delivery in due:
                if delivery.state in ENDED_STATES and delivery.carried_by is None:
                    documents.changes.update(replace(delivery, held_reason=REFUSED_AGAIN_REASON))
            refused += [resent] if due else []
            continue
        opened = len(documents.changes.list_opened())
        routes = {str(r.address): r for r in (*resent.admission.routes, *resent.admission.unnamed)}
        for delivery in sorted(due, key=lambda item: item.carried_by is not None):
            documents.update_address(delivery, recalled_by=None)
            if documents.is_missing(delivery):  # its carrier may just have been reopened
                reopen_delivery(documents, delivery, routes.get(delivery.address), now)
        _add_new_routes(documents, resent, resent.admission, now)
        if len(documents.changes.list_opened()) > opened:
            if resent.admission.is_national:
                repeat_requests(documents, resent.package, resent.admission, now)
                stop_returned_copies(documents, resent.package, now)
            documents.changes.restored.add(resent.package.id)
            now += TIMESTAMP_STEP  # mailboxes sort by time, and a document precedes its update
    return refused


def _list_due_deliveries(documents: DocumentSet, resent: Resubmission) -> list[Delivery]:
    """Return the deliveries that a submission reopens.

    A submission from before the failure is a retry, or a message that a crash left behind. A peer's
    submission is a retry unless the peer has routed the delivery again.
    """
    missing = list(filter(documents.is_missing, documents.list_deliveries([resent.package])))
    chains = index_version_chains(documents, [resent.package.id]) if missing else {}
    return [
        delivery
        for delivery in missing
        if resent.is_meant_for(delivery.address)
        and not _is_covered(chains, documents.get_carrier(delivery))
        and _is_wanted(documents, delivery)
        and not _was_given_back(documents, delivery)
        and resent.received_at > _get_failure_time(documents, documents.get_carrier(delivery))
        and (
            resent.routed_at is None
            or resent.routed_at > delivery.routed_at
            or delivery.held_reason == LinkCause.RETURNED  # its office has moved here again
        )
    ]


def _is_covered(chains: Mapping[UUID, VersionChain], delivery: Delivery) -> bool:
    return delivery.id in chains and chains[delivery.id].is_covered(delivery)


def _is_wanted(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether an office has not been removed, or needs the package to learn of that."""
    removed_by = documents.get_address(delivery).removed_by
    if removed_by != delivery.package_id:
        return removed_by is None or is_recall(documents.packages[delivery.package_id])
    return delivery.state is not DeliveryState.RECALLED


def _was_given_back(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether an office has agreed to give a package back, and was not added again since."""
    if _has_left(documents, documents.packages[delivery.package_id], delivery.office_id):
        return True
    agreed_at = documents.find_agreement_time(delivery)
    added_by = documents.get_address(delivery).added_by
    return agreed_at is not None and not (
        added_by in documents.packages and documents.packages[added_by].decided_at > agreed_at
    )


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


def _add_new_routes(
    documents: DocumentSet, resent: Resubmission, admission: AdmissionResult, now: datetime
) -> None:
    """Deliver a package to addresses that it had no route to, such as new members of a group."""
    package, document = resent.package, documents.get_owner(resent.package.id)
    if document is None or _is_withdrawn_after(documents, document, resent.received_at):
        return
    addresses = [address for item in document.recipients.values() for address in item.addresses]
    known = {address.code for address in addresses}
    removed = {key for a in addresses if a.removed_by for key in (a.code, a.group) if key}

    @cache
    def list_needed(before: datetime) -> list[Package]:
        current = list_current_packages(documents, document, before=before)
        return [other for other in current if other.id not in documents.purged]

    files = [p.id for p in documents.list_versions(document) if not is_change(p)]
    for route in admission.routes:
        is_wanted = is_recall(package) or removed.isdisjoint({route.address, route.group})
        is_wanted &= not _has_left(documents, package, route.office_id)
        # The national axis lists a package for each office, so this is that office's first copy.
        is_wanted |= admission.is_national
        if not (is_wanted and _lacks_delivery(documents, resent, route.address)):
            continue
        if package.id not in files or admission.is_national:
            ensure_delivery(documents, package, route, now, is_addressed=True)
            continue
        copies = filter(None, (documents.find_delivery_to(key, route.address) for key in files))
        if all(map(documents.is_missing, copies)):
            # A peer's axis forwards the updates itself.
            updates = [] if admission.from_peer else list(filter(is_update, list_needed(now)))
            ensure_delivery(documents, package, route, now, is_addressed=True)
            for update in updates if not route.to_peer else ():
                ensure_delivery(documents, update, route, now)
    for route in admission.added if is_update(package) else ():
        is_new = route.address not in known and route.group not in removed
        is_new &= not _has_left(documents, package, route.office_id)
        if is_new and resent.is_meant_for(route.address):
            earlier = list_needed(package.received_at - TIMESTAMP_STEP)
            needed = {other.id: other for other in (*earlier, package, *list_needed(now))}
            add_recipient(documents, document, package, route, None, now)
            for other in needed.values():
                ensure_delivery(documents, other, route, now)
    for route in list_awaiting_routes(document, admission.unnamed):
        if _lacks_delivery(documents, resent, route.address):
            ensure_delivery(documents, package, route, now)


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


def repeat_withdrawals(
    documents: DocumentSet, resubmissions: Sequence[Resubmission], now: datetime
) -> None:
    """Apply resubmitted recalls and removals to documents that were resubmitted after them."""
    resent = {item.package.id: item for item in resubmissions}
    due: dict[tuple[UUID, UUID], ChangeRequestRecord] = {}
    for request in documents.iter_requests():
        change, document = resent.get(request.package_id), resent.get(request.target_package_id)
        if change is None or change.admission is None or change is document:
            continue
        target = documents.get_delivery(request.delivery_id)
        if (
            request.kind not in STOPPING_CHANGE_KINDS
            or (target.state is DeliveryState.RECALLED and is_update(change.package))
            or target.routed_at <= request.asked_at
            or (change.routed_at is not None and change.routed_at <= request.asked_at)
            or (document is not None and document.received_at > change.received_at)
        ):
            continue
        decision = "removed_by" if is_update(change.package) else "recalled_by"
        if not _recalls_only_updates(documents, change.package, target):
            documents.update_address(target, **{decision: change.package.id})
        (target,) = list_request_targets(documents, [target], is_stopping=True)
        due[request.package_id, target.id] = request
    # All targets are chosen first, because a carried delivery cannot be stopped after its carrier.
    for (change_id, target_id), request in due.items():
        target = documents.get_delivery(target_id)
        repeated = request_change(
            documents,
            target.id,
            kind=request.kind,
            by_package=request.package_id,
            now=now,
            office_id=request.office_id,
        )
        if repeated.outcome is ChangeOutcome.PENDING:
            _deliver_request(documents, resent[change_id].package, repeated, target, now)


def _recalls_only_updates(documents: DocumentSet, change: Package, target: Delivery) -> bool:
    """Return whether a recall leaves the earlier packages of a document with an office."""
    document = documents.get_owner(target.package_id)
    if document is None or is_update(change):
        return False
    copies = (
        documents.find_delivery_to(p.id, target.address) for p in documents.list_packages(document)
    )
    first = next(filter(None, copies), target)
    requests = documents.list_requests_about(first)
    return is_update(documents.packages[target.package_id]) and all(
        r.package_id != change.id for r in requests
    )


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
    if delivery.state in {DeliveryState.CONFIRMED, DeliveryState.RECALLED}:
        reopen_delivery(documents, delivery, build_route_to_holder(delivery), now)
    documents.put_request(replace(request, office_id=delivery.office_id))
    documents.changes.restored.add(change.id)
