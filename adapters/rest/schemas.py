"""The public JSON types of the REST API, whose fields may be added to but never changed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date, datetime
from typing import Final
from uuid import UUID

import msgspec

from axis.delivery import values
from axis.envelope.values import BusinessType
from axis.ledger.entry import parse_leaf
from axis.services.ledger.receipts import LedgerReceipt, ReceiptPage
from axis.trust.attachments import AttachmentReport

#: With more recipients than this, lists show only the number of recipients in each state.
MAX_LISTED_RECIPIENTS: Final = 100


class ApiSchema(msgspec.Struct, frozen=True, kw_only=True):
    """The base class of the JSON objects in the REST API."""


class Recipient(ApiSchema, frozen=True):
    """One recipient of a package and the state of its delivery."""

    delivery_id: UUID
    address: str  #: the OrganId as the sender wrote it
    state: str
    held_reason: str | None
    status_code: str | None  #: where the course of business statuses is: 01 … 16
    routed_at: datetime
    fetched_at: datetime | None
    confirmed_at: datetime | None
    ended_at: datetime | None
    redirect_of: UUID | None
    why: str | None = None  #: the reason given for refusing or ending it; not filled in lists
    doubt: str | None = None  #: what the link to the national axis could not rule out


class Problem(ApiSchema, frozen=True, omit_defaults=True):
    """An error response in RFC 9457 problem details format."""

    type: str
    title: str
    status: int
    code: str
    fault: str
    hint: str
    instance: str = ""
    package_id: UUID | None = None
    place: Place | None = None
    errors: list[Fault] = []


class Place(ApiSchema, frozen=True, omit_defaults=True):
    """The location of an error in a package."""

    xpath: str | None = None
    line: int | None = None
    column: int | None = None


class Fault(ApiSchema, frozen=True, omit_defaults=True):
    """A single error, with its code, message and hint."""

    code: str
    fault: str
    text: str
    hint: str
    place: Place | None = None


class Step(ApiSchema, frozen=True):
    """A ledger entry that records one event for a package or delivery."""

    entry_id: UUID
    event: str
    time: str
    log: int | None  #: the year; null while the step waits for its place
    index: int | None  #: place in the log
    delivery_id: UUID | None
    receipt: str | None  #: C2SP tlog-proof; null until it is signed for, which takes a second


class Steps(ApiSchema, frozen=True):
    """A page of ledger entries in ledger order."""

    items: list[Step]
    count: int  #: of all, of which ``skip`` and ``limit`` choose some


class DocumentRequest(ApiSchema, frozen=True):
    """What a recall, update or replacement asks of one recipient, and what became of that."""

    package_id: UUID
    kind: str  #: ``recall``, ``take-back``, ``removal``, ``update`` or ``replace``
    outcome: str  #: ``pending``, ``stopped``, ``agreed``, ``refused``, ``moot`` or ``unknown``
    concerns_update: bool  #: it recalls an update, and not the document
    overridden: bool  #: the sender has cancelled this recall or removal
    delivered: bool  #: the change has reached the office's mailbox
    confirmed: bool  #: the office's system has confirmed the change, or the office has answered
    withdrawn: bool  #: the sender has recalled the update or replacement


class DocumentRecipient(ApiSchema, frozen=True):
    """The current state of a document at one office."""

    addresses: list[str]
    office_id: str
    wanted: bool  #: whether the sender still wants the office to have the document
    #: ``received``, ``in-transit``, ``stuck``, ``failed``, ``returned``, ``recalled`` or
    #: ``unknown``
    reception: str
    version: UUID | None  #: the package with the latest version that the office has
    status_code: str | None  #: its furthest status, from 01 to 06
    due_date: date | None
    requests: list[DocumentRequest]


class Document(ApiSchema, frozen=True):
    """The current state of the document that a package is part of or recalls."""

    id: UUID
    outcome: str  #: ``in-force``, ``partly-recalled``, ``recalled`` or ``replaced``
    version: UUID  #: the package with the version in force
    due_date: date | None
    withdrawn_by: list[UUID]  #: the recalls or replacements that determine the outcome
    recipients: list[DocumentRecipient]
    #: the original was not submitted here, so ``outcome`` describes only the known recipients
    may_lack_recipients: bool = False


class Package(ApiSchema, frozen=True, omit_defaults=True):
    """A package and its verdict: ``waiting``, ``accepted`` or ``refused``."""

    package_id: UUID
    state: str
    sha256: str
    size_bytes: int
    links: dict[str, str] = {}
    received_at: datetime | None = None
    decided_at: datetime | None = None
    kind: str | None = None
    document_id: str | None = None
    sign: str | None = None
    subject: str | None = None
    sender: str | None = None
    status_code: str | None = None
    priority: int | None = None
    refusal: Fault | None = None
    #: the sender's latest package before it with the same DocumentId
    earlier_package_id: UUID | None = None
    weak: str | None = None  #: the weakness of its signature, such as ``legacy-unsigned``
    recipient_count: int = 0
    recipient_states: dict[str, int] = {}
    recipients: list[Recipient] = []
    receipts: Steps | None = None  #: in the answer to a submission that prefers them
    document: Document | None = None  #: only in the answer for a single package


class PackageList(ApiSchema, frozen=True):
    """A page of the packages that a system sent, newest first."""

    items: list[Package]
    cursor: str | None  #: where the list goes on; null at its end


class Item(ApiSchema, frozen=True):
    """A mailbox entry for a delivery that the receiving system has not confirmed yet."""

    delivery_id: UUID
    package_id: UUID
    address: str
    office: str  #: the code that the receiving office has now; its statuses come from it
    from_: str = msgspec.field(name="from")
    kind: str
    business_type: str | None  #: of a document: ``new``, ``recall``, ``update`` or ``replace``
    document_id: str | None
    sign: str | None
    subject: str | None
    status_code: str | None  #: what a status package says
    lane: str
    state: str
    sha256: str
    size_bytes: int
    routed_at: datetime
    fetched_at: datetime | None
    #: the sender's latest package before it with the same DocumentId
    earlier_package_id: UUID | None
    weak: str | None = None  #: the weakness of its signature, such as ``legacy-unsigned``
    #: only on request, and only while the page has room for them
    attachments: Sequence[AttachmentReport] | msgspec.UnsetType = msgspec.UNSET


class Mailbox(ApiSchema, frozen=True):
    """A page of a system's pending deliveries, ordered by urgency and then by age."""

    items: list[Item]
    cursor: str  #: give it with the next question, to get what came since
    more: bool  #: there is more at once


