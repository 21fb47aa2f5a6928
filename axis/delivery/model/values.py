"""Define the package and delivery values that all layers share."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date, datetime
from uuid import UUID

from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.errors import Refusal


@dataclass(frozen=True, slots=True, kw_only=True)
class Package:
    """A package that was validated and either accepted or refused.

    The header fields are None if the package could not be parsed.
    """

    id: UUID
    system_id: str
    digest: bytes
    size_bytes: int
    door: str
    received_at: datetime
    decided_at: datetime
    accepted: bool
    refusal: Refusal | None = None
    kind: str | None = None  #: the message type: ``document``, ``status``, ``dossier`` …
    document_id: str | None = None
    sign: str | None = None
    subject: str | None = None
    sender: str | None = None  #: OrganId as written
    sender_office: str | None = None
    about_package_id: UUID | None = None  #: for a status, the document package that it is about
    about_delivery_id: UUID | None = None
    business_type: int | None = None
    status_code: str | None = None
    priority: int | None = None
    due_on: date | None = None
    certificate: bytes | None = None
    weak: str | None = None
    document_type: str | None = None  #: TypeName, such as ``Công văn``
    #: the latest earlier package from this sender with the same DocumentId
    earlier_package_id: UUID | None = None
    issued_on: date | None = None
    signxml: str | None = None  #: if it is accepted, the outcome of signxml's verification


@dataclass(frozen=True, slots=True, kw_only=True)
class Delivery:
    """The delivery of one package to one addressed office."""

    id: UUID
    package_id: UUID
    position: int
    address: str  #: OrganId as the sender wrote it
    office_id: str  #: the office that receives it
    system_id: str | None
    lane: PriorityLane
    state: DeliveryState
    held_reason: str | None
    routed_at: datetime
    last_entry: UUID  #: the latest ledger entry about this delivery; the next one links to it
    offered_at: datetime | None = None
    fetched_at: datetime | None = None
    confirmed_at: datetime | None = None
    ended_at: datetime | None = None
    status_code: str | None = None  #: the last business status
    tries: int = 0  #: failed or unanswered notifications of its system
    redirect_of: UUID | None = None
    #: the delivery that takes the same bytes to the same office, so that this one is not needed
    carried_by: UUID | None = None
    doubt: str | None = None  #: what a VXP link could not rule out; a key of ``DELIVERY_DOUBTS``
    downloads: int = 0  #: of the whole package before its confirmation; only the first has an entry


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedDelivery:
    """A delivery together with the package metadata that is shown in a mailbox."""

    delivery: Delivery
    digest: bytes
    size_bytes: int
    kind: str
    sender: str
    sign: str | None
    subject: str | None
    status_code: str | None
    document_id: str | None
    earlier_package_id: UUID | None  #: an earlier package of the sender with the same DocumentId
    business_type: int | None  #: the action of a document package; see ``BusinessType``
    weak: str | None = None  #: the weakness of the package's signature


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryWithBody:
    """A delivery together with the digest and size of its package."""

    delivery: Delivery
    digest: bytes
    size_bytes: int
    purged: bool  #: the body was deleted at the end of its retention period
    weak: str | None = None  #: the weakness of the package's signature
