"""Make the deliveries of one document to one office equal to the plan for its mailbox."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.model.document import is_replacement
from axis.delivery.model.status_rules import REFUSED_STATUS, may_have_document
from axis.delivery.model.values import Delivery
from axis.delivery.planning.attempts import AttemptReader
from axis.delivery.planning.deliveries import (
    add_delivery,
    apply_step,
    carry_delivery,
    move_delivery,
    restart_delivery,
)
from axis.delivery.planning.history import DocumentRows
from axis.delivery.planning.routes import DocumentRouter
from axis.delivery.rules.mailbox import Attempt, Need, plan_mailbox
from axis.delivery.rules.wishes import Change, Item
from axis.delivery.transport.causes import (
    LINK_CAUSES,
    QUARANTINED_CAUSE,
    SUPERSEDED_CAUSE,
    UNKNOWN_RECEPTION_CAUSE,
    VXP_LINK_DOOR,
)
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import (
    OPEN_STATES,
    UNDELIVERED_STATES,
    DeliveryEvent,
    DeliveryState,
)
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.delivery.versions import QUEUED_STATES, STALLED_STATES
from axis.ledger.events import RECEIVER_ADDED, RECEIVER_HOLDER

#: The ledger's reason for a delivery that is queued again to keep the order of versions.
REORDERED_REASON: Final = "reordered"
#: Its reason for a package that an office gets again because it has been asked to give it back.
GIVEN_AGAIN_REASON: Final = "given-again"
_INTERRUPTED_STATES: Final = STALLED_STATES | {DeliveryState.UNDELIVERABLE}


class OfficePlan:
    """The plan for the addresses that lead to one office."""

    def __init__(
        self,
        rows: DocumentRows,
        router: DocumentRouter,
        reader: AttemptReader,
        codes: Sequence[str],
        statements: Collection[UUID],
        now: datetime,
    ) -> None:
        self.rows, self.documents, self._router, self._reader = rows, rows.documents, router, reader
        self.codes, self.statements = codes, statements
        self.office_id = router.find_route(codes[0]).office_id
        self.shares = [share for code in codes for share in rows.list_shares(code)]
        self.stopped: set[UUID] = set()
        self._needs: dict[tuple[Item, str], Need] = {}
        self._attempts: tuple[list[Delivery], list[Attempt]] = [], []  #: a cache, with its source
        # If the clock was set back, a new attempt must still enter the mailbox after the others.
        left = (d.routed_at for d in self.list_deliveries() if d.state not in UNDELIVERED_STATES)
        self._earliest = max(left, default=datetime.min.replace(tzinfo=now.tzinfo)) + TIMESTAMP_STEP
        self.now = max(now, self._earliest)

    def list_deliveries(self) -> list[Delivery]:
        """Return the deliveries to the office's addresses."""
        return [delivery for code in self.codes for delivery in self.rows.list_deliveries(code)]

    def read_attempts(self) -> list[Attempt]:
        """Return the attempts for the office's addresses, as they are now."""
        if (deliveries := self.list_deliveries()) != self._attempts[0]:
            self._attempts = deliveries, self._reader.list_attempts(self.codes)
        return self._attempts[1]

    def needs_paper(self, delivery: Delivery) -> bool:
        """Return whether the office should have the file or update of a delivery."""
        item = self._get_item(delivery)
        return any(item in share.wish.papers for share in self.shares)

    def is_asked(self, package_id: UUID) -> bool:
        """Return whether a package changes what the office has been sent."""
        return any(share.wish.find_change(package_id) for share in self.shares)

    def is_notice(self, delivery: Delivery) -> bool:
        """Return whether a delivery brings its address a withdrawal."""
        return any(c.item == self._get_item(delivery) for c in self._list_withdrawals(delivery))

    def is_withdrawn(self, delivery: Delivery) -> bool:
        """Return whether a needless delivery is so by the sender's will, and not just outdated."""
        item = self._get_item(delivery)
        is_wanted = self.needs_paper(delivery) or self.rows.find_wish(delivery.address).is_wanted
        return not is_wanted or any(
            change.item == item or (change.concerns(item) and item not in change.given_since)
            for change in self._list_withdrawals(delivery)
        )

    def _list_withdrawals(self, delivery: Delivery) -> list[Change]:
        wishes = (share.wish for share in self.shares if share.code == delivery.address)
        return [change for wish in wishes for change in wish.changes if change.is_withdrawal]

    def is_settled(self, delivery: Delivery) -> bool:
        """Return whether a delivery stays as an earlier release has left it."""
        return self._get_item(delivery) in self.rows.intent.wishes[delivery.address].settled

    def may_deliver(self, package_id: UUID) -> bool:
        """Return whether the office can be sent a package. None passes from one peer to another."""
        is_peer = self._router.find_route(self.codes[0]).to_peer
        return not (is_peer and self.documents.is_from_peer(package_id))

    # --- the difference ---

    def compare(self, *, with_settled: bool = False) -> tuple[list[Need], list[Delivery]]:
        """Return the needs that have no delivery under way, and the deliveries without a need."""
        papers, wishes = self.rows.intent.papers, self.rows.intent.wishes
        needs = plan_mailbox(papers, self.office_id, self.shares, self.read_attempts())
        self._needs = {}
        for need in needs:
            known = self._needs.setdefault((need.item, need.code), need)
            self._needs[need.item, need.code] = need if need.is_due else known
        missing = [
            need
            for need in self._needs.values()
            if with_settled or need.item not in wishes[need.code].settled
            if self._is_missing(need)
        ]
        surplus = filter(self._is_surplus, self.list_deliveries())
        return missing, [d for d in surplus if with_settled or not self.is_settled(d)]

    def _is_missing(self, need: Need) -> bool:
        own = self.list_own(need)
        is_paper = isinstance(need.item, int) and not need.is_notice
        if need.receipt and is_paper and need.code not in need.receipt.codes:
            # The sender sees each address, so this one needs a delivery that the other carries.
            return all(d.state is DeliveryState.RECALLED for d in own)
        carriers = map(self.documents.get_carrier, own)
        if not need.is_due or any(map(self._is_waiting, carriers)):
            return False
        others = (d for d in self.list_deliveries() if self._get_item(d) == need.item)
        is_told = need.is_notice and not own and any(map(self._is_waiting, others))
        key = self.choose_package(need.item)
        # A peer forwards the package again, if an office needs what has been deleted here.
        is_awaited = not own and key in self.documents.purged and self.documents.is_from_peer(key)
        # A local sender must see that the national axis cannot serve an office that it has added.
        is_added = self.documents.packages[key].door == VXP_LINK_DOOR and any(
            need.code in s.adds and not s.is_forwarded for s in self.rows.document.statements
        )
        if not own and isinstance(need.item, UUID) and not need.is_notice:
            sent = self.documents.list_deliveries([self.documents.packages[key]])
            if sent and all(map(self.documents.is_withdrawn, sent)):
                return False  # the replacement has been recalled
        return not (is_told or is_awaited) and (is_added or self.may_deliver(key))

    def _is_surplus(self, delivery: Delivery) -> bool:
        documents, need = self.documents, self._find_need(delivery)
        carrier = documents.get_carrier(delivery)
        if need or carrier.state not in UNDELIVERED_STATES or not self._is_own(delivery):
            return False
        package = documents.packages[delivery.package_id]
        is_foreign = is_replacement(package) or package.id in documents.shared_changes
        if is_foreign and not self.rows.is_paper(package.id):
            # Another document may need it, unless it has only followed this one to this address.
            wishes = (share.wish for share in self.shares if share.code == delivery.address)
            is_own = any(wish.find_change(package.id) for wish in wishes)
            is_own &= package.id not in documents.shared_changes
            return is_own and not (delivery.carried_by or delivery.redirect_of)
        if is_foreign and self.rows.find_wish(delivery.address).is_wanted is None:
            return False  # the plan of the replaced document has just started it
        if delivery.carried_by:
            is_held = documents.has_fetched(carrier) or documents.former_fetches[delivery.id]
            return not (is_held or carrier.status_code)
        # A system may still confirm what it has fetched, unless that would undo a later package.
        is_outdated = any(s.wish.is_wanted for s in self.shares) or self.is_notice(delivery)
        is_back = delivery.status_code == REFUSED_STATUS or documents.is_given_back(delivery)
        return delivery.fetched_at is None or is_outdated or is_back

    def carry_out(self) -> None:
        """Stop, start and combine deliveries."""
        documents = self.documents
        self._follow_moved_papers()
        for delivery in self.list_deliveries():
            is_new = documents.is_queued_now(delivery) or documents.has_moved(delivery)
            if is_new and self._is_waiting(delivery) and delivery.routed_at < self._earliest:
                documents.changes.update(replace(delivery, routed_at=self._earliest))
        missing, surplus = self.compare()
        for delivery in sorted(surplus, key=lambda item: item.carried_by is None):
            self._stop(delivery)
        if any(len(self.codes) > 1 or d.fetched_at for d in surplus):
            missing, _ = self.compare()  # they no longer have a place in the order
        wishes = self.rows.intent.wishes
        # A carrier that starts again takes its addresses along, so it comes first.
        needs = self._needs.values() if missing or len(self.codes) > 1 else ()
        for need in sorted(needs, key=lambda n: all(d.carried_by for d in self.list_own(n))):
            if need.item not in wishes[need.code].settled and self._is_missing(need):
                self._start(need)
        if len(self.codes) > 1 or len(self.rows.papers) > 1:
            self._combine()
            self._prevent_late_confirmations()

    def _follow_moved_papers(self) -> None:
        """Take changes along with their document. The scheduler leaves them where that was."""
        documents, deliveries = self.documents, self.list_deliveries()
        moved = {
            d.address
            for d in deliveries
            if documents.has_moved(d) and not self.is_asked(d.package_id)
        }
        for delivery in deliveries if moved else ():
            is_queued = delivery.state in QUEUED_STATES and self.is_asked(delivery.package_id)
            if is_queued and delivery.address in moved and self._router.is_astray(delivery):
                route = self._router.find_route(delivery.address)
                move_delivery(documents, delivery, route, self.now)

    def _stop(self, delivery: Delivery) -> None:
        documents = self.documents
        is_held = bool(delivery.status_code)
        if documents.former_fetches[delivery.id]:  # its status may be about a copy that is gone
            is_held = documents.keeps_former_copy(delivery)
        is_held |= delivery.fetched_at is not None
        if self.is_withdrawn(delivery) and (not is_held or documents.is_given_back(delivery)):
            is_unknown = self.rows.is_paper(delivery.package_id) and self._reader.is_in_doubt(
                documents.get_carrier(delivery)
            )
            reason = UNKNOWN_RECEPTION_CAUSE if is_unknown else "recalled"
            apply_step(documents, delivery, DeliveryEvent.RECALL, reason, self.now)
            self.stopped.add(delivery.id)
        elif delivery.carried_by is None:
            apply_step(documents, delivery, DeliveryEvent.GIVE_UP, SUPERSEDED_CAUSE, self.now)

    def _start(self, need: Need) -> None:
        documents, route = self.documents, self._router.find_route(need.code)
        if isinstance(need.item, UUID):  # a replacement's own document gains a recipient
            documents.intents.pop(need.item, None)
        if not (own := self.list_own(need)):
            package = documents.packages[self.choose_package(need.item)]
            role = RECEIVER_HOLDER if self.is_asked(package.id) else RECEIVER_ADDED
            self.rows.add(add_delivery(documents, package, route, self.now, role))
            return
        deleted = documents.purged - documents.resubmitted
        delivery = max(own, key=lambda d: (d.package_id not in deleted, d.carried_by is None))
        carrier = documents.get_carrier(delivery)
        is_kept = may_have_document(
            carrier.state,
            carrier.status_code,
            fetched=carrier.fetched_at is not None,
            cause=carrier.held_reason,
        ) and not (carrier.status_code == REFUSED_STATUS or documents.is_given_back(carrier))
        is_failure = carrier.ended_at is not None
        is_kept &= not (is_failure and carrier.held_reason in LINK_CAUSES)
        is_answered = any(r.answered_at for r in documents.list_requests_about(delivery))
        # The system may still confirm what it has fetched before the delivery failed.
        is_open = is_failure and carrier.state is not DeliveryState.REFUSED
        is_open &= route.office_id == carrier.office_id and not (need.was_recalled or is_answered)
        if carrier.fetched_at and carrier.state is not DeliveryState.RECALLED:
            for served in self.list_deliveries():
                if delivery.id in {served.id, served.carried_by}:
                    at = carrier.routed_at if is_kept and not is_open else None
                    documents.put_former_fetch(served, at)
        restart_delivery(
            documents,
            delivery,
            route,
            self.now,
            reason=GIVEN_AGAIN_REASON if need.was_recalled else None,
            status_code=carrier.status_code if is_kept and isinstance(need.item, int) else None,
            fetched_at=delivery.fetched_at if is_open else None,
        )

    def _combine(self) -> None:
        """Let one delivery carry the others that take the same bytes to the same office."""
        documents, deliveries = self.documents, self.list_deliveries()
        carriers: dict[tuple[Item, str], Delivery] = {}
        waiting = [
            d for d in deliveries if self._is_waiting(d) and d.state is not DeliveryState.PARKED
        ]
        waiting.sort(
            key=lambda d: (
                not (documents.has_fetched(d) or d.status_code),
                d.state is DeliveryState.HELD,
                documents.has_moved(d) or d.id in documents.indirect,
                documents.is_queued_now(d),
            )
        )
        for delivery in waiting if len(deliveries) > 1 else ():
            need, item = self._find_need(delivery), self._get_item(delivery)
            others = [d for d in deliveries if self._get_item(d) == item and d.id != delivery.id]
            receipt = need.receipt if need and need.receipt and not need.receipt.is_former else None
            received = [
                other
                for other in others
                if other.office_id == delivery.office_id and not other.carried_by
                if (receipt and receipt.delivery_id == other.id)
                or (other.address, other.state) == (delivery.address, DeliveryState.REDIRECTED)
            ]
            carrier = next(iter(received), None) or carriers.setdefault(
                (item, delivery.office_id), delivery
            )
            is_own = delivery.status_code not in {None, carrier.status_code}
            is_own |= bool(delivery.fetched_at and not received)
            if carrier.id != delivery.id and not is_own and not self.is_settled(delivery):
                carry_delivery(documents, delivery, carrier, self.now)
                for other in map(documents.get_delivery, (d.id for d in others)):
                    if other.carried_by == delivery.id:
                        documents.changes.update(replace(other, carried_by=carrier.id))

    def _prevent_late_confirmations(self) -> None:
        """Require a new fetch of a paused or cancelled package that an earlier one now follows."""
        documents = self.documents
        for code in self.codes:
            entered: list[datetime] = []
            for delivery in map(documents.get_carrier, self.rows.list_papers(code)):
                at = delivery.fetched_at
                # The list of offices with a harmful file, and the links, need the time of a fetch.
                is_exempt = delivery.held_reason in {QUARANTINED_CAUSE, *LINK_CAUSES}
                is_late = at is not None and at < max(entered, default=at)
                if delivery.state in {*OPEN_STATES, DeliveryState.CONFIRMED}:
                    entered.append(delivery.routed_at)
                elif delivery.state in _INTERRUPTED_STATES and is_late and not is_exempt:
                    documents.put_former_fetch(delivery, at)
                    documents.changes.update(replace(delivery, fetched_at=None))

    def sort_mailbox(self) -> list[Delivery]:
        """Give the open deliveries lanes and times by which a mailbox lists them in order.

        Return the moved ones that the office may have passed over, or that another document lists.
        """
        documents, moved = self.documents, []
        places: dict[Item, int] = {}
        for item, _ in self._needs:
            places.setdefault(item, len(places))
        waiting = [d for d in self.list_deliveries() if d.state in OPEN_STATES and self._is_own(d)]
        for delivery in waiting:  # even a replacement that asks the office nothing comes last
            key = delivery.package_id
            if is_replacement(documents.packages[key]) and not self.rows.is_paper(key):
                places.setdefault(key, len(places))
        waiting.sort(key=lambda d: (places.get(self._get_item(d), -1), d.routed_at))
        previous: Delivery | None = None
        for index, delivery in enumerate(waiting):
            is_urgent = any(other.lane is PriorityLane.EXPRESS for other in waiting[index:])
            lane = PriorityLane.EXPRESS if is_urgent else delivery.lane
            if delivery.state is DeliveryState.FETCHED:  # a system that crashes fetches it again
                if lane is not delivery.lane:
                    documents.changes.update(replace(delivery, lane=lane))
                continue
            earliest = previous.routed_at + TIMESTAMP_STEP if previous else delivery.routed_at
            need = self._find_need(delivery)
            earliest, previous = max(earliest, need.after if need else earliest), delivery
            if lane is delivery.lane and delivery.routed_at >= earliest:
                continue
            previous = replace(delivery, lane=lane, routed_at=max(self.now, earliest))
            is_shared = is_replacement(documents.packages[delivery.package_id])
            if is_shared or not documents.is_queued_now(delivery):
                moved.append(delivery)
            if documents.is_queued_now(delivery):  # nobody has seen it in the mailbox yet
                documents.changes.update(previous)
            else:
                documents.screened.add(delivery.id)
                event = DeliveryEvent.RELEASE
                previous = apply_step(documents, previous, event, REORDERED_REASON, self.now)
        return moved

    # --- small steps ---

    def _get_item(self, delivery: Delivery) -> Item:
        return self.rows.intent.get_item(delivery.package_id)

    def _is_own(self, delivery: Delivery) -> bool:
        """Return whether it is about this document. A replacement's withdrawal is not."""
        return delivery.package_id in self.statements or self.rows.is_paper(delivery.package_id)

    def _find_need(self, delivery: Delivery) -> Need | None:
        return self._needs.get((self._get_item(delivery), delivery.address))

    def list_own(self, need: Need) -> list[Delivery]:
        """Return the deliveries of a need's item to its address."""
        return [d for d in self.rows.list_deliveries(need.code) if self._get_item(d) == need.item]

    def _is_waiting(self, delivery: Delivery) -> bool:
        return delivery.state in UNDELIVERED_STATES and delivery.status_code != REFUSED_STATUS

    def choose_package(self, item: Item) -> UUID:
        """Return the package that brings an item: the last one with its bytes that is stored."""
        if isinstance(item, UUID):
            return item
        same = [p.id for p in reversed(self.rows.papers) if self.rows.intent.indexes[p.id] == item]
        return next((key for key in same if key not in self.documents.purged), same[0])
