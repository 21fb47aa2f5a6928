"""Compare what each office should have with what it has, and deliver the difference in order.

An event records only its own facts, such as a decision of the sender, an answer or a new route.
:func:`plan_deliveries` then draws the consequences, in the same way after every event.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from itertools import dropwhile, filterfalse, pairwise
from typing import Final
from uuid import UUID

from axis.delivery.causes import (
    CONTENT_DELETED_CAUSE,
    EARLIER_VERSION_CAUSE,
    LINK_CAUSES,
    QUARANTINED_CAUSE,
    SUPERSEDED_CAUSE,
    VXP_LINK_DOOR,
)
from axis.delivery.change_requests import get_withdrawal_kind, request_change
from axis.delivery.decisions import find_first_arrival, list_decisions
from axis.delivery.document import (
    WITHDRAWING_DECISIONS,
    Document,
    RecipientAddress,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.document_set import DocumentSet
from axis.delivery.document_state import DocumentReader, RecipientState, RequestState
from axis.delivery.early_changes import list_recalls
from axis.delivery.lanes import PriorityLane
from axis.delivery.quarantine import can_quarantine, quarantine_delivery
from axis.delivery.reconciliation import (
    build_route_to_holder,
    ensure_delivery,
    reconcile,
    reopen_delivery,
)
from axis.delivery.states import OPEN_STATES, UNDELIVERED_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.transitions import TIMESTAMP_STEP, apply_event
from axis.delivery.values import Delivery, Package
from axis.delivery.versions import (
    QUEUED_STATES,
    STALLED_STATES,
    VersionChain,
    select_current_packages,
)
from axis.envelope.values import BusinessType

#: The ledger's reason for a delivery that is queued again to keep the order of versions.
REORDERED_REASON: Final = "reordered"

#: A pass that starts or stops a delivery needs another one. The limit guards against a fault.
_MAX_PASSES: Final = 6
_HANDED_OVER_STATES: Final = frozenset({DeliveryState.FETCHED, DeliveryState.CONFIRMED})
_REPEATABLE_STATES: Final = _HANDED_OVER_STATES | {DeliveryState.EXPIRED, DeliveryState.REFUSED}


def plan_deliveries(
    documents: DocumentSet, now: datetime, *, began: datetime | None = None
) -> None:
    """Complete an event for every office that it concerns. ``began`` is the event's first time."""
    offices = _list_concerned_offices(documents)
    if not (documents.documents and (offices or documents.arrived or documents.changes.updated)):
        return
    for _ in range(_MAX_PASSES):  # pragma: no branch
        _stop_unwanted_deliveries(documents, now)
        reconcile(documents, now)
        _screen_new_deliveries(documents, now)
        started = set[str]()
        for document in _list_document_plans(documents, offices, began or now, now):
            plans = [_OfficePlan(document, item) for item in document.list_recipients(offices)]
            for plan in plans:
                plan.deliver_needed_packages()
            for plan in plans:  # merged offices share a recall, so all cancellations come first
                started |= plan.finish()
        if not (offices := started):
            return


def is_planning_needed(documents: DocumentSet) -> bool:
    """Return whether an event concerns any office in a way that the planner must look at."""
    return bool(_list_concerned_offices(documents))


def _list_concerned_offices(documents: DocumentSet) -> set[str]:
    """Return the offices whose decisions, withdrawals or queued deliveries have changed."""
    changes = documents.changes
    deliveries = [
        *map(documents.get_delivery, changes.list_opened()),
        *(before for before, _ in changes.moves),
        *documents.list_deliveries(documents.packages[link.package_id] for link in changes.links),
        *(d for d in changes.updated.values() if d.state is DeliveryState.PARKED),
        *(d for d in changes.updated.values() if d.state is DeliveryState.RECALLED),
        *(
            documents.get_delivery(request.delivery_id)
            for request in changes.requests.values()
            if request.kind in STOPPING_CHANGE_KINDS
        ),
    ]
    return {d.office_id for d in deliveries} | {office for _, office in changes.recipients}


def _list_new_deliveries(documents: DocumentSet) -> Iterator[Delivery]:
    keys = dict.fromkeys((*documents.arrived, *documents.changes.list_opened()))
    return map(documents.get_delivery, keys)


