"""Stream a delivery and its detached attachments as one file, using constant memory.

The clients of this API can receive attachments only inside the file. The envelope's signed bytes
stay unchanged; see :mod:`axis.envelope.inlining`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING, Final

from adapters.gateway.admission import get_ticket
from adapters.gateway.downloads import parse_range_header
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse
from axis.envelope.inlining import (
    build_attachment_prefix,
    compute_base64_length,
    encode_base64_chunks,
    find_insertion_point,
    get_attachment_suffix,
)

if TYPE_CHECKING:
    from axis.store.bodies import BodyStore
    from axis.store.detached_attachments import PackageAttachmentRecord

#: Characters in a Base64 group; every piece of text starts at a whole group.
_BASE64_GROUP_CHARS: Final = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class _FileSegment:
    """A contiguous section of a package file and a function that reads it."""

    size_bytes: int
    read: Callable[[int], Iterator[bytes]]  #: reads from an offset on


async def make_inlined_response(
    call: RestRequest,
    digest: bytes,
    size_bytes: int,
    parts: Sequence[PackageAttachmentRecord],
    *,
    headers: Mapping[str, str],
) -> tuple[int, ApiResponse]:
    """Inline a package's attachments and return the total size and the HTTP response.

    The response contains the whole file or the requested range. All stored bytes are read and
    compared with their digests first.

    Raises:
        BodyMissingError, BodyCorruptError: the store is damaged.
    """
    installation = call.installation
    (ticket := get_ticket(call.scope)).start_transfer()
    async with ticket.take_turn():
        for part in parts:
            await installation.content.verify(part.digest, part.size_bytes)
        segments = await installation.in_thread(
            _build_segments, installation.bodies, digest, size_bytes, parts
        )
    size = sum(segment.size_bytes for segment in segments)
    etag = f'"{digest.hex()}-whole"'
    fields = {"etag": etag, "accept-ranges": "bytes"} | dict(headers)
    span = parse_range_header(call, etag, size)
    if span is False:
        return size, ApiResponse(status=416, headers=fields | {"content-range": f"bytes */{size}"})
    first, end = span if isinstance(span, tuple) else (0, size)
    if span is not None:
        fields["content-range"] = f"bytes {first}-{end - 1}/{size}"
    return size, ApiResponse(
        status=206 if span is not None else 200,
        body=_stream_segments(call, segments, first, end - first),
        length=end - first,
        headers=fields,
    )


def iter_inlined_file(
    bodies: BodyStore, digest: bytes, size_bytes: int, parts: Sequence[PackageAttachmentRecord]
) -> Iterator[bytes]:
    """Yield a package with its detached attachments inside it.

    Raises:
        BodyMissingError, BodyCorruptError: the store is damaged.
    """
    for part in parts:
        bodies.check(part.digest)
    if not parts:
        yield from bodies.stream(digest)
    for segment in _build_segments(bodies, digest, size_bytes, parts) if parts else ():
        yield from segment.read(0)


def _build_segments(
    bodies: BodyStore, digest: bytes, size_bytes: int, parts: Sequence[PackageAttachmentRecord]
) -> list[_FileSegment]:
    # Do not send damaged bytes: reading the envelope here also verifies its digest.
    seam = find_insertion_point(bodies.stream(digest))
    segments = [
        _make_stored_segment(bodies, digest, 0, seam.start),
        _make_literal_segment(seam.before),
    ]
    for part in parts:
        segments.append(
            _make_literal_segment(
                build_attachment_prefix(seam, part.content_id, part.name, part.content_type)
            )
        )
        segments.append(_make_base64_segment(bodies, part))
        segments.append(_make_literal_segment(get_attachment_suffix()))
    segments += [
        _make_literal_segment(seam.after),
        _make_stored_segment(bodies, digest, seam.end, size_bytes),
    ]
    return [segment for segment in segments if segment.size_bytes]


def _make_literal_segment(text: bytes) -> _FileSegment:
    return _FileSegment(size_bytes=len(text), read=lambda start: iter([text[start:]]))


def _make_stored_segment(bodies: BodyStore, digest: bytes, first: int, end: int) -> _FileSegment:
    def read(start: int) -> Iterator[bytes]:
        left = end - first - start
        for piece in bodies.stream(digest, start=first + start):
            yield piece[:left]
            left -= len(piece)
            if left <= 0:
                return

    return _FileSegment(size_bytes=end - first, read=read)


def _make_base64_segment(bodies: BodyStore, part: PackageAttachmentRecord) -> _FileSegment:
    def read(start: int) -> Iterator[bytes]:
        group, within = divmod(start, _BASE64_GROUP_CHARS)
        pieces = encode_base64_chunks(bodies.stream(part.digest, start=3 * group, verify=False))
        for first in islice(pieces, 1):
            yield first[within:]
        yield from pieces

    return _FileSegment(size_bytes=compute_base64_length(part.size_bytes), read=read)


async def _stream_segments(
    call: RestRequest, segments: Sequence[_FileSegment], first: int, left: int
) -> AsyncIterator[bytes]:
    for segment in segments:
        if first >= segment.size_bytes:
            first -= segment.size_bytes
            continue
        source = segment.read(first)
        first = 0
        while left > 0 and (piece := await call.installation.in_thread(next, source, b"")):
            yield piece[:left]
            left -= len(piece)
        if left <= 0:
            return
