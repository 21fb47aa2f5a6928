"""Decode text files as Windows, Macs and spreadsheets save them."""

from __future__ import annotations

import codecs
import re
import unicodedata
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from axis.formats.bounded import read_file
from axis.formats.old_fonts import CONVERSIONS, has_foreign_letters, is_unicode
from axis.formats.syllables import share_of_syllables

#: Longer marks first: UTF-32 begins like UTF-16.
_MARKS: Final = (
    (codecs.BOM_UTF8, "UTF-8"),
    (codecs.BOM_UTF32_LE, "UTF-32"),
    (codecs.BOM_UTF32_BE, "UTF-32"),
    (codecs.BOM_UTF16_LE, "UTF-16"),
    (codecs.BOM_UTF16_BE, "UTF-16"),
)
#: Text is judged by this much of it.
_SAMPLE: Final = 200_000


class UndecodableError(ValueError):
    """The encoding cannot be told; ``offset`` is the first byte that is not UTF-8."""

    def __init__(self, offset: int) -> None:
        super().__init__("not saved as UTF-8")
        self.offset = offset


@dataclass(frozen=True, slots=True)
class Decoded:
    """Text, and the encoding that it was in."""

    text: str
    encoding: str


def decode(data: bytes) -> Decoded:
    """Return the text of a file: UTF-8 or UTF-16 with or without a mark, or a Windows code page.

    Text for an old font is returned in its Western letters; ``axis.formats.old_fonts`` converts it.

    Raises:
        UndecodableError: more than one encoding would make sense, or none.
    """
    for mark, encoding in _MARKS:
        if data.startswith(mark):
            return _decode_as(encoding, data)
    if unmarked := _utf16_without_mark(data):
        return _decode_as(unmarked, data)
    try:
        return Decoded(data.decode("utf-8"), "UTF-8")
    except UnicodeDecodeError as error:
        return _from_code_page(data, error.start)


def read_text(path: Path) -> str:
    """Return a short text, such as a token or a PIN, however it was saved, without spaces around.

    Raises:
        OSError: it cannot be read.
        ValueError: it is no text.
    """
    return decode(read_file(path)).text.strip()


def read_secret(path: Path) -> bytes:
    """Return a secret or password exactly as it was typed into a file, without its last line end.

    Raises:
        OSError: it cannot be read.
    """
    data = read_file(path)
    if data.startswith(tuple(mark for mark, _ in _MARKS)):  # Notepad puts one before the text
        with suppress(UndecodableError):
            data = decode(data).text.removeprefix("\ufeff").encode()
    return data.rstrip(b"\r\n")


def _decode_as(encoding: str, data: bytes) -> Decoded:
    name = "utf-8-sig" if encoding == "UTF-8" else encoding
    try:
        return Decoded(data.decode(name), encoding)
    except UnicodeDecodeError as error:
        raise UndecodableError(error.start) from error


def _utf16_without_mark(data: bytes) -> str | None:
    """Recognise UTF-16 by the zero bytes of its ASCII letters."""
    sample = data[:4096]
    even, odd = sample[::2].count(0), sample[1::2].count(0)
    if max(even, odd) * 5 < len(sample) or min(even, odd) * 10 > max(even, odd):
        return None
    return "UTF-16LE" if odd > even else "UTF-16BE"


def _from_code_page(data: bytes, offset: int) -> Decoded:
    """Choose between the Vietnamese and the Western code page by the words that they give."""
    if is_unicode(data.decode("utf-8", "replace")):
        raise UndecodableError(offset)  # UTF-8 with a damaged place
    readings: dict[str, str] = {}
    for encoding in ("cp1258", "cp1252"):
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError:
            text = data.decode("latin-1")
        readings[encoding] = unicodedata.normalize("NFC", text)
    western = readings["cp1252"]
    if western == readings["cp1258"]:
        return Decoded(western, "Windows-1252")
    scores = {"Windows-1258": _share(readings["cp1258"])}
    scores["Windows-1252"] = _share(western)
    if has_foreign_letters(western):
        for name in ("TCVN3", "VNI"):
            scores[name] = _share(CONVERSIONS[name](western[:_SAMPLE]))
    ranked = sorted(scores, key=lambda name: -scores[name])
    best, second = ranked[0], ranked[1]
    if scores[best] < 0.6 or scores[best] == scores[second]:
        raise UndecodableError(offset)
    return Decoded(readings["cp1258" if best == "Windows-1258" else "cp1252"], best)


def _share(text: str) -> float:
    return share_of_syllables(text[:_SAMPLE])


def line_of(data: bytes, offset: int) -> int:
    """Return the number of the line in which a byte stands."""
    return len(re.findall(rb"\r\n|\r|\n", data[:offset])) + 1
