"""Track submissions that await their verdict in a RabbitMQ queue.

A submission is acknowledged as soon as the relay has its notice. This queue records that its sender
still waits for an answer, so that a verdict is reported reliably even if it takes hours.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.notices import IntakeNotice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import PARKING_EXCHANGE
from axis.structs import prepare_struct_type

PENDING_QUEUE: Final = "axis.hub.pending"

#: Waiting entries are requeued many times by design; RabbitMQ 4 would dead-letter them after 20.
_DELIVERY_LIMIT: Final = 1_000_000


class PendingSubmission(msgspec.Struct, frozen=True, kw_only=True):
    """A queue entry for a submitted package whose sender is waiting for the verdict."""

    package_id: UUID
    system_id: str
    about: str | None  #: the sender's id of its message
    since: datetime
    notice: IntakeNotice | None = None  #: the notice that the relay received


_encoder: Final = msgspec.json.Encoder()
_decoder: Final = msgspec.json.Decoder(prepare_struct_type(PendingSubmission))


async def declare_pending_queue(channel: AnyChannel) -> None:
    """Declare the pending submissions queue if it does not exist."""
    await adopt_channel(channel).declare_queue(
        PENDING_QUEUE,
        durable=True,
        arguments={
            "x-queue-type": "quorum",
            "x-delivery-limit": _DELIVERY_LIMIT,
            "x-overflow": "reject-publish",
            "x-dead-letter-exchange": PARKING_EXCHANGE,
            "x-dead-letter-strategy": "at-least-once",
        },
    )


def parse_pending_submission(body: bytes) -> PendingSubmission:
    """Parse a message from the pending submissions queue.

    Raises:
        msgspec.MsgspecError: it is not a valid entry.
    """
    return _decoder.decode(body)


def encode_pending_submission(pending: PendingSubmission) -> bytes:
    """Encode a pending submission as JSON."""
    return _encoder.encode(pending)


async def add_pending_submission(publisher: NoticePublisher, pending: PendingSubmission) -> None:
    """Publish a pending submission to its queue and wait for RabbitMQ's confirmation.

    Raises:
        PublishUnconfirmedError: RabbitMQ did not confirm it.
    """
    await publisher.publish(_encoder.encode(pending), routing_key=PENDING_QUEUE)
