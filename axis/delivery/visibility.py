"""Decide which documents and deliveries a restricted account may see, and describe an access."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from uuid import UUID

from axis.delivery.model.values import Delivery, Package
from axis.ledger.entry import StoredLedgerEntry


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentScope:
    """The offices whose documents an account may see: one office, or those of a province.

    The account sees all deliveries of the packages that these offices sent. Of any other package,
    it sees only the deliveries to these offices.
    """

    office_ids: frozenset[str]
    #: A refused package has no verified sender, so it belongs to the system that submitted it.
    system_ids: frozenset[str] = frozenset()

    @classmethod
    def for_office(cls, office_id: str) -> DocumentScope:
        """Return the scope of a single office."""
        return cls(office_ids=frozenset({office_id}))

    def has_sent(self, package: Package) -> bool:
        """Return whether a package was sent from within the scope."""
        if package.sender_office in self.office_ids:
            return True
        return not package.accepted and package.system_id in self.system_ids

    def shows_delivery(self, package: Package, delivery: Delivery) -> bool:
        """Return whether a delivery of a package is within the scope."""
        return delivery.office_id in self.office_ids or self.has_sent(package)

    def filter_entries(
        self,
        entries: Iterable[StoredLedgerEntry],
        packages: Iterable[Package],
        deliveries: Iterable[Delivery],
    ) -> list[StoredLedgerEntry]:
        """Return the entries that are about the scope's packages and deliveries, and not secret."""
        by_id = {package.id: package for package in packages}
        seen: set[tuple[UUID, UUID | None]] = {
            (key, None) for key, package in by_id.items() if self.has_sent(package)
        }
        for delivery in deliveries:
            if self.shows_delivery(by_id[delivery.package_id], delivery):
                seen |= {(delivery.package_id, None), (delivery.package_id, delivery.id)}
        return [e for e in drop_confidential(entries) if (e.package_id, e.delivery_id) in seen]


def drop_confidential(entries: Iterable[StoredLedgerEntry]) -> Iterator[StoredLedgerEntry]:
    """Yield the entries that an office, its system or its province may learn of."""
    return (entry for entry in entries if not entry.is_confidential)


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentAccess:
    """A document view or search that is to be recorded in the access log."""

    who: str
    action: str  #: a command such as ``trace``, or a page of the console such as ``/search``
    packages: Collection[Package] = ()
    delivery_ids: Collection[UUID] = ()  #: their packages are recorded
    document: str | None = None  #: a name as typed; its whole history is shown, see :func:`gather`
    names: Sequence[str] = ()  #: of the documents to which a list is limited
    entry: int | UUID | None = None  #: a ledger entry; its package is recorded
    log: int | None = None  #: the log that contains ``entry``; default: the newest
    listed: Collection[UUID] = ()  #: the packages or deliveries in a list, which gets one entry
    criteria: Sequence[str] = ()  #: such as ``office=H41``
    #: what was typed to find documents, of which only keyed digests are recorded
    text: str = ""
    why: str | None = None
