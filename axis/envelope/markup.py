"""Locate attachments and CDATA sections in a package by searching its bytes.

The search is exact for packages without comments, DOCTYPE and processing instructions, which are
refused when found. In such a package each ``<`` opens a tag or a CDATA section, and a section ends
at the first ``]]>``. A package that is not well-formed can mislead the search, but libxml2 refuses
it.
"""

from __future__ import annotations

import re
from typing import Final, NoReturn

from axis.envelope import counting
from axis.envelope.counting import ByteRanges
from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import quote_untrusted
from axis.errors import ErrorLocation

#: The XML declaration of nearly every package.
STANDARD_XML_DECLARATION: Final = re.compile(
    rb"""(?:\xef\xbb\xbf)?<\?xml[ \t\r\n]+version[ \t\r\n]*=[ \t\r\n]*(["'])1\.0\1"""
    rb"""(?:[ \t\r\n]+encoding[ \t\r\n]*=[ \t\r\n]*(["'])[Uu][Tt][Ff]-8\2)?"""
    rb"""(?:[ \t\r\n]+standalone[ \t\r\n]*=[ \t\r\n]*(["'])(?:yes|no)\3)?[ \t\r\n]*\?>"""
)
_CONTENT_TAG_NAME: Final = b"ContentTransferEncoded"
#: The start tag of an attachment's text; its attribute values must not contain ``>``.
_CONTENT_START_TAG: Final = re.compile(
    rb"""<(?:[\w.-]{1,64}:)?ContentTransferEncoded"""
    rb"""(?:[ \t\r\n]{1,99}[\w:.-]{1,99}[ \t\r\n]{0,9}=[ \t\r\n]{0,9}"""
    rb"""(?:"[^"<>]{0,999}"|'[^'<>]{0,999}')){0,99}[ \t\r\n]{0,99}>"""
)
_MAX_TAG_PREFIX_BYTES: Final = 80  #: bytes between ``<`` and the end of the name
_CDATA: Final = b"<![CDATA["
_CDATA_END: Final = b"]]>"
_XML_DECLARATION: Final = re.compile(rb"(?:\xef\xbb\xbf)?<\?xml[ \t\r\n]")


def find_attachment_ranges(body: bytes, most: int) -> ByteRanges:
    """Find the byte range of each attachment's content in a package without CDATA.

    Only the first ``most`` candidates are checked; text that is not found counts as envelope.
    """
    texts: list[tuple[int, int]] = []
    at = body.find(_CONTENT_TAG_NAME)
    for _ in range(most):
        if at < 0:
            break
        start = _find_text_start(body, at)
        if start is None:
            at = body.find(_CONTENT_TAG_NAME, at + len(_CONTENT_TAG_NAME))
            continue
        end = _find_or_end(body, b"<", start)
        if end > start:
            texts.append((start, end))
        at = body.find(_CONTENT_TAG_NAME, end)
    return tuple(texts)


def find_markup_sections(body: bytes, most: int) -> tuple[ByteRanges, ByteRanges]:
    """Find attachments and CDATA sections in a package that contains ``<!`` or ``<?``.

    Returns:
        The ranges of attachment text, in CDATA or not; and the ranges to remove so that only tags
            and the text between them remain.

    Raises:
        EnvelopeError: a comment, a DOCTYPE, a processing instruction, a declaration other than XML
            1.0 in UTF-8; or more than ``most`` bytes outside the attachments.
    """
    search = _MarkupScanner(body, most)
    search.run()
    return tuple(search.texts), tuple(search.hidden)


def remove_byte_ranges(body: bytes, ranges: ByteRanges) -> bytes:
    """Return the bytes of a package with the given byte ranges removed."""
    pieces: list[bytes] = []
    at = 0
    for start, end in ranges:
        pieces.append(body[at:start])
        at = end
    pieces.append(body[at:])
    return b"".join(pieces)


