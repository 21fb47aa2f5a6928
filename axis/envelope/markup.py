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
from axis.envelope.counting import Ranges
from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import shown
from axis.errors import Place

#: The XML declaration of nearly every package.
DECLARATION: Final = re.compile(
    rb"""(?:\xef\xbb\xbf)?<\?xml[ \t\r\n]+version[ \t\r\n]*=[ \t\r\n]*(["'])1\.0\1"""
    rb"""(?:[ \t\r\n]+encoding[ \t\r\n]*=[ \t\r\n]*(["'])[Uu][Tt][Ff]-8\2)?"""
    rb"""(?:[ \t\r\n]+standalone[ \t\r\n]*=[ \t\r\n]*(["'])(?:yes|no)\3)?[ \t\r\n]*\?>"""
)
_ENCODED: Final = b"ContentTransferEncoded"
#: The start tag of an attachment's text; its attribute values must not contain ``>``.
_ENCODED_TAG: Final = re.compile(
    rb"""<(?:[\w.-]{1,64}:)?ContentTransferEncoded"""
    rb"""(?:[ \t\r\n]{1,99}[\w:.-]{1,99}[ \t\r\n]{0,9}=[ \t\r\n]{0,9}"""
    rb"""(?:"[^"<>]{0,999}"|'[^'<>]{0,999}')){0,99}[ \t\r\n]{0,99}>"""
)
_LONGEST_START: Final = 80  #: bytes between ``<`` and the end of the name
_CDATA: Final = b"<![CDATA["
_CDATA_END: Final = b"]]>"
_XML_DECLARATION: Final = re.compile(rb"(?:\xef\xbb\xbf)?<\?xml[ \t\r\n]")


def attachment_texts(body: bytes, most: int) -> Ranges:
    """Find the byte range of each attachment's text, assuming that there is no CDATA.

    Only the first ``most`` candidates are checked; text that is not found counts as envelope.
    """
    texts: list[tuple[int, int]] = []
    at = body.find(_ENCODED)
    for _ in range(most):
        if at < 0:
            break
        start = _start_of_text(body, at)
        if start is None:
            at = body.find(_ENCODED, at + len(_ENCODED))
            continue
        end = _next(body, b"<", start)
        if end > start:
            texts.append((start, end))
        at = body.find(_ENCODED, end)
    return tuple(texts)


def sections(body: bytes, most: int) -> tuple[Ranges, Ranges]:
    """Find attachments and CDATA sections in a package that contains ``<!`` or ``<?``.

    Returns:
        The ranges of attachment text, in CDATA or not; and the ranges to remove so that only tags
            and the text between them remain.

    Raises:
        EnvelopeError: a comment, a DOCTYPE, a processing instruction, a declaration other than XML
            1.0 in UTF-8; or more than ``most`` bytes outside the attachments.
    """
    search = _Search(body, most)
    search.run()
    return tuple(search.texts), tuple(search.hidden)


def without(body: bytes, ranges: Ranges) -> bytes:
    """Return the bytes of a package with the given byte ranges removed."""
    pieces: list[bytes] = []
    at = 0
    for start, end in ranges:
        pieces.append(body[at:start])
        at = end
    pieces.append(body[at:])
    return b"".join(pieces)


class _Search:
    """A linear-time scanner that locates attachments and CDATA sections in a package.

    Every byte is searched a fixed number of times.
    """

    def __init__(self, body: bytes, most: int) -> None:
        self.body = body
        self.most = most
        self.at = 0
        self.texts: list[tuple[int, int]] = []
        self.hidden: list[tuple[int, int]] = []
        self.text_bytes = 0
        self.ahead = dict.fromkeys((b"<!", b"<?", _ENCODED), -1)

    def run(self) -> None:
        self.at = self.end_of_declaration()
        while True:
            if self.at - self.text_bytes > self.most:
                got = f"≥ {self.at - self.text_bytes}"
                raise EnvelopeError("envelope.part-too-large", expected=f"≤ {self.most}", got=got)
            special = min(self.next(b"<!"), self.next(b"<?"))
            encoded = self.next(_ENCODED)
            if special == encoded == len(self.body):
                return
            if special < encoded:
                self.section(special)
                continue
            start = _start_of_text(self.body, encoded)
            self.at = encoded + len(_ENCODED)
            if start is not None:
                self.attachment(start)

    def next(self, wanted: bytes) -> int:
        """Return the next position of a byte string, without searching any byte twice."""
        if self.ahead[wanted] < self.at:
            self.ahead[wanted] = _next(self.body, wanted, self.at)
        return self.ahead[wanted]

    def attachment(self, start: int) -> None:
        """Record the text of an attachment, which may consist of text and CDATA sections."""
        while True:
            end = _next(self.body, b"<", start)
            self.take(start, end)
            self.at = end
            if not self.body.startswith(_CDATA, end):
                return
            inside = end + len(_CDATA)
            self.section(end)
            self.take(inside, self.at - len(_CDATA_END), hide=False)
            start = self.at
            if self.at - self.text_bytes > self.most:
                return

    def take(self, start: int, end: int, *, hide: bool = True) -> None:
        if end > start:
            self.texts.append((start, end))
            self.text_bytes += end - start
            if hide:
                self.hidden.append((start, end))

    def section(self, start: int) -> None:
        """Skip a CDATA section; any other markup that is not a tag is refused."""
        if not self.body.startswith(_CDATA, start):
            self.refuse(start)
        end = self.body.find(_CDATA_END, start + len(_CDATA))
        if end < 0:
            place = counting.place_at(self.body, self.texts, start)
            raise EnvelopeError(
                "envelope.truncated", place=place, expected="]]>", got=len(self.body)
            )
        self.at = end + len(_CDATA_END)
        self.hidden.append((start, self.at))

    def refuse(self, start: int) -> NoReturn:
        place = counting.place_at(self.body, self.texts, start)
        seen = shown(self.body[start : start + 28].decode("utf-8", "replace"))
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

    def end_of_declaration(self) -> int:
        match = DECLARATION.match(self.body)
        if match is not None:
            return match.end()
        unusual = _XML_DECLARATION.match(self.body)
        if unusual is None:
            return 0
        end = self.body.find(b"?>", unusual.end())
        if end < 0:
            raise EnvelopeError(
                "envelope.truncated", place=Place(line=1), expected="?>", got=len(self.body)
            )
        counting.refuse_declaration(self.body[: end + 2])
        return end + 2


def _start_of_text(body: bytes, at: int) -> int | None:
    """Return the offset of an attachment's text, given an offset inside its start tag."""
    tag = body.rfind(b"<", max(0, at - _LONGEST_START), at)
    match = _ENCODED_TAG.match(body, tag) if tag >= 0 else None
    return match.end() if match else None


def _next(body: bytes, wanted: bytes, start: int) -> int:
    position = body.find(wanted, start)
    return len(body) if position < 0 else position
