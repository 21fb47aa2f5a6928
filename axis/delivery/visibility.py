"""Decide which documents and deliveries a restricted account may see."""

from __future__ import annotations

from dataclasses import dataclass

from axis.delivery.values import Package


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
