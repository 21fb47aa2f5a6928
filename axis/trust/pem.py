"""Find certificates and keys in files as people save them.

PEM may have been sent by mail or saved by Notepad: with text around, in UTF-16, indented, quoted,
with other dashes. Of base64 the lines that name it may be missing, and DER may have a line end.
"""

from __future__ import annotations

import base64
import re
from dataclasses import dataclass
from typing import Final

from axis.formats.decoding import UndecodableError, decode
from axis.formats.file_types import kind_of

_LABEL: Final = re.compile(r"[-–—]{2,}[ \t]*(BEGIN|END) ([A-Z0-9 ]{1,40}?)[ \t]*[-–—]{2,}")
_NO_BASE64: Final = re.compile(r"[^A-Za-z0-9+/=]+")
#: Base64 of DER that is longer than 127 bytes begins so.
_BARE: Final = re.compile(r"MI[IGH][A-Za-z0-9+/=\s]{100,}")
_DER: Final = 0x30  #: the first byte of DER and P12 files


@dataclass(frozen=True, slots=True)
class Block:
    """A part of a file; ``label`` is such as ``CERTIFICATE``, and empty where there is none."""

    label: str
    der: bytes


def read_blocks(data: bytes) -> list[Block]:
    """Return the labelled parts of a text; of base64 without a label, or of DER, the whole."""
    text = read_armor(data)
    if text is None:
        return [Block("", _without_rest(data))] if data[:1] == b"\x30" else []
    blocks, begun = [], None
    for found in _LABEL.finditer(text):
        if found[1] == "BEGIN":
            begun = found
        elif begun is not None and begun[2] == found[2]:
            body = text[begun.end() : found.start()]
            blocks.append(Block(found[2], _decode(body)))
            begun = None
    if not blocks and _BARE.fullmatch(text.strip()):
        return [Block("", _decode(text))]
    return blocks


def read_armor(data: bytes) -> str | None:
    """Return the text of a file; None: it is binary."""
    if data[:1] == b"\x30" and data[1:2] >= b"\x80":
        return None
    try:
        text = decode(data).text
    except UndecodableError:
        text = data.decode("latin-1") if b"BEGIN " in data else "\0"
    return None if "\0" in text else text


def name_of(data: bytes) -> str | None:
    """Return what a file holds that has no certificate or key, such as ``CERTIFICATE REQUEST``."""
    if not data.strip():
        return "0 bytes"
    if kind := kind_of(data):
        return kind
    found = _LABEL.search(read_armor(data) or "")
    return found[2] if found else None


def _decode(body: str) -> bytes:
    """Return the bytes of base64; damaged base64 stays text, which no reader takes."""
    try:
        return _without_rest(base64.b64decode(_NO_BASE64.sub("", body)))
    except ValueError:
        return body.encode()


def _without_rest(data: bytes) -> bytes:
    """Return DER without what a program put behind it, such as a line end."""
    if len(data) < 2 or data[0] != _DER or not 0x81 <= data[1] <= 0x84:
        return data
    length = data[1] - 0x80
    return data[: 2 + length + int.from_bytes(data[2 : 2 + length])]
