"""Hold the documents that an event concerns, and record every change that is made to them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from datetime import datetime
from typing import Any, Final
from uuid import UUID

from msgspec import structs

from axis.delivery.causes import LINK_CAUSES, LinkCause
from axis.delivery.change_set import DeliveryChanges, DocumentLink
from axis.delivery.document import (
    Document,
    Recipient,
    RecipientAddress,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.lanes import PriorityLane
from axis.delivery.states import ENDED_STATES, FINAL_STATES, OPEN_STATES, DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
    may_have_document,
)
from axis.delivery.values import Delivery, Package
from axis.ledger.entry import EntrySealer, SealedLedgerEntry

#: Readers and migrations write no ledger entries, so they need no secret.
_UNUSED_SEALER: Final = EntrySealer(bytes(32))


class DocumentSet:
    """Documents with their packages, deliveries and change requests, in memory.

    The store fills the set through the ``load_*`` methods. The rules then read and change it
    without any I/O, and the store saves :attr:`changes`. For an event that concerns only some
    offices, the set may lack the deliveries and recipients of the others.
    """

    def __init__(self, sealer: EntrySealer = _UNUSED_SEALER) -> None:
        self.sealer = sealer
        self.changes = DeliveryChanges()
        self.documents: dict[UUID, Document] = {}
        self.packages: dict[UUID, Package] = {}
        self.references: dict[str, list[UUID]] = {}  #: the packages that each name can refer to
        self.with_attachments: set[UUID] = set()  #: the updates that have attachments
        self.purged: set[UUID] = set()  #: the packages whose content has been deleted
        self.quarantined: set[UUID] = set()  #: the packages whose new deliveries are quarantined
        self.refused_at: dict[UUID, datetime] = {}  #: by delivery, the arrival of its last 02
        self._owners: dict[UUID, Document] = {}
        self._by_fingerprint: dict[bytes | None, Document] = {}
        self._deliveries: dict[UUID, Delivery] = {}
        self._by_address: dict[UUID, dict[str, UUID]] = defaultdict(dict)
        self._next_position: dict[UUID, int] = defaultdict(int)
        self._requests: dict[UUID, dict[UUID, ChangeRequestRecord]] = defaultdict(dict)

    # --- filling ---

    def load_document(self, document: Document) -> None:
        """Add a stored document."""
        self.documents[document.id] = document
        self._owners |= dict.fromkeys(document.package_ids, document)
        self._by_fingerprint[document.fingerprint] = document

    def load_package(self, package: Package, deliveries: Iterable[Delivery] = ()) -> None:
        """Add a package and its deliveries, which are stored or will be before the changes."""
        self.packages[package.id] = package
        self.load_deliveries(deliveries)

    def load_deliveries(self, deliveries: Iterable[Delivery]) -> None:
        """Add stored deliveries, in the order of their positions."""
        for delivery in deliveries:
            self._deliveries[delivery.id] = delivery
            self._by_address[delivery.package_id][delivery.address] = delivery.id
            self._next_position[delivery.package_id] = delivery.position + 1

    def load_requests(self, requests: Iterable[ChangeRequestRecord]) -> None:
        """Add stored change requests."""
        for request in requests:
            self._requests[request.delivery_id][request.package_id] = request

    # --- documents and recipients ---

    def get_owner(self, package_id: UUID) -> Document | None:
        """Return the document that a package is part of. A status is not part of any."""
        return self._owners.get(package_id)

    def find_same_document(self, new: Document) -> Document | None:
        """Return the document that has the identity of a new one, if there is one."""
        return self._by_fingerprint.get(new.fingerprint)

    def list_packages(self, document: Document) -> list[Package]:
        """Return the packages that are part of a document, the original first, then by arrival."""
        packages = [self.packages[key] for key in document.package_ids]
        packages.sort(key=lambda package: (package.received_at, package.decided_at))
        original = next((package for package in packages if not is_change(package)), None)
        # The same file from the sender's next system is not a later version.
        ranks = {original.digest: -1} if original else {}
        for rank, package in enumerate(packages):
            ranks.setdefault(package.digest, rank)
        return sorted(packages, key=lambda package: ranks[package.digest])

    def list_orphans(self) -> list[Package]:
        """Return the accepted packages of earlier releases that have no document yet."""
        linked = {key for document in self.documents.values() for key in document.change_ids}
        return [
            package
            for package in self.packages.values()
            if package.accepted
            and package.status_code is None
            and package.id not in linked
            and package.id not in self._owners
        ]

    def list_versions(self, document: Document) -> list[Package]:
        """Return the packages that have a document's content, oldest first.

        An update without attachments only changes recipients or metadata, and is not a version.
        """
        return [
            package
            for package in self.list_packages(document)
            if not is_recall(package)
            and (not is_update(package) or package.id in self.with_attachments)
        ]

    def add_document(self, document: Document) -> None:
        """Add a new document."""
        self.load_document(document)
        self.changes.new_documents[document.id] = document

    def link(self, document: Document, package_id: UUID, *, is_part: bool) -> None:
        """Record that a package is part of a document, or that it changes the document."""
        if package_id in document.package_ids or package_id in document.change_ids:
            return
        (document.package_ids if is_part else document.change_ids).append(package_id)
        if is_part:
            self._owners[package_id] = document
        self.changes.links.append(DocumentLink(document.id, package_id, is_part))

    def get_address(self, delivery: Delivery) -> RecipientAddress:
        """Return the sender's decisions about the address of a delivery."""
        document = self.get_owner(delivery.package_id)
        if document is None:
            return RecipientAddress(delivery.address)
        return document.get_address(delivery.office_id, delivery.address)

    def update_address(self, delivery: Delivery, **decisions: Any) -> None:
        """Record a decision of the sender about the address of a delivery."""
        if document := self.get_owner(delivery.package_id):
            address = structs.replace(self.get_address(delivery), **decisions)
            self.put_address(document, delivery.office_id, address)

    def withdraw_address(self, delivery: Delivery, change: Package, decision: str) -> None:
        """Record a recall or removal, unless an original that arrived later has the address.

        ``decision`` is ``recalled_by`` or ``removed_by``. A resubmission cancels only a recall.
        """
        document = self.get_owner(delivery.package_id)
        packages = self.list_packages(document) if document else []
        sent = (self.find_delivery_to(package.id, delivery.address) for package in packages)
        if delivery.redirect_of and next(filter(None, sent), delivery).redirect_of is None:
            return  # the office is a recipient in its own right too
        earlier = {p.digest for p in packages if p.received_at <= change.received_at}
        for package in packages:
            is_new = decision == "recalled_by" or package.digest not in earlier
            if package.received_at > change.received_at and is_new and not is_change(package):
                later = self.find_delivery_to(package.id, delivery.address)
                if later is not None and not self.is_added_copy(later):
                    return
        self.update_address(delivery, **{decision: change.id})
        # The address may have led to another office before, which the document never reached.
        for former in filter(
            None, (self.find_delivery_to(p.id, delivery.address) for p in packages)
        ):
            if former.office_id != delivery.office_id and former.state is DeliveryState.RECALLED:
                self.update_address(former, **{decision: change.id})

    def is_added_copy(self, delivery: Delivery) -> bool:
        """Return whether a delivery exists only because an update has added its office."""
        is_later = delivery.routed_at > self.packages[delivery.package_id].decided_at
        return is_later and self.get_address(delivery).added_by is not None

    def may_have_only_update(self, delivery: Delivery) -> bool:
        """Return whether an office's status may be about the update that added it, and no more.

        The national axis may pass the original on only to the offices that it names.
        """
        is_listed = delivery.confirmed_at or delivery.held_reason == LinkCause.FAILURE_REPORTED
        is_doubtful = delivery.held_reason in LINK_CAUSES and not is_listed
        return (
            is_doubtful
            and self.is_added_copy(delivery)
            and self.get_address(delivery).added_by != delivery.package_id
        )

    def put_address(self, document: Document, office_id: str, address: RecipientAddress) -> None:
        """Add an address to a recipient, or replace the one with the same code."""
        recipient = document.recipients.get(office_id)
        addresses = {item.code: item for item in (recipient.addresses if recipient else ())}
        self._put_recipient(document, office_id, (addresses | {address.code: address}).values())

    def remove_address(self, document: Document, office_id: str, code: str) -> None:
        """Remove an address that no longer leads to a recipient."""
        if recipient := document.recipients.get(office_id):
            others = [item for item in recipient.addresses if item.code != code]
            self._put_recipient(document, office_id, others)

    def _put_recipient(
        self, document: Document, office_id: str, addresses: Iterable[RecipientAddress]
    ) -> None:
        recipient = Recipient(office_id, tuple(addresses))
        if recipient != document.recipients.get(office_id):
            document.recipients[office_id] = recipient
            self.changes.recipients[document.id, office_id] = recipient

    # --- deliveries ---

    def find_delivery(self, delivery_id: UUID | None) -> Delivery | None:
        """Return the current state of a delivery, or None if it is not in the set."""
        return self.get_delivery(delivery_id) if delivery_id in self._deliveries else None

    def get_delivery(self, delivery_id: UUID) -> Delivery:
        """Return the current state of a delivery."""
        return self.changes.get_current(self._deliveries[delivery_id])

    def get_stored_state(self, delivery_id: UUID) -> DeliveryState:
        """Return the state that a delivery had before the event."""
        return self._deliveries[delivery_id].state

    def find_delivery_to(self, package_id: UUID, address: str) -> Delivery | None:
        """Return the delivery of a package to an address, if there is one."""
        return self.find_delivery(self._by_address[package_id].get(address))

    def list_deliveries(self, packages: Iterable[Package]) -> list[Delivery]:
        """Return the deliveries of packages, by package and then by position."""
        return [
            self.get_delivery(key)
            for package in packages
            for key in self._by_address[package.id].values()
        ]

    def get_carrier(self, delivery: Delivery) -> Delivery:
        """Return the delivery that takes a package to the office: this one, or its carrier."""
        return self.find_delivery(delivery.carried_by) or delivery

    def get_next_position(self, package_id: UUID) -> int:
        """Return the position for a further delivery of a package."""
        return self._next_position[package_id]

    def get_lane(self, package_id: UUID) -> PriorityLane | None:
        """Return the lane of a package's deliveries, or None if it has none."""
        first = self.find_delivery(next(iter(self._by_address[package_id].values()), None))
        return first.lane if first else None

    def add_delivery(self, delivery: Delivery, entry: SealedLedgerEntry) -> None:
        """Add a new delivery of a stored package, with its first ledger entry."""
        self.load_deliveries([delivery])
        self.changes.added[delivery.id] = delivery
        self.changes.entries.append(entry)

    def may_reach_office(self, delivery: Delivery) -> bool:
        """Return whether an office may have received a delivery, or may still receive it."""
        carrier = self.get_carrier(delivery)
        fetched = carrier.fetched_at is not None
        return carrier.state not in FINAL_STATES or (
            carrier.state is not DeliveryState.RECALLED
            and may_have_document(
                carrier.state, carrier.status_code, fetched=fetched, cause=carrier.held_reason
            )
        )

    def is_missing(self, delivery: Delivery) -> bool:
        """Return whether a delivery has failed, or its office has returned the document."""
        carrier = self.get_carrier(delivery)
        if carrier.state not in OPEN_STATES and carrier.state is not DeliveryState.CONFIRMED:
            return carrier.state in ENDED_STATES - {DeliveryState.REDIRECTED}
        return carrier.status_code == REFUSED_STATUS or self.is_given_back(carrier)

    def is_given_back(self, delivery: Delivery) -> bool:
        """Return whether a delivery was stopped, or its office has agreed to return it."""
        return delivery.state is DeliveryState.RECALLED or any(
            request.outcome is ChangeOutcome.AGREED
            for request in self.list_current_withdrawals(delivery)
        )

    def has_agreed_to_recall(self, package_id: UUID, office_id: str) -> bool:
        """Return whether an office has agreed to give back the whole document of a package.

        This lasts until the sender adds the office again or sends it a regenerated file.
        """
        document = self.get_owner(package_id)
        recipient = document.recipients.get(office_id) if document else None
        if not (document and recipient) or any(a.is_wanted for a in recipient.addresses):
            return False
        answers = [
            (request.answered_at, request.outcome is ChangeOutcome.AGREED)
            for address in recipient.addresses
            for key in document.package_ids
            if (delivery := self.find_delivery_to(key, address.code))
            for request in self.list_current_withdrawals(self.get_carrier(delivery))
            if request.answered_at is not None
            if request.package_id in {address.recalled_by, address.removed_by}
            or not is_update(self.packages[key])
        ]
        return bool(answers) and max(answers)[1]

    def find_agreement_time(self, delivery: Delivery) -> datetime | None:
        """Return when an office agreed to give a delivery back, unless it was sent again since."""
        withdrawals = self.list_current_withdrawals(self.get_carrier(delivery))
        agreed = (r.answered_at for r in withdrawals if r.outcome is ChangeOutcome.AGREED)
        return max(filter(None, agreed), default=None)

    def is_request_needless(self, kind: ChangeKind, target: Delivery) -> bool:
        """Return whether an update or replacement concerns a copy that its office gave back."""
        return kind not in STOPPING_CHANGE_KINDS and (
            self.find_agreement_time(target) is not None
            or self.has_agreed_to_recall(target.package_id, target.office_id)
        )

    def is_withdrawn(self, delivery: Delivery, *, unless_declined: bool = False) -> bool:
        """Return whether the sender has withdrawn a delivery, and has not sent it again since."""
        return any(
            not (unless_declined and request.outcome is ChangeOutcome.REFUSED)
            for request in self.list_current_withdrawals(delivery)
        )

    # --- change requests ---

    def list_requests_about(self, delivery: Delivery) -> Collection[ChangeRequestRecord]:
        """Return the change requests that concern a delivery."""
        return list(self._requests.get(delivery.id, {}).values())

    def list_withdrawals(self, delivery: Delivery) -> list[ChangeRequestRecord]:
        """Return the requests by which other packages have withdrawn a delivery."""
        return [
            request
            for request in self.list_requests_about(delivery)
            if request.kind in STOPPING_CHANGE_KINDS and request.package_id != delivery.package_id
        ]

    def list_current_withdrawals(self, delivery: Delivery) -> list[ChangeRequestRecord]:
        """Return the withdrawals of a delivery that no resubmission has overridden."""
        requests = self.list_withdrawals(delivery) if delivery.id in self._requests else ()
        return [request for request in requests if self.is_in_effect(request)]

    def is_in_effect(self, withdrawal: ChangeRequestRecord) -> bool:
        """Return whether a recall or removal applies to its delivery as that was last sent.

        An operator's release renews ``routed_at`` too, so the time alone does not decide this.
        """
        delivery = self.get_delivery(withdrawal.delivery_id)
        if withdrawal.asked_at >= delivery.routed_at:
            return True
        if delivery.fetched_at is None and delivery.status_code is None:
            return False
        address = self.get_address(delivery)
        if withdrawal.package_id in {address.recalled_by, address.removed_by}:
            return True
        if withdrawal.answered_at is not None:
            return withdrawal.answered_at >= max(
                filter(None, (delivery.routed_at, delivery.fetched_at))
            )
        # The address does not record the recall of a single update.
        is_pending = withdrawal.outcome is ChangeOutcome.PENDING
        return is_pending and is_update(self.packages[delivery.package_id])

    def iter_requests(self) -> Iterator[ChangeRequestRecord]:
        """Yield all change requests."""
        for requests in self._requests.values():
            yield from requests.values()

    def put_request(self, request: ChangeRequestRecord) -> None:
        """Add a change request, or replace the one of the same package and delivery."""
        self.load_requests([request])
        self.changes.requests[request.package_id, request.delivery_id] = request
