"""Split and join DER elements, for the few structures that ``cryptography`` does not expose."""

from __future__ import annotations

from typing import Final

SEQUENCE: Final = 0x30
_OBJECT_IDENTIFIER: Final = b"\x06"


def split_elements(data: bytes) -> list[bytes]:
    """Split DER data into its consecutive elements, each with its tag and length.

    Raises:
        ValueError: an element is truncated or has an invalid length.
    """
    elements, at = [], 0
    while at < len(data):
        _, end = _find_content(data, at)
        elements.append(data[at:end])
        at = end
    return elements


def read_content(element: bytes) -> bytes:
    """Return the content of a DER element without its tag and length."""
    start, end = _find_content(element, 0)
    return element[start:end]


def read_children(element: bytes) -> list[bytes]:
    """Return the children of a constructed DER element."""
    return split_elements(read_content(element))


def encode_element(tag: int, *children: bytes) -> bytes:
    """Encode a DER element from a tag and already encoded children."""
    content = b"".join(children)
    if len(content) < 0x80:
        return bytes([tag, len(content)]) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8)
    return bytes([tag, 0x80 | len(length)]) + length + content


def read_oid(element: bytes) -> str:
    """Return an object identifier in dotted form.

    Raises:
        ValueError: the element is not an object identifier.
    """
    if element[:1] != _OBJECT_IDENTIFIER:
        raise ValueError("not an object identifier")
    numbers: list[int] = []
    value = 0
    for byte in read_content(element):
        value = value << 7 | byte & 0x7F
        if byte < 0x80:
            numbers.append(value)
            value = 0
    if not numbers:
        raise ValueError("empty object identifier")
    top = min(numbers[0] // 40, 2)
    return ".".join(map(str, [top, numbers[0] - 40 * top, *numbers[1:]]))


def _find_content(data: bytes, at: int) -> tuple[int, int]:
    """Return the start and end offsets of a DER element's content."""
    if len(data) < at + 2:
        raise ValueError("truncated")
    start, size = at + 2, data[at + 1]
    if size >= 0x80:
        count = size & 0x7F
        if not 1 <= count <= 4:
            raise ValueError("invalid length")
        start, size = start + count, int.from_bytes(data[start : start + count])
    if start + size > len(data):
        raise ValueError("truncated")
    return start, start + size
