"""Decide what the recall of an update withdraws, and apply it again after a late change."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

from axis.delivery.causes import VXP_LINK_DOOR
from axis.delivery.change_requests import get_withdrawal_kind, request_change
from axis.delivery.change_targets import list_added_deliveries
from axis.delivery.decisions import list_decisions, record_decision, was_wanted
from axis.delivery.document import (
    WITHDRAWING_DECISIONS,
    DecisionKind,
    Document,
    RecipientAddress,
    is_recall,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.reconciliation import (
    build_route_to_holder,
    complete_additions,
    ensure_delivery,
    reconcile,
)
from axis.delivery.references import (
    AddressedOffices,
    DocumentMatch,
    list_changeable_deliveries,
    list_request_targets,
    select_deliveries,
    select_recipients,
)
from axis.delivery.status_rules import ChangeKind, ChangeOutcome
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import list_current_packages


class UpdateRecallEffects(NamedTuple):
    """What the recall of an update does besides withdrawing updates from its addressees."""

    copies: Sequence[Delivery] = ()  #: of the updates, at offices that were given them later
    removed: Sequence[Delivery] = ()  #: the updates added their addresses
    restored: Sequence[Delivery] = ()  #: the updates removed their addresses


def plan_update_recall(
    documents: DocumentSet, match: DocumentMatch, addressed: AddressedOffices, at: datetime
) -> UpdateRecallEffects:
    """Return the further effects of a recall that arrived at ``at`` and selects ``match``."""
    selected = {delivery.id for delivery in match.deliveries}
    others = [
        delivery
        for delivery in documents.list_deliveries(match.named)
        if delivery.id not in selected and was_wanted(documents, delivery, at)
    ]
    # Offices that were given the document later have the update although it did not address them.
    since = match.named[0].received_at
    copies = [d for d in list_changeable_deliveries(documents, match) if d.id not in selected]
    codes = {
        d.address
        for d in copies
        if documents.get_address(d).is_wanted and _was_given_later(documents, d, since)
    }
    is_complete = bool(selected) and all(
        d.address in codes or documents.get_address(d).added_by for d in others
    )
    updates = {package.id for package in match.packages}
    added = [
        delivery
        for delivery in list_added_deliveries(documents, match, at)
        if not _is_wanted_without(documents.get_address(delivery), updates, since)
    ]
    sent = documents.list_deliveries(documents.list_packages(match.document))
    return UpdateRecallEffects(
        copies=[d for d in copies if is_complete and d.address in codes],
        removed=added if is_complete else select_deliveries(documents, added, addressed),
        restored=[
            delivery
            for delivery in select_deliveries(documents, sent, addressed)
            if (address := documents.get_address(delivery)).removed_by in updates
            if address.added_by not in updates
            and address.recalled_by is None
            and (delivery.address in addressed or address.group in addressed)
        ],
    )


def _was_given_later(documents: DocumentSet, delivery: Delivery, since: datetime) -> bool:
    """Return whether an address was given the document after a time, and not just listed again."""
    for decision in list_decisions(documents, documents.get_address(delivery)):
        package = documents.packages.get(decision.package_id)
        is_relisted = decision.kind is DecisionKind.SEND and package and is_update(package)
        if decision.at > since and decision.kind not in WITHDRAWING_DECISIONS and not is_relisted:
            return True
    return False


def _is_wanted_without(
    address: RecipientAddress, updates: Collection[UUID], since: datetime
) -> bool:
    """Return whether some updates have only removed a recipient and added it again."""
    others = (decision for decision in address.decisions if decision.package_id not in updates)
    return address.was_recipient(since - TIMESTAMP_STEP) and address.replay(others).is_wanted


def complete_later_additions(
    documents: DocumentSet, document: Document, recall: Package, now: datetime
) -> None:
    """Give the original to the offices whose addition overtook the recall of their only text."""
    packages = documents.list_packages(document)
    later = {p.id for p in packages if is_update(p) and p.received_at > recall.received_at}
    if later:
        current = list_current_packages(documents, document, before=now)
        complete_additions(
            documents, document, later, [p for p in current if not is_update(p)], now
        )


def _list_later_recalls(documents: DocumentSet, at: datetime) -> list[Package]:
    """Return the recalls and statuses 13 that arrived since a time and have withdrawn an update."""
    keys = {
        request.package_id
        for request in documents.iter_requests()
        if request.kind in {ChangeKind.RECALL, ChangeKind.TAKE_BACK}
        and is_update(documents.packages[request.target_package_id])
    }
    later = (documents.packages[key] for key in keys if documents.packages[key].received_at >= at)
    return sorted(later, key=lambda package: (package.received_at, package.id))


def complete_later_recalls(
    documents: DocumentSet, changed: Sequence[Document], change: Package, now: datetime
) -> None:
    """Apply again the recalls of updates that arrived after a change, but were validated first.

    The national axis has other recipients, so its delays are recorded as doubts instead.
    """
    for recall in _list_later_recalls(documents, change.received_at):
        if recall.id == change.id or VXP_LINK_DOOR in {recall.door, change.door}:
            continue
        for document in changed:
            if _find_recalled_updates(documents, document, recall):
                reconcile(documents, now)  # the change may have moved an address to another office
                _complete_recall(documents, document, recall, change, now)


def _complete_recall(
    documents: DocumentSet, document: Document, recall: Package, change: Package, now: datetime
) -> None:
    requests = [request for request in documents.iter_requests() if request.package_id == recall.id]
    asked = {request.delivery_id for request in requests}
    is_last_decision = not any(request.cancelled_at for request in requests) and not any(
        decision.at > recall.received_at
        for recipient in document.recipients.values()
        for address in recipient.addresses
        for decision in address.decisions
    )
    notices = documents.list_deliveries([recall])
    addressed = {notice.address: (notice.office_id,) for notice in notices}
    recalled = _find_recalled_updates(documents, document, recall)
    for match in select_recipients(documents, recalled, addressed):
        selected, effects = match.deliveries, UpdateRecallEffects()
        if not is_last_decision:  # the other deliveries follow the sender's later decisions
            selected = [delivery for delivery in selected if delivery.package_id == change.id]
        elif is_recall(recall):  # status 13 only asks its addressees
            effects = plan_update_recall(documents, match, addressed, recall.received_at)
        for delivery in effects.removed:
            record_decision(documents, delivery, DecisionKind.REMOVE, recall)
        for delivery in effects.restored:
            # An office that was given the update later may have the recall without its address.
            if not _was_given_later(documents, delivery, match.named[0].received_at):
                record_decision(documents, delivery, DecisionKind.SEND, recall)
        withdrawn = (*selected, *effects.copies, *effects.removed)
        missing = [delivery for delivery in withdrawn if delivery.id not in asked]
        targets = list_request_targets(documents, missing, is_stopping=True)
        _withdraw(documents, [target for target in targets if target.id not in asked], recall, now)


def _find_recalled_updates(
    documents: DocumentSet, document: Document, recall: Package
) -> list[DocumentMatch]:
    """Return the updates that a recall withdraws. Its requests show which of them it has named."""
    asked = {r.delivery_id for r in documents.iter_requests() if r.package_id == recall.id}
    packages = [p for p in documents.list_packages(document) if p.received_at <= recall.received_at]
    targets = [
        delivery.package_id
        for delivery in documents.list_deliveries(packages)
        if delivery.id in asked
        and not any(
            decision.package_id == recall.id and decision.kind in WITHDRAWING_DECISIONS
            for decision in list_decisions(documents, documents.get_address(delivery))
        )
    ]
    if not (targets and all(is_update(documents.packages[key]) for key in targets)):
        return []  # it recalls the whole document, or another one
    first = next(index for index, package in enumerate(packages) if package.id in targets)
    updates = list(filter(is_update, packages[first:]))
    return [DocumentMatch(document=document, named=updates[:1], packages=updates, is_whole=False)]


def _withdraw(
    documents: DocumentSet, targets: Sequence[Delivery], recall: Package, now: datetime
) -> None:
    """Stop deliveries, or else ask their offices and make sure that these get the recall."""
    kind = get_withdrawal_kind(recall)
    told = {notice.office_id for notice in documents.list_deliveries([recall])}
    for target in targets:
        request = request_change(documents, target.id, kind=kind, by_package=recall.id, now=now)
        is_asked = request.outcome in {ChangeOutcome.PENDING, ChangeOutcome.UNKNOWN}
        if is_asked and target.office_id not in told:
            told.add(target.office_id)
            ensure_delivery(documents, recall, build_route_to_holder(target), now)
