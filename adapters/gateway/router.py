"""Route requests to the APIs, and convert unknown paths and errors to error responses."""

from __future__ import annotations

import asyncio
import itertools
import logging
import secrets
import time
from collections.abc import Callable, Mapping
from typing import Any, Final
from urllib.parse import unquote

from starlette.types import ASGIApp, Message, Receive, Scope, Send
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware

from adapters.gateway.addresses import is_in_networks, parse_networks
from adapters.gateway.admission import CURRENT_TICKET, AdmissionTicket, create_shares, get_ticket
from adapters.gateway.refusals import (
    as_refusal,
    encode_problem,
    get_http_status,
    iter_refusal_headers,
    parse_accept_language,
)
from axis.errors import AxisError, FaultCategory, Refusal
from axis.metrics import increment_counter, observe_histogram
from axis.settings import GatewaySettings

log = logging.getLogger(__name__)

#: Headers sent with every response.
DEFAULT_HEADERS: Final = ((b"x-content-type-options", b"nosniff"), (b"cache-control", b"no-store"))
#: Sent over HTTPS only (RFC 6797 §7.2).
_HSTS_HEADER: Final = (b"strict-transport-security", b"max-age=31536000")
#: Health checks, the console and submissions are still served with somewhat more connections.
_RESERVED_PREFIXES: Final = ("/health", "/ready", "/console")
_SUBMISSION_SUFFIXES: Final = ("/v1/packages", "/sendEdoc")
_RESERVE_FACTOR: Final = 1.25
_IDENTITY_ENCODINGS: Final = (b"", b"identity")


class GatewayRouter:
    """The gateway's top-level ASGI application, which routes requests to the APIs."""

    def __init__(
        self,
        apis: Mapping[str, ASGIApp],
        settings: GatewaySettings,
        connections: Callable[[], int],
    ) -> None:
        """Initialize the router with the APIs that it serves.

        Args:
            apis: applications by path prefix, such as ``/v1``.
            settings: limits, and the trusted proxies.
            connections: returns the present number of connections.
        """
        self._apis = dict(apis)
        self._settings = settings
        self._connections = connections
        self._proxies = parse_networks(settings.proxies)
        self._prefix = settings.prefix
        self._run = secrets.token_hex(4)  #: prefix of this process's request ids
        self._numbers = itertools.count(1)
        self._shares = create_shares(settings)
        self._app: ASGIApp = self._route
        if settings.proxies:
            # A socket that listens on `::` reports an IPv4 proxy by its mapped address.
            ipv4 = (network for network in self._proxies if network.version == 4)
            trusted = [f"::ffff:{each.network_address}/{each.prefixlen + 96}" for each in ipv4]
            trusted += map(str, self._proxies)
            self._app = ProxyHeadersMiddleware(self._route, trusted_hosts=trusted)  # type: ignore[arg-type, assignment]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one HTTP request."""
        if scope["type"] != "http":
            return
        request_id = f"{self._run}{next(self._numbers):08x}"
        state = scope.setdefault("state", {})
        state["request_id"] = request_id
        state["prefix"] = self._prefix
        if self._prefix:
            scope["path"] = self._remove_prefix(scope["path"])
        client = scope.get("client")
        state["from_proxy"] = bool(self._proxies) and is_in_networks(
            client[0] if client else None, self._proxies
        )
        ticket = state["ticket"] = AdmissionTicket(self._shares, state.get("is_gone", bool))
        CURRENT_TICKET.set(ticket)
        response = _ResponseSender(send, request_id, self._get_api_name(scope["path"]), scope)
        try:
            self._check_request_limits(scope)
            await self._app(scope, receive, response.send)
        except asyncio.CancelledError:
            raise
        except Exception as error:
            if isinstance(error, AxisError) and error.code == "http.too-many":
                pass  # a metric counts these, because logging them would add to the load
            elif isinstance(error, AxisError) and error.fault is FaultCategory.OUTAGE:
                # Hosts and files are logged for the operator but not sent to the caller.
                log.warning(
                    "service unavailable; asked the client to retry later",
                    extra={"request": request_id, "code": error.code, "facts": dict(error.facts)},
                )
            elif not isinstance(error, AxisError) or error.fault is FaultCategory.AXIS:
                # The boundary: the log gets the traceback, the caller a request id to quote.
                log.exception("a request failed", extra={"request": request_id})
            if response.started:
                raise  # the server closes the connection, so the truncation is visible
            await send_problem_response(scope, response.send, as_refusal(error))
        finally:
            ticket.end()

    def _remove_prefix(self, path: str) -> str:
        """Remove the public URL prefix from a path unless a proxy has already removed it."""
        rest = path.removeprefix(unquote(self._prefix))
        return rest if rest.startswith("/") and self._get_api_name(rest) != "none" else path

    def _get_api_name(self, path: str) -> str:
        """Return the name of the API that serves a path, for use as a metric label.

        Unknown paths yield ``none``, so callers cannot create arbitrary labels.
        """
        mount = "/" + path[1:].partition("/")[0]
        return mount[1:] if mount in self._apis else "none"

    def _check_request_limits(self, scope: Scope) -> None:
        settings = self._settings
        path = scope["path"]
        has_reserve = path.startswith(_RESERVED_PREFIXES) or path.endswith(_SUBMISSION_SUFFIXES)
        if self._connections() > settings.connections * (_RESERVE_FACTOR if has_reserve else 1):
            raise AxisError("http.too-many", retry_after_s=5)
        if scope["state"].get("head_size", 0) > settings.head_bytes:
            raise AxisError("http.head-too-long", limit=settings.head_bytes)
        for name, value in scope["headers"]:
            if name == b"content-encoding" and value.strip().lower() not in _IDENTITY_ENCODINGS:
                raise AxisError("http.compressed", got=_truncate_header_value(value))

    async def _route(self, scope: Scope, receive: Receive, send: Send) -> None:
        path: str = scope["path"]
        mount = "/" + path[1:].partition("/")[0]
        api = self._apis.get(mount)
        if api is None:
            raise AxisError("http.not-found")
        inner = dict(scope)
        inner["root_path"] = scope.get("root_path", "") + mount
        await api(inner, receive, send)


