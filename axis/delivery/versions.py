"""Determine whether an office still needs a failed package, and whether an update must wait."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final
from uuid import UUID

from axis.delivery.document_state import DocumentReader, RecipientState, find_due_date
from axis.delivery.model.document import get_due_date, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import ChangeKind, ChangeOutcome
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.causes import EARLIER_VERSION_CAUSE
from axis.delivery.transport.states import ENDED_STATES, OPEN_STATES, DeliveryState
from axis.envelope.values import BusinessType

#: States of a delivery that is in a mailbox, and that the system has still to fetch.
QUEUED_STATES: Final = frozenset({DeliveryState.ROUTED, DeliveryState.OFFERED})
STALLED_STATES: Final = frozenset({DeliveryState.HELD, DeliveryState.PARKED})


class VersionChain:
    """The deliveries of a document to one recipient, in the order in which it must get them."""

    def __init__(self, documents: DocumentSet, recipient: RecipientState) -> None:
        self._documents, self.recipient = documents, recipient
        deliveries, codes = (
            list(recipient.deliveries),
            (*recipient.addresses, recipient.delivery.address),
        )
        changes = [r.package_id for r in recipient.requests if r.kind is ChangeKind.REPLACE]
        for key in changes:  # a replacement may have been replaced in turn
            for delivery in filter(None, (documents.find_delivery_to(key, code) for code in codes)):
                deliveries.append(documents.get_carrier(delivery))
                changes += [
                    request.package_id
                    for request in documents.list_requests_about(deliveries[-1])
                    if request.kind is ChangeKind.REPLACE and request.package_id not in changes
                ]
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

        With ``or_will_be``, a later version also counts while it is on its way, and a replacement
        counts even if it has failed, because only the replacement should be sent again.
        """
        if or_will_be and self._is_replaced(delivery):
            return True
        if not self._has_content(delivery):
            return False
        later = [other for other in self.list_later(delivery) if self._has_content(other)]
        # Files with the same text stand for each other. A replacement is not one of them.
        originals = [d for d in self.recipient.deliveries if not is_update(self._get_package(d))]
        files = [other for other in originals if other.id != delivery.id]
        package, is_same = self._get_package(delivery), self._documents.is_same_text
        if len(files) == len(originals):
            files = []
        files = [d for d in files if d in later or is_same(package, self._get_package(d))]
        if delivery.state is DeliveryState.RECALLED:  # its office may have another address
            files = [other for other in files if other.package_id != delivery.package_id]
        is_withdrawn = self._documents.is_withdrawn(delivery)  # in favour of a later version
        later = [] if self.sets_due_date(delivery) and not is_withdrawn else later
        is_ended = delivery.state in ENDED_STATES  # its office may have closed since
        coming = [other for other in files if is_ended or other.office_id == delivery.office_id]
        updates = [other for other in later if is_update(self._get_package(other))]
        coming += later if or_will_be else updates if is_withdrawn else ()
        return any(map(self.is_kept, (*later, *files))) or any(map(self._is_coming, coming))

    def sets_due_date(self, delivery: Delivery) -> bool:
        """Return whether a delivery has a due date that the later versions leave as it is."""
        later = list(map(self._get_package, self.list_later(delivery)))
        is_open = not self._is_replaced(delivery) and find_due_date(later) is None
        return is_open and get_due_date(self._get_package(delivery)) is not None

    def _is_replaced(self, delivery: Delivery) -> bool:
        later = map(self._get_package, self.list_later(delivery))
        return any(package.business_type == BusinessType.REPLACE for package in later)

    def must_wait(self, delivery: Delivery) -> bool:
        """Return whether an update must wait for an earlier package that is held or parked."""
        if not is_update(self._get_package(delivery)):
            return False
        is_blocked = has_version = False
        for other in list(self)[: self.ids.index(delivery.id)]:
            if other.state in STALLED_STATES and other.fetched_at is None:
                # An update that is waiting itself is released together with this one.
                is_blocked |= other.held_reason != EARLIER_VERSION_CAUSE
            elif self._has_content(other) and (other.state in OPEN_STATES or self.is_kept(other)):
                is_blocked, has_version = False, True
        return is_blocked and not (has_version and self._has_content(delivery))

    def _get_package(self, delivery: Delivery) -> Package:
        return self._documents.packages[delivery.package_id]

    def _has_content(self, delivery: Delivery) -> bool:
        return self._documents.has_content(self._get_package(delivery))

    def is_kept(self, delivery: Delivery) -> bool:
        """Return whether the office has a package, and has not returned it or been asked to."""
        documents = self._documents
        return (
            delivery.state in {DeliveryState.FETCHED, DeliveryState.CONFIRMED}
            and not documents.is_missing(delivery)
            and all(
                request.outcome is not ChangeOutcome.PENDING
                for request in documents.list_withdrawals(delivery)
            )
            and not any(
                documents.refused_at.get(other.id, delivery.routed_at) > delivery.routed_at
                for other in self.recipient.deliveries
                if not is_update(self._get_package(other))
            )
        )

    def _is_coming(self, delivery: Delivery) -> bool:
        is_waiting = delivery.state in {*QUEUED_STATES, DeliveryState.HELD}
        return is_waiting and not self._documents.is_missing(delivery)


def index_version_chains(
    documents: DocumentSet, deliveries: Collection[Delivery]
) -> dict[UUID, VersionChain]:
    """Return, by delivery id, the chains that contain some deliveries or their carriers.

    A delivery is missing from the result if it is its recipient's only one.
    """
    ids, chains = {delivery.package_id for delivery in deliveries}, dict[UUID, VersionChain]()
    wanted = {key for delivery in deliveries for key in (delivery.id, delivery.carried_by)}
    for document in documents.documents.values():
        related = (*document.package_ids, *document.change_ids)
        if len(related) < 2 or not document.package_ids or ids.isdisjoint(related):
            continue
        reader, is_changed = (
            DocumentReader(documents, document),
            not ids.isdisjoint(document.change_ids),
        )
        for office_id, own in reader.deliveries.items():
            if wanted.isdisjoint(own) and not is_changed:
                continue
            chain = VersionChain(documents, reader.derive_recipient(office_id))
            for delivery in chain if len(chain.ids) > 1 else ():
                # Merged offices share a delivery, which waits if either of them needs that.
                if delivery.id not in chains or not chains[delivery.id].must_wait(delivery):
                    chains[delivery.id] = chain
    return chains


def filter_blocked_updates(documents: DocumentSet, deliveries: Sequence[Delivery]) -> set[UUID]:
    """Return those of some deliveries that must wait for an earlier package."""
    chains = index_version_chains(documents, deliveries)
    return {d.id for d in deliveries if d.id in chains and chains[d.id].must_wait(d)}
