"""Define a document and its recipients, which record what the sender wants delivered to whom."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import date, datetime
from enum import StrEnum
from hashlib import blake2b
from types import MappingProxyType
from typing import Final
from uuid import UUID, uuid5

import msgspec
from msgspec import structs

from axis.delivery.model.statements import Statement
from axis.delivery.model.values import Delivery, Package
from axis.envelope.dates import discard_early_due_date, parse_date
from axis.envelope.values import BusinessType

#: Longest DocumentId of an accepted package; a longer reference cannot match anything.
MAX_NAME_LENGTH: Final = 255

_FINGERPRINT_BYTES: Final = 16


class DecisionKind(StrEnum):
    """What the sender has decided about an address."""

    SEND = "send"  #: a regenerated file, a needless addition, or the recall of its removal
    ADD = "add"  #: an update adds it while it is not a recipient, or lacks the document
    RESEND = "resend"  #: a version is submitted again, which cancels a recall but no removal
    RECALL = "recall"  #: a recall or status 13
    REMOVE = "remove"  #: an update removes it, or the update that added it is recalled


WITHDRAWING_DECISIONS: Final = frozenset({DecisionKind.RECALL, DecisionKind.REMOVE})


class SenderDecision(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One decision of the sender about an address."""

    kind: DecisionKind
    package_id: UUID
    at: datetime  #: when the submission reached the axis, which may be long before its validation


