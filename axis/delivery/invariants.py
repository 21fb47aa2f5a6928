"""Find the delivery invariants that the stored facts of a document contradict.

The checks share no code with the planner. They report only what no further event would repair, and
stay silent where a correct history can leave the same rows.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from itertools import combinations
from typing import Final
from uuid import UUID

from axis.bilingual import BilingualText
from axis.delivery.causes import LINK_CAUSES, SUPERSEDED_CAUSE
from axis.delivery.document import DecisionKind, Document, get_due_date, is_change
from axis.delivery.document_set import DocumentSet
from axis.delivery.document_state import RecipientState, derive_document_state
from axis.delivery.lanes import PriorityLane
from axis.delivery.states import UNDELIVERED_STATES, DeliveryState
from axis.delivery.status_rules import (
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.values import Delivery, Package
from axis.directory.snapshot import Directory

#: The scheduler has this long to correct a misdelivery, after the fetch or the directory change.
CORRECTION_TIME: Final = timedelta(minutes=5)

_HANDED_OVER_STATES: Final = frozenset({DeliveryState.FETCHED, DeliveryState.CONFIRMED})
_ANSWER_OUTCOMES: Final = {"15": ChangeOutcome.AGREED, "16": ChangeOutcome.REFUSED}
#: A resubmission is missing, because its effect depends on the decisions before it.
_WANTED_AFTER: Final[Mapping[DecisionKind | None, bool]] = {
    **dict.fromkeys((DecisionKind.SEND, DecisionKind.ADD), True),
    **dict.fromkeys((DecisionKind.RECALL, DecisionKind.REMOVE), False),
}


class DeliveryInvariant(StrEnum):
    """A promise that holds for every document and office."""

    ARRIVAL = "arrival"
    RIGHT_OFFICE = "right-office"
    ONCE = "once"
    ORDER = "order"
    RECALL_STOPS = "recall-stops"
    RECALL_REACHES = "recall-reaches"
    ABLE_TO_ACT = "able-to-act"
    TRUE_RECEPTION = "true-reception"
    TRUE_ANSWERS = "true-answers"
    TRUE_INTENT = "true-intent"
    REST = "rest"


INVARIANT_LABELS: Final[Mapping[DeliveryInvariant, BilingualText]] = {
    DeliveryInvariant.ARRIVAL: BilingualText(en="arrival", vi="nhận đủ văn bản"),
    DeliveryInvariant.RIGHT_OFFICE: BilingualText(en="right office", vi="đúng nơi nhận"),
    DeliveryInvariant.ONCE: BilingualText(en="once", vi="không nhận trùng"),
    DeliveryInvariant.ORDER: BilingualText(en="order", vi="đúng thứ tự"),
    DeliveryInvariant.RECALL_STOPS: BilingualText(en="recall stops", vi="dừng chuyển khi thu hồi"),
    DeliveryInvariant.RECALL_REACHES: BilingualText(en="recall reaches", vi="báo tin thu hồi"),
    DeliveryInvariant.ABLE_TO_ACT: BilingualText(en="able to act", vi="có thể phản hồi"),
    DeliveryInvariant.TRUE_RECEPTION: BilingualText(en="true reception", vi="đúng tình trạng nhận"),
    DeliveryInvariant.TRUE_ANSWERS: BilingualText(en="true answers", vi="ghi đúng phản hồi"),
    DeliveryInvariant.TRUE_INTENT: BilingualText(en="true intent", vi="đúng ý nơi gửi"),
    DeliveryInvariant.REST: BilingualText(en="rest", vi="chuyển phát có kết thúc"),
}


@dataclass(frozen=True, slots=True, order=True)
class InvariantViolation:
    """An invariant that does not hold for a document at one office."""

    invariant: DeliveryInvariant
    document_id: UUID
    office_id: str
    delivery_id: UUID  #: a delivery that shows the violation


_Findings = Iterator[tuple[DeliveryInvariant, Delivery]]


def find_violations(
    documents: DocumentSet, document: Document, directory: Directory, now: datetime
) -> list[InvariantViolation]:
    """Return at most one violation of each invariant for each office of a fully loaded document.

    Documents from a peer and deliveries to a peer are skipped, because the peer has the other half
    of their facts. After a directory change, the scheduler first needs :data:`CORRECTION_TIME` to
    restore ``RIGHT_OFFICE``. The directory has no time of change, so the caller must allow for it.
    """
    packages = (documents.packages[key] for key in (*document.package_ids, *document.change_ids))
    if not document.package_ids or any(directory.is_peer(p.system_id) for p in packages):
        return []
    found: dict[tuple[DeliveryInvariant, str], InvariantViolation] = {}
    for invariant, delivery in _DocumentCheck(documents, document, directory, now).run():
        violation = InvariantViolation(invariant, document.id, delivery.office_id, delivery.id)
        found.setdefault((invariant, delivery.office_id), violation)
    return sorted(found.values())


class _DocumentCheck:
    """The checks of one document, with the indexes that keep them linear in its recipients."""

    def __init__(
        self, documents: DocumentSet, document: Document, directory: Directory, now: datetime
    ) -> None:
        self._documents, self._document = documents, document
        self._directory, self._now = directory, now
        self._state = derive_document_state(documents, document)
        self._in_force = {package.id for package in self._state.in_force}
        self._ids = {*document.package_ids, *document.change_ids}
        self._redirected = {
            delivery.address
            for delivery in documents.list_deliveries(self._state.packages)
            if delivery.state is DeliveryState.REDIRECTED and delivery.carried_by is None
        }
        #: by package and by office id or address
        self._sent: dict[tuple[UUID, str], list[Delivery]] = defaultdict(list)
        for delivery in documents.list_deliveries(documents.packages[key] for key in self._ids):
            for key in (delivery.office_id, delivery.address):
                self._sent[delivery.package_id, key].append(documents.get_carrier(delivery))

    def run(self) -> _Findings:
        own = self._documents.list_deliveries(self._state.packages)
        linked = {
            delivery.office_id
            for deliveries in self._sent.values()
            for delivery in deliveries
            if self._directory.is_peer(delivery.system_id) or delivery.held_reason in LINK_CAUSES
        }
        local = [delivery for delivery in own if delivery.office_id not in linked]
        yield from self._check_copies(local)
        for delivery in local:
            yield from self._check_delivery(delivery)
            for request in self._documents.list_requests_about(delivery):
                if request.package_id in self._ids and request.office_id not in linked:
                    yield from self._check_request(request, delivery)
        for recipient in self._state.recipients:
            if not linked.isdisjoint(d.office_id for d in recipient.deliveries):
                continue
            if not recipient.is_wanted:
                yield from self._check_withdrawal(recipient)
            elif not any(d.state in UNDELIVERED_STATES for d in recipient.deliveries):
                standing = self._list_standing(recipient)
                is_replaced = any(r.kind is ChangeKind.REPLACE for r in recipient.requests)
                # Without the original, the recall of an update may leave no text to deliver.
                is_due = not (is_replaced or self._document.is_stub)
                dropped = (d for d in recipient.deliveries if d not in standing)
                is_due &= all(d.held_reason != "given-up" for d in dropped)  # a visible failure
                if self._redirected.isdisjoint(recipient.addresses) and is_due:
                    yield from self._check_arrival(standing)
                yield from self._check_order(standing)
                yield from self._check_cancelled_recalls(recipient)

    # --- single deliveries and requests ---

    def _check_delivery(self, delivery: Delivery) -> _Findings:
        documents = self._documents
        address, withdrawals = documents.get_address(delivery), documents.list_withdrawals(delivery)
        last = address.decisions[-1].kind if address.decisions else None
        if _WANTED_AFTER.get(last, address.is_wanted) != address.is_wanted:
            yield DeliveryInvariant.TRUE_INTENT, delivery
        if delivery.carried_by and documents.get_carrier(delivery).carried_by:
            yield DeliveryInvariant.REST, delivery
        is_stopped = any(
            r.outcome in {ChangeOutcome.STOPPED, ChangeOutcome.UNKNOWN} and r.cancelled_at is None
            for r in withdrawals
        )
        if is_stopped and delivery.state in UNDELIVERED_STATES | _HANDED_OVER_STATES:
            yield DeliveryInvariant.RECALL_STOPS, delivery
        is_returned = any(request.outcome is ChangeOutcome.AGREED for request in withdrawals)
        if delivery.state is DeliveryState.RECALLED and delivery.fetched_at and not is_returned:
            yield DeliveryInvariant.TRUE_RECEPTION, delivery
        # A withdrawn package stays where a revoked directory change has taken it.
        is_due = address.is_wanted and not withdrawals
        if is_due and not is_change(self._get_package(delivery)) and self._is_misplaced(delivery):
            yield DeliveryInvariant.RIGHT_OFFICE, delivery

    def _check_request(self, request: ChangeRequestRecord, target: Delivery) -> _Findings:
        notices = self._sent[request.package_id, request.office_id]
        is_open = request.outcome is ChangeOutcome.PENDING and request.cancelled_at is None
        if is_open and not (notices or self._sent[request.package_id, target.address]):
            if request.kind in STOPPING_CHANGE_KINDS:
                yield DeliveryInvariant.RECALL_REACHES, target
            else:
                yield DeliveryInvariant.ABLE_TO_ACT, target
        if request.office_id != target.office_id and not self._is_misplaced(target):
            for notice in filter(self._is_misplaced, notices):
                if not any(self._sent[p.id, notice.office_id] for p in self._state.versions):
                    yield DeliveryInvariant.RIGHT_OFFICE, notice
        if request.answer_package_id and self._is_miscounted(request, request.answer_package_id):
            yield DeliveryInvariant.TRUE_ANSWERS, target

    def _is_misplaced(self, delivery: Delivery) -> bool:
        """Return whether an office fetched a package, and its address has never led there."""
        is_settled = self._now - (delivery.fetched_at or self._now) > CORRECTION_TIME
        if not (is_settled and _is_handed_over(delivery)):
            return False
        holders = {fact.office_id for fact in self._directory.get_code_holders(delivery.address)}
        offices, seen = {delivery.office_id}, set[str]()
        while offices and holders.isdisjoint(offices):
            seen |= offices
            earlier = (r for key in offices for r in self._directory.iter_predecessors(key))
            offices = {record.office_id for record in earlier} - seen
        return bool(holders) and not offices and delivery.package_id not in self._documents.purged

    def _is_miscounted(self, request: ChangeRequestRecord, answer_id: UUID) -> bool:
        """Return whether an answer counts as its opposite, or for a change that it cannot mean.

        An office that has fetched a change does not mean another one that it has neither fetched
        nor named.
        """
        packages, office_id = self._documents.packages, request.office_id
        answer, at = packages[answer_id], packages[answer_id].decided_at
        if request.outcome is not _ANSWER_OUTCOMES.get(answer.status_code or ""):
            return request.outcome in _ANSWER_OUTCOMES.values()
        asked = [
            other
            for key in self._document.package_ids
            for delivery in self._sent[key, office_id]
            for other in self._documents.list_requests_about(delivery)
            if other.office_id == office_id and not is_change(packages[key])
        ]
        settled = {other.package_id for other in asked if other.answer_package_id == answer_id}
        if request.package_id not in settled or any(
            packages[key].document_id == answer.document_id or not self._sent[key, office_id]
            for key in settled
        ):
            return False
        # A delivery that was queued again after the answer has lost the time of its first fetch.
        return all(
            notice.routed_at < at < (notice.fetched_at or self._now)
            for key in settled
            for notice in self._sent[key, office_id]
        ) and any(
            (notice.fetched_at or at) < at
            for other in asked
            for notice in self._sent[other.package_id, office_id]
        )

    def _check_copies(self, deliveries: list[Delivery]) -> _Findings:
        """Find two deliveries that handed the same bytes to an office, although it kept both."""
        copies: dict[tuple[object, str, str | None], list[Delivery]] = defaultdict(list)
        for delivery in filter(_is_handed_over, deliveries):
            package = self._get_package(delivery)
            content = package.id if is_change(package) else package.digest
            copies[content, delivery.office_id, delivery.system_id].append(delivery)
        for same in (same for same in copies.values() if len(same) > 1):
            kept = sorted(
                filter(self._is_plain_copy, same), key=lambda d: d.fetched_at or self._now
            )
            for first, second in combinations(kept, 2):
                # A delivery can expire unconfirmed, be sent again, and still be confirmed.
                is_late = (first.confirmed_at or first.routed_at) > second.routed_at
                if first.package_id == second.package_id or not is_late:
                    yield DeliveryInvariant.ONCE, second

    def _is_plain_copy(self, delivery: Delivery) -> bool:
        """Return whether a delivery was not redirected, returned, or passed on to a successor."""
        documents, holders = self._documents, self._directory.get_code_holders(delivery.address)
        is_direct = any(fact.office_id == delivery.office_id for fact in holders)
        delay = delivery.routed_at - self._get_package(delivery).decided_at
        is_returned = documents.is_missing(delivery) or documents.list_withdrawals(delivery)
        return (is_direct or abs(delay) < timedelta(seconds=1)) and not (
            is_returned or delivery.redirect_of or delivery.id in documents.refused_at
        )

    # --- what an office ends with ---

    def _check_withdrawal(self, recipient: RecipientState) -> _Findings:
        """Find a version that the sender has withdrawn, and that no request stops or asks for."""
        documents = self._documents
        if any(request.kind in STOPPING_CHANGE_KINDS for request in recipient.requests):
            return
        for delivery in recipient.deliveries:
            address, package = documents.get_address(delivery), self._get_package(delivery)
            change = documents.packages.get(address.recalled_by or address.removed_by or package.id)
            if change is None or change.received_at <= package.received_at or delivery.redirect_of:
                continue
            if not documents.has_content(package) or documents.list_withdrawals(delivery):
                continue
            if (delivery.fetched_at or self._now) > change.decided_at:
                if delivery.state in UNDELIVERED_STATES | _HANDED_OVER_STATES:
                    yield DeliveryInvariant.RECALL_STOPS, delivery
            elif _is_handed_over(delivery) and not documents.is_missing(delivery):
                yield DeliveryInvariant.RECALL_REACHES, delivery

    def _list_standing(self, recipient: RecipientState) -> list[Delivery]:
        """Return the deliveries in force, without updates that were recalled on their own.

        A version that follows a withdrawal stands for the withdrawn packages.
        """
        since = recipient.restarted_at
        single = {request.package_id for request in recipient.requests if request.concerns_update}
        return [
            delivery
            for delivery in recipient.deliveries
            if since is None or self._get_package(delivery).received_at >= since
            if delivery.package_id in self._in_force
            and single.isdisjoint(
                r.package_id for r in self._documents.list_current_withdrawals(delivery)
            )
        ]

    def _check_arrival(self, standing: list[Delivery]) -> _Findings:
        """Find a last text or due date whose every copy was taken away without a failure."""
        documents = self._documents
        files = [d for d in standing if not is_change(self._get_package(d))]
        for read in (self._get_text, self._get_due_date):
            bringing = [delivery for delivery in standing if read(delivery)]
            if bringing and bringing[-1] in files and not read(files[-1]):
                continue  # a regenerated file has no due date, and replaces the one that had it
            copies = [delivery for delivery in bringing if read(delivery) == read(bringing[-1])]
            if copies and all(
                (documents.is_given_back(delivery) or delivery.held_reason == SUPERSEDED_CAUSE)
                and delivery.package_id not in documents.purged
                and documents.get_address(delivery).is_wanted
                for delivery in copies
            ):
                yield DeliveryInvariant.ARRIVAL, copies[-1]

    def _check_order(self, standing: list[Delivery]) -> _Findings:
        """Find an outdated text or due date that entered the mailbox after the current one left."""
        documents = self._documents
        for read in (self._get_text, self._get_due_date):
            bringing = [d for d in standing if read(d)]
            if len(fetched := list(filter(_is_handed_over, bringing))) < 2:
                continue
            current, last = bringing[-1], max(fetched, key=lambda d: d.fetched_at or self._now)
            # The axis also renews the time of a package that it moves to the express lane.
            is_moved = last.lane is PriorityLane.EXPRESS and not self._get_package(last).priority
            # An original whose clock was ahead looks like one that has followed its update.
            original, ended_at = self._state.packages[0], current.confirmed_at or current.fetched_at
            if last.package_id == original.id and original.received_at > (ended_at or self._now):
                continue
            if (
                current in fetched
                and read(last) != read(current)
                and (last.office_id, last.system_id) == (current.office_id, current.system_id)
                and last.routed_at > (current.fetched_at or self._now)
                and last.fetched_at != last.routed_at  # else the clock was set back in between
                and not (is_moved or current.package_id in documents.purged)
                and not (documents.is_missing(current) or documents.is_withdrawn(current))
            ):
                yield DeliveryInvariant.ORDER, last

    def _check_cancelled_recalls(self, recipient: RecipientState) -> _Findings:
        """Find a cancelled recall that the mailbox listed, and the office fetched, last."""
        documents, now = self._documents, self._now
        for request in (request for request in recipient.requests if request.is_overridden):
            key, stored = request.package_id, self._document.recipients.get(request.office_id)
            # The recall may still apply to another document, or to another address of the office.
            is_needed = key in documents.shared_changes or key in self._in_force
            if is_needed or not (stored and all(a.is_wanted for a in stored.addresses)):
                continue
            records = (r for d in recipient.deliveries for r in documents.list_withdrawals(d))
            times = [r.cancelled_at or now for r in records if r.package_id == key] or [now]
            times += [delivery.fetched_at or now for delivery in recipient.deliveries]
            place = max(map(_get_mailbox_place, recipient.deliveries))
            for notice in filter(_is_handed_over, self._sent[key, request.office_id]):
                if notice.fetched_at == notice.routed_at:
                    continue  # the clock was set back in between
                if (notice.fetched_at or now) > max(times) and _get_mailbox_place(notice) > place:
                    yield DeliveryInvariant.ORDER, notice

    def _get_package(self, delivery: Delivery) -> Package:
        return self._documents.packages[delivery.package_id]

    def _get_text(self, delivery: Delivery) -> object:
        """Return what identifies a package's text, or None if it has no text."""
        has_text = self._documents.has_content(self._get_package(delivery))
        return self._documents.contents.get(delivery.package_id, "original") if has_text else None

    def _get_due_date(self, delivery: Delivery) -> object:
        return get_due_date(self._get_package(delivery))


def _is_handed_over(delivery: Delivery) -> bool:
    return delivery.state in _HANDED_OVER_STATES and delivery.fetched_at is not None


def _get_mailbox_place(delivery: Delivery) -> tuple[bool, datetime]:
    return delivery.lane is not PriorityLane.EXPRESS, delivery.routed_at
