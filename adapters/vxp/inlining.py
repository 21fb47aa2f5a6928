"""Stream a delivery and its detached attachments as one file, using constant memory.

The clients of this API can receive attachments only inside the file. The envelope's signed bytes
stay unchanged; see :mod:`axis.envelope.inlining`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import TYPE_CHECKING, Final

from adapters.rest.request import Call
from adapters.rest.response import Answer, span_of
from adapters.vxp.errors import PartsTooLargeError
from axis.envelope.inlining import encode_pieces, encoded_bytes, head_of, most_bytes, seam_of, tail

if TYPE_CHECKING:
    from axis.store.bodies import Bodies
    from axis.store.detached_attachments import PackagePart

#: Characters in a Base64 group; every piece of text starts at a whole group.
_GROUP: Final = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class _Segment:
    """A contiguous section of an assembled package file, with a function that reads it."""

    size_bytes: int
    read: Callable[[int], Iterator[bytes]]  #: reads from an offset on


def demand_fits(size_bytes: int, parts: Sequence[PackagePart], *, limit: int) -> None:
    """Check that a package with its attachments inside does not exceed the API's limit.

    Raises:
        PartsTooLargeError: it is too large.
    """
    whole = most_bytes(size_bytes, (part.size_bytes for part in parts))
    if parts and whole > limit:
        raise PartsTooLargeError(got=whole, limit=limit, parts=len(parts))


async def as_whole(
    call: Call,
    digest: bytes,
    size_bytes: int,
    parts: Sequence[PackagePart],
    *,
    headers: Mapping[str, str],
) -> tuple[int, Answer]:
    """Return the size and the response for a package with its attachments inlined.

    The response contains the whole file or the requested range. All stored bytes are read and
    compared with their digests first.

    Raises:
        BodyMissingError, BodyCorruptError: the store is damaged.
    """
    installation = call.installation
    segments = await installation.in_thread(
        _segments, installation.bodies, digest, size_bytes, parts
    )
    size = sum(segment.size_bytes for segment in segments)
    etag = f'"{digest.hex()}-whole"'
    fields = {"etag": etag, "accept-ranges": "bytes"} | dict(headers)
    span = span_of(call, etag, size)
    if span is False:
        return size, Answer(status=416, headers=fields | {"content-range": f"bytes */{size}"})
    first, end = span if isinstance(span, tuple) else (0, size)
    if span is not None:
        fields["content-range"] = f"bytes {first}-{end - 1}/{size}"
    return size, Answer(
        status=206 if span is not None else 200,
        body=_pieces(call, segments, first, end - first),
        length=end - first,
        headers=fields,
    )


def _segments(
    bodies: Bodies, digest: bytes, size_bytes: int, parts: Sequence[PackagePart]
) -> list[_Segment]:
    # Do not send damaged bytes: reading the envelope here also verifies its digest.
    seam = seam_of(bodies.stream(digest))
    for part in parts:
        bodies.check(part.digest)
    segments = [_stored(bodies, digest, 0, seam.start), _text(seam.before)]
    for part in parts:
        segments.append(_text(head_of(seam, part.content_id, part.name, part.content_type)))
        segments.append(_encoded(bodies, part))
        segments.append(_text(tail()))
    segments += [_text(seam.after), _stored(bodies, digest, seam.end, size_bytes)]
    return [segment for segment in segments if segment.size_bytes]


def _text(text: bytes) -> _Segment:
    return _Segment(size_bytes=len(text), read=lambda start: iter([text[start:]]))


def _stored(bodies: Bodies, digest: bytes, first: int, end: int) -> _Segment:
    def read(start: int) -> Iterator[bytes]:
        left = end - first - start
        for piece in bodies.stream(digest, start=first + start):
            yield piece[:left]
            left -= len(piece)
            if left <= 0:
                return

    return _Segment(size_bytes=end - first, read=read)


def _encoded(bodies: Bodies, part: PackagePart) -> _Segment:
    def read(start: int) -> Iterator[bytes]:
        group, within = divmod(start, _GROUP)
        pieces = encode_pieces(bodies.stream(part.digest, start=3 * group))
        for first in islice(pieces, 1):
            yield first[within:]
        yield from pieces

    return _Segment(size_bytes=encoded_bytes(part.size_bytes), read=read)


async def _pieces(
    call: Call, segments: Sequence[_Segment], first: int, left: int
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
