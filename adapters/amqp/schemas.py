"""The JSON messages of the AMQP API, as published in ``amqp.asyncapi.yaml``.

A package itself travels as its exact bytes, never inside JSON.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Annotated, Final, Literal
from uuid import UUID

from msgspec import Meta, Struct

from adapters.gateway.response import PACKAGE_MEDIA_TYPES

HexDigest = Annotated[
    str, Meta(pattern="^[0-9a-f]{64}$", description="SHA-256 digest in lower-case hexadecimal")
]

#: Content types of a submission.
PACKAGE_CONTENT_TYPES: Final = frozenset(PACKAGE_MEDIA_TYPES)
JSON_CONTENT_TYPE: Final = "application/json"
PACKAGE_CONTENT_TYPE: Final = "application/xml"


class _InboundMessage(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base class for messages that a client system sends.

    Unknown or misspelt fields are rejected.
    """


class _OutboundMessage(Struct, frozen=True, kw_only=True):
    """The base class for messages that the server sends.

    Readers must ignore unknown fields.
    """


# --- messages from a system, published to axis.in ---


class Reference(_InboundMessage, frozen=True):
    """A submission that refers to a package already uploaded over HTTP as a part."""

    sha256: HexDigest
    size_bytes: Annotated[int, Meta(ge=1)]


class Fetch(_InboundMessage, frozen=True):
    """A request for a delivery's content.

    Large content is requested one chunk at a time.
    """

    delivery_id: UUID
    offset: Annotated[int, Meta(ge=0, description="Byte offset at which the chunk starts")] = 0
    part: Annotated[
        str | None,
        Meta(
            description="The content_id of a detached attachment, or null to fetch the "
            "package itself"
        ),
    ] = None


class Confirm(_InboundMessage, frozen=True):
    """A confirmation that the receiving system has stored a fetched delivery."""

    delivery_id: UUID


class Refuse(_InboundMessage, frozen=True):
    """A report that the receiving system cannot accept a delivery.

    If a clerk rejects the document, send status 02 instead.
    """

    delivery_id: UUID
    reason: Annotated[str, Meta(min_length=1, max_length=1000)]


class Receipt(_InboundMessage, frozen=True):
    """A request for the receipt of a sent package."""

    package_id: UUID


AmqpRequest = Fetch | Confirm | Refuse | Receipt

#: Type of the body by NAME in the routing key ``request.NAME``.
REQUEST_TYPES: Final[Mapping[str, type[AmqpRequest]]] = {
    "fetch": Fetch,
    "confirm": Confirm,
    "refuse": Refuse,
    "receipt": Receipt,
}


# --- messages from the axis to a system ---


class Place(_OutboundMessage, frozen=True):
    """The location of an error in a package."""

    xpath: str | None = None
    line: int | None = None
    column: int | None = None


class Text(_OutboundMessage, frozen=True):
    """A message in English and Vietnamese."""

    en: str
    vi: str


class Why(_OutboundMessage, frozen=True):
    """The reason for a refusal, with an error code and human-readable messages."""

    code: str
    fault: Annotated[
        Literal["input", "outage", "axis"],
        Meta(
            description="Error category. For `input`, correct the message. For `outage`, retry "
            "later. For "
            "`axis`, contact the operator."
        ),
    ]
    text: Text
    hint: Text
    place: Place | None = None


class Part(_OutboundMessage, frozen=True):
    """An attachment that is transferred separately from its package.

    To download it, send ``request.fetch`` with the ``part`` field.
    """

    content_id: str
    sha256: HexDigest
    size_bytes: int
    name: Annotated[
        str | None,
        Meta(
            description="File name from the signed package. Use it for display only, never "
            "as a path."
        ),
    ] = None
    content_type: str | None = None


class Delivery(_OutboundMessage, frozen=True, tag="delivery", tag_field="type"):
    """A notice that a package is waiting for one of the receiving system's offices.

    To download the package, send ``request.fetch``.
    """

    delivery_id: UUID
    package_id: UUID
    kind: Annotated[
        str, Meta(description="Message type: `document`, `status` or another registered type")
    ]
    sender: Annotated[str, Meta(description="The sender's OrganId as it appears in the package")]
    address: Annotated[
        str, Meta(description="The recipient's OrganId as it appears in the package")
    ]
    office_id: Annotated[str, Meta(description="ID of the office that receives the delivery")]
    sha256: HexDigest
    size_bytes: int
    priority_lane: Literal["express", "normal"]
    routed_at: datetime
    document_id: str | None = None
    sign: str | None = None
    status_code: str | None = None
    parts: tuple[Part, ...] = ()
    weak: Annotated[
        str | None,
        Meta(description="The weakness of the package's signature, such as `legacy-unsigned`"),
    ] = None


class Accepted(_OutboundMessage, frozen=True, tag="accepted", tag_field="type"):
    """A notice that the server has accepted a package and is now responsible for it."""

    package_id: UUID
    sha256: HexDigest
    size_bytes: int
    decided_at: datetime
    document_id: str | None = None
    sign: str | None = None
    receipt: Annotated[
        str | None,
        Meta(
            description="The receipt in C2SP tlog-proof format. It is null if the receipt has "
            "not been "
            "signed yet; use request.receipt to get it later."
        ),
    ] = None
    earlier_package_id: Annotated[
        UUID | None,
        Meta(description="ID of the sender's most recent earlier package with the same DocumentId"),
    ] = None


class Refused(_OutboundMessage, frozen=True, tag="refused", tag_field="type"):
    """A notice that a submission was refused.

    ``package_id`` is null if the AMQP gateway itself refused the submission.
    """

    why: Why
    package_id: UUID | None = None
    sha256: HexDigest | None = None
    size_bytes: int | None = None
    decided_at: datetime | None = None


class RequestRefused(_OutboundMessage, frozen=True, tag="request-refused", tag_field="type"):
    """A notice that a request was refused.

    ``correlation_id`` identifies the request.
    """

    request: str
    why: Why


class Done(_OutboundMessage, frozen=True, tag="done", tag_field="type"):
    """An acknowledgement that a delivery was recorded as confirmed or refused.

    Repeating the request has no further effect.
    """

    delivery_id: UUID
    state: str


class Proof(_OutboundMessage, frozen=True, tag="receipt", tag_field="type"):
    """The response to a receipt request.

    ``receipt`` is null if the notary has not signed the receipt yet.
    """

    package_id: UUID
    receipt: str | None


AmqpEvent = Accepted | Refused | RequestRefused | Done | Proof
