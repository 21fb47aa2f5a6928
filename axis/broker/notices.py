"""Define and serialise notices, the small messages that are sent through RabbitMQ.

A notice contains ids, digests and routes. Its consumer reads the actual state from the database
and the body store. There are two exceptions: an intake notice may carry a small package, and a
verdict notice may include its result, which the relay has already recorded.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from axis.broker.errors import NoticeUnreadableError
from axis.delivery.model.restores import REPAIR_ROUTED_AT
from axis.delivery.model.values import Delivery, Package
from axis.structs import prepare_struct_type

#: A validated package with its deliveries.
VerdictResult = tuple[Package, tuple[Delivery, ...]]

_JSON_NULL: Final = msgspec.Raw(b"null")


class IntakeNotice(msgspec.Struct, frozen=True, kw_only=True, tag="intake", tag_field="type"):
    """A notice that an uploaded package awaits validation."""

    package_id: UUID
    system_id: str
    digest: str  #: SHA-256 of the body, hex
    size_bytes: int
    door: str
    received_at: datetime  #: when the upload began
    reply_to: str | None = None  #: queue of the API that waits for the verdict
    relayed: str | None = None  #: the ledger entry under which another axis forwarded it
    forwarded_to: tuple[str, ...] | None = None  #: the addresses for which it was forwarded
    routed_at: datetime | None = None  #: when the peer last routed it to these addresses
    reports_for: str | None = None  #: for a status, the address to which the peer has applied it
    former_office: str | None = None  #: a local office that sent it over a VXP link before its move
    sent_at: datetime | None = None  #: for a download of a VXP link, when the other axis got it
    stored: bool = True  #: false if the body was over the size limit and not kept
    content: bytes | None = None  #: a small body, which the relay must store
    checksum: bytes | None = None  #: unused; sent by version 1.2.0
    reads_batches: bool = False  #: ``reply_to`` understands a :class:`VerdictBatchNotice`
    awaits_receipt: bool = False  #: the sender also waits for the notary's signature

    @property
    def is_repair(self) -> bool:
        """Whether the sender only replaces what a restore has lost, and decides nothing new."""
        return self.routed_at == REPAIR_ROUTED_AT


class DeliveryNotice(msgspec.Struct, frozen=True, kw_only=True, tag="delivery", tag_field="type"):
    """A notice that a package is waiting for a receiving office."""

    delivery_id: UUID
    package_id: UUID
    office_id: str
    address: str  #: the OrganId as the sender wrote it
    sender: str
    digest: str
    size_bytes: int
    lane: str
    routed_at: datetime


class VerdictNotice(msgspec.Struct, frozen=True, kw_only=True, tag="verdict", tag_field="type"):
    """A notice that a package was accepted or refused.

    The full verdict is in the database. For most packages it is also in ``result``.
    """

    package_id: UUID
    system_id: str
    accepted: bool
    code: str | None = None
    result: msgspec.Raw = _JSON_NULL  #: see :func:`decode_result`


class VerdictBatchNotice(msgspec.Struct, frozen=True, tag="verdicts", tag_field="type"):
    """All verdicts of one batch for one gateway."""

    verdicts: list[VerdictNotice]


Notice = IntakeNotice | DeliveryNotice | VerdictNotice | VerdictBatchNotice


_encoder = msgspec.json.Encoder()
_decoder: msgspec.json.Decoder[Notice] = msgspec.json.Decoder(prepare_struct_type(Notice))
_result_decoder: msgspec.json.Decoder[VerdictResult | None] = msgspec.json.Decoder(
    prepare_struct_type(VerdictResult | None)
)


def encode_notice(notice: Notice) -> bytes:
    """Encode a notice as JSON."""
    return _encoder.encode(notice)


def parse_notice(body: bytes, *, queue: str) -> Notice:
    """Parse the JSON body of a RabbitMQ message as a notice.

    Raises:
        NoticeUnreadableError: the message is not a notice of the axis.
    """
    try:
        return _decoder.decode(body)
    except msgspec.MsgspecError as error:
        raise NoticeUnreadableError(queue=queue, reason=str(error)) from error
    except UnicodeDecodeError as error:
        raise NoticeUnreadableError(queue=queue, reason="the message is not valid UTF-8") from error


def parse_delivery_notice(body: bytes, *, queue: str) -> DeliveryNotice:
    """Parse a message from a system's queue as a delivery notice.

    Raises:
        NoticeUnreadableError: the message is not the notice of a delivery.
    """
    notice = parse_notice(body, queue=queue)
    if not isinstance(notice, DeliveryNotice):
        raise NoticeUnreadableError(queue=queue, reason="expected a delivery notification")
    return notice


def encode_result(result: VerdictResult) -> msgspec.Raw:
    """Encode a package and its deliveries for a :class:`VerdictNotice`."""
    return msgspec.Raw(_encoder.encode(result))


def decode_result(notice: VerdictNotice) -> VerdictResult | None:
    """Decode the package and deliveries in a verdict notice, or return None if missing.

    The caller then reads them from the database. They are decoded separately from the notice,
    because a relay of another version may write another format.
    """
    try:
        return _result_decoder.decode(notice.result)
    except (msgspec.MsgspecError, UnicodeDecodeError):
        return None