class Delivery(ApiSchema, frozen=True):
    """The current state of one delivery."""

    delivery_id: UUID
    package_id: UUID
    address: str
    lane: str
    state: str
    sha256: str
    size_bytes: int
    routed_at: datetime
    fetched_at: datetime | None
    confirmed_at: datetime | None
    ended_at: datetime | None
    weak: str | None = None  #: the weakness of its package's signature, such as ``legacy-unsigned``


class Stepped(ApiSchema, frozen=True, omit_defaults=True):
    """The result of confirming or refusing a delivery.

    If the request failed, ``refusal`` gives the reason.
    """

    delivery_id: UUID
    state: str | None = None
    confirmed_at: datetime | None = None
    refusal: Fault | None = None
    receipts: Steps | None = None  #: the first page of the delivery's receipts, on request


class SteppedList(ApiSchema, frozen=True):
    """The results of confirming several deliveries, in request order."""

    items: list[Stepped]


class Confirming(ApiSchema, frozen=True, forbid_unknown_fields=True):
    """A request to confirm that the given deliveries have been stored."""

    delivery_ids: list[UUID]


class Refusing(ApiSchema, frozen=True, forbid_unknown_fields=True):
    """A request to refuse a delivery, with the reason."""

    why: str


def to_api_package(
    record: values.Package,
    deliveries: Sequence[values.Delivery],
    *,
    refusal: Fault | None,
    links: dict[str, str],
    everyone: bool,
    reasons: Mapping[UUID, str],
) -> Package:
    """Convert a validated package and its deliveries to the REST API's package type."""
    shown = deliveries if everyone or len(deliveries) <= MAX_LISTED_RECIPIENTS else ()
    return Package(
        package_id=record.id,
        state="accepted" if record.accepted else "refused",
        sha256=record.digest.hex(),
        size_bytes=record.size_bytes,
        links=links,
        received_at=record.received_at,
        decided_at=record.decided_at,
        kind=record.kind,
        document_id=record.document_id,
        sign=record.sign,
        subject=record.subject,
        sender=record.sender,
        status_code=record.status_code,
        priority=record.priority,
        refusal=refusal,
        earlier_package_id=record.earlier_package_id,
        weak=record.weak,
        recipient_count=len(deliveries),
        recipient_states=dict(Counter(delivery.state.value for delivery in deliveries)),
        recipients=[to_api_recipient(delivery, reasons.get(delivery.id)) for delivery in shown],
    )


