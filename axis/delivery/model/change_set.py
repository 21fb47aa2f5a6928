"""Collect the effects of an event, so that the store can save them together."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.model.document import Document, Recipient
from axis.delivery.model.statements import Statement
from axis.delivery.model.status_rules import ChangeRequestRecord
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryEvent
from axis.delivery.transport.transitions import DeliveryTransition
from axis.ledger.entry import SealedLedgerEntry

#: After these events, a webhook or a peer must be notified as if the delivery were new.
_RESTARTING_EVENTS: Final = frozenset(
    {DeliveryEvent.RELEASE, DeliveryEvent.HOLD, DeliveryEvent.SEND_AGAIN}
)


class DocumentLink(NamedTuple):
    """The relation of a package to a document that it did not start."""

    document_id: UUID
    package_id: UUID
    is_part: bool  #: see ``Document.package_ids``; otherwise it is in ``Document.change_ids``


@dataclass(slots=True, kw_only=True)
class DeliveryChanges:
    """The new and changed documents, deliveries, requests and ledger entries of an event."""

    added: dict[UUID, Delivery] = field(default_factory=dict)
    updated: dict[UUID, Delivery] = field(default_factory=dict)
    entries: list[SealedLedgerEntry] = field(default_factory=list)
    restarted: set[UUID] = field(default_factory=set)  #: deliveries to notify from the beginning
    #: by requesting package and target delivery
    requests: dict[tuple[UUID, UUID], ChangeRequestRecord] = field(default_factory=dict)
    new_documents: dict[UUID, Document] = field(default_factory=dict)  #: with their recipients
    filled_stubs: dict[UUID, Document] = field(default_factory=dict)
    links: list[DocumentLink] = field(default_factory=list)
    #: by document and office; a recipient without addresses is deleted
    recipients: dict[tuple[UUID, str], Recipient] = field(default_factory=dict)
    #: by document and the statement's key
    statements: dict[tuple[UUID, tuple[UUID, int]], Statement] = field(default_factory=dict)
    restored: set[UUID] = field(default_factory=set)  #: purged packages that are stored again
    revision: int = field(default=0, compare=False)  #: counts the updates, for caches

    def get_current(self, delivery: Delivery) -> Delivery:
        """Return a delivery with the changes that have been collected so far."""
        return self.updated.get(delivery.id, delivery)

    def update(self, delivery: Delivery, entry: SealedLedgerEntry | None = None) -> None:
        """Replace a delivery that the caller has locked."""
        self.updated[delivery.id] = delivery
        self.revision += 1
        if entry is not None:
            self.entries.append(entry)

    def record(self, before: Delivery, *transitions: DeliveryTransition) -> Delivery:
        """Record consecutive transitions of a delivery, and return the resulting delivery."""
        after = before
        for transition in transitions:
            if transition.delivery != after:
                after = transition.delivery
                self.update(after, transition.entry)
            if transition.entry is not None and transition.event in _RESTARTING_EVENTS:
                self.restarted.add(after.id)
        return after

    def take_entries(self) -> list[SealedLedgerEntry]:
        """Remove and return the ledger entries, for a caller that saves them with a package."""
        entries, self.entries = self.entries, []
        return entries

    def list_opened(self) -> list[UUID]:
        """Return the ids of the deliveries that are new or have started again."""
        return [*self.added, *sorted(self.restarted - self.added.keys())]
