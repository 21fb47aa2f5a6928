"""Build JSON, text and binary responses, with entity tags and RFC 9530 digests."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field

import msgspec
from starlette.types import Scope, Send

from adapters.gateway.admission import get_ticket
from axis.errors import AxisError

_encoder = msgspec.json.Encoder()

EDXML_MEDIA_TYPE = "application/vnd.edxml+xml"
#: The types under which the HTTP API and the AMQP API accept a package.
PACKAGE_MEDIA_TYPES = ("application/xml", EDXML_MEDIA_TYPE, "application/octet-stream", "text/xml")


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


def format_etag(digest: bytes) -> str:
    """Return the entity tag for a digest."""
    return f'"{digest.hex()}"'


def format_digest_header(digest: bytes) -> str:
    """Format a SHA-256 digest as an RFC 9530 header value."""
    return f"sha-256=:{base64.b64encode(digest).decode()}:"
