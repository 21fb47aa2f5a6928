"""Encode positions in lists and mailboxes as opaque pagination cursors."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Final, TypeVar
from uuid import UUID

import msgspec

from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from axis.structs import prepare_struct_type

T = TypeVar("T")

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND: Final = timedelta(microseconds=1)
_MAX_MICROS: Final = 253_402_300_800_000_000  # the year 10000


class _ListPosition(msgspec.Struct, array_like=True, frozen=True):
    at: int  #: microseconds since 1970
    id: UUID


class _MailboxCursor(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    since: int  #: when the first page was read, microseconds since 1970
    lanes: dict[PriorityLane, _ListPosition] = {}


def encode_list_cursor(at: datetime, identifier: UUID) -> str:
    """Encode the position of the last item on a page as a pagination cursor."""
    return _encode_cursor(_ListPosition(_to_micros(at), identifier))


def decode_list_cursor(text: str) -> tuple[datetime, UUID]:
    """Decode a pagination cursor into the timestamp and id of the last item.

    Raises:
        AxisError: ``http.parameter``: the cursor is invalid.
    """
    place = _decode_cursor(text, _ListPosition)
    return _from_micros(place.at), place.id


def encode_mailbox_cursor(
    since: datetime, lanes: Mapping[PriorityLane, tuple[datetime, UUID]]
) -> str:
    """Encode the polling start time and each priority lane's position as a mailbox cursor."""
    places = {
        lane: _ListPosition(_to_micros(at), identifier) for lane, (at, identifier) in lanes.items()
    }
    return _encode_cursor(_MailboxCursor(_to_micros(since), places))


def decode_mailbox_cursor(text: str) -> tuple[datetime, dict[PriorityLane, tuple[datetime, UUID]]]:
    """Decode a mailbox cursor into the polling start time and each priority lane's position.

    Raises:
        AxisError: ``http.parameter``: the cursor is invalid.
    """
    seen = _decode_cursor(text, _MailboxCursor)
    return _from_micros(seen.since), {
        lane: (_from_micros(place.at), place.id) for lane, place in seen.lanes.items()
    }


def _encode_cursor(value: _ListPosition | _MailboxCursor) -> str:
    return base64.urlsafe_b64encode(msgspec.json.encode(value)).rstrip(b"=").decode()


def _decode_cursor(text: str, kind: type[T]) -> T:
    try:
        padded = text.encode("ascii") + b"=" * (-len(text) % 4)
        return msgspec.json.decode(
            base64.b64decode(padded, b"-_", validate=True), type=prepare_struct_type(kind)
        )
    except (msgspec.MsgspecError, binascii.Error, UnicodeError, ValueError) as error:
        raise AxisError(
            "http.parameter", name="cursor", reason="expected a cursor from a previous response"
        ) from error


def _to_micros(at: datetime) -> int:
    return (at - _EPOCH) // _MICROSECOND


def _from_micros(micros: int) -> datetime:
    if not 0 <= micros < _MAX_MICROS:
        raise AxisError(
            "http.parameter", name="cursor", reason="expected a cursor from a previous response"
        )
    return _EPOCH + micros * _MICROSECOND
