"""The public JSON types of the REST API, whose fields may be added to but never changed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import date, datetime
from typing import Final
from uuid import UUID

import msgspec

from axis.delivery.model import values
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

    delivery_id: UUID  #: The ID of the delivery.
    address: str  #: The recipient's code as the sender wrote it.
    #: The transport state: `held`, `parked`, `routed`, `offered`, `fetched`, `confirmed`,
    #: `refused`, `expired`, `recalled`, `undeliverable` or `redirected`. It stays `confirmed` after
    #: an agreed recall, whose result is in `document`.
    state: str
    held_reason: str | None  #: The code of the cause if the delivery is delayed or has failed.
    status_code: str | None  #: The furthest status that the recipient has reported, such as `03`.
    routed_at: datetime  #: When the delivery was created or last released.
    fetched_at: datetime | None  #: When the receiving system downloaded the package.
    #: When the receiving system confirmed that it has stored the package.
    confirmed_at: datetime | None
    ended_at: datetime | None  #: When the delivery ended without a confirmation.
    redirect_of: UUID | None  #: The delivery that this one replaces after a redirection.
    #: The reason that was given for refusing or ending the delivery. Lists omit it.
    why: str | None = None
    doubt: str | None = None  #: What the link to the national axis could not rule out, as a code.


class Problem(ApiSchema, frozen=True, omit_defaults=True):
    """An error response in RFC 9457 problem details format."""

    type: str  #: The path of the error's explanation.
    title: str  #: What has happened, in the language of `Accept-Language`.
    status: int  #: The HTTP status code.
    code: str  #: A stable code for programs, such as `recipient.unknown`.
    #: `input` (correct the request), `outage` (retry later) or `axis` (tell the operator).
    fault: str
    hint: str  #: The next step, in the language of `Accept-Language`.
    instance: str = ""  #: The ID of the request, for questions to the operator.
    package_id: UUID | None = None  #: The ID of the refused package.
    place: Place | None = None  #: Where the error is in the package.
    errors: list[Fault] = []  #: All errors of a refused package.


class Place(ApiSchema, frozen=True, omit_defaults=True):
    """The location of an error in a package."""

    xpath: str | None = None  #: The path of the element.
    line: int | None = None  #: The line, counting from 1.
    column: int | None = None  #: The column in that line.


class Fault(ApiSchema, frozen=True, omit_defaults=True):
    """A single error, with its code, message and hint."""

    code: str  #: A stable code for programs, such as `recipient.unknown`.
    #: `input` (correct the request), `outage` (retry later) or `axis` (tell the operator).
    fault: str
    text: str  #: What has happened, in the language of `Accept-Language`.
    hint: str  #: The next step, in the language of `Accept-Language`.
    place: Place | None = None  #: Where the error is in the package.


class Step(ApiSchema, frozen=True):
    """A ledger entry that records one event for a package or delivery."""

    entry_id: UUID  #: The ID of the ledger entry.
    event: str  #: The URI of the event, which ends with a name such as `ContentHandover`.
    time: str  #: The time of the event in UTC (RFC 3339).
    #: The number of the log, normally its year. It is null until the entry is in the log.
    log: int | None
    index: int | None  #: The position in the log, counting from 0.
    delivery_id: UUID | None  #: The delivery that the event concerns, if any.
    #: The receipt in C2SP tlog-proof format. It is null until the entry is signed.
    receipt: str | None


class Steps(ApiSchema, frozen=True):
    """A page of ledger entries in ledger order."""

    items: list[Step]  #: The entries of this page.
    count: int  #: The number of entries on all pages.


class DocumentRequest(ApiSchema, frozen=True):
    """What a recall, update or replacement asks of one recipient, and what became of that."""

    package_id: UUID  #: The package with the change.
    kind: str  #: `recall`, `take-back` (status 13), `removal`, `update` or `replace`.
    #: `pending` (an answer is due), `agreed`, `refused`, `stopped` (the office never got the
    #: document), `moot` (no answer is needed) or `unknown` (after a restore).
    outcome: str
    concerns_update: bool  #: It recalls an update, and not the document.
    overridden: bool  #: The sender has cancelled this recall or removal.
    delivered: bool  #: The change has reached the office's mailbox.
    confirmed: bool  #: The office's system has confirmed the change, or the office has answered.
    withdrawn: bool  #: The sender has recalled the update or replacement.


class DocumentRecipient(ApiSchema, frozen=True):
    """The current state of a document at one office."""

    addresses: list[str]  #: The codes under which the sender has addressed the office.
    office_id: str  #: The office's permanent ID in the directory.
    wanted: bool  #: Whether the sender still wants the office to have the document.
    #: `received`, `in-transit`, `stuck`, `failed`, `returned`, `recalled` or `unknown`.
    reception: str
    version: UUID | None  #: The package with the latest version that the office has.
    status_code: str | None  #: The office's furthest status, from `01` to `06`.
    due_date: date | None  #: The due date that has reached the office.
    requests: list[DocumentRequest]  #: The changes that concern the office, oldest first.


class Document(ApiSchema, frozen=True):
    """The current state of the document that a package is part of or recalls."""

    id: UUID  #: The ID of the document's first package.
    #: `in-force`, `partly-recalled`, `recalled` or `replaced`. This is the sender's decision;
    #: `recipients` shows whether the offices have agreed.
    outcome: str
    version: UUID  #: The package with the version in force.
    due_date: date | None  #: The due date in force.
    withdrawn_by: list[UUID]  #: The recalls or replacements that determine the outcome.
    recipients: list[DocumentRecipient]  #: The state at each office.
    #: The original was not submitted here, so there may be further recipients.
    may_lack_recipients: bool = False


class Package(ApiSchema, frozen=True, omit_defaults=True):
    """A package and its verdict: ``waiting``, ``accepted`` or ``refused``."""

    package_id: UUID  #: The ID of the package.
    state: str  #: `waiting` for validation, `accepted` or `refused`.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.
    #: The paths of the package (`self`), and of its `body`, `receipts` and `history`.
    links: dict[str, str] = {}
    received_at: datetime | None = None  #: When the package reached the axis.
    decided_at: datetime | None = None  #: When the package was accepted or refused.
    kind: str | None = None  #: `document`, `status`, or the name of another message type.
    document_id: str | None = None  #: The `DocumentId`. Different documents can have the same one.
    sign: str | None = None  #: The document's number and notation, such as `12/BC-UBND`.
    subject: str | None = None  #: The subject of a document, or the description of a status.
    sender: str | None = None  #: The code of the sending office.
    status_code: str | None = None  #: For a status, its code, such as `03`.
    priority: int | None = None  #: The urgency, from 0 (normal) to 4.
    refusal: Fault | None = None  #: Why the package was refused, or why it is still waiting.
    #: The sender's previous package with the same `DocumentId`.
    earlier_package_id: UUID | None = None
    #: The weakness of the package's signature, such as `legacy-unsigned`, or null.
    weak: str | None = None
    recipient_count: int = 0  #: The number of deliveries.
    recipient_states: dict[str, int] = {}  #: The number of deliveries in each state.
    #: The deliveries. If there are more than 100, only `GET /v1/packages/{id}` lists them.
    recipients: list[Recipient] = []
    #: The first receipts, if the submission had the header `Prefer: receipts`.
    receipts: Steps | None = None
    #: The state of the document after all its changes. Lists of packages omit it.
    document: Document | None = None


class PackageList(ApiSchema, frozen=True):
    """A page of the packages that a system sent, newest first."""

    items: list[Package]  #: The packages of this page.
    cursor: str | None  #: The `cursor` parameter for the next page, or null on the last page.


class Item(ApiSchema, frozen=True):
    """A mailbox entry for a delivery that the receiving system has not confirmed yet."""

    delivery_id: UUID  #: The ID of the delivery.
    package_id: UUID  #: The ID of the package.
    address: str  #: The recipient's code as the sender wrote it.
    office: str  #: The current code of the receiving office. Send statuses from this office.
    from_: str = msgspec.field(name="from")  #: The code of the sending office.
    kind: str  #: `document`, `status`, `connection-check`, or the name of another message type.
    business_type: str | None  #: For a document: `new`, `recall`, `update` or `replace`.
    document_id: str | None  #: The `DocumentId`. Different documents can have the same one.
    sign: str | None  #: The document's number and notation, such as `12/BC-UBND`.
    subject: str | None  #: The subject of a document, or the description of a status.
    status_code: str | None  #: For a status, its code, such as `03`.
    lane: str  #: `express` for urgent documents and statuses, and otherwise `normal`.
    #: `routed`, `offered` or `fetched`, or `confirmed` in the list of confirmed deliveries.
    state: str
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.
    routed_at: datetime  #: When the delivery was created or last released.
    fetched_at: datetime | None  #: When the receiving system downloaded the package.
    earlier_package_id: UUID | None  #: The sender's previous package with the same `DocumentId`.
    #: The weakness of the package's signature, such as `legacy-unsigned`, or null.
    weak: str | None = None
    #: The attachment reports, if they were requested and the page has room for them.
    attachments: Sequence[AttachmentReport] | msgspec.UnsetType = msgspec.UNSET


class Mailbox(ApiSchema, frozen=True):
    """A page of a system's pending deliveries, ordered by urgency and then by age."""

    items: list[Item]  #: The deliveries of this page.
    cursor: str  #: The `cursor` parameter that lists only later deliveries.
    more: bool  #: Whether further deliveries are already waiting.


