"""Define the facts about an admitted package that the rules for documents depend on."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.matching.references import AddressedOffices
from axis.delivery.model.document import is_change
from axis.delivery.model.values import Package
from axis.delivery.transport.causes import VXP_LINK_DOOR


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageSubmission:
    """One submission of an admitted package, by a system or by a peer."""

    admission: AdmissionResult
    system_id: str
    received_at: datetime
    #: the closed offices whose documents the sending office receives
    inherited: frozenset[str] = frozenset()
    #: for each address in the package, its office and the closed offices that this one succeeds
    offices: AddressedOffices = field(default_factory=dict)
    #: the addresses for which a peer forwards the package; None means all
    forwarded_to: tuple[str, ...] | None = None
    #: for a status that a peer forwards, the address of the delivery to which the peer applied it
    reports_for: str | None = None
    #: for a status, whether its document was issued before the offices moved to this axis
    is_before_move: bool = False
    #: when the sender of a change, or of a status about an earlier document, was last outside
    moved_at: datetime | None = None
    vxp_links: frozenset[str] = frozenset()
    is_repair: bool = False  #: a local system says that a restore has lost its first submission

    @property
    def senders(self) -> frozenset[str]:
        """The sending office and the closed offices for which it acts."""
        return self.inherited | {self.admission.sender_office}

    def may_lack_recipients(self, packages: Sequence[Package]) -> bool:
        """Return whether the sender may have sent a document to others without this axis."""
        if all(map(is_change, packages)):
            return bool(self.vxp_links)
        has_moved = self.moved_at is not None and self.moved_at > packages[0].received_at
        return has_moved or any(package.door == VXP_LINK_DOOR for package in packages)

    def resolve(self, addresses: Iterable[str]) -> AddressedOffices:
        """Return addresses of the package with the offices that they stand for."""
        return {code: self.offices.get(code, ()) for code in addresses}