def _stop_unwanted_deliveries(documents: DocumentSet, now: datetime) -> None:
    """Stop each new delivery of a package that the sender has withdrawn since it arrived."""
    for delivery in _list_new_deliveries(documents):
        address, package = documents.get_address(delivery), documents.packages[delivery.package_id]
        document = documents.get_owner(package.id)
        is_stoppable = delivery.state in UNDELIVERED_STATES and delivery.fetched_at is None
        if address.is_wanted or document is None or is_recall(package) or not is_stoppable:
            continue
        arrival = find_first_arrival(documents, document, package)
        keys = [
            decision.package_id
            for decision in list_decisions(documents, address)
            if decision.kind in WITHDRAWING_DECISIONS and arrival <= decision.at
            if decision.package_id in {address.recalled_by, address.removed_by} - {package.id}
        ]
        if keys and keys[-1] in documents.packages and not documents.is_withdrawn(delivery):
            kind = get_withdrawal_kind(documents.packages[keys[-1]])
            request_change(documents, delivery.id, kind=kind, by_package=keys[-1], now=now)


def _screen_new_deliveries(documents: DocumentSet, now: datetime) -> None:
    """Fail each new delivery whose content has been deleted, and quarantine the harmful ones."""
    deleted, sealer = documents.purged - documents.changes.restored, documents.sealer
    for delivery in _list_new_deliveries(documents) if deleted or documents.quarantined else ():
        if delivery.id in documents.screened or not can_quarantine(delivery):
            continue
        if delivery.package_id in deleted:
            event, reason = DeliveryEvent.EXPIRE, CONTENT_DELETED_CAUSE
            transition = apply_event(delivery, event, sealer=sealer, now=now, reason=reason)
            documents.changes.record(delivery, transition)
        elif delivery.package_id in documents.quarantined:
            transition = quarantine_delivery(delivery, sealer, now, None, None)
            documents.changes.record(delivery, transition)


@dataclass
class _DocumentPlan:
    """What the plans for all offices of a document share."""

    documents: DocumentSet
    document: Document
    reader: DocumentReader
    began: datetime
    now: datetime
    _by_office: dict[UUID, dict[str, list[UUID]]] = field(default_factory=dict)

    @cached_property
    def recipient_changes(self) -> Collection[UUID | None]:
        return self.document.list_recipient_changes()

    @cached_property
    def withdrawing(self) -> Collection[tuple[UUID, str]]:
        """The changes that still withdraw something, each with the office that it asks."""
        return {
            (request.package_id, request.office_id)
            for request in self.documents.iter_requests()
            if request.cancelled_at is None
        }

    @cached_property
    def _early_recalls(self) -> Mapping[str, list[UUID]]:
        """By office and by address, the deliveries of the recalls from before the original."""
        at, index = self.reader.packages[0].received_at, defaultdict(list)
        recalls = (p for p in list_recalls(self.documents, self.document) if p.received_at < at)
        for delivery in self.documents.list_deliveries(recalls):
            for key in (delivery.office_id, delivery.address):
                index[key].append(delivery.id)
        return index

    def list_early_recalls(self, deliveries: Iterable[Delivery]) -> list[UUID]:
        """Return the deliveries of the early recalls that must precede some deliveries."""
        names = dict.fromkeys(name for d in deliveries for name in (d.office_id, d.address))
        return [key for name in names for key in self._early_recalls.get(name, ())]

    def is_queued_now(self, delivery: Delivery) -> bool:
        """Return whether this event has put a delivery into its mailbox."""
        return delivery.routed_at >= self.began or delivery.id in self.documents.arrived

    def list_recipients(self, offices: AbstractSet[str]) -> list[RecipientState]:
        """Return the recipients at some offices, without those that plainly need nothing."""
        reader = self.reader
        return [
            reader.derive_recipient(key)
            for key, own in reader.deliveries.items()
            if not offices.isdisjoint(delivery.office_id for delivery in own.values())
            and not self._is_settled(key, list(own.values()))
        ]

    def _is_settled(self, office_id: str, deliveries: list[Delivery]) -> bool:
        if not self.reader.is_wanted(office_id):
            return all(delivery.state not in OPEN_STATES for delivery in deliveries)
        queued = list(dropwhile(lambda d: d.state is DeliveryState.CONFIRMED, deliveries))
        return (
            all(r.kind is ChangeKind.UPDATE for r in self.reader.list_requests(office_id))
            and not self.list_early_recalls(deliveries)
            and all(d.state in QUEUED_STATES for d in queued)
            and all(a.lane is b.lane and a.routed_at < b.routed_at for a, b in pairwise(queued))
            and len({self.documents.packages[d.package_id].digest for d in deliveries})
            == len(deliveries)
        )

    def list_notices(self, request: RequestState) -> list[Delivery]:
        """Return the deliveries that bring a request to the office that it asks."""
        documents, key = self.documents, request.package_id
        if key not in self._by_office:
            self._by_office[key] = defaultdict(list)
            packages = [documents.packages[key]] if key in documents.packages else []
            for delivery in documents.list_deliveries(packages):
                if delivery.carried_by is None:
                    self._by_office[key][delivery.office_id].append(delivery.id)
        return list(map(documents.get_delivery, self._by_office[key][request.office_id]))


