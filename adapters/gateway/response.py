"""Build JSON, text and binary responses, with ETag, Range and digest support.

See RFC 9110 and RFC 9530.
"""

from __future__ import annotations

import asyncio
import base64
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import nullcontext
from dataclasses import dataclass, field
from typing import Final

import msgspec
from starlette.types import Scope, Send

from adapters.gateway.admission import get_ticket
from adapters.gateway.content import MAX_BUFFERED_BYTES, MAX_CACHED_FILE_BYTES
from adapters.gateway.request import RestRequest
from adapters.gateway.unpacking import TemporaryContent
from axis.errors import AxisError

_RANGE_PATTERN: Final = re.compile(r"bytes=([0-9]{0,18})-([0-9]{0,18})", re.ASCII)
_encoder = msgspec.json.Encoder()

EDXML_MEDIA_TYPE = "application/vnd.edxml+xml"


@dataclass(slots=True, kw_only=True)
class ApiResponse:
    """An HTTP response whose body is bytes or a stream of chunks."""

    status: int = 200
    body: bytes | AsyncIterator[bytes] = b""
    headers: dict[str, str] = field(default_factory=dict)
    length: int | None = None  #: total length of the stream; None for chunked encoding

    def limit_stream(self, scope: Scope) -> None:
        """Make a streamed body count as a download, which ends when its client has gone.

        Raises:
            AxisError: ``http.too-many``: too many downloads are in progress.
        """
        if not isinstance(self.body, bytes):
            get_ticket(scope).start_transfer()
            self.body = get_ticket(scope).pace(self.body)

    async def send(self, send: Send, *, patience_s: float, with_body: bool = True) -> None:
        """Send the response through the ASGI ``send`` function.

        Raises:
            AxisError: ``http.too-slow``: the caller reads too slowly; the connection must be
                closed.
        """
        whole = self.body if isinstance(self.body, bytes) else None
        length = len(whole) if whole is not None else self.length
        headers = [(name.encode(), value.encode("latin-1")) for name, value in self.headers.items()]
        if length is not None and self.status not in (204, 304):
            headers.append((b"content-length", str(length).encode()))
        await send({"type": "http.response.start", "status": self.status, "headers": headers})
        if not with_body or whole is not None:
            body = whole if with_body and whole is not None else b""
            await send({"type": "http.response.body", "body": body})
            return
        assert not isinstance(self.body, bytes)  # noqa: S101  said above
        async for piece in self.body:
            try:
                async with asyncio.timeout(patience_s):
                    await send({"type": "http.response.body", "body": piece, "more_body": True})
            except TimeoutError as error:
                raise AxisError("http.too-slow", limit=int(patience_s)) from error
        await send({"type": "http.response.body", "body": b""})


def make_json_response(
    value: object, status: int = 200, headers: Mapping[str, str] | None = None
) -> ApiResponse:
    """Build a JSON response from a value."""
    return ApiResponse(
        status=status,
        body=_encoder.encode(value),
        headers={"content-type": "application/json"} | dict(headers or {}),
    )


def make_text_response(text: str) -> ApiResponse:
    """Build a plain text response."""
    return ApiResponse(body=text.encode(), headers={"content-type": "text/plain; charset=utf-8"})


def has_matching_etag(call: RestRequest, etag: str) -> bool:
    """Return whether the request's If-None-Match header matches an ETag."""
    known = call.get_header("if-none-match")
    if known is None:
        return False
    tags = [tag.strip().removeprefix("W/") for tag in known.split(",")]
    return "*" in tags or etag in tags


def parse_range_header(call: RestRequest, etag: str, size: int) -> tuple[int, int] | bool | None:
    """Parse the Range header of a request into ``(first, end)`` byte offsets.

    The result is None for the whole body, and False if the range is not satisfiable. Multiple or
    malformed ranges select the whole body, as RFC 9110 allows.
    """
    header = call.get_header("range")
    if header is None or (call.get_header("if-range") or etag) != etag:
        return None
    found = _RANGE_PATTERN.fullmatch(header.strip())
    if found is None or (not found[1] and not found[2]):
        return None
    if not found[1]:
        first = max(0, size - int(found[2]))
        return (first, size) if int(found[2]) and size else False
    first = int(found[1])
    last = int(found[2]) if found[2] else size - 1
    if found[2] and last < first:
        return None
    return (first, min(last + 1, size)) if first < size else False


async def make_body_response(
    call: RestRequest,
    digest: bytes,
    size: int,
    *,
    media_type: str,
    headers: Mapping[str, str] | None = None,
    source: tuple[TemporaryContent, int] | None = None,
) -> ApiResponse:
    """Build a response that streams stored content or the requested byte range of it.

    Stored bytes are first compared with their digest, so that damaged ones are not sent. With
    ``source``, the bytes come from that temporary content and offset instead.

    Raises:
        BodyMissingError, BodyCorruptError: the stored bytes are missing or damaged.
    """
    installation = call.installation
    etag = format_etag(digest)
    fields = {
        "content-type": media_type,
        "etag": etag,
        "accept-ranges": "bytes",
        "repr-digest": format_digest_header(digest),
        "content-disposition": "attachment",
    } | dict(headers or {})
    span = parse_range_header(call, etag, size)
    if span is False:
        return ApiResponse(status=416, headers=fields | {"content-range": f"bytes */{size}"})
    first, end = span if isinstance(span, tuple) else (0, size)
    if span is None:
        fields["content-digest"] = fields["repr-digest"]
    else:
        fields["content-range"] = f"bytes {first}-{end - 1}/{size}"
    status = 206 if span is not None else 200
    if source is not None:
        content, offset = source
        get_ticket(call.scope).start_transfer()
        pieces = content.stream(installation.in_thread, offset + first, offset + end)
        return ApiResponse(status=status, body=pieces, length=end - first, headers=fields)
    if size <= MAX_BUFFERED_BYTES:
        body = await installation.read_body(digest)
        return ApiResponse(status=status, body=body[first:end], headers=fields)
    (ticket := get_ticket(call.scope)).start_transfer()
    async with ticket.take_turn() if size > MAX_CACHED_FILE_BYTES else nullcontext():
        await installation.content.verify(digest, size)
    pieces = installation.content.stream(digest, first, end)
    return ApiResponse(status=status, body=pieces, length=end - first, headers=fields)


def format_etag(digest: bytes) -> str:
    """Return the entity tag for a digest."""
    return f'"{digest.hex()}"'


def format_digest_header(digest: bytes) -> str:
    """Format a SHA-256 digest as an RFC 9530 header value."""
    return f"sha-256=:{base64.b64encode(digest).decode()}:"
