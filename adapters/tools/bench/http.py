"""A minimal HTTP/1.1 client for load generation.

An ordinary HTTP client would use more processor time than the gateway that is measured.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any, cast

import httptools
import msgspec


@dataclass(slots=True)
class BenchHttpResponse:
    """An HTTP response received during a benchmark.

    ``body`` is empty if the caller chose to discard it.
    """

    status: int
    body: bytes
    size_bytes: int
    retry_after_s: float = 0.0

    def json(self) -> Any:
        """Parse the response body as JSON."""
        return msgspec.json.decode(self.body)


class BenchHttpClient(asyncio.Protocol):
    """A minimal HTTP client that sends one request at a time over one connection."""

    def __init__(self, token: str) -> None:
        self._authorization = f"authorization: Bearer {token}\r\n".encode() if token else b""
        self._transport: asyncio.Transport | None = None
        self._parser: httptools.HttpResponseParser = httptools.HttpResponseParser(self)
        self._waiting: asyncio.Future[BenchHttpResponse] | None = None
        self._body: list[bytes] = []
        self._size = 0
        self._keep = True
        self._retry_after_s = 0.0
        self.is_closed = False

    async def send_request(
        self,
        method: str,
        path: str,
        body: bytes = b"",
        *,
        token: str | None = None,
        media: str = "application/vnd.edxml+xml",
        prefer: str = "",
        keep: bool = True,
    ) -> BenchHttpResponse:
        """Send a request and return the response.

        If ``token`` is given, it replaces the client's own token.
        """
        assert self._transport is not None  # noqa: S101  connected by open_client
        authorization = (
            f"authorization: Bearer {token}\r\n".encode() if token else self._authorization
        )
        self._waiting = asyncio.get_running_loop().create_future()
        self._body, self._size, self._keep = [], 0, keep
        self._parser = httptools.HttpResponseParser(self)
        head = f"{method} {path} HTTP/1.1\r\nhost: axis\r\n".encode() + authorization
        if body:
            head += f"content-type: {media}\r\n".encode()
        if prefer:
            head += f"prefer: {prefer}\r\n".encode()
        if body or method == "POST":
            head += b"content-length: %d\r\n" % len(body)
        self._transport.write(head + b"\r\n" + body)
        return await self._waiting

    def close(self) -> None:
        """Close the connection."""
        if self._transport is not None:
            self._transport.close()

    # --- callbacks of the transport and of the parser ---

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport of the new connection."""
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """Feed the received bytes to the HTTP parser."""
        self._parser.feed_data(data)

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail the pending request when the connection is lost."""
        self.is_closed = True
        if self._waiting is not None and not self._waiting.done():
            self._waiting.set_exception(exc or ConnectionResetError("closed"))

    def on_header(self, name: bytes, value: bytes) -> None:
        """Remember how long the server asks its client to wait."""
        if name == b"retry-after":
            self._retry_after_s = float(value)

    def on_body(self, piece: bytes) -> None:
        """Handle a chunk of the response body.

        The chunk's size is always counted. Its bytes are kept only if the caller asked for the
        body.
        """
        self._size += len(piece)
        if self._keep:
            self._body.append(piece)

    def on_message_complete(self) -> None:
        """Complete the pending request with the parsed response."""
        status = self._parser.get_status_code()
        if status >= 200 and self._waiting is not None and not self._waiting.done():
            body, retry_after_s = b"".join(self._body), self._retry_after_s
            self._waiting.set_result(BenchHttpResponse(status, body, self._size, retry_after_s))


async def open_client(host: str, port: int, token: str) -> BenchHttpClient:
    """Connect to an HTTP server and return the client.

    Raises:
        OSError: no server listens at that address.
    """
    loop = asyncio.get_running_loop()
    _, client = await loop.create_connection(lambda: BenchHttpClient(token), host, port)
    return client
