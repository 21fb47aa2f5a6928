"""The statement of an evidence file: the names and texts that the ledger does not record.

Events and their times are never part of it. The page and ``axis evidence verify`` derive them from
the verified receipts. Fields that earlier releases did not write have defaults.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime
from enum import StrEnum
from typing import Final

import msgspec

from axis.bilingual import BilingualText, localize
from axis.delivery.transport.causes import OUTCOME_CAUSES
from axis.ledger.events import LedgerEvent

_PENDING: Final = localize("waiting to be fetched")

#: The state in which an event leaves a delivery, by its reason or else by the event itself. Other
#: events do not change the state.
OUTCOME_TEXTS: Final[Mapping[str, BilingualText]] = {
    **{code: cause.text for code, cause in OUTCOME_CAUSES.items()},
    LedgerEvent.CONTENT_HANDOVER: localize("received", context="evidence"),
    LedgerEvent.CONTENT_FETCH: localize("fetched but not confirmed"),
    LedgerEvent.RELAY_ACCEPTANCE: localize("passed on to a peer"),
    LedgerEvent.CONTENT_CONSIGNMENT: _PENDING,
    LedgerEvent.CONSIGNMENT_RELEASED: _PENDING,
    LedgerEvent.CONSIGNMENT_HELD: localize("held"),
    LedgerEvent.CONSIGNMENT_PARKED: localize("parked"),
    LedgerEvent.CONSIGNMENT_REDIRECTED: localize("redirected"),
    LedgerEvent.CONSIGNMENT_RECALLED: localize("stopped before delivery"),
    LedgerEvent.CONTENT_HANDOVER_FAILURE: localize("refused by its system"),
    LedgerEvent.CONTENT_CONSIGNMENT_FAILURE: localize("not delivered"),
}


class Omission(StrEnum):
    """The reason why an attachment is not in the container as a file."""

    QUARANTINED = "quarantined"  #: it is blocked, or it is or may be harmful
    PURGED = "purged"  #: the ledger records the deletion of its package
    MISSING = "missing"  #: it is not stored or not readable, and no deletion is recorded
    TOO_LARGE = "too-large"


class AttachmentDescription(msgspec.Struct, frozen=True, kw_only=True):
    """The name of an attachment, which the ledger knows only by its digest."""

    name: str
    sha256: str
    size_bytes: int | None
    is_pdf: bool = False
    file: str | None = None  #: its path in the container
    file_sha256: str | None = None  #: differs from ``sha256`` if a ZIP wrapper was removed
    omission: Omission | None = None

    @property
    def is_unwrapped(self) -> bool:
        """Whether the file in the container was taken out of a ZIP wrapper."""
        return self.file_sha256 not in (None, self.sha256)


class PackageDescription(msgspec.Struct, frozen=True, kw_only=True):
    """The header fields of a package, as the axis read them when it validated the package."""

    id: str
    title: BilingualText  #: such as "document" or "recall"
    number: str | None
    subject: str | None
    document_type: str | None
    issued_on: date | None
    sender: str | None  #: only for a refused package, whose ledger entry names no sender
    signer: str | None  #: the subject of the certificate that signed the package
    size_bytes: int
    attachments: tuple[AttachmentDescription, ...]
    reason: str | None = None  #: for a change that is in the container, the sender's reason


class RecipientGroup(msgspec.Struct, frozen=True, kw_only=True):
    """The recipients at which a document is in the same state."""

    text: BilingualText
    addresses: tuple[str, ...]
    #: they should have the document, but have not confirmed it or have returned it; None in the
    #: files of earlier releases
    lacks_document: bool | None = None


class DocumentDescription(msgspec.Struct, frozen=True, kw_only=True):
    """The state of a document, in the words of ``axis trace``."""

    number: str | None
    subject: str | None
    outcome: str  #: a value of ``DocumentOutcome``
    text: BilingualText
    version: str  #: the id of the package with the version in force
    withdrawn_by: tuple[str, ...]  #: the ids of the recalls or replacements
    recipients: tuple[RecipientGroup, ...]


class StatusPlacement(msgspec.Struct, frozen=True, array_like=True):
    """The package and the delivery that a status is about."""

    package: str
    delivery: str | None


class EvidenceStatement(msgspec.Struct, frozen=True, kw_only=True):
    """What the axis states about a document when it creates the evidence file."""

    created_at: datetime
    axis: str
    operator: str
    keys: tuple[str, ...]  #: the verifier keys of the logs; they differ only in their names
    seal_subject: str | None  #: None for a one-time seal
    manifest_sha256: str  #: the seal of an ASiC container does not cover its manifest
    unsigned_entries: int  #: entries that are left out because no checkpoint covers them yet
    #: oldest first; statuses other than 13 are left out, because they are events of a delivery
    packages: tuple[PackageDescription, ...]
    offices: dict[str, str]  #: the name of each office when it first took part, by code
    status_notes: dict[str, str]  #: the text of each status, by the digest of its package
    labels: dict[str, dict[str, BilingualText]]  #: texts for codes, by the kind of code
    documents: tuple[DocumentDescription, ...] = ()  #: first the one that was asked for
    #: by entry id, the statuses that the ledger chains to another package, such as answers
    placements: dict[str, StatusPlacement] = {}
    gaps: tuple[BilingualText, ...] = ()  #: the ledger's gaps that may have lost its events
