"""Insert detached attachments into a package without invalidating its signature.

In the manifest shape, the signature covers ``edXMLEnvelope`` and, by digest, the decoded bytes of
each attachment. It covers nothing else of ``AttachmentEncoded``, which is a sibling of the
envelope. Attachments can therefore be inserted there afterwards. The bytes of the envelope stay the
same, and the signature is valid in both forms. This is for receivers whose API supports complete
packages only.
"""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pyexpat import ParserCreate
from typing import Any, Final
from xml.sax.saxutils import escape

QCVN: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
_ENCODED: Final = f"{QCVN} AttachmentEncoded"
_MANIFEST: Final = f"{QCVN} edXMLManifest"
_CONTENT_ID: Final = f"{QCVN} ContentId"
_OPEN: Final = f'<AttachmentEncoded xmlns="{QCVN}">'.encode()
_CLOSE: Final = b"</AttachmentEncoded>"
_TAIL: Final = b"</ContentTransferEncoded></Attachment>"
_BESIDE: Final = 2  #: depth of the envelope's siblings in the root element

#: Upper bound for the markup around one attachment, used to calculate a size in advance.
AROUND_MOST: Final = 2048


@dataclass(frozen=True, slots=True, kw_only=True)
class Seam:
    """The position at which attachments are inserted into a package."""

    start: int  #: number of bytes before the attachments
    end: int  #: offset at which the package continues; an empty element in between is dropped
    before: bytes = b""
    after: bytes = b""
    names: Mapping[str, str]  #: ContentId without ``cid:`` → ContentId as written in the manifest


@dataclass(slots=True)
class _Reading:
    """State of the parser while a package is read."""

    parser: Any
    depth: int = 0
    in_manifest: bool = False
    started: int | None = None  #: where AttachmentEncoded begins
    ended: int | None = None  #: where its end tag begins
    passed: int | None = None  #: where the content after it begins
    root_ended: int = 0
    text: list[str] | None = None
    names: dict[str, str] = field(default_factory=dict)

    def start(self, name: str, _attributes: object) -> None:
        self._pass()
        self.depth += 1
        if name == _ENCODED and self.depth == _BESIDE:
            self.started = self.parser.CurrentByteIndex
        elif name == _MANIFEST:
            self.in_manifest = True
        elif name == _CONTENT_ID and self.in_manifest:
            self.text = []

    def end(self, name: str) -> None:
        self._pass()
        if name == _ENCODED and self.depth == _BESIDE:
            self.ended = self.parser.CurrentByteIndex
        elif name == _MANIFEST:
            self.in_manifest = False
        elif name == _CONTENT_ID and self.text is not None:
            written = "".join(self.text).strip()
            self.names[written.removeprefix("cid:")] = written
            self.text = None
        self.depth -= 1
        if self.depth == 0:
            self.root_ended = self.parser.CurrentByteIndex

    def characters(self, text: str) -> None:
        self._pass()
        if self.text is not None:
            self.text.append(text)

    def _pass(self) -> None:
        if self.ended is not None and self.passed is None:
            self.passed = self.parser.CurrentByteIndex


def seam_of(pieces: Iterable[bytes]) -> Seam:
    """Find where attachments can be inserted into an accepted package, given in chunks.

    The position is before the end of ``AttachmentEncoded``, which is added if missing or empty.
    """
    parser = ParserCreate(namespace_separator=" ")
    state = _Reading(parser)
    parser.StartElementHandler = state.start
    parser.EndElementHandler = state.end
    parser.CharacterDataHandler = state.characters
    for piece in pieces:
        parser.Parse(piece, False)
    parser.Parse(b"", True)
    if state.started is None or state.ended is None or state.passed is None:
        at = state.root_ended
        return Seam(start=at, end=at, before=_OPEN, after=_CLOSE, names=state.names)
    if state.ended < state.passed:
        return Seam(start=state.ended, end=state.ended, names=state.names)
    # <AttachmentEncoded/>: expat reports its end at the offset after the element.
    return Seam(
        start=state.started,
        end=state.ended,
        before=_OPEN,
        after=_CLOSE,
        names=state.names,
    )


def head_of(seam: Seam, content_id: str, name: str | None, content_type: str | None) -> bytes:
    """Return the markup before the Base64 text of an attachment."""
    lines = [("ContentId", seam.names.get(content_id, content_id)), ("AttachmentName", name)]
    lines.append(("ContentType", content_type))
    elements = "".join(f"<{tag}>{escape(text)}</{tag}>" for tag, text in lines if text is not None)
    return f'<Attachment xmlns="{QCVN}">{elements}<ContentTransferEncoded>'.encode()


def tail() -> bytes:
    """Return the markup after the Base64 text of an attachment."""
    return _TAIL


def most_bytes(size_bytes: int, attachments: Iterable[int]) -> int:
    """Return the largest possible size in bytes of a package with attachments of these sizes."""
    return size_bytes + sum(encoded_bytes(size) + AROUND_MOST for size in attachments)


def encoded_bytes(size_bytes: int) -> int:
    """Return the length of the Base64 encoding of ``size_bytes``, without line breaks."""
    return 4 * ((size_bytes + 2) // 3)


def encode_pieces(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Encode a stream of byte chunks as Base64."""
    left = b""
    for piece in pieces:
        data = left + piece
        cut = len(data) - len(data) % 3
        if cut:
            yield b2a_base64(data[:cut], newline=False)
        left = data[cut:]
    if left:
        yield b2a_base64(left, newline=False)
