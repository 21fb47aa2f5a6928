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

QCVN_NAMESPACE: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
_ATTACHMENT_ENCODED_TAG: Final = f"{QCVN_NAMESPACE} AttachmentEncoded"
_MANIFEST_TAG: Final = f"{QCVN_NAMESPACE} edXMLManifest"
_CONTENT_ID_TAG: Final = f"{QCVN_NAMESPACE} ContentId"
_OPENING_TAG: Final = f'<AttachmentEncoded xmlns="{QCVN_NAMESPACE}">'.encode()
_CLOSING_TAG: Final = b"</AttachmentEncoded>"
_ATTACHMENT_SUFFIX: Final = b"</ContentTransferEncoded></Attachment>"
_ENVELOPE_DEPTH: Final = 2  #: depth of the envelope's siblings in the root element

#: Upper bound for the markup around one attachment, used to calculate a size in advance.
MAX_ATTACHMENT_MARKUP_BYTES: Final = 2048


@dataclass(frozen=True, slots=True, kw_only=True)
class InsertionPoint:
    """The position at which attachments are inserted into a package."""

    start: int  #: number of bytes before the attachments
    end: int  #: offset at which the package continues; an empty element in between is dropped
    before: bytes = b""
    after: bytes = b""
    names: Mapping[str, str]  #: ContentId without ``cid:`` → ContentId as written in the manifest


@dataclass(slots=True)
class _ParserState:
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
        self._record_next_offset()
        self.depth += 1
        if name == _ATTACHMENT_ENCODED_TAG and self.depth == _ENVELOPE_DEPTH:
            self.started = self.parser.CurrentByteIndex
        elif name == _MANIFEST_TAG:
            self.in_manifest = True
        elif name == _CONTENT_ID_TAG and self.in_manifest:
            self.text = []

    def end(self, name: str) -> None:
        self._record_next_offset()
        if name == _ATTACHMENT_ENCODED_TAG and self.depth == _ENVELOPE_DEPTH:
            self.ended = self.parser.CurrentByteIndex
        elif name == _MANIFEST_TAG:
            self.in_manifest = False
        elif name == _CONTENT_ID_TAG and self.text is not None:
            written = "".join(self.text).strip()
            self.names[written.removeprefix("cid:")] = written
            self.text = None
        self.depth -= 1
        if self.depth == 0:
            self.root_ended = self.parser.CurrentByteIndex

    def characters(self, text: str) -> None:
        self._record_next_offset()
        if self.text is not None:
            self.text.append(text)

    def _record_next_offset(self) -> None:
        if self.ended is not None and self.passed is None:
            self.passed = self.parser.CurrentByteIndex


def find_insertion_point(pieces: Iterable[bytes]) -> InsertionPoint:
    """Find the position at which to insert attachments into an accepted package.

    The package is passed in chunks.

    The position is before the end of ``AttachmentEncoded``, which is added if missing or empty.
    """
    parser = ParserCreate(namespace_separator=" ")
    state = _ParserState(parser)
    parser.StartElementHandler = state.start
    parser.EndElementHandler = state.end
    parser.CharacterDataHandler = state.characters
    for piece in pieces:
        parser.Parse(piece, False)
    parser.Parse(b"", True)
    if state.started is None or state.ended is None or state.passed is None:
        at = state.root_ended
        return InsertionPoint(
            start=at, end=at, before=_OPENING_TAG, after=_CLOSING_TAG, names=state.names
        )
    if state.ended < state.passed:
        return InsertionPoint(start=state.ended, end=state.ended, names=state.names)
    # <AttachmentEncoded/>: expat reports its end at the offset after the element.
    return InsertionPoint(
        start=state.started,
        end=state.ended,
        before=_OPENING_TAG,
        after=_CLOSING_TAG,
        names=state.names,
    )


def build_attachment_prefix(
    seam: InsertionPoint, content_id: str, name: str | None, content_type: str | None
) -> bytes:
    """Return the markup before the Base64 text of an attachment."""
    lines = [("ContentId", seam.names.get(content_id, content_id)), ("AttachmentName", name)]
    lines.append(("ContentType", content_type))
    elements = "".join(f"<{tag}>{escape(text)}</{tag}>" for tag, text in lines if text is not None)
    return f'<Attachment xmlns="{QCVN_NAMESPACE}">{elements}<ContentTransferEncoded>'.encode()


def get_attachment_suffix() -> bytes:
    """Return the markup after the Base64 text of an attachment."""
    return _ATTACHMENT_SUFFIX


def compute_max_inlined_size(size_bytes: int, attachments: Iterable[int]) -> int:
    """Return the maximum size of a package, in bytes, once its attachments are embedded."""
    return size_bytes + sum(
        compute_base64_length(size) + MAX_ATTACHMENT_MARKUP_BYTES for size in attachments
    )


def compute_base64_length(size_bytes: int) -> int:
    """Return the Base64-encoded length of the given number of bytes.

    Line breaks are not counted.
    """
    return 4 * ((size_bytes + 2) // 3)


def encode_base64_chunks(pieces: Iterable[bytes]) -> Iterator[bytes]:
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
