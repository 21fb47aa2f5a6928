"""Decide which attachments cause their deliveries to be quarantined."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import msgspec

from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import QUARANTINED_CAUSE
from axis.delivery.transport.states import FINAL_STATES, DeliveryEvent
from axis.delivery.transport.transitions import DeliveryTransition, apply_event
from axis.envelope.findings import AttachmentFinding, FindingCode, ScreenedAttachment
from axis.ledger.entry import EntrySealer

#: Findings that stop a delivery only if the operator has chosen to quarantine executables.
_OPTIONAL_FINDINGS: Final = frozenset({FindingCode.EXECUTABLE, FindingCode.ARCHIVE_UNREADABLE})


@dataclass(frozen=True, slots=True, kw_only=True)
class QuarantinePolicy:
    """The settings that determine which attachments are quarantined."""

    quarantines_executables: bool = True  #: if False, they are delivered with a warning
    blocked: frozenset[bytes] = frozenset()  #: SHA-256 of the files that an operator has blocked

    def apply(
        self, attachment: ScreenedAttachment, scanned: AttachmentFinding | None = None
    ) -> ScreenedAttachment:
        """Decide whether to quarantine an attachment.

        Return the attachment with the decision and its most serious finding.

        Args:
            attachment: the result of the screening.
            scanned: the finding of the virus scanner, if there is one.
        """
        finding = attachment.finding
        is_executable = finding is not None and finding.code is FindingCode.EXECUTABLE
        if attachment.sha256 in self.blocked or not self.blocked.isdisjoint(attachment.members):
            finding = AttachmentFinding(FindingCode.BLOCKED)
        elif scanned is not None and not (scanned.is_indeterminate and is_executable):
            finding = scanned
        if finding is None:
            return attachment
        stops = finding.code is not FindingCode.ARCHIVE_UNSUPPORTED and (
            self.quarantines_executables
            or finding.code not in _OPTIONAL_FINDINGS
            or scanned is not None
        )
        return msgspec.structs.replace(attachment, finding=finding, quarantined=stops)


def can_quarantine(delivery: Delivery) -> bool:
    """Return whether a delivery is unfinished and not yet in quarantine."""
    return delivery.state not in FINAL_STATES and delivery.held_reason != QUARANTINED_CAUSE


def quarantine_delivery(
    delivery: Delivery, sealer: EntrySealer, now: datetime, who: str | None, why: str | None
) -> DeliveryTransition:
    """Return the transition that quarantines a delivery."""
    reason = QUARANTINED_CAUSE
    return apply_event(
        delivery, DeliveryEvent.PARK, sealer=sealer, now=now, reason=reason, who=who, why=why
    )


def is_quarantine_selected(selection: Mapping[str, object]) -> bool:
    """Return whether an operator's filter explicitly selects quarantined deliveries.

    A release of everything for an office or a system must not release malware along with it.
    """
    is_specific = not selection.keys().isdisjoint({"ids", "package_id", "document"})
    cause = selection.get("cause")
    return is_specific or QUARANTINED_CAUSE in (cause if isinstance(cause, list) else [cause])