class Delivery(ApiSchema, frozen=True):
    """The current state of one delivery."""

    delivery_id: UUID  #: The ID of the delivery.
    package_id: UUID  #: The ID of the package.
    address: str  #: The recipient's code as the sender wrote it.
    lane: str  #: `express` for urgent documents and statuses, and otherwise `normal`.
    state: str  #: The transport state, such as `routed`, `fetched`, `confirmed` or `recalled`.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.
    routed_at: datetime  #: When the delivery was created or last released.
    fetched_at: datetime | None  #: When the receiving system downloaded the package.
    #: When the receiving system confirmed that it has stored the package.
    confirmed_at: datetime | None
    ended_at: datetime | None  #: When the delivery ended without a confirmation.
    #: The weakness of the package's signature, such as `legacy-unsigned`, or null.
    weak: str | None = None


class Stepped(ApiSchema, frozen=True, omit_defaults=True):
    """The result of confirming or refusing a delivery.

    If the request failed, ``refusal`` gives the reason.
    """

    delivery_id: UUID  #: The ID of the delivery.
    state: str | None = None  #: The new transport state, `confirmed` or `refused`.
    #: When the receiving system confirmed that it has stored the package.
    confirmed_at: datetime | None = None
    #: Why this delivery could not be confirmed, in a request for several.
    refusal: Fault | None = None
    #: The first page of the delivery's receipts, if they were requested.
    receipts: Steps | None = None


class SteppedList(ApiSchema, frozen=True):
    """The results of confirming several deliveries, in request order."""

    items: list[Stepped]  #: The result for each delivery.


class Confirming(ApiSchema, frozen=True, forbid_unknown_fields=True):
    """A request to confirm that the given deliveries have been stored."""

    delivery_ids: list[UUID]  #: The deliveries to confirm.


class Refusing(ApiSchema, frozen=True, forbid_unknown_fields=True):
    """A request to refuse a delivery, with the reason."""

    why: str  #: The reason, which the sender can read.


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
