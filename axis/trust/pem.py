"""Find certificates and keys in PEM, base64 and DER files, tolerating common damage.

PEM that was sent by mail or saved by Notepad may have surrounding text, be in UTF-16, be indented
or quoted, or use other dashes. Base64 may lack its BEGIN and END lines, and DER may have a trailing
line break.
"""

from __future__ import annotations

import base64
import re
from dataclasses import dataclass
from typing import Final

from axis.formats.decoding import UndecodableError, decode_text
from axis.formats.file_types import detect_file_type

_PEM_MARKER: Final = re.compile(
    r"(?<![-–—])[-–—]{2,}[ \t]*(BEGIN|END) ([A-Z0-9 ]{1,40}?)[ \t]*[-–—]{2,}"
)
_NON_BASE64_CHARS: Final = re.compile(r"[^A-Za-z0-9+/=]+")
#: Unlabelled base64. DER that is longer than 127 bytes always starts with these characters.
_UNLABELLED_BASE64: Final = re.compile(r"MI[IGH][A-Za-z0-9+/=\s]{100,}")
_DER_SEQUENCE_TAG: Final = 0x30  #: the first byte of DER and P12 files


@dataclass(frozen=True, slots=True)
class PemBlock:
    """A decoded PEM block and its optional label, such as ``CERTIFICATE``."""

    label: str
    der: bytes


def read_pem_blocks(data: bytes) -> list[PemBlock]:
    """Return the blocks in a PEM file.

    Plain Base64 or DER input is returned as a single unlabelled block.
    """
    text = decode_pem_text(data)
    if text is None:
        return [PemBlock("", _strip_trailing_bytes(data))] if data[:1] == b"\x30" else []
    blocks, begin_marker = [], None
    for found in _PEM_MARKER.finditer(text):
        if found[1] == "BEGIN":
            begin_marker = found
        elif begin_marker is not None and begin_marker[2] == found[2]:
            body = text[begin_marker.end() : found.start()]
            blocks.append(PemBlock(found[2], _decode_base64(body)))
            begin_marker = None
    if not blocks and _UNLABELLED_BASE64.fullmatch(text.strip()):
        return [PemBlock("", _decode_base64(text))]
    return blocks


def decode_pem_text(data: bytes) -> str | None:
    """Decode a certificate or key file as text, or return None if it is binary."""
    if data[:1] == b"\x30" and data[1:2] >= b"\x80":
        return None
    try:
        text = decode_text(data).text
    except UndecodableError:
        text = data.decode("latin-1") if b"BEGIN " in data else "\0"
    return None if "\0" in text else text


def describe_file_content(data: bytes) -> str | None:
    """Describe what a file contains instead of the expected certificate or key.

    An example result is ``CERTIFICATE REQUEST``.
    """
    if not data.strip():
        return "0 bytes"
    if kind := detect_file_type(data):
        return kind
    found = _PEM_MARKER.search(decode_pem_text(data) or "")
    return found[2] if found else None


def _decode_base64(body: str) -> bytes:
    """Decode Base64 text.

    Damaged input is returned undecoded so that every parser rejects it.
    """
    try:
        return _strip_trailing_bytes(base64.b64decode(_NON_BASE64_CHARS.sub("", body)))
    except ValueError:
        return body.encode()


def _strip_trailing_bytes(data: bytes) -> bytes:
    """Remove trailing bytes, such as a line break, from DER data."""
    if len(data) < 2 or data[0] != _DER_SEQUENCE_TAG or not 0x81 <= data[1] <= 0x84:
        return data
    length = data[1] - 0x80
    return data[: 2 + length + int.from_bytes(data[2 : 2 + length])]
