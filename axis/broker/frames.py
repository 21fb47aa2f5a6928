"""Build the AMQP 0-9-1 frames (section 4.2) of a notice from cached fragments.

The client library builds every frame field by field, which takes 60 µs for each notice. Notices
differ only in routing key, message id and body; everything else is built once, by the library.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

import pamqp.frame
from pamqp import commands
from pamqp.header import ContentHeader

PERSISTENT: Final = 2
_BODY_FRAME_TYPE: Final = 3
_FRAME_HEADER: Final = struct.Struct(">BHI")  # type, channel, bytes of payload
_BODY_SIZE: Final = struct.Struct(">Q")
_FRAME_END: Final = b"\xce"
#: Length of a message id, by which a returned message is matched to the published one.
ID_DIGITS: Final = 32
#: Offset of the body size in a content header frame: after frame header, class and weight.
_BODY_SIZE_OFFSET: Final = _FRAME_HEADER.size + 4


@lru_cache(maxsize=16_384)
def build_publish_frame(
    channel: int, exchange: str, routing_key: str, *, mandatory: bool = True
) -> bytes:
    """Return the ``Basic.Publish`` frame for an exchange and a routing key.

    RabbitMQ returns a ``mandatory`` message if it cannot be routed to any queue.
    """
    method = commands.Basic.Publish(exchange=exchange, routing_key=routing_key, mandatory=mandatory)
    return bytes(pamqp.frame.marshal(method, channel))


@lru_cache(maxsize=16)
def _build_header_fragments(channel: int) -> tuple[bytes, bytes, bytes]:
    """Return the constant parts of an AMQP header frame.

    The body size and the message id are inserted between the parts.
    """
    placeholder = "0" * ID_DIGITS
    properties = commands.Basic.Properties(
        delivery_mode=PERSISTENT, content_type="application/json", message_id=placeholder
    )
    frame = bytes(pamqp.frame.marshal(ContentHeader(properties=properties), channel))
    between, _, after = frame[_BODY_SIZE_OFFSET + _BODY_SIZE.size :].partition(placeholder.encode())
    return frame[:_BODY_SIZE_OFFSET], between, after


def iter_notice_frames(
    channel: int,
    exchange: str,
    routing_key: str,
    message_id: str,
    body: bytes,
    *,
    largest: int,
    mandatory: bool = True,
) -> Iterator[bytes]:
    """Yield the AMQP frames that publish a notice as a persistent JSON message.

    Args:
        channel: channel number.
        exchange: empty for the default exchange.
        routing_key: at most 255 bytes.
        message_id: :data:`ID_DIGITS` characters in ASCII.
        body: the notice.
        largest: maximum number of body bytes in one frame of the connection.
        mandatory: whether RabbitMQ returns the message if it cannot be routed to any queue.
    """
    before, between, after = _build_header_fragments(channel)
    yield build_publish_frame(channel, exchange, routing_key, mandatory=mandatory)
    yield before
    yield _BODY_SIZE.pack(len(body))
    yield between
    yield message_id.encode()
    yield after
    for start in range(0, len(body), largest):
        piece = body[start : start + largest]
        yield _FRAME_HEADER.pack(_BODY_FRAME_TYPE, channel, len(piece))
        yield piece
        yield _FRAME_END
