"""Decode the Base64 text of attachments in chunks, without copying large texts.

The text may contain line breaks and other white space. Any other character outside the alphabet is
refused, and so is wrong padding. pybase64 decodes about thirty times as fast as the standard
library, which is the fallback if pybase64 is not installed, as with the client package.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final

from axis.envelope.errors import NotBase64Error

DECODE_CHUNK_CHARS: Final = 4 * 256 * 1024  #: characters decoded at once; a multiple of four

_INVALID_CHARACTER: Final = re.compile(r"[^A-Za-z0-9+/=]")
_WHITE_SPACE: Final = dict.fromkeys(map(ord, " \t\r\n"))


def decode_with_stdlib(text: str | bytes | memoryview) -> bytes:
    """Decode Base64 with the standard library, as strictly as pybase64.

    Raises:
        binascii.Error: the text has a character outside the alphabet, or wrong padding.
        ValueError: the text has a character that is not ASCII.
    """
    if len(text) % 4:  # the standard library accepts "QUJD="
        raise binascii.Error("the length must be a multiple of 4")
    return base64.b64decode(text, validate=True)


def _select_codec() -> tuple[
    Callable[[bytes], bytes],
    Callable[[str | bytes | memoryview], bytes],
]:
    try:
        import pybase64
    except ImportError:
        return base64.b64encode, decode_with_stdlib
    return pybase64.b64encode, partial(pybase64.b64decode, validate=True)


encode, decode = _select_codec()


def decode_base64_chunks(text: str) -> Iterator[bytes]:
    """Decode Base64 text and yield the bytes in chunks of at most 768 KiB.

    Raises:
        NotBase64Error: the text is not Base64; ``got`` gives the position.
    """
    if len(text) <= DECODE_CHUNK_CHARS:
        yield _decode(text, 0)
        return
    rest, ended = "", False
    for at in range(0, len(text), DECODE_CHUNK_CHARS):
        piece = rest + text[at : at + DECODE_CHUNK_CHARS]
        try:
            data, rest = decode(piece), ""
        except (binascii.Error, ValueError):
            piece = piece.translate(_WHITE_SPACE)
            whole = len(piece) // 4 * 4
            piece, rest = piece[:whole], piece[whole:]
            data = _decode(piece, at)
        if ended and piece:
            raise NotBase64Error(expected="A-Z a-z 0-9 + /", got=f"'=' @ {at}")
        ended = ended or piece.endswith("=")
        yield data
    if rest:
        raise NotBase64Error(expected="4 × n", got=f"4 × n + {len(rest)}")


def decode_raw_base64(text: memoryview) -> Iterator[bytes]:
    """Decode Base64 bytes in chunks.

    Spaces and line feeds are the only white space allowed.

    This is for bytes that no parser has checked. Any other character is refused, without its
    position.

    Raises:
        NotBase64Error: there is another character, or the padding is wrong.
    """
    rest, ended = b"", False
    size = len(text)
    for at in range(0, size, DECODE_CHUNK_CHARS):
        piece: bytes | memoryview = text[at : at + DECODE_CHUNK_CHARS]
        data: bytes | None = None
        if not rest:
            with suppress(binascii.Error, ValueError):
                data = decode(piece)
        if data is None:
            piece = rest + bytes(piece).translate(None, b" \n")
            whole = len(piece) // 4 * 4 if at + DECODE_CHUNK_CHARS < size else len(piece)
            piece, rest = piece[:whole], piece[whole:]
            try:
                data = decode(piece)
            except (binascii.Error, ValueError) as error:
                raise NotBase64Error(expected="A-Z a-z 0-9 + / =", got="–") from error
        if ended and len(piece):
            raise NotBase64Error(expected="A-Z a-z 0-9 + /", got="'='")
        ended = ended or bytes(piece[-1:]) == b"="
        yield data


def _decode(text: str, offset: int) -> bytes:
    try:
        return decode(text)
    except (binascii.Error, ValueError):
        stripped = text.translate(_WHITE_SPACE)
    try:
        return decode(stripped)
    except (binascii.Error, ValueError) as error:
        raise NotBase64Error(
            expected="A-Z a-z 0-9 + / =", got=_describe_error(stripped, offset)
        ) from error


def _describe_error(text: str, offset: int) -> str:
    """Describe the first invalid character or the padding error in Base64 text."""
    invalid = _INVALID_CHARACTER.search(text)
    if invalid is None:
        return f"'=' × {text.count('=')}, 4 × n + {len(text) % 4}"
    char = invalid[0]
    printable = char if char.isprintable() else "–"
    return f"'{printable}' U+{ord(char):04X} @ {offset + invalid.start()}"