class RecipientAddress(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """An address that leads to a recipient, and the sender's decisions about it.

    The planner derives the decisions from the statements. The three fields that end in ``_by`` are
    their result. Rows of early releases have only that result.
    """

    code: str  #: the OrganId as the sender wrote it
    group: str | None = None  #: the group through which the office was addressed
    added_by: UUID | None = None  #: the update that added the address
    removed_by: UUID | None = None  #: the update that removed it, or the recall of its addition
    recalled_by: UUID | None = None  #: the recall or status 13
    #: from earlier releases: the updates that added or removed the address before it was last added
    former_changes: tuple[UUID, ...] = ()
    subunit: str | None = None  #: the sender's description of the addressee, for routing rules
    decisions: tuple[SenderDecision, ...] = ()  #: all after the first package, by arrival
    #: the deliveries that were started again after this office had fetched them, each with the
    #: time at which its copy entered the mailbox
    former_fetches: tuple[tuple[UUID, datetime], ...] = ()

    @property
    def is_wanted(self) -> bool:
        """Whether the sender wants the document delivered to this address."""
        return self.removed_by is None and self.recalled_by is None

    def replay(self, decisions: Iterable[SenderDecision]) -> RecipientAddress:
        """Return the address after some decisions, in whichever order they were validated."""
        ordered = sorted(decisions, key=lambda item: (item.at, item.kind in WITHDRAWING_DECISIONS))
        added_by = removed_by = recalled_by = None
        for decision in ordered:
            kind, key = decision.kind, decision.package_id
            if kind is DecisionKind.REMOVE:
                removed_by = key
            elif kind is DecisionKind.RECALL:
                recalled_by = key
            else:
                added_by = key if kind is DecisionKind.ADD else added_by
                removed_by = removed_by if kind is DecisionKind.RESEND else None
                recalled_by = None
        return structs.replace(
            self,
            added_by=added_by,
            removed_by=removed_by,
            recalled_by=recalled_by,
            decisions=tuple(ordered),
        )


class Recipient(msgspec.Struct, frozen=True, gc=False):
    """An office that a document is meant for, however many addresses lead to it.

    Its deliveries show which versions it has and which statuses it has reported.
    """

    office_id: str
    addresses: tuple[RecipientAddress, ...]


@dataclass(slots=True, kw_only=True)
class Document:
    """An official document or other message, with its versions, changes and recipients.

    A stub stands for a document that the axis has not carried, but that a change refers to.
    """

    id: UUID  #: the id of its first package, unless it began as a stub
    sender_office: str
    name: str  #: the DocumentId; for a stub, the reference to it
    sign: str | None = None  #: number and notation
    issued_on: date | None = None
    fingerprint: bytes | None = None  #: see :func:`compute_fingerprint`; None for a stub
    #: the original, its regenerated copies, its updates, and changes with the same DocumentId
    package_ids: list[UUID] = field(default_factory=list)
    #: recalls and replacements that concern it but are not part of it
    change_ids: list[UUID] = field(default_factory=list)
    recipients: dict[str, Recipient] = field(default_factory=dict)  #: by office id
    #: what the sender has said; empty as long as that is no more than the first package
    statements: tuple[Statement, ...] = ()

    @property
    def is_stub(self) -> bool:
        """Whether the axis knows the document only from references to it."""
        return self.fingerprint is None

    def is_stub_of(self, other: Document) -> bool:
        """Return whether this is a stub with the DocumentId, or the number and year, of another."""
        is_named = self.name == other.name or (
            self.name == other.sign
            and self.issued_on is not None
            and other.issued_on is not None
            and self.issued_on.year == other.issued_on.year
        )
        return self.is_stub and is_named and self.sender_office == other.sender_office

    def index_addresses(self) -> dict[str, RecipientAddress]:
        """Return the addresses of all recipients by their codes."""
        return {a.code: a for recipient in self.recipients.values() for a in recipient.addresses}

    def count_statements(self, package_id: UUID) -> int:
        """Return the number for a package's next statement."""
        return max((s.number + 1 for s in self.statements if s.package_id == package_id), default=0)

    def get_address(self, office_id: str, code: str) -> RecipientAddress:
        """Return the sender's decisions about an address of an office."""
        recipient = self.recipients.get(office_id)
        for address in recipient.addresses if recipient else ():
            if address.code == code:
                return address
        return RecipientAddress(code)


def build_document(
    package: Package,
    deliveries: Iterable[Delivery],
    *,
    groups: Mapping[str, str | None],
    contents: str | None,
    subunits: Mapping[str, str] = MappingProxyType({}),
) -> Document:
    """Return the document that an accepted package starts.

    Args:
        package: its first package.
        deliveries: the deliveries of that package.
        groups: by address, the group through which it was addressed.
        contents: the digests of the attachments; needed only if there is no real number.
        subunits: by address, the text in which the sender may have named a sub-unit.
    """
    recipients: dict[str, Recipient] = {}
    for delivery in deliveries:
        office_id, code = delivery.office_id, delivery.address
        others = recipients[office_id].addresses if office_id in recipients else ()
        address = RecipientAddress(code, groups.get(code), subunit=subunits.get(code))
        recipients[office_id] = Recipient(office_id, (*others, address))
    return Document(
        id=package.id,
        sender_office=package.sender_office or "",
        name=package.document_id or "",
        sign=package.sign,
        issued_on=get_issue_date(package),
        fingerprint=compute_fingerprint(package, contents),
        package_ids=[package.id],
        recipients=recipients,
    )


def build_stub(change: Package, name: str, issued_on: date | None) -> Document:
    """Return a stub for an unknown document that a change refers to."""
    return Document(
        id=uuid5(change.id, f"stub {name} {issued_on}"),
        sender_office=change.sender_office or "",
        name=name[:MAX_NAME_LENGTH],
        issued_on=issued_on,
    )


def compute_fingerprint(package: Package, contents: str | None) -> bytes:
    """Return a hash that is equal for all packages that contain the same document.

    A DocumentId is free text, not a key: some systems write ``N/A``, reuse a number, or generate a
    file again. Packages contain the same document if sender, DocumentId, number, date of issue and
    subject are equal. Without a real number, the attachments must be equal as well. A message of a
    custom type is always a document of its own.
    """
    if package.business_type is None:
        return package.id.bytes
    identity = (
        package.sender_office,
        package.document_id,
        package.business_type,
        package.sign,
        get_issue_date(package),
        package.subject,
        None if is_real_document_number(package.sign) else contents,
    )
    return blake2b(msgspec.json.encode(identity), digest_size=_FINGERPRINT_BYTES).digest()


def get_issue_date(package: Package) -> date | None:
    """Return a package's date of issue. Early releases stored it only within the DocumentId."""
    return package.issued_on or parse_issue_date(package.document_id)


def get_due_date(package: Package) -> date | None:
    """Return a package's due date. Early releases also stored dates before the date of issue."""
    return discard_early_due_date(package.due_on, get_issue_date(package))


def parse_issue_date(document_id: str | None) -> date | None:
    """Return the date in a DocumentId of the standard form ``OrganId,date,number``, or None."""
    parts = (document_id or "").split(",")
    found = parse_date(parts[1].strip()) if len(parts) > 2 else None
    return found.date if found else None


def is_real_document_number(sign: str | None) -> bool:
    """Return whether a document number is real rather than a placeholder such as ``N/A``."""
    return any(char.isdigit() for char in (sign or "").partition("/")[0])


def is_recall(package: Package) -> bool:
    """Return whether a package recalls a document."""
    return package.business_type == BusinessType.RECALL


def is_update(package: Package) -> bool:
    """Return whether a package updates a document."""
    return package.business_type == BusinessType.UPDATE


def is_replacement(package: Package) -> bool:
    """Return whether a package replaces documents."""
    return package.business_type == BusinessType.REPLACE


def is_change(package: Package) -> bool:
    """Return whether a package recalls, updates or replaces a document."""
    return bool(package.business_type)
