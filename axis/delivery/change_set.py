"""Collect the effects of an event on deliveries, so that the store can save them together."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.states import DeliveryEvent
from axis.delivery.status_rules import ChangeRequestRecord
from axis.delivery.transitions import DeliveryTransition
from axis.delivery.values import Delivery
from axis.ledger.entry import SealedLedgerEntry

#: After these events, a webhook or a peer must be notified as if the delivery were new.
_RESTARTING_EVENTS: Final = frozenset(
    {DeliveryEvent.RELEASE, DeliveryEvent.HOLD, DeliveryEvent.SEND_AGAIN}
)


class RequestTransfer(NamedTuple):
    """A move of a package's pending change requests to the office that now receives it."""

    package_id: UUID
    from_office: str
    to_office: str


@dataclass(slots=True, kw_only=True)
class DeliveryChanges:
    """The new and changed deliveries, ledger entries and change requests of one transaction."""

    added: dict[UUID, Delivery] = field(default_factory=dict)
    updated: dict[UUID, Delivery] = field(default_factory=dict)
    entries: list[SealedLedgerEntry] = field(default_factory=list)
    restarted: set[UUID] = field(default_factory=set)  #: deliveries to notify from the beginning
    new_requests: list[ChangeRequestRecord] = field(default_factory=list)
    updated_requests: list[ChangeRequestRecord] = field(default_factory=list)
    stopped: list[Delivery] = field(default_factory=list)  #: their other requests become moot
    transfers: list[RequestTransfer] = field(default_factory=list)

    def get_current(self, delivery: Delivery) -> Delivery:
        """Return a delivery with the changes that have been collected so far."""
        return self.updated.get(delivery.id, delivery)

    def add(self, delivery: Delivery, entry: SealedLedgerEntry) -> None:
        """Add a new delivery with its first ledger entry."""
        self.added[delivery.id] = delivery
        self.entries.append(entry)

    def update(self, delivery: Delivery, entry: SealedLedgerEntry | None = None) -> None:
        """Replace a delivery that the caller has locked."""
        self.updated[delivery.id] = delivery
        if entry is not None:
            self.entries.append(entry)

    def record(self, before: Delivery, *transitions: DeliveryTransition) -> Delivery:
        """Record consecutive transitions of a delivery, and return the resulting delivery.

        If the delivery moves to another office, its change requests move with it.
        """
        after = before
        for transition in transitions:
            if transition.delivery != after:
                after = transition.delivery
                self.update(after, transition.entry)
            if transition.entry is not None and transition.event in _RESTARTING_EVENTS:
                self.restarted.add(after.id)
        self.transfer_requests(before, after)
        return after

    def transfer_requests(self, source: Delivery, target: Delivery) -> None:
        """Let the office of ``target`` answer the requests that ``source`` was carrying."""
        if source.office_id != target.office_id:
            self.transfers.append(
                RequestTransfer(source.package_id, source.office_id, target.office_id)
            )