class _ResponseSender:
    """An ASGI send wrapper that adds the standard headers and records response metrics."""

    def __init__(self, send: Send, request_id: str, api: str, scope: Scope) -> None:
        self._send = send
        self._scope = scope  #: with the scheme stated by a trusted proxy
        self._id = request_id.encode()
        self._api = api
        self._began = time.perf_counter()
        self.started = False

    async def send(self, message: Message) -> None:
        """Forward an ASGI message."""
        if message["type"] == "http.response.start":
            self.started = True
            get_ticket(self._scope).leave()  # the rest depends on the client's speed
            increment_counter(
                "axis_http_requests", door=self._api, status=f"{message['status'] // 100}xx"
            )
            observe_histogram(
                "axis_http_seconds", time.perf_counter() - self._began, door=self._api
            )
            headers = list(message.get("headers", ()))
            names = {name for name, _ in headers}
            always = (
                (*DEFAULT_HEADERS, _HSTS_HEADER)
                if self._scope["scheme"] == "https"
                else DEFAULT_HEADERS
            )
            headers += [header for header in always if header[0] not in names]
            headers.append((b"request-id", self._id))
            # Headers that an API adds to all responses of this operation, including errors.
            fields: Mapping[str, str] = self._scope["state"].get("fields", {})
            headers += [(name.encode(), value.encode()) for name, value in fields.items()]
            message = {**message, "headers": headers}
        await self._send(message)


async def send_problem_response(
    scope: Scope,
    send: Send,
    refusal: Refusal,
    *,
    more: Mapping[str, Any] | None = None,
) -> None:
    """Send a refusal as RFC 9457 problem details in the caller's language."""
    accepted = next((v for n, v in scope["headers"] if n == b"accept-language"), b"")
    body = encode_problem(
        refusal,
        parse_accept_language(accepted.decode("latin-1")),
        instance=f"urn:axis:request:{scope['state'].get('request_id', '')}",
        more=more,
        prefix=scope["state"].get("prefix", ""),
    )
    headers = [
        (n.encode(), v.encode("latin-1", "replace")) for n, v in iter_refusal_headers(refusal)
    ]
    headers.append((b"content-length", str(len(body)).encode()))
    await send(
        {"type": "http.response.start", "status": get_http_status(refusal), "headers": headers}
    )
    await send({"type": "http.response.body", "body": body})


def _truncate_header_value(value: bytes) -> str:
    return value.decode("latin-1")[:40]
