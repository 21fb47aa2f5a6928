"""The server's HTTP protocol class, with limits against slow or malformed requests.

It limits input that the parser (llhttp) accepts and that the server would otherwise wait for or
collect without bound: long or slow headers, chunks with more framing than data, and headers after
the body. An offer to upgrade is ignored, as RFC 9110 §7.8 allows, because the parser would
otherwise treat the body as the next request. A TLS client's certificate is passed on by the ASGI
TLS extension.

Callers can always read their response. This includes HTTP/1.0 clients, which do not support chunks,
and clients that finish sending a request that was refused at its beginning.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
import struct
from functools import partial
from typing import Any, ClassVar, Final

import httptools
import msgspec
from starlette.types import ASGIApp, Message, Receive, Scope, Send
from uvicorn.protocols.http.httptools_impl import (
    STATUS_LINE,
    HttpToolsProtocol,
    RequestResponseCycle,
)

from axis.errors import AxisError
from axis.settings import GatewaySettings

#: Bytes of chunk framing that are always allowed.
FRAMING_ALLOWANCE_BYTES: Final = 64 * 1024
#: A request body that continues after the response is read and discarded, so that the response
#: arrives. This is the initial time (s) allowed for that.
LINGER_S: Final = 3.0
#: The time is extended while the body keeps this rate (bytes/s).
LINGER_MIN_BYTES_PER_S: Final = 16 * 1024
#: The maximum time (s) and the maximum number of bytes for discarding a body.
MAX_LINGER_S: Final = 600.0
MAX_LINGER_BYTES: Final = 256 * 1024 * 1024


class GuardedHttpProtocol(HttpToolsProtocol):
    """An HTTP/1.1 protocol handler that enforces size limits and timeouts.

    :func:`create_protocol_class` creates a subclass for given settings.
    """

    head_bytes: ClassVar[int] = 32 * 1024
    head_s: ClassVar[float] = 10.0
    body_s: ClassVar[float] = 30.0

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.app = partial(self._run_app, self.app)
        self._in_head = True
        self._head_fed = 0  #: bytes received since the head began, in whole pieces
        self._head_size = 0  #: bytes of the present request's target and headers
        self._body_fed = 0
        self._body_bytes = 0
        self._head_timer: asyncio.TimerHandle | None = None
        self._linger_timer: asyncio.TimerHandle | None = None
        #: response time, while the request body is still arriving
        self._answered_at: float | None = None
        self._discarded = 0  #: bytes of that body discarded since then
        self._closes = False  #: close the connection after that body
        self._tls: dict[str, Any] | None = None
        self._upgrade_offered = False  #: the parser stopped after a head with an upgrade offer
        self._repeats_head = False  #: the new parser repeats callbacks of the old one
        self._refused = False  #: discard input until the caller has the response

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Start the timeout for receiving the first request's headers."""
        super().connection_made(transport)
        self._tls = _build_tls_extension(transport)
        self._start_head_timer()

    def connection_lost(self, exc: Exception | None) -> None:
        """Cancel the connection's timers and release the application wrapper."""
        self._stop_head_timer()
        if self._linger_timer is not None:
            self._linger_timer.cancel()
        self.app = self.config.loaded_app  # our wrapper holds a reference to this connection
        super().connection_lost(exc)

    def data_received(self, data: bytes | memoryview) -> None:
        """Parse received bytes, and refuse input that exceeds a limit."""
        if self._refused or self.transport.is_closing():
            return
        if self._in_head:
            if self._head_fed == 0 and self._head_timer is None:
                self._start_head_timer()
            self._head_fed += len(data)
        else:
            self._body_fed += len(data)
        self._feed(data)
        if self._refused or self.transport.is_closing():
            return
        if self._answered_at is not None:
            self._discarded += len(data)
            self._linger(self._answered_at)
        if self._in_head and self._head_fed > self.head_bytes:
            self._refuse(431, AxisError("http.head-too-long", limit=self.head_bytes))
        elif self._body_fed - self._body_bytes > FRAMING_ALLOWANCE_BYTES + self._body_bytes:
            self._refuse(
                400,
                AxisError(
                    "http.malformed", reason="the chunked encoding overhead is larger than the body"
                ),
            )

    def _feed(self, data: bytes | memoryview) -> None:
        self._unset_keepalive_if_required()
        try:
            self.parser.feed_data(data)
        except httptools.HttpParserUpgrade as offer:
            self._ignore_upgrade(data[offer.args[0] :])
        except httptools.HttpParserError:
            self.send_400_response("")

    def _ignore_upgrade(self, rest: bytes | memoryview) -> None:
        """Ignore a request's protocol upgrade offer and continue parsing it as HTTP/1.1."""
        framing = (b"content-length", b"transfer-encoding")
        head = [
            b"POST / HTTP/1.1",
            *(b"%b: %b" % header for header in self.headers if header[0] in framing),
        ]
        self.parser = httptools.HttpRequestParser(self)
        self.parser.set_dangerous_leniencies(lenient_data_after_close=True)  # as the server has it
        self._upgrade_offered, self._repeats_head = False, True
        self._feed(b"\r\n".join([*head, b"", b""]))
        self._repeats_head = False
        if rest and not self._refused:
            self._feed(rest)

    def on_message_begin(self) -> None:
        """Begin parsing the headers of a new request."""
        if self._repeats_head:
            return
        super().on_message_begin()
        self._in_head = True
        self._head_size = 0
        if self._tls is not None:
            self.scope["extensions"] = {"tls": self._tls}  # type: ignore[dict-item]

    def on_url(self, url: bytes) -> None:
        """Handle a fragment of the request target and count its size."""
        if self._repeats_head:
            return
        self._head_size += len(url)
        super().on_url(url)

    def on_header(self, name: bytes, value: bytes) -> None:
        """Handle a request header, ignoring trailers after the body."""
        if not self._in_head or self._repeats_head:
            return
        self._head_size += len(name) + len(value) + 4
        super().on_header(name, value)

    def on_headers_complete(self) -> None:
        """Finish the request headers and record their size for the router's size check."""
        if self._repeats_head:
            return
        self._upgrade_offered = self.parser.should_upgrade()
        self._in_head = False
        self._head_fed = 0
        self._body_fed = self._body_bytes = 0
        self._stop_head_timer()
        self.scope["state"]["head_size"] = self._head_size
        super().on_headers_complete()
        if self._upgrade_offered and self.scope["http_version"] == "1.1":
            # uvicorn would close the connection, because its own parser skips such a body.
            self.cycle.keep_alive = self.parser.should_keep_alive()

    def on_body(self, body: bytes) -> None:
        """Handle a chunk of the request body and count its size."""
        self._body_bytes += len(body)
        super().on_body(body)

    def on_message_complete(self) -> None:
        """Finish the current request and reset the counters for the next one."""
        if self._upgrade_offered:
            return  # only the old parser is done; the body is still to come
        super().on_message_complete()
        if self._answered_at is not None:
            self._end_lingering()
        self._in_head = True
        self._head_fed = 0
        self._body_fed = self._body_bytes = 0

    def on_response_complete(self) -> None:
        """Finish the response and discard a limited amount of unread request body."""
        super().on_response_complete()
        if self.transport.is_closing() or not self.cycle.response_complete:
            return
        if not self._in_head:
            self._answered_at, self._discarded = self.loop.time(), 0
            if self._closes and self.transport.can_write_eof():
                self.transport.write_eof()
            self._linger(self._answered_at)
        elif self._closes:
            self.transport.close()

    def _linger(self, since: float) -> None:
        """Wait for the rest of a request body after responding, or close the connection."""
        if self._linger_timer is not None:
            self._linger_timer.cancel()
        granted_s = min(LINGER_S + self._discarded / LINGER_MIN_BYTES_PER_S, MAX_LINGER_S)
        left_s = since + granted_s - self.loop.time()
        if left_s <= 0 or self._discarded > MAX_LINGER_BYTES:
            self.transport.close()
        else:
            pause_s = min(left_s, self.body_s)
            self._linger_timer = self.loop.call_later(pause_s, self.transport.close)

    def _end_lingering(self) -> None:
        """Close the connection or keep it alive after discarding the unread request body.

        With no unread bytes left, the response reaches the caller.
        """
        self._answered_at = None
        if self._linger_timer is not None:
            self._linger_timer.cancel()
            self._linger_timer = None
        if self._closes:
            self.transport.close()
        else:
            self.timeout_keep_alive_task = self.loop.call_later(
                self.timeout_keep_alive, self.timeout_keep_alive_handler
            )

    async def _run_app(self, app: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
        """Run the ASGI application and ensure that clients can detect a truncated response."""
        cycle: RequestResponseCycle = send.__self__  # type: ignore[attr-defined]
        scope["state"]["is_gone"] = lambda: cycle.disconnected
        ends_with_connection = False

        async def send_on(message: Message) -> None:
            nonlocal ends_with_connection
            if message["type"] != "http.response.start":
                if ends_with_connection:
                    cycle.expected_content_length = len(message.get("body", b""))
                await send(message)
                return
            if scope["http_version"] == "1.0":
                names = {name.lower() for name, _ in message.get("headers", ())}
                ends_with_connection = b"content-length" not in names
                if ends_with_connection:
                    cycle.chunked_encoding = False
            await send(message)
            if cycle.more_body:
                # Closing with unread bytes would make the caller lose the response.
                self._closes, cycle.keep_alive = not cycle.keep_alive, True

        try:
            await app(scope, receive, send_on)
        except BaseException:
            if ends_with_connection and not cycle.response_complete:
                _reset_connection(cycle.transport)  # a normal close would hide the truncation
            raise

    def send_400_response(self, msg: str) -> None:
        """Respond to malformed input with status 400 and problem details."""
        self._refuse(400, AxisError("http.malformed", reason="the request could not be parsed"))

    def _refuse(self, status: int, error: AxisError) -> None:
        self._stop_head_timer()
        if self._answered_at is not None:  # the caller already has its response
            self.transport.close()
            return
        refusal = error.refusal
        body = msgspec.json.encode(
            {
                "type": f"/v1/errors/{refusal.code}",
                "title": refusal.text("en"),
                "status": status,
                "code": refusal.code,
                "fault": refusal.fault.value,
                "hint": refusal.hint("en"),
            }
        )
        cycle = self.cycle
        if cycle is None or cycle.response_complete or not cycle.response_started:
            self.transport.write(
                b"".join(
                    (
                        STATUS_LINE[status],
                        b"content-type: application/problem+json\r\ncontent-length: ",
                        str(len(body)).encode(),
                        b"\r\nconnection: close\r\n\r\n",
                        body,
                    )
                )
            )
        if cycle is not None and not cycle.response_complete:
            cycle.disconnected = True
            cycle.message_event.set()
        self._refused = True
        self._unset_keepalive_if_required()
        # Closing while bytes still arrive would also make the caller lose the response.
        if self.transport.can_write_eof():
            self.transport.write_eof()
            self._linger_timer = self.loop.call_later(LINGER_S, self.transport.close)
        else:
            self.transport.close()

    def _start_head_timer(self) -> None:
        self._head_timer = self.loop.call_later(self.head_s, self._on_header_timeout)

    def _stop_head_timer(self) -> None:
        if self._head_timer is not None:
            self._head_timer.cancel()
            self._head_timer = None

    def _on_header_timeout(self) -> None:
        self._head_timer = None
        if not self.transport.is_closing():
            self._refuse(408, AxisError("http.too-slow", limit=int(self.head_s)))


def create_protocol_class(settings: GatewaySettings) -> type[GuardedHttpProtocol]:
    """Create an HTTP protocol class with the limits from the gateway settings."""
    bounds = {name: getattr(settings, name) for name in ("head_bytes", "head_s", "body_s")}
    return type("Guarded", (GuardedHttpProtocol,), bounds)


def _reset_connection(transport: asyncio.Transport) -> None:
    """Abort a connection with a TCP reset so that the client sees an error."""
    known = transport.get_extra_info("socket")
    with socket.fromfd(known.fileno(), known.family, known.type) as same:
        same.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    transport.abort()


def _build_tls_extension(transport: asyncio.Transport) -> dict[str, Any] | None:
    """Build the ASGI TLS extension data, or return None for a connection without TLS.

    The chain contains only the client's own certificate: Python 3.11 does not provide the others.
    """
    tls = transport.get_extra_info("ssl_object")
    if tls is None:
        return None
    der = tls.getpeercert(binary_form=True)
    chain = [ssl.DER_cert_to_PEM_cert(der)] if der else []
    return {
        "server_cert": None,
        "client_cert_chain": chain,
        "client_cert_name": None,
        "client_cert_error": None,
        "tls_version": None,
        "cipher_suite": None,
    }
