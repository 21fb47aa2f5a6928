"""Decide which packages of a document an office needs, and keep them in order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.causes import EARLIER_VERSION_CAUSE, SUPERSEDED_CAUSE
from axis.delivery.document import Document, get_due_date, is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.document_state import RecipientState, derive_document_state, find_due_date
from axis.delivery.lanes import PriorityLane
from axis.delivery.reconciliation import build_route_to_holder, ensure_delivery, reopen_delivery
from axis.delivery.states import OPEN_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import REFUSED_STATUS, ChangeKind
from axis.delivery.transitions import TIMESTAMP_STEP, apply_event
from axis.delivery.values import Delivery, Package

#: The ledger's reason for a delivery that is queued again to keep the order of versions.
REORDERED_REASON: Final = "reordered"

_UNFETCHED_STATES: Final = frozenset({DeliveryState.ROUTED, DeliveryState.OFFERED})
_STALLED_STATES: Final = frozenset({DeliveryState.HELD, DeliveryState.PARKED})
_LOST_STATES: Final = frozenset({DeliveryState.EXPIRED, DeliveryState.REFUSED})


def list_current_packages(
    documents: DocumentSet, document: Document, *, before: datetime, sets_due_date: bool = False
) -> list[Package]:
    """Return the packages, in order, that give a new recipient a document as it stood at a time.

    The result is empty if no version had arrived. It may contain purged packages.
    ``sets_due_date`` says that the office also gets a later package with a due date.
    """
    if not document.package_ids:
        return []
    state = derive_document_state(documents, document)
    packages = [package for package in state.in_force if package.received_at <= before]
    versions = [p for p in documents.list_versions(document) if p in packages]
    clean = [index for index, p in enumerate(versions) if p.id not in documents.quarantined]
    needed = versions[clean[-1] if clean else 0 :]
    if not needed:
        return []
    due_on = None if sets_due_date else find_due_date(packages)
    dated = [package for package in packages if due_on and get_due_date(package) == due_on]
    recipient_changes = document.list_recipient_changes()
    needed += [
        package
        for package in packages[packages.index(needed[-1]) + 1 :]
        if package.id not in recipient_changes and get_due_date(package) in {None, due_on}
    ]
    if find_due_date(needed) != due_on and dated:
        needed.append(dated[-1])
    return [package for package in packages if package in needed]


class VersionChain:
    """The deliveries of a document to one recipient, in the order in which it must get them."""

    def __init__(self, documents: DocumentSet, recipient: RecipientState) -> None:
        self._documents, self.recipient = documents, recipient
        replacements = (
            documents.find_delivery_to(request.package_id, address)
            for request in recipient.requests
            if request.kind is ChangeKind.REPLACE
            for address in (*recipient.addresses, recipient.delivery.address)
        )
        deliveries = (
            *recipient.deliveries,
            *map(documents.get_carrier, filter(None, replacements)),
        )
        self.ids = list(dict.fromkeys(delivery.id for delivery in deliveries))

    def __iter__(self) -> Iterator[Delivery]:
        return map(self._documents.get_delivery, self.ids)

    def list_later(self, delivery: Delivery) -> list[Delivery]:
        """Return the deliveries after one, without those that the sender has withdrawn."""
        digest = self._get_package(delivery).digest
        return [
            other
            for other in list(self)[self.ids.index(delivery.id) + 1 :]
            if self._get_package(other).digest != digest and not self._documents.is_withdrawn(other)
        ]

    def is_covered(self, delivery: Delivery, *, or_will_be: bool = False) -> bool:
        """Return whether an office does not need a version, because another file has brought it.

        With ``or_will_be``, a later version also counts while it is on its way.
        """
        if not self._has_content(delivery):
            return False
        later = [other for other in self.list_later(delivery) if self._has_content(other)]
        # The files of the original stand for each other. A replacement is not one of them.
        originals = [d for d in self.recipient.deliveries if not is_update(self._get_package(d))]
        files = [other for other in originals if other.id != delivery.id]
        if len(files) == len(originals):
            files = []
        if delivery.state is DeliveryState.RECALLED:  # its office may have another address
            files = [other for other in files if other.package_id != delivery.package_id]
        coming = (*files, *(later if or_will_be else ()))
        return any(map(self._is_kept, (*later, *files))) or any(map(self._is_coming, coming))

    def must_wait(self, delivery: Delivery) -> bool:
        """Return whether an update must wait for an earlier package that is held or parked."""
        if not is_update(self._get_package(delivery)):
            return False
        is_blocked = has_version = False
        for other in list(self)[: self.ids.index(delivery.id)]:
            if other.state in _STALLED_STATES and other.fetched_at is None:
                # An update that is waiting itself is released together with this one.
                is_blocked |= other.held_reason != EARLIER_VERSION_CAUSE
            elif self._has_content(other) and (other.state in OPEN_STATES or self._is_kept(other)):
                is_blocked, has_version = False, True
        return is_blocked and not (has_version and self._has_content(delivery))

    def restore_order(self, now: datetime) -> None:
        """Apply the rules by which the office gets the packages in order, and the latest last."""
        for delivery in self:
            if delivery.state not in _UNFETCHED_STATES:
                continue
            if self.must_wait(delivery):
                self._apply(delivery, DeliveryEvent.PARK, now, EARLIER_VERSION_CAUSE)
            elif delivery.fetched_at is None and delivery.status_code is None:
                self._repair_overtaking(delivery, now)
        self._sort_mailbox(now)

    def _repair_overtaking(self, delivery: Delivery, now: datetime) -> None:
        """End a delivery that later packages have overtaken, or else deliver these again."""
        documents = self._documents
        overtaking = [
            other
            for other in self.list_later(delivery)
            if other.state not in {*_UNFETCHED_STATES, *_STALLED_STATES}
            and (other.fetched_at or other.ended_at or now) < delivery.routed_at
        ]
        package = self._get_package(delivery)
        first_arrival = min(
            other.received_at
            for other in map(self._get_package, self)
            if other.digest == package.digest
        )
        is_resubmitted = first_arrival < package.received_at  # by the sender's next system
        if (is_resubmitted and self.is_covered(delivery)) or any(
            self._has_content(delivery)
            and self._has_content(other)
            and self._is_kept(other)
            and (other.office_id, other.system_id) == (delivery.office_id, delivery.system_id)
            and self._get_package(other).received_at > first_arrival
            for other in overtaking
        ):
            self._apply(delivery, DeliveryEvent.GIVE_UP, now, SUPERSEDED_CAUSE)
            return
        for other in overtaking:
            is_repeatable = other.state in {DeliveryState.FETCHED, DeliveryState.CONFIRMED}
            is_repeatable |= other.state in _LOST_STATES
            if not is_repeatable or other.package_id in documents.purged:
                continue
            route = build_route_to_holder(delivery)
            is_same_office = other.office_id == delivery.office_id
            is_own_address = other.address in (delivery.address, *self.recipient.addresses)
            if not (is_same_office or is_own_address):
                # The two offices shared this copy until their merger was revoked.
                ensure_delivery(documents, self._get_package(other), route, now)
                continue
            reopened = reopen_delivery(documents, other, route, now)
            if other.status_code != REFUSED_STATUS and is_same_office:
                documents.changes.update(replace(reopened, status_code=other.status_code))

    def _sort_mailbox(self, now: datetime) -> None:
        """Give the unfetched deliveries lanes and times by which a mailbox lists them in order."""
        # A withdrawn delivery keeps its time, because a later one would count as sent again.
        waiting = [
            delivery
            for delivery in self
            if delivery.state in _UNFETCHED_STATES
            and not self._documents.is_withdrawn(delivery, unless_declined=True)
        ]
        previous: Delivery | None = None
        for index, delivery in enumerate(waiting):
            is_urgent = any(other.lane is PriorityLane.EXPRESS for other in waiting[index:])
            lane = PriorityLane.EXPRESS if is_urgent else delivery.lane
            earliest = previous.routed_at + TIMESTAMP_STEP if previous else delivery.routed_at
            previous = delivery
            if lane is delivery.lane and delivery.routed_at >= earliest:
                continue
            previous = replace(delivery, lane=lane, routed_at=max(now, earliest))
            if delivery.routed_at >= now:  # this event has queued it, and nobody has seen it yet
                self._documents.changes.update(previous)
            else:
                previous = self._apply(previous, DeliveryEvent.RELEASE, now, REORDERED_REASON)

    def _apply(
        self, delivery: Delivery, event: DeliveryEvent, now: datetime, reason: str
    ) -> Delivery:
        sealer, system = self._documents.sealer, delivery.system_id
        transition = apply_event(
            delivery, event, sealer=sealer, now=now, reason=reason, system=system
        )
        return self._documents.changes.record(delivery, transition)

    def _get_package(self, delivery: Delivery) -> Package:
        return self._documents.packages[delivery.package_id]

    def _has_content(self, delivery: Delivery) -> bool:
        package = self._get_package(delivery)
        return not is_update(package) or package.id in self._documents.with_attachments

    def _is_kept(self, delivery: Delivery) -> bool:
        """Return whether the office has fetched a delivery, and has not returned the document."""
        documents = self._documents
        return (
            delivery.state in {DeliveryState.FETCHED, DeliveryState.CONFIRMED}
            and not documents.is_missing(delivery)
            and not any(
                documents.refused_at.get(other.id, delivery.routed_at) > delivery.routed_at
                for other in self.recipient.deliveries
                if not is_update(self._get_package(other))
            )
        )

    def _is_coming(self, delivery: Delivery) -> bool:
        is_waiting = delivery.state in {*_UNFETCHED_STATES, DeliveryState.HELD}
        return is_waiting and not self._documents.is_missing(delivery)


def index_version_chains(
    documents: DocumentSet, package_ids: Iterable[UUID]
) -> dict[UUID, VersionChain]:
    """Return, by delivery id, the chains of the documents that some packages belong to or change.

    A delivery is missing from the result if it is its recipient's only one.
    """
    ids, chains = set(package_ids), dict[UUID, VersionChain]()
    for document in documents.documents.values():
        related = (*document.package_ids, *document.change_ids)
        if len(related) < 2 or not document.package_ids or ids.isdisjoint(related):
            continue
        for recipient in derive_document_state(documents, document).recipients:
            chain = VersionChain(documents, recipient)
            for delivery in chain if len(chain.ids) > 1 else ():
                # Merged offices share a delivery, which waits if either of them needs that.
                if delivery.id not in chains or not chains[delivery.id].must_wait(delivery):
                    chains[delivery.id] = chain
    return chains


def order_versions(documents: DocumentSet, now: datetime) -> None:
    """Restore the order at every office whose deliveries an event has added, opened or parked."""
    changes = documents.changes
    touched = [
        *map(documents.get_delivery, changes.list_opened()),
        *(d for d in changes.updated.values() if d.state is DeliveryState.PARKED),
        *documents.list_deliveries(documents.packages[link.package_id] for link in changes.links),
    ]
    chains = index_version_chains(documents, {delivery.package_id for delivery in touched})
    for chain in dict.fromkeys(chains[d.id] for d in touched if d.id in chains):
        if chain.recipient.is_wanted:
            chain.restore_order(now)
