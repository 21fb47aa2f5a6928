"""Hold the documents that an event concerns, and record every change that is made to them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final
from uuid import UUID

from msgspec import structs

from axis.delivery.model.change_set import DeliveryChanges, DocumentLink
from axis.delivery.model.document import (
    Document,
    Recipient,
    RecipientAddress,
    get_due_date,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.model.restores import LostPeriod
from axis.delivery.model.statements import Statement
from axis.delivery.model.status_rules import (
    REFUSED_STATUS,
    REGISTERED_STATUSES,
    STOPPING_CHANGE_KINDS,
    ChangeOutcome,
    ChangeRequestRecord,
    may_have_document,
)
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.causes import LINK_CAUSES, VXP_LINK_DOOR, LinkCause
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import ENDED_STATES, FINAL_STATES, OPEN_STATES, DeliveryState
from axis.ledger.entry import EntrySealer, SealedLedgerEntry

if TYPE_CHECKING:
    from axis.delivery.admission.admit import AdmissionResult
    from axis.delivery.rules.intent import Intent
    from axis.delivery.transport.routing import DeliveryRoute
    from axis.directory.snapshot import Directory

#: Readers and migrations write no ledger entries, so they need no secret.
_UNUSED_SEALER: Final = EntrySealer(bytes(32))
_NEVER: Final = datetime.min.replace(tzinfo=UTC)
_NO_REQUESTS: Final[Mapping[UUID, ChangeRequestRecord]] = {}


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
        self.contents: dict[UUID, str] = {}  #: by package, the digests of its attachments, if any
        self.purged: set[UUID] = set()  #: the packages whose content has been deleted
        self.quarantined: set[UUID] = set()  #: the packages whose new deliveries are quarantined
        self.refused_at: dict[UUID, datetime] = {}  #: by delivery, the arrival of its last 02
        self.shared_changes: set[UUID] = set()  #: changes that concern several documents
        #: for an event; it is loaded together with the four fields above, and the planner needs all
        self.directory: Directory | None = None
        #: by delivery and office, the copies from before a repetition; see ``RecipientAddress``
        self.former_fetches: dict[UUID, dict[str, datetime]] = defaultdict(dict)
        self.lost_period: LostPeriod | None = None  #: for an event on an axis that was restored
        self.is_partial = False  #: whether only some offices were loaded
        self.is_converted = False
        self.intents: dict[UUID, tuple[tuple[object, ...], Intent]] = {}  #: a cache, by document

        # The facts that events leave for the planner:
        self.began: datetime | None = None  #: the time of the first event
        self.arrived: dict[UUID, None] = {}  #: the deliveries of the packages that they accept
        self.indirect: set[UUID] = set()  #: those of them that go to the addressee's successor
        self.screened: set[UUID] = set()  #: deliveries that must not be quarantined
        self.resubmitted: set[UUID] = set()  #: packages whose content has just been stored again
        #: by document, the addresses that new statements concern; None means all
        self.concerned: dict[UUID, set[str] | None] = {}
        self.retried: set[UUID] = set()  #: failed deliveries that the sender asks for again
        self.reviewed: set[UUID] = set()  #: deliveries whose offices need a new plan
        self.is_after_revocation = False
        #: deliveries that have gone the wrong way, with the right route and the ledger's reason
        self.restarts: dict[UUID, tuple[DeliveryRoute, str | None]] = {}
        #: packages that need a delivery even if it is stopped at once, with its route and role
        self.expected: list[tuple[UUID, DeliveryRoute, str | None]] = []
        self.answers: list[ChangeRequestRecord] = []  #: requests with a new or a void answer

        self._planned: dict[UUID, Delivery] = {}
        self._owners: dict[UUID, Document] = {}
        self._sorted: dict[UUID, list[Package]] = {}
        self._by_fingerprint: dict[bytes | None, Document] = {}
        self._deliveries: dict[UUID, Delivery] = {}
        self._by_address: dict[UUID, dict[str, UUID]] = defaultdict(dict)
        self._next_position: dict[UUID, int] = defaultdict(int)
        self._requests: dict[UUID, dict[UUID, ChangeRequestRecord]] = defaultdict(dict)
        self._answered: dict[tuple[UUID, str], set[UUID]] = defaultdict(set)

    # --- filling ---

    def load_document(self, document: Document) -> None:
        """Add a stored document."""
        self.documents[document.id] = document
        self._owners |= dict.fromkeys(document.package_ids, document)
        self._by_fingerprint[document.fingerprint] = document
        self._sorted.pop(document.id, None)
        for office_id, recipient in document.recipients.items():
            self.load_former_fetches(office_id, recipient.addresses)

    def load_former_fetches(self, office_id: str, addresses: Iterable[RecipientAddress]) -> None:
        """Add the copies that an office has from before a repetition."""
        for key, at in (fetch for address in addresses for fetch in address.former_fetches):
            self.former_fetches[key][office_id] = at

    def load_package(self, package: Package, deliveries: Iterable[Delivery] = ()) -> None:
        """Add a package and its deliveries, which are stored or will be before the changes."""
        self.packages[package.id] = package
        self.load_deliveries(deliveries)

    def accept_package(
        self, package: Package, deliveries: Iterable[Delivery], admission: AdmissionResult
    ) -> None:
        """Add a package that the event accepts. The caller stores it before the changes."""
        new = list(deliveries)
        self.load_package(package, new)
        self.arrived |= dict.fromkeys(delivery.id for delivery in new)
        served = {route.address for route in admission.routes if route.served is not None}
        self.indirect |= {delivery.id for delivery in new if delivery.address in served}
        digests = [a.sha256 for a in admission.envelope.attachments]
        if digests := digests + [part.sha256 for part in admission.parts]:
            self.contents[package.id] = ",".join(f"sha256:{digest.hex()}" for digest in digests)
        if any(attachment.quarantined for attachment in admission.attachments):
            self.quarantined.add(package.id)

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
            if request.answered_at:
                self._answered[request.package_id, request.office_id].add(request.delivery_id)

    # --- documents and recipients ---

    def get_owner(self, package_id: UUID) -> Document | None:
        """Return the document that a package is part of. A status is not part of any."""
        return self._owners.get(package_id)

    def find_same_document(self, new: Document) -> Document | None:
        """Return the document that has the identity of a new one, if there is one."""
        return self._by_fingerprint.get(new.fingerprint)

    def list_packages(self, document: Document) -> list[Package]:
        """Return the packages that are part of a document, the original first, then by arrival.

        A copy of an earlier file is not a later version, and follows that file. It is a copy if it
        has the same bytes, or the attachments and due date of the previous file of the original.
        """
        if len(known := self._sorted.get(document.id, [])) == len(document.package_ids):
            return list(known)
        packages = [self.packages[key] for key in document.package_ids]
        packages.sort(key=lambda package: (package.received_at, package.decided_at))
        ranks: dict[bytes, int] = {}
        previous: Package | None = None
        for rank, package in enumerate(packages):
            if is_change(package):
                ranks.setdefault(package.digest, rank)
            elif package.digest not in ranks:
                if previous is None:
                    ranks[package.digest] = -1
                else:
                    is_copy = self.is_same_text(previous, package)
                    ranks[package.digest] = ranks[previous.digest] if is_copy else rank
                previous = package
        self._sorted[document.id] = sorted(packages, key=lambda package: ranks[package.digest])
        return list(self._sorted[document.id])

    def is_same_text(self, first: Package, second: Package) -> bool:
        """Return whether two packages have the same attachments and due date."""
        texts = [(self.contents.get(p.id), get_due_date(p)) for p in (first, second)]
        return texts[0] == texts[1]

    def has_content(self, package: Package) -> bool:
        """Return whether a package has a text. An update without attachments has none."""
        return not is_recall(package) and (not is_update(package) or package.id in self.contents)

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
        """Return the packages that have a document's content, oldest first."""
        return list(filter(self.has_content, self.list_packages(document)))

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

    def put_statement(self, document: Document, statement: Statement) -> None:
        """Add a statement to a document, or replace the one with the same key."""
        others = [other for other in document.statements if other.key != statement.key]
        is_last = all(other.place < statement.place for other in others)
        document.statements = (*others, statement)
        self.changes.statements[document.id, statement.key] = statement
        known = self.concerned.setdefault(document.id, set())
        if known is not None and is_last and statement.is_recall and not statement.recalled_update:
            known.update(statement.to, statement.expand(statement.takes))
        else:
            self.concerned[document.id] = None

    def get_directory(self) -> Directory:
        """Return the directory, which every event that can need it has loaded."""
        assert self.directory is not None  # noqa: S101
        return self.directory

    def is_from_peer(self, package_id: UUID) -> bool:
        """Return whether another axis has submitted a package."""
        return self.get_directory().is_peer(self.packages[package_id].system_id)

    def get_address(self, delivery: Delivery) -> RecipientAddress:
        """Return the sender's decisions about the address of a delivery."""
        document = self.get_owner(delivery.package_id)
        if document is None:
            return RecipientAddress(delivery.address)
        return document.get_address(delivery.office_id, delivery.address)

    def is_added_copy(self, delivery: Delivery) -> bool:
        """Return whether a delivery exists only because an update has added its office."""
        is_later = delivery.routed_at > self.packages[delivery.package_id].decided_at
        return is_later and self.get_address(delivery).added_by is not None

    def may_have_only_update(self, delivery: Delivery) -> bool:
        """Return whether an office's status may be about another package, and no more.

        The national axis may pass the original on only to the offices that it names. An office can
        also have got the original without this axis, before its sender moved here.
        """
        is_listed = delivery.confirmed_at or delivery.held_reason == LinkCause.FAILURE_REPORTED
        is_doubtful = delivery.held_reason in LINK_CAUSES and not is_listed
        if not is_doubtful or self.get_address(delivery).added_by == delivery.package_id:
            return False
        package, owner = self.packages[delivery.package_id], self.get_owner(delivery.package_id)
        first = self.packages[owner.package_ids[0]] if owner else package
        is_foreign = is_update(first) or first.door == VXP_LINK_DOOR != package.door
        return self.is_added_copy(delivery) or (is_update(package) and is_foreign)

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
        if delivery_id is None:
            return None
        return self.changes.updated.get(delivery_id) or self._deliveries.get(delivery_id)

    def get_delivery(self, delivery_id: UUID) -> Delivery:
        """Return the current state of a delivery."""
        return self.changes.updated.get(delivery_id) or self._deliveries[delivery_id]

    def find_planned(self, delivery_id: UUID) -> Delivery | None:
        """Return a delivery as it was stored or last planned, or None if it is new."""
        is_new = delivery_id in self.arrived or delivery_id in self.changes.added
        return self._planned.get(delivery_id) or (None if is_new else self._deliveries[delivery_id])

    def mark_planned(self) -> None:
        """Forget the facts that the planner has dealt with."""
        keys = (*self.arrived, *self.changes.added, *self.changes.updated)
        self._planned |= {key: self.get_delivery(key) for key in keys}
        for facts in (self.concerned, self.reviewed, self.restarts, self.expected):
            facts.clear()

    def has_moved(self, delivery: Delivery) -> bool:
        """Return whether this event has taken a delivery to another office."""
        return self._deliveries[delivery.id].office_id != delivery.office_id

    def is_queued_now(self, delivery: Delivery) -> bool:
        """Return whether this event has put a delivery into its mailbox."""
        is_new = self.began is not None and delivery.routed_at >= self.began
        is_changed = delivery.id in self.changes.added or delivery.id in self.changes.updated
        return (is_new and is_changed) or delivery.id in self.arrived

    def will_be_quarantined(self, delivery: Delivery) -> bool:
        """Return whether the planner is about to quarantine a new delivery."""
        is_harmful = delivery.package_id in self.quarantined and delivery.id not in self.screened
        return is_harmful and self.is_queued_now(delivery)

    def note_opened(self, package_id: UUID) -> None:
        """Keep the content of a resubmitted package, because a delivery needs it."""
        if package_id in self.resubmitted:
            self.changes.restored.add(package_id)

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

    def put_former_fetch(self, delivery: Delivery, at: datetime | None) -> None:
        """Record when an office got a package that it must fetch again; None removes the record."""
        address, document = self.get_address(delivery), self.get_owner(delivery.package_id)
        self.former_fetches[delivery.id].pop(delivery.office_id, None)
        times = dict(address.former_fetches) | {delivery.id: at}
        fetches = tuple((key, time) for key, time in times.items() if time)
        self.former_fetches[delivery.id] |= {delivery.office_id: at} if at else {}
        if document and fetches != address.former_fetches:
            address = structs.replace(address, former_fetches=fetches)
            self.put_address(document, delivery.office_id, address)

    def restore_former_fetch(self, delivery: Delivery) -> Delivery:
        """Return a delivery as fetched if its office has the package from an earlier fetch."""
        at = min(self.former_fetches.get(delivery.id, {}).values(), default=None)
        is_open = delivery.state not in {DeliveryState.RECALLED, DeliveryState.REDIRECTED}
        return (
            replace(delivery, fetched_at=delivery.fetched_at or at) if at and is_open else delivery
        )

    def has_fetched(self, delivery: Delivery) -> bool:
        """Return whether an office has fetched a delivery, also if it must fetch it again."""
        return self.restore_former_fetch(delivery).fetched_at is not None

    def keeps_former_copy(self, delivery: Delivery) -> bool:
        """Return whether an office still has the copy that a delivery was to repeat."""
        if (at := max(self.former_fetches[delivery.id].values(), default=None)) is None:
            return False
        return not (self.is_given_back(delivery, since=at) or self.is_returned(delivery, since=at))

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

    def may_have_lost_fetch(self, package_id: UUID) -> bool:
        """Return whether a restore may have lost the record that an office fetched a package."""
        return self.lost_period is not None and self.lost_period.covers(self.packages[package_id])

    def is_missing(self, delivery: Delivery) -> bool:
        """Return whether a delivery has failed, or its office has returned the document."""
        carrier = self.get_carrier(delivery)
        if carrier.state not in OPEN_STATES and carrier.state is not DeliveryState.CONFIRMED:
            return carrier.state in ENDED_STATES - {DeliveryState.REDIRECTED}
        return carrier.status_code == REFUSED_STATUS or self.is_given_back(carrier)

    def is_returned(self, delivery: Delivery, *, since: datetime | None = None) -> bool:
        """Return whether an office has returned a package with status 02, or its document since.

        An update without attachments counts as returned together with all versions. ``since`` is
        when the copy entered the mailbox, if that was before the current attempt.
        """
        document = self.get_owner(delivery.package_id)
        if delivery.status_code in {REFUSED_STATUS, *REGISTERED_STATUSES} or document is None:
            return delivery.status_code == REFUSED_STATUS
        if not self.refused_at or is_recall(self.packages[delivery.package_id]):
            return False
        keys = document.package_ids
        sent = [d for key in keys if (d := self.find_delivery_to(key, delivery.address))]
        since = since or delivery.routed_at
        if not self.has_content(self.packages[delivery.package_id]):
            versions = (d for d in sent if self.has_content(self.packages[d.package_id]))
            times = (d.routed_at for d in versions if d.state is not DeliveryState.RECALLED)
            since = max(times, default=since)
        texts = [self.get_carrier(d) for d in sent if self.has_content(self.packages[d.package_id])]
        returned_at, is_held = _NEVER, False
        for text in sorted(texts, key=lambda d: d.routed_at):
            at = None if text.status_code in REGISTERED_STATUSES else self._find_refusal(text)
            # An office that refuses a later text keeps the one that it has.
            if at and not (is_held and is_change(self.packages[text.package_id])):
                returned_at, is_held = max(returned_at, at), False
            elif text.routed_at > returned_at:
                is_held |= self.has_fetched(text) and not self.is_given_back(text)
        return returned_at > since

    def _find_refusal(self, delivery: Delivery) -> datetime | None:
        """Return when a delivery was returned. A status 02 names only one of an office's copies."""
        if delivery.id in self.refused_at or delivery.status_code != REFUSED_STATUS:
            return self.refused_at.get(delivery.id)
        siblings = self._by_address[delivery.package_id].values()
        times = (at for key, at in self.refused_at.items() if key in siblings)
        return min((at for at in times if at > delivery.routed_at), default=None)

    def is_given_back(self, delivery: Delivery, *, since: datetime | None = None) -> bool:
        """Return whether a delivery was stopped, or its office has agreed to return that copy."""
        if delivery.state is DeliveryState.RECALLED or delivery.id not in self._requests:
            return delivery.state is DeliveryState.RECALLED
        return any(
            request.cancelled_at is None or (since or delivery.routed_at) < request.asked_at
            for request in self.list_withdrawals(delivery)
            if request.outcome is ChangeOutcome.AGREED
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

    def find_own_withdrawal(self, notice: Delivery) -> ChangeRequestRecord | None:
        """Return what a recall or removal asks of an office that has no other delivery here."""
        request = self._requests.get(notice.id, _NO_REQUESTS).get(notice.package_id)
        is_asked = request and request.outcome not in {ChangeOutcome.STOPPED, ChangeOutcome.MOOT}
        return request if request and is_asked and request.kind in STOPPING_CHANGE_KINDS else None

    def list_withdrawals(self, delivery: Delivery) -> list[ChangeRequestRecord]:
        """Return the requests by which other packages have withdrawn a delivery."""
        return [
            request
            for request in self._requests.get(delivery.id, _NO_REQUESTS).values()
            if request.kind in STOPPING_CHANGE_KINDS and request.package_id != delivery.package_id
        ]

    def list_current_withdrawals(self, delivery: Delivery) -> list[ChangeRequestRecord]:
        """Return the withdrawals of a delivery that the sender has not cancelled."""
        return [request for request in self.list_withdrawals(delivery) if not request.cancelled_at]

    def find_request(self, package_id: UUID, delivery_id: UUID) -> ChangeRequestRecord | None:
        """Return what a change asks about a delivery."""
        return self._requests.get(delivery_id, _NO_REQUESTS).get(package_id)

    def list_requests_for(self, package_id: UUID) -> list[ChangeRequestRecord]:
        """Return the change requests about the deliveries of a package."""
        keys = self._by_address[package_id].values() if self._requests else ()
        return [r for key in keys for r in self._requests.get(key, _NO_REQUESTS).values()]

    def list_answers(
        self, package_id: UUID, office_id: str, delivery_id: UUID | None = None
    ) -> list[ChangeRequestRecord]:
        """Return the answers to a change by an office, or about a further delivery."""
        keys = sorted({*self._answered[package_id, office_id], *filter(None, [delivery_id])})
        requests = filter(None, (self.find_request(package_id, key) for key in keys))
        return [request for request in requests if request.answered_at]

    def iter_requests(self) -> Iterator[ChangeRequestRecord]:
        """Yield all change requests."""
        for requests in self._requests.values():
            yield from requests.values()

    def put_request(self, request: ChangeRequestRecord) -> None:
        """Add a change request, or replace the one of the same package and delivery."""
        self.load_requests([request])
        self.changes.requests[request.package_id, request.delivery_id] = request
