"""Decode the properties of a message even if some of their values cannot be decoded.

RabbitMQ passes on values that pamqp refuses, such as a date before 1970 or text that is not UTF-8.
pamqp then closes the connection, and does so again at each redelivery. This module is the only
hook in that library. It leaves out such values and names them, so that they affect one message.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Any, Final

from pamqp import commands, decode

#: The header that names the omitted values. It holds a frozenset, which no sender can encode.
_OMITTED_HEADER: Final = "x-axis-undecodable"
_DECODING_ERRORS: Final = (ValueError, ArithmeticError, OSError, RecursionError, struct.error)
#: The size in bytes of each type of field, or None if four bytes give its length.
_FIELD_SIZES: Final[Mapping[int, int | None]] = {
    code: size
    for codes, size in {b"V": 0, b"tbB": 1, b"su": 2, b"Iif": 4, b"D": 5, b"lLdT": 8}.items()
    for code in codes
} | dict.fromkeys(b"SxAF")

_unmarshal_strictly: Final = commands.Basic.Properties.unmarshal


def install_header_hook() -> None:
    """Make pamqp decode messages tolerantly, on all connections of this process."""
    commands.Basic.Properties.unmarshal = _unmarshal  # type: ignore[method-assign,assignment]


def list_undecodable(headers: Mapping[str, Any]) -> frozenset[str]:
    """Return the names of a received message's properties and headers that were not decoded.

    A header is named ``headers.NAME``, and ``headers`` stands for all of them. Undecodable bytes
    in a text property read as ``?``.
    """
    names = headers.get(_OMITTED_HEADER)
    return names if isinstance(names, frozenset) else frozenset()


def _unmarshal(properties: Any, flags: int, data: bytes) -> None:
    try:
        _unmarshal_strictly(properties, flags, data)
    except _DECODING_ERRORS:
        _unmarshal_each(properties, flags, data)
    if properties.delivery_mode not in (1, 2):
        properties.delivery_mode = None  # aio-pika would drop the message without a word


def _unmarshal_each(properties: Any, flags: int, data: bytes) -> None:
    omitted: set[str] = set()
    for name in properties.attributes():
        if not flags & properties.flags[name]:
            continue
        kind, value = properties.amqp_type(name), None
        size = {"octet": 1, "timestamp": 8, "shortstr": 1 + int.from_bytes(data[:1])}.get(kind)
        size = size or 4 + int.from_bytes(data[:4])
        raw, data = data[:size], data[size:]
        try:
            value = _decode_table(raw, omitted) if kind == "table" else decode.by_type(raw, kind)[1]
        except _DECODING_ERRORS:
            omitted.add(name)
            if kind == "shortstr":
                value = _decode_text(raw[1:])
        setattr(properties, name, value)
    properties.headers = {**(properties.headers or {}), _OMITTED_HEADER: frozenset(omitted)}


def _decode_table(table: bytes, omitted: set[str]) -> dict[str, Any]:
    """Return the decodable fields of a table, and add the names of the others to ``omitted``."""
    fields: dict[str, Any] = {}
    start = 4
    while start < len(table):
        value_at = start + table[start] + 2  # after the name's length, the name and the type
        if value_at > len(table) or table[value_at - 1] not in _FIELD_SIZES:
            raise ValueError("the end of a field is unknown")
        size = _FIELD_SIZES[table[value_at - 1]]
        if size is None:
            size = 4 + int.from_bytes(table[value_at : value_at + 4])
        field = table[start : value_at + size]
        try:
            fields |= decode.field_table(len(field).to_bytes(4) + field)[1]
        except _DECODING_ERRORS:
            omitted.add(f"headers.{_decode_text(table[start + 1 : value_at - 1])}")
        start += len(field)
    return fields


def _decode_text(text: bytes) -> str:
    """Decode text so that it is no longer in UTF-8 than before, and can be sent back."""
    return text.decode(errors="replace").replace("\ufffd", "?")