def to_api_recipient(delivery: values.Delivery, why: str | None = None) -> Recipient:
    """Convert a delivery to the recipient status that the sender sees.

    The receiving system is omitted.
    """
    return Recipient(
        delivery_id=delivery.id,
        address=delivery.address,
        state=delivery.state.value,
        held_reason=delivery.held_reason,
        status_code=delivery.status_code,
        routed_at=delivery.routed_at,
        fetched_at=delivery.fetched_at,
        confirmed_at=delivery.confirmed_at,
        ended_at=delivery.ended_at,
        redirect_of=delivery.redirect_of,
        why=why,
        doubt=delivery.doubt,
    )


def to_mailbox_item(waiting: values.ListedDelivery, office: str) -> Item:
    """Convert a pending delivery to a mailbox item for the given receiving office code."""
    delivery, business = waiting.delivery, waiting.business_type
    return Item(
        delivery_id=delivery.id,
        package_id=delivery.package_id,
        address=delivery.address,
        office=office,
        from_=waiting.sender,
        kind=waiting.kind,
        business_type=None if business is None else BusinessType(business).name.lower(),
        document_id=waiting.document_id,
        sign=waiting.sign,
        subject=waiting.subject,
        status_code=waiting.status_code,
        lane=delivery.lane.value,
        state=delivery.state.value,
        sha256=waiting.digest.hex(),
        size_bytes=waiting.size_bytes,
        routed_at=delivery.routed_at,
        fetched_at=delivery.fetched_at,
        earlier_package_id=waiting.earlier_package_id,
        weak=waiting.weak,
    )


def to_api_delivery(
    delivery: values.Delivery, digest: bytes, size_bytes: int, weak: str | None = None
) -> Delivery:
    """Convert a delivery to the REST API object that the receiver sees."""
    return Delivery(
        delivery_id=delivery.id,
        package_id=delivery.package_id,
        address=delivery.address,
        lane=delivery.lane.value,
        state=delivery.state.value,
        sha256=digest.hex(),
        size_bytes=size_bytes,
        routed_at=delivery.routed_at,
        fetched_at=delivery.fetched_at,
        confirmed_at=delivery.confirmed_at,
        ended_at=delivery.ended_at,
        weak=weak,
    )


def to_api_receipts(page: ReceiptPage) -> Steps:
    """Convert a page of receipts to the REST API's list of ledger entries."""
    return Steps(count=page.count, items=[_to_api_receipt(receipt) for receipt in page.receipts])


def _to_api_receipt(receipt: LedgerReceipt) -> Step:
    leaf = parse_leaf(receipt.entry.leaf)
    return Step(
        entry_id=receipt.entry.entry_id,
        event=leaf.event,
        time=leaf.time,
        log=receipt.entry.log,
        index=receipt.entry.leaf_index,
        delivery_id=receipt.entry.delivery_id,
        receipt=str(receipt.proof) if receipt.proof is not None else None,
    )