def _list_document_plans(
    documents: DocumentSet, offices: Collection[str], began: datetime, now: datetime
) -> Iterator[_DocumentPlan]:
    """Yield a plan for each document that is more than one package that nobody has withdrawn."""
    targets = {request.target_package_id for request in documents.iter_requests()}
    for document in list(documents.documents.values()) if offices else ():
        is_changed = len(document.package_ids) + len(document.change_ids) > 1
        if document.package_ids and (is_changed or document.package_ids[0] in targets):
            yield _DocumentPlan(
                documents, document, DocumentReader(documents, document), began, now
            )


class _OfficePlan:
    """The steps that give one recipient what the sender has decided, and nothing else."""

    def __init__(self, document: _DocumentPlan, recipient: RecipientState) -> None:
        self._document, self._documents = document, document.documents
        self._recipient, self._now = recipient, document.now
        self._chain = VersionChain(self._documents, recipient)
        self._withdrawals = [r for r in recipient.requests if r.kind in STOPPING_CHANGE_KINDS]
        self._early_recalls = document.list_early_recalls(recipient.deliveries)
        self._started: set[str] = set()

    def finish(self) -> set[str]:
        """Restore the order, and return the offices at which deliveries started or stopped."""
        for request in self._withdrawals if self._recipient.is_wanted else ():
            self._stop_cancelled_withdrawal(request)
        if self._started:  # the next pass knows which of them are carried or quarantined
            return self._started | {delivery.office_id for delivery in self._recipient.deliveries}
        order = self._list_in_order()
        for key in order:
            if (delivery := self._documents.get_delivery(key)).state in QUEUED_STATES:
                self._restore_order(delivery, order)
        if not self._started:
            self._sort_mailbox(order)
        return self._started

    # --- what the office should have ---

    def deliver_needed_packages(self) -> None:
        """Cancel the withdrawals that no longer apply, and replace what they have taken away."""
        documents, reader = self._documents, self._document.reader
        is_affected = any(documents.list_withdrawals(d) or _is_superseded(d) for d in self._chain)
        if not (self._recipient.is_wanted and is_affected):
            return
        decided = {
            d.package_id
            for a in self._list_addresses()
            for d in list_decisions(documents, a)
            if d.kind in WITHDRAWING_DECISIONS
        }
        whole = reader.whole_withdrawals | decided
        standing = [
            delivery
            for delivery in map(documents.get_delivery, (d.id for d in self._recipient.deliveries))
            if self._get_package(delivery) in reader.in_force
            and whole.issuperset(r.package_id for r in documents.list_current_withdrawals(delivery))
        ]
        packages = list(
            {
                delivery.package_id: self._get_package(delivery)
                for index, delivery in enumerate(standing)
                if not documents.has_content(self._get_package(delivery))
                or not any(
                    self._has_made_way(request, standing[index:])
                    for request in documents.list_current_withdrawals(delivery)
                )
            }.values()
        )
        needed = select_current_packages(documents, packages, self._document.recipient_changes)
        for index, delivery in enumerate(standing):
            if delivery.state is DeliveryState.RECALLED and not self._is_wanted(delivery):
                continue
            at = self._find_decision_time(delivery)
            for request in documents.list_current_withdrawals(delivery):
                if self._get_package(delivery) in needed or not self._has_made_way(
                    request, standing[index:]
                ):
                    documents.put_request(replace(request, cancelled_at=at))
        for package in needed:
            # The sender's next system may have sent the same bytes to only some of the addresses.
            same = [other.id for other in reversed(packages) if other.digest == package.digest]
            own = (
                next(filter(None, (documents.find_delivery_to(key, code) for key in same)), None)
                for code in self._recipient.addresses
            )
            for delivery in sorted(filter(None, own), key=lambda item: item.carried_by is not None):
                if self._is_wanted(delivery) and self._is_taken_away(
                    documents.get_carrier(delivery)
                ):
                    self._deliver_again(delivery)

    def _list_addresses(self) -> list[RecipientAddress]:
        recipients = self._document.document.recipients
        offices = {self._recipient.office_id, *(delivery.office_id for delivery in self._chain)}
        return [a for key in offices & recipients.keys() for a in recipients[key].addresses]

    def _has_made_way(self, request: ChangeRequestRecord, deliveries: list[Delivery]) -> bool:
        """Return whether the first delivery was withdrawn to make way for another version."""
        documents = self._documents
        first, *later = map(self._get_package, deliveries)
        at = documents.packages[request.package_id].received_at
        adding = {address.added_by for address in self._list_addresses()}
        return any(
            (not is_change(p) or (p.id in adding and documents.has_content(p)))
            and p.digest != first.digest
            and p.received_at > at
            for p in later
        )

    def _is_taken_away(self, delivery: Delivery) -> bool:
        """Return whether the office lacks a package although no delivery of it has failed."""
        is_gone = _is_superseded(delivery) or self._documents.is_given_back(delivery)
        return is_gone and not (delivery.id in self._chain.ids and self._chain.is_covered(delivery))

    def _deliver_again(self, delivery: Delivery) -> None:
        documents = self._documents
        # Only this event's routes are known to be current. Without one, the scheduler finds it.
        routed = filter(self._document.is_queued_now, self._chain)
        known = next((d for d in routed if d.address == delivery.address and d.system_id), None)
        route = build_route_to_holder(known) if known else None
        reopened = self._start(reopen_delivery(documents, delivery, route, self._now))
        documents.changes.update(replace(reopened, fetched_at=None))
        documents.cancel_withdrawals(delivery, self._find_decision_time(delivery))
        documents.needed.add(delivery.id)
        for target in filterfalse(documents.is_missing, self._chain):  # the update counts again
            for request in documents.list_requests_about(target):
                if (request.package_id, request.outcome) == (
                    delivery.package_id,
                    ChangeOutcome.MOOT,
                ):
                    documents.put_request(
                        replace(
                            request, outcome=ChangeOutcome.PENDING, office_id=reopened.office_id
                        )
                    )

    def _stop_cancelled_withdrawal(self, request: RequestState) -> None:
        """Stop a recall that the office has not fetched, if it no longer asks anything of it."""
        documents, key = self._documents, request.package_id
        change = documents.packages.get(key)
        # A removal is also an update. A recall may concern other documents, or be a national one.
        is_plain = change and change.door != VXP_LINK_DOOR and key not in documents.shared_changes
        if request.kind is ChangeKind.REMOVAL or not (is_plain and self._is_wanted_again(request)):
            return
        for notice in self._document.list_notices(request):
            is_waiting = notice.state in UNDELIVERED_STATES and notice.fetched_at is None
            # The national axis gives a package to every office that it names.
            if is_waiting and notice.held_reason not in LINK_CAUSES:
                self._start(self._apply(notice, DeliveryEvent.RECALL, "recalled"))

    def _is_wanted_again(self, request: RequestState) -> bool:
        """Return whether the sender has cancelled a withdrawal for all addresses of the office."""
        return (request.package_id, request.office_id) not in self._document.withdrawing and all(
            request.package_id not in {address.recalled_by, address.removed_by}
            for address in self._list_addresses()
        )

    # --- the order ---

    def _list_in_order(self) -> list[UUID]:
        """Return the office's deliveries in order. A withdrawal follows what it withdraws."""
        order = list(self._chain.ids)
        for request in reversed(self._withdrawals):
            withdrawn = self._list_withdrawn(request.package_id)
            withdrawn = [d for d in withdrawn if d.state is not DeliveryState.RECALLED]
            place = order.index(withdrawn[-1].id) + 1 if withdrawn else 0
            notices = self._document.list_notices(request)
            order[place:place] = [notice.id for notice in notices if notice.id not in order]
        return list(dict.fromkeys((*self._early_recalls, *order)))

    def _list_withdrawn(self, change_id: UUID) -> list[Delivery]:
        return [
            delivery
            for delivery in self._chain
            if any(
                r.package_id == change_id
                for r in self._documents.list_current_withdrawals(delivery)
            )
        ]

    def _restore_order(self, delivery: Delivery, order: list[UUID]) -> None:
        """Delay or end a delivery in the mailbox, or else repeat those that have overtaken it."""
        documents, chain = self._documents, self._chain
        if delivery.id in chain.ids and chain.must_wait(delivery):
            self._apply(delivery, DeliveryEvent.PARK, EARLIER_VERSION_CAUSE)
            return
        is_unfetched = delivery.fetched_at is None or self._document.is_queued_now(delivery)
        if is_unfetched and documents.has_agreed_to_return(delivery):
            self._start(self._apply(delivery, DeliveryEvent.RECALL, "recalled"))
            return
        overtaking = [
            other
            for other in map(documents.get_delivery, order[order.index(delivery.id) + 1 :])
            if (other.state not in QUEUED_STATES | STALLED_STATES or _is_interrupted(other))
            and self._has_left_before(other, delivery)
            and self._must_follow(other, delivery)
        ]
        if self._is_replaced(delivery, overtaking):
            self._start(self._apply(delivery, DeliveryEvent.GIVE_UP, SUPERSEDED_CAUSE))
            return
        for other in overtaking:
            # The original may have ended before an earlier recall was validated.
            is_awaited = delivery.id in self._early_recalls and other.id in chain.ids[:1]
            is_due = other.state in _REPEATABLE_STATES or (is_awaited and _is_superseded(other))
            if is_due and other.package_id not in documents.purged:
                self._repeat(other, delivery)
            elif _is_interrupted(other):
                self._require_new_fetch(other)

    def _has_left_before(self, other: Delivery, delivery: Delivery) -> bool:
        """Return whether one delivery had left the mailbox when another entered it."""
        left_at = other.fetched_at or other.ended_at or self._now
        is_clock_set_back = left_at > self._now and self._document.is_queued_now(delivery)
        return left_at < delivery.routed_at or is_clock_set_back

    def _must_follow(self, later: Delivery, earlier: Delivery) -> bool:
        """Return whether it would mislead the office to get a delivery before another one."""
        documents, package = self._documents, self._get_package(later)
        if later.id not in self._chain.ids:
            withdrawals = documents.list_current_withdrawals(earlier)
            return any(request.package_id == package.id for request in withdrawals)
        first = self._get_package(earlier)
        if earlier.id not in self._chain.ids and later.routed_at < first.received_at:
            return False
        is_withdrawn = documents.is_withdrawn(later, unless_declined=True)
        return package.digest != first.digest and not is_withdrawn

    def _is_replaced(self, delivery: Delivery, overtaking: list[Delivery]) -> bool:
        """Return whether the office's system has the same or a later text than a delivery."""
        documents, package = self._documents, self._get_package(delivery)
        # Merged offices share a delivery, which stays if the one that it addresses needs it.
        is_own = delivery.id in self._chain.ids and delivery.address in self._recipient.addresses
        if delivery.id in documents.needed or not is_own or not documents.has_content(package):
            return False
        arrival = find_first_arrival(documents, self._document.document, package)
        if arrival < package.received_at and self._chain.is_covered(delivery):
            return True  # the sender's next system has submitted the same file
        fetches = [other.fetched_at for other in overtaking if other.fetched_at]
        if package.door == VXP_LINK_DOOR and fetches != sorted(fetches):
            return False  # this delayed file has changed their order, so they must be repeated
        # Only the original shows the office that a recall from before it no longer applies.
        is_awaited = self._early_recalls and not is_change(package)
        return not (is_awaited or self._chain.sets_due_date(delivery)) and any(
            other.id in self._chain.ids
            and documents.has_content(self._get_package(other))
            and self._chain.is_kept(other)
            and (
                is_update(self._get_package(other))
                or self._get_package(other).received_at > arrival
            )
            and (other.office_id, other.system_id) == (delivery.office_id, delivery.system_id)
            for other in overtaking
        )

    def _repeat(self, delivery: Delivery, earlier: Delivery) -> None:
        """Deliver a package again after an earlier one. It keeps its status."""
        documents, route = self._documents, build_route_to_holder(earlier)
        is_same_office = delivery.office_id == earlier.office_id
        own = documents.find_delivery_to(delivery.package_id, earlier.address)
        is_own = own == delivery or (own is None and delivery.address in self._recipient.addresses)
        if not (is_same_office or is_own):
            # The copy belongs to another office, with which this one is or was merged.
            known, package = documents.loaded_addresses, self._get_package(delivery)
            is_due = earlier.id in self._chain.ids and self._is_wanted(earlier)
            is_due &= known is None or earlier.address in known
            if is_due and ensure_delivery(documents, package, route, self._now) != own:
                self._start(earlier)
            return
        is_held = delivery.state is DeliveryState.EXPIRED or not documents.is_missing(delivery)
        repeated = self._start(reopen_delivery(documents, delivery, route, self._now))
        if delivery.status_code != REFUSED_STATUS:
            repeated = replace(repeated, status_code=delivery.status_code, fetched_at=None)
            documents.changes.update(repeated)
            documents.put_former_fetch(repeated, delivery.fetched_at if is_held else None)

    def _require_new_fetch(self, delivery: Delivery) -> None:
        """Prevent a late confirmation of a package that cannot be repeated now."""
        self._documents.changes.update(replace(delivery, fetched_at=None))
        self._documents.put_former_fetch(delivery, delivery.fetched_at)

    def _sort_mailbox(self, order: list[UUID]) -> None:
        """Give the open deliveries lanes and times by which a mailbox lists them in order."""
        documents = self._documents
        waiting = [d for d in map(documents.get_delivery, order) if d.state in OPEN_STATES]
        previous: Delivery | None = None
        for index, delivery in enumerate(waiting):
            is_urgent = any(other.lane is PriorityLane.EXPRESS for other in waiting[index:])
            lane = PriorityLane.EXPRESS if is_urgent else delivery.lane
            if delivery.state is DeliveryState.FETCHED:  # a system that crashes fetches it again
                if lane is not delivery.lane:
                    documents.changes.update(replace(delivery, lane=lane))
                continue
            earliest = previous.routed_at + TIMESTAMP_STEP if previous else delivery.routed_at
            previous = delivery
            if lane is delivery.lane and delivery.routed_at >= earliest:
                continue
            previous = replace(delivery, lane=lane, routed_at=max(self._now, earliest))
            if self._document.is_queued_now(delivery):  # nobody has seen it in the mailbox yet
                documents.changes.update(previous)
            else:
                documents.screened.add(delivery.id)
                previous = self._apply(previous, DeliveryEvent.RELEASE, REORDERED_REASON)
            if self._get_package(delivery).business_type == BusinessType.REPLACE:
                self._start(delivery)  # it also has a place in the order of another document

    # --- small steps ---

    def _apply(self, delivery: Delivery, event: DeliveryEvent, reason: str) -> Delivery:
        sealer, system = self._documents.sealer, delivery.system_id
        transition = apply_event(
            delivery, event, sealer=sealer, now=self._now, reason=reason, system=system
        )
        return self._documents.changes.record(delivery, transition)

    def _start(self, delivery: Delivery) -> Delivery:
        self._started.add(delivery.office_id)
        return delivery

    def _get_package(self, delivery: Delivery) -> Package:
        return self._documents.packages[delivery.package_id]

    def _is_wanted(self, delivery: Delivery) -> bool:
        return self._documents.get_address(delivery).is_wanted

    def _find_decision_time(self, delivery: Delivery) -> datetime:
        decisions = self._documents.get_address(delivery).decisions
        return decisions[-1].at if decisions else self._now


def _is_interrupted(delivery: Delivery) -> bool:
    """Return whether a delivery was fetched, and then paused, cancelled or queued again."""
    # The list of offices with a harmful file, and the links, rely on the time of the fetch.
    is_exempt = delivery.held_reason in {QUARANTINED_CAUSE, *LINK_CAUSES}
    is_unconfirmed = delivery.state in {*UNDELIVERED_STATES, DeliveryState.UNDELIVERABLE}
    return is_unconfirmed and delivery.fetched_at is not None and not is_exempt


def _is_superseded(delivery: Delivery) -> bool:
    return delivery.held_reason == SUPERSEDED_CAUSE
