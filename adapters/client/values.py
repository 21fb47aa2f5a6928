"""The response types of the HTTP API, which ignore fields added by a newer server."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any
from uuid import UUID

import msgspec

from adapters.client.problem import PackageErrorDetail
from adapters.client.redirection import ProvenRedirection
from axis.envelope.values import Envelope
from axis.ledger.receipt import VerifiedReceipt
from axis.trust.attachments import AttachmentReport
from axis.trust.values import VerifiedSignature


class RecipientStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The delivery state of a package for one recipient."""

    delivery_id: UUID
    address: str
    state: str
    held_reason: str | None = None
    status_code: str | None = None
    fetched_at: datetime | None = None
    confirmed_at: datetime | None = None
    redirect_of: UUID | None = None  #: the delivery that this one replaces
    why: str | None = None  #: the reason given by the system or operator that ended it
    doubt: str | None = None  #: what the link to the national axis could not rule out


class Submission(msgspec.Struct, frozen=True, kw_only=True):
    """A submitted package and its state (waiting, accepted or refused)."""

    package_id: UUID
    state: str
    sha256: str
    size_bytes: int = 0
    received_at: datetime | None = None
    decided_at: datetime | None = None
    kind: str | None = None
    document_id: str | None = None
    sign: str | None = None
    status_code: str | None = None
    refusal: PackageErrorDetail | None = None
    recipient_count: int = 0
    recipient_states: dict[str, int] = {}
    recipients: list[RecipientStatus] = []  #: in lists and immediate answers only if they are few
    #: the current state of the document, as the HTTP API describes it; only for a single package
    document: dict[str, Any] | None = None


class Delivery(msgspec.Struct, frozen=True, kw_only=True):
    """The delivery of a package to one office."""

    delivery_id: UUID
    package_id: UUID
    address: str  #: as the sender wrote it
    office: str | None = None  #: the code that the receiving office has now
    sender: str | None = msgspec.field(name="from", default=None)
    kind: str | None = None
    sign: str | None = None
    subject: str | None = None
    document_id: str | None = None
    status_code: str | None = None
    business_type: str | None = None  #: of a document: new, recall, update or replace
    lane: str = "normal"
    state: str = ""
    sha256: str
    size_bytes: int
    routed_at: datetime | None = None
    fetched_at: datetime | None = None
    earlier_package_id: UUID | None = None  #: the sender's previous package with this DocumentId
    weak: str | None = None  #: the weakness of its signature, as the axis reports it
    attachments: tuple[AttachmentReport, ...] | None = None  #: if the listing included them


class MailboxPage(msgspec.Struct, frozen=True, kw_only=True):
    """A page of pending deliveries."""

    items: list[Delivery]
    cursor: str | None = None
    more: bool = False


class SubmissionPage(msgspec.Struct, frozen=True, kw_only=True):
    """A page of sent packages."""

    items: list[Submission]
    cursor: str | None = None  #: start of the next page; None at the end


class DetachedAttachmentInfo(msgspec.Struct, frozen=True, kw_only=True):
    """The metadata of a detached attachment."""

    content_id: str
    sha256: str
    size_bytes: int
    name: str | None = None
    content_type: str | None = None


class ConfirmationResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of confirming one delivery, including the error if it failed."""

    delivery_id: UUID
    state: str | None = None
    confirmed_at: datetime | None = None
    refusal: PackageErrorDetail | None = None
    receipts: LedgerProofPage | None = None  #: unverified; pass the result to ``Client.receipts``


class LedgerEntryProof(msgspec.Struct, frozen=True, kw_only=True):
    """A ledger entry and, once it has been signed, its receipt."""

    event: str
    receipt: str | None = None
    entry_id: UUID | None = None
    log: int | None = None  #: year of the log that contains it; None until it is placed


class LedgerProofPage(msgspec.Struct, frozen=True, kw_only=True):
    """A page of ledger entries for a package or delivery, with the total entry count."""

    items: list[LedgerEntryProof]
    count: int


class ConsistencyProofResponse(msgspec.Struct, frozen=True, kw_only=True):
    """A Merkle consistency proof between two ledger sizes, as a list of Base64 hashes."""

    path: list[str]

    def hashes(self) -> list[bytes]:
        """Return the decoded hashes."""
        return [base64.b64decode(encoded) for encoded in self.path]


class LedgerGap(msgspec.Struct, frozen=True, kw_only=True):
    """A period whose packages the axis may have lost, with the receipt of its signed statement."""

    log: int  #: the log that begins after it
    since: datetime
    until: datetime
    receipt: str
    is_repaired: bool = False  #: whether this system has reported its repair

    @property
    def name(self) -> str:
        """A name that stays unique even if another restore repeats the log's number."""
        return f"gap {self.log} {self.until.timestamp()}"


class MissingPackage(msgspec.Struct, frozen=True, kw_only=True):
    """An accepted package whose content the axis has lost. Resubmitting it repairs that."""

    package_id: UUID
    sha256: str


class RecoveryState(msgspec.Struct, frozen=True, kw_only=True):
    """The losses of the axis that concern this system."""

    is_stopped: bool = False  #: whether the axis refuses packages until its operators resume it
    gaps: list[LedgerGap] = []  #: oldest first
    missing: list[MissingPackage] = []


class SystemIdentity(msgspec.Struct, frozen=True, kw_only=True):
    """The authenticated system's id, scopes and credential expiry time."""

    system_id: str
    scopes: list[str] = []
    expires_at: datetime | None = None  #: when the token or client certificate ends


@dataclass(frozen=True, slots=True, kw_only=True)
class Received:
    """A fetched package whose digest, signature and addressee have been verified."""

    delivery: Delivery
    body: bytes
    envelope: Envelope
    signature: VerifiedSignature
    parts: Mapping[str, Path] = field(default_factory=dict)  #: detached attachments, by ContentId
    instead: ProvenRedirection | None = (
        None  #: redirection from the office that the sender addressed
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Receipt:
    """A verified proof of one ledger entry.

    Keep ``proof`` as evidence. It is a file in the C2SP tlog-proof format.
    """

    proof: str
    verified: VerifiedReceipt

    @property
    def event(self) -> str:
        """The event type of the ledger entry."""
        return self.verified.leaf.event
