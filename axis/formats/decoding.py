"""Detect the encoding of text files saved by Windows, macOS and spreadsheet programs."""

from __future__ import annotations

import codecs
import re
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from axis.formats.bounded import read_file
from axis.formats.old_fonts import (
    LEGACY_CONVERSIONS,
    LEGACY_FONTS,
    find_conversion,
    has_unicode_letters,
)
from axis.formats.syllables import compute_syllable_ratio
from axis.formats.unicode import normalize_unicode

#: Longer byte order marks come first, because the UTF-32 mark begins like the UTF-16 mark.
_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF8, "UTF-8"),
    (codecs.BOM_UTF32_LE, "UTF-32"),
    (codecs.BOM_UTF32_BE, "UTF-32"),
    (codecs.BOM_UTF16_LE, "UTF-16"),
    (codecs.BOM_UTF16_BE, "UTF-16"),
)
#: The number of characters used to detect the encoding.
_SAMPLE_CHARS: Final = 200_000
_STACKED_MARKS: Final = re.compile("[\u0300-\u036f]{32}")


class UndecodableError(ValueError):
    """Raised when a file's encoding cannot be detected.

    ``offset`` is the position of the first byte that is not valid UTF-8.
    """

    def __init__(self, offset: int) -> None:
        super().__init__("the file is not encoded in UTF-8")
        self.offset = offset


@dataclass(frozen=True, slots=True)
class DecodedText:
    """Decoded text and the name of its original encoding."""

    text: str
    encoding: str


def decode_text(data: bytes) -> DecodedText:
    """Decode a file in UTF-8, UTF-16 (with or without a BOM) or a Windows code page.

    Text in a legacy font encoding is returned as Western letters, which ``axis.formats.old_fonts``
    converts.

    Raises:
        UndecodableError: no encoding is plausible, or several are.
    """
    for mark, encoding in _BYTE_ORDER_MARKS:
        if data.startswith(mark):
            return _decode_as(encoding, data)
    if unmarked := _detect_utf16_without_bom(data):
        return _decode_as(unmarked, data)
    try:
        return DecodedText(data.decode("utf-8"), "UTF-8")
    except UnicodeDecodeError as error:
        return _decode_code_page(data, error.start)


def read_text(path: Path) -> str:
    """Return the stripped text of a short file in any encoding, such as a token file.

    Raises:
        OSError: the file cannot be read.
        ValueError: the file does not contain text.
    """
    return decode_text(read_file(path)).text.strip()


def read_secret(path: Path) -> bytes:
    """Read a secret or password from a file, removing only a BOM and trailing line breaks.

    Raises:
        OSError: the file cannot be read.
    """
    data = read_file(path)
    if data.startswith(
        tuple(mark for mark, _ in _BYTE_ORDER_MARKS)
    ):  # Notepad writes a byte order mark
        with suppress(UndecodableError):
            data = decode_text(data).text.removeprefix("\ufeff").encode()
    return data.rstrip(b"\r\n")


def _decode_as(encoding: str, data: bytes) -> DecodedText:
    name = "utf-8-sig" if encoding == "UTF-8" else encoding
    try:
        return DecodedText(data.decode(name), encoding)
    except UnicodeDecodeError as error:
        raise UndecodableError(error.start) from error


def _detect_utf16_without_bom(data: bytes) -> str | None:
    """Detect UTF-16 text that has no byte order mark.

    The detection relies on the zero bytes that ASCII characters have in UTF-16.
    """
    sample = data[:4096]
    even, odd = sample[::2].count(0), sample[1::2].count(0)
    if max(even, odd) * 5 < len(sample) or min(even, odd) * 10 > max(even, odd):
        return None
    return "UTF-16LE" if odd > even else "UTF-16BE"


def _decode_code_page(data: bytes, offset: int) -> DecodedText:
    """Decode with the Vietnamese or Western code page, whichever gives more valid words."""
    if has_unicode_letters(data.decode("utf-8", "replace")):
        raise UndecodableError(offset)  # UTF-8 with a damaged byte sequence
    candidates: dict[str, str] = {}
    for encoding in ("cp1258", "cp1252"):
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError:
            text = data.decode("latin-1")
        if _STACKED_MARKS.search(text):  # sorting them takes quadratic time
            raise UndecodableError(offset)
        candidates[encoding] = normalize_unicode("NFC", text)
    western = candidates["cp1252"]
    if western == candidates["cp1258"]:
        return DecodedText(western, "Windows-1252")
    scores = {"Windows-1258": _score_text(candidates["cp1258"])}
    scores["Windows-1252"] = _score_text(western)
    with suppress(ValueError):
        if (name := find_conversion(western[:_SAMPLE_CHARS])) in LEGACY_FONTS:
            scores[name] = _score_text(LEGACY_CONVERSIONS[name](western[:_SAMPLE_CHARS]))
    ranked = sorted(scores, key=lambda name: -scores[name])
    best, second = ranked[0], ranked[1]
    if scores[best] < 0.6 or scores[best] == scores[second]:
        raise UndecodableError(offset)
    return DecodedText(candidates["cp1258" if best == "Windows-1258" else "cp1252"], best)


def _score_text(text: str) -> float:
    return compute_syllable_ratio(text[:_SAMPLE_CHARS])


def find_line_number(data: bytes, offset: int) -> int:
    """Return the number of the line that contains a byte offset."""
    return len(re.findall(rb"\r\n|\r|\n", data[:offset])) + 1
