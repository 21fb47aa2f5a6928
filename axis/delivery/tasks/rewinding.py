"""Determine when deliveries got their statuses, and restore documents as they were at a time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from datetime import datetime
from typing import Final, NamedTuple
from uuid import UUID

from msgspec import structs

from axis.delivery.document_state import has_arrived
from axis.delivery.model.document import Document, Recipient, RecipientAddress
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import REFUSED_STATUS, ChangeOutcome, ChangeRequestRecord
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryState

#: Returns the ids of an office and of all its successors.
LineageLookup = Callable[[str], Collection[str]]

#: The statuses that can precede another one, latest first.
_EARLIER_STATUSES: Final = ("05", "04", "03", "01")
_MOVED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.REDIRECTED})
_DECISIONS: Final = ("added_by", "removed_by", "recalled_by")


class ReportedStatus(NamedTuple):
    """A status from 01 to 06, and the time at which it reached the axis."""

    code: str
    at: datetime
    package_id: UUID  #: the package that it names
    delivery_id: UUID  #: the delivery that it names
    office_id: str  #: the office that sent it


class StatusTimes:
    """The times at which deliveries got their statuses.

    A status package names one delivery. A delivery can also have its status from the delivery that
    a peer has redirected, or from a status about another copy of the document.
    """

    def __init__(
        self, documents: DocumentSet, statuses: Iterable[ReportedStatus], lineage_of: LineageLookup
    ) -> None:
        self._documents, self._lineage_of = documents, lineage_of
        self._by_delivery: dict[UUID | None, list[ReportedStatus]] = defaultdict(list)
        self._by_reporter: dict[tuple[UUID, str], list[ReportedStatus]] = defaultdict(list)
        for status in sorted(statuses, key=lambda status: status.at):
            self._by_delivery[status.delivery_id].append(status)
            self._by_reporter[self._get_key(status.package_id), status.office_id].append(status)

    def list_named(self, delivery: Delivery) -> list[ReportedStatus]:
        """Return the statuses that name a delivery, oldest first."""
        return self._by_delivery.get(delivery.id, [])

    def find(self, delivery: Delivery, code: str) -> datetime | None:
        """Return when a delivery got a status, or None if no package has reported it."""
        for key in (delivery.id, delivery.redirect_of):
            if times := [s.at for s in self._by_delivery.get(key, ()) if s.code == code]:
                # A reopened delivery has lost its status, unless it has not been reported again.
                return next((at for at in times if at >= delivery.routed_at), times[0])
        firsts: dict[UUID, datetime] = {}
        for office_id in self._lineage_of(delivery.office_id):
            for status in self._by_reporter.get(
                (self._get_key(delivery.package_id), office_id), ()
            ):
                if status.code == code:
                    firsts.setdefault(status.delivery_id, status.at)
        # The status that advanced all copies is the last one that advanced any.
        return max(firsts.values(), default=None)

    def _get_key(self, package_id: UUID) -> UUID:
        owner = self._documents.get_owner(package_id)
        return owner.id if owner else package_id


def rewind_documents(documents: DocumentSet, times: StatusTimes, as_of: datetime) -> DocumentSet:
    """Return documents without anything that happened after a time.

    The records keep only the latest attempt of a delivery. A delivery that was reopened later is
    therefore included only if its office had reported a status.
    """
    past = DocumentSet()
    past.packages = {key: p for key, p in documents.packages.items() if p.decided_at <= as_of}
    past.contents, past.is_partial = documents.contents, documents.is_partial
    later = documents.packages.keys() - past.packages.keys()
    for document in documents.documents.values():
        past.load_document(_rewind_document(document, later, as_of))
    for current in documents.list_deliveries(past.packages.values()):
        if delivery := _rewind_delivery(documents, current, times, as_of):
            past.load_deliveries([delivery])
            if delivery.status_code == REFUSED_STATUS:
                for status in times.list_named(delivery):
                    if status.code == REFUSED_STATUS and status.at <= as_of:
                        past.refused_at[delivery.id] = status.at
    past.load_requests(
        _rewind_request(request, as_of)
        for request in documents.iter_requests()
        if request.asked_at <= as_of
    )
    return past


def _rewind_request(request: ChangeRequestRecord, as_of: datetime) -> ChangeRequestRecord:
    if request.cancelled_at and request.cancelled_at > as_of:
        request = replace(request, cancelled_at=None)
    if request.answered_at and request.answered_at > as_of:
        unanswered = replace(request, answered_at=None, answer_package_id=None)
        return replace(unanswered, outcome=ChangeOutcome.PENDING)
    return request


def _rewind_document(document: Document, later: Collection[UUID], as_of: datetime) -> Document:
    def rewind(address: RecipientAddress) -> RecipientAddress:
        if decisions := address.decisions:
            return address.replay(
                d for d in decisions if d.at <= as_of and d.package_id not in later
            )
        if not later:
            return address
        undone = {name: None for name in _DECISIONS if getattr(address, name) in later}
        return structs.replace(address, **undone)

    return replace(
        document,
        package_ids=[key for key in document.package_ids if key not in later],
        change_ids=[key for key in document.change_ids if key not in later],
        statements=tuple(s for s in document.statements if s.at <= as_of),
        recipients={
            key: Recipient(key, tuple(map(rewind, recipient.addresses)))
            for key, recipient in document.recipients.items()
        },
    )


def _rewind_delivery(
    documents: DocumentSet, delivery: Delivery, times: StatusTimes, as_of: datetime
) -> Delivery | None:
    if delivery.routed_at > as_of:
        reported = [status for status in times.list_named(delivery) if status.at <= as_of]
        if not reported:
            return None
        at, furthest = reported[0].at, max(status.code for status in reported)
        first_attempt = replace(delivery, routed_at=at, fetched_at=at, confirmed_at=at)
        return replace(
            first_attempt, state=DeliveryState.CONFIRMED, status_code=furthest, ended_at=None
        )
    if (code := delivery.status_code) and (times.find(delivery, code) or as_of) > as_of:
        earlier = ((c, times.find(delivery, c)) for c in _EARLIER_STATUSES if c < code)
        reached = next((c for c, at in earlier if at and at <= as_of), None)
        delivery = replace(delivery, status_code=reached)
    if (delivery.confirmed_at or delivery.ended_at or delivery.fetched_at or as_of) <= as_of:
        return delivery
    is_fetched = delivery.fetched_at is not None and delivery.fetched_at <= as_of
    was_in_mailbox = has_arrived(delivery) or (
        delivery.state in _MOVED_STATES
        and delivery.system_id is not None
        and delivery.package_id not in documents.quarantined
    )
    waiting = DeliveryState.ROUTED if was_in_mailbox else DeliveryState.PARKED
    return replace(
        delivery,
        state=DeliveryState.FETCHED if is_fetched else waiting,
        fetched_at=delivery.fetched_at if is_fetched else None,
        confirmed_at=None,
        ended_at=None,
        carried_by=None,
    )
