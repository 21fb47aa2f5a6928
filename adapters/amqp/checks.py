"""Verify the publisher and the format of incoming AMQP messages.

RabbitMQ compares the property ``user_id`` with the connection's user where it is set, and only the
system's own user may enter its virtual host. Both must name the same user; headers are never
trusted.
"""

from __future__ import annotations

import hashlib
from typing import Final, TypeVar

import msgspec

from adapters.amqp.inbox import ReceivedMessage
from adapters.amqp.names import SUBMIT_ROUTING_KEY, get_request_routing_key
from adapters.amqp.schemas import (
    JSON_CONTENT_TYPE,
    PACKAGE_CONTENT_TYPES,
    REQUEST_TYPES,
    AmqpRequest,
    Reference,
)
from axis.broker.headers import list_undecodable
from axis.errors import AxisError
from axis.structs import describe_json_error, prepare_struct_type

T = TypeVar("T")

#: The values that the axis reads. Others are ignored, even if they cannot be decoded.
_USED_VALUES: Final = frozenset(
    {"content_encoding", "content_type", "correlation_id", "message_id", "reply_to"}
    | {"headers", "headers.repair", "headers.sha256"}
)


def require_publisher(message: ReceivedMessage, account: str) -> None:
    """Check that a message was published by the expected RabbitMQ account.

    Raises:
        AxisError: ``amqp.user-missing``: the message has no ``user_id``.
        AxisError: ``amqp.user-foreign``: another user published it.
    """
    if message.user_id is None:
        raise AxisError("amqp.user-missing", expected=account)
    if message.user_id != account:
        raise AxisError("amqp.user-foreign", got=message.user_id, expected=account)


def read_submission(message: ReceivedMessage, *, inline_bytes: int) -> bytes | Reference:
    """Return the package in a submission message, or its reference to an earlier upload.

    Raises:
        AxisError: it is not a valid submission.
    """
    _require_decodable(message)
    if message.routing_key != SUBMIT_ROUTING_KEY:
        raise AxisError("amqp.operation-unknown", got=message.routing_key)
    kind = _require_content_type(message, PACKAGE_CONTENT_TYPES | {JSON_CONTENT_TYPE})
    if not message.body:
        raise AxisError("amqp.empty")
    if kind == JSON_CONTENT_TYPE:
        return _decode_json(message.body, Reference)
    if len(message.body) > inline_bytes:
        raise AxisError("amqp.inline-too-large", got=len(message.body), limit=inline_bytes)
    expected = message.headers.get("sha256")
    if isinstance(expected, bytes | bytearray):
        expected = expected.decode(errors="replace")
    if expected is not None:
        digest = hashlib.sha256(message.body).hexdigest()
        if str(expected).lower() != digest:
            raise AxisError("amqp.digest-mismatch", got=digest, expected=str(expected)[:64])
    return message.body


def is_repair(message: ReceivedMessage) -> bool:
    """Return whether a submission has the header ``repair``, as a boolean or as text."""
    return message.headers.get("repair") in (True, "true", b"true")


def read_request(message: ReceivedMessage) -> AmqpRequest:
    """Parse an AMQP request, using its routing key to determine the request type.

    Raises:
        AxisError: it is not a valid request.
    """
    _require_decodable(message)
    for name, kind in REQUEST_TYPES.items():
        if message.routing_key == get_request_routing_key(name):
            _require_content_type(message, frozenset({JSON_CONTENT_TYPE}))
            return _decode_json(message.body, kind)
    raise AxisError("amqp.operation-unknown", got=message.routing_key)


def _require_decodable(message: ReceivedMessage) -> None:
    if names := list_undecodable(message.headers) & _USED_VALUES:
        raise AxisError("amqp.header-undecodable", names=", ".join(sorted(names)))


def _require_content_type(message: ReceivedMessage, expected: frozenset[str]) -> str:
    kind = (message.content_type or "").partition(";")[0].strip().lower()
    if kind not in expected:
        raise AxisError("amqp.content-type", got=kind or "–", expected=", ".join(sorted(expected)))
    if (message.content_encoding or "").lower() not in ("", "identity", "utf-8", "utf8"):
        raise AxisError(
            "amqp.content-type", got=f"encoded by {message.content_encoding}", expected=kind
        )
    return kind


def _decode_json(body: bytes, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(body, type=prepare_struct_type(kind))
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise AxisError("amqp.unreadable", reason=describe_json_error(error)) from error
