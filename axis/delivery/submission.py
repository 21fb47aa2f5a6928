"""Define the facts about an admitted package that the rules for documents depend on."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.references import AddressedOffices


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
    #: for a status about such a document, when its sender last used the national axis directly
    moved_at: datetime | None = None
    vxp_links: frozenset[str] = frozenset()

    @property
    def senders(self) -> frozenset[str]:
        """The sending office and the closed offices for which it acts."""
        return self.inherited | {self.admission.sender_office}

    def resolve(self, addresses: Iterable[str]) -> AddressedOffices:
        """Return addresses of the package with the offices that they stand for."""
        return {code: self.offices.get(code, ()) for code in addresses}