class _MarkupScanner:
    """A linear-time scanner that locates attachments and CDATA sections in a package.

    Every byte is searched a fixed number of times.
    """

    def __init__(self, body: bytes, most: int) -> None:
        self.body = body
        self.max_bytes = most
        self.at = 0
        self.texts: list[tuple[int, int]] = []
        self.hidden: list[tuple[int, int]] = []
        self.text_bytes = 0
        self.ahead = dict.fromkeys((b"<!", b"<?", _CONTENT_TAG_NAME), -1)

    def run(self) -> None:
        self.at = self.find_declaration_end()
        while True:
            if self.at - self.text_bytes > self.max_bytes:
                got = f"≥ {self.at - self.text_bytes}"
                raise EnvelopeError(
                    "envelope.part-too-large", expected=f"≤ {self.max_bytes}", got=got
                )
            special = min(self.find_next(b"<!"), self.find_next(b"<?"))
            encoded = self.find_next(_CONTENT_TAG_NAME)
            if special == encoded == len(self.body):
                return
            if special < encoded:
                self.skip_cdata(special)
                continue
            start = _find_text_start(self.body, encoded)
            self.at = encoded + len(_CONTENT_TAG_NAME)
            if start is not None:
                self.scan_attachment(start)

    def find_next(self, wanted: bytes) -> int:
        """Return the position of the next occurrence of a byte string.

        Results are cached so that no byte is searched twice.
        """
        if self.ahead[wanted] < self.at:
            self.ahead[wanted] = _find_or_end(self.body, wanted, self.at)
        return self.ahead[wanted]

    def scan_attachment(self, start: int) -> None:
        """Record the byte ranges of an attachment's content, including CDATA sections."""
        while True:
            end = _find_or_end(self.body, b"<", start)
            self.add_text_range(start, end)
            self.at = end
            if not self.body.startswith(_CDATA, end):
                return
            inside = end + len(_CDATA)
            self.skip_cdata(end)
            self.add_text_range(inside, self.at - len(_CDATA_END), hide=False)
            start = self.at
            if self.at - self.text_bytes > self.max_bytes:
                return

    def add_text_range(self, start: int, end: int, *, hide: bool = True) -> None:
        if end > start:
            self.texts.append((start, end))
            self.text_bytes += end - start
            if hide:
                self.hidden.append((start, end))

    def skip_cdata(self, start: int) -> None:
        """Skip a CDATA section.

        Any other markup that is not a tag is refused.
        """
        if not self.body.startswith(_CDATA, start):
            self.refuse(start)
        end = self.body.find(_CDATA_END, start + len(_CDATA))
        if end < 0:
            place = counting.locate_offset(self.body, self.texts, start)
            raise EnvelopeError(
                "envelope.truncated", place=place, expected="]]>", got=len(self.body)
            )
        self.at = end + len(_CDATA_END)
        self.hidden.append((start, self.at))

    def refuse(self, start: int) -> NoReturn:
        place = counting.locate_offset(self.body, self.texts, start)
        seen = quote_untrusted(self.body[start : start + 28].decode("utf-8", "replace"))
        if self.body.startswith(b"<!--", start):
            raise EnvelopeError("envelope.comment", place=place, expected="–", got=seen)
        if self.body.startswith(b"<!DOCTYPE", start):
            raise EnvelopeError("envelope.doctype", place=place, expected="–", got=seen)
        if self.body.startswith(b"<?", start):
            late = {"problem": "envelope.late-declaration"} if seen.startswith("<?xml ") else {}
            raise EnvelopeError(
                "envelope.processing-instruction", place=place, expected="–", got=seen, **late
            )
        raise EnvelopeError("envelope.not-well-formed", place=place, expected="XML 1.0", got=seen)

    def find_declaration_end(self) -> int:
        match = STANDARD_XML_DECLARATION.match(self.body)
        if match is not None:
            return match.end()
        unusual = _XML_DECLARATION.match(self.body)
        if unusual is None:
            return 0
        end = self.body.find(b"?>", unusual.end())
        if end < 0:
            raise EnvelopeError(
                "envelope.truncated", place=ErrorLocation(line=1), expected="?>", got=len(self.body)
            )
        counting.check_xml_declaration(self.body[: end + 2])
        return end + 2


def _find_text_start(body: bytes, at: int) -> int | None:
    """Return the offset of an attachment's text, given an offset inside its start tag."""
    tag = body.rfind(b"<", max(0, at - _MAX_TAG_PREFIX_BYTES), at)
    match = _CONTENT_START_TAG.match(body, tag) if tag >= 0 else None
    return match.end() if match else None


def _find_or_end(body: bytes, wanted: bytes, start: int) -> int:
    position = body.find(wanted, start)
    return len(body) if position < 0 else position
