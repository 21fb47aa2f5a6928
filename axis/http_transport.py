"""Connect httpx clients through an outgoing proxy, and tell its failures from the server's."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterator, Mapping
from contextlib import AsyncExitStack, contextmanager
from typing import Any, TypeVar

import httpx

from axis.errors import describe_io_error
from axis.proxy import ISOLATION, ISOLATION_REASON, OutgoingProxy
from axis.trust.tls import get_system_context

T = TypeVar("T")


class ProxyFailedError(httpx.ProxyError):
    """The proxy is unreachable or has refused, so the server has certainly not got the request."""

    def __init__(self, proxy: OutgoingProxy, *, status: int = 0, reason: str = "") -> None:
        self.proxy_url, self.status, self.reason = proxy.url, status, reason or f"HTTP {status}"
        super().__init__(f"proxy {proxy.url}: {self.reason}")

    def describe(self) -> str:
        """Return the ``reason`` for an error that keeps its own message and next step."""
        if not self.status:
            return f"the proxy {self.proxy_url} cannot be reached"
        if self.status == httpx.codes.PROXY_AUTHENTICATION_REQUIRED:
            return f"the proxy {self.proxy_url} requires a valid user name and password"
        return f"the request through the proxy {self.proxy_url} got the HTTP status {self.status}"


def describe_connection_error(error: BaseException) -> dict[str, Any]:
    """Return the facts of a failed request. For a proxy, they select its message and next step."""
    if not isinstance(error, ProxyFailedError):
        return {"reason": describe_io_error(error)}
    problems = {0: "proxy.unreachable", 407: "proxy.authentication"}
    problem = problems.get(error.status, "proxy.refused")
    return {"problem": problem, "proxy": error.proxy_url, "reason": error.reason}


def build_connection_options(
    proxy: OutgoingProxy | None, verify: ssl.SSLContext | bool, **pool: Any
) -> dict[str, Any]:
    """Return the arguments with which a synchronous or asynchronous httpx client connects.

    httpx itself must ignore the environment, from which it would also take CAs and passwords.
    """
    options = {"verify": verify, "trust_env": False, **pool}
    if ISOLATION.is_set():
        return options | {"transport": _DrillTransport()}
    return options if proxy is None else options | {"transport": _ProxyTransport(proxy, options)}


def create_transport(proxy: OutgoingProxy | None, verify: ssl.SSLContext) -> httpx.BaseTransport:
    """Return a synchronous transport, for requests that need no client."""
    options = build_connection_options(proxy, verify)
    return options.get("transport") or httpx.HTTPTransport(**options)


def guard_pool(owner: T) -> T:
    """Make the pool of an httpx client or transport, or httpcore's own, drop abandoned connections.

    httpcore 1.0.9 keeps a connection as busy for ever if its handshake in a tunnel fails, or if its
    request is cancelled before it starts. The pool is then full in the end. If asyncio cancels a
    task that is closing several connections, httpcore leaves the remaining ones open.
    """
    transport = getattr(owner, "_transport", owner)
    if isinstance(transport, _ProxyTransport | _DrillTransport):
        return owner  # it has no unguarded pool
    pool: Any = getattr(transport, "_pool", transport)
    assign = pool._assign_requests_to_connections  # noqa: SLF001  it returns those to close
    close = pool._close_connections  # noqa: SLF001

    def drop_abandoned_and_assign() -> list[Any]:
        used = {request.connection for request in pool._requests}  # noqa: SLF001
        abandoned = [each for each in pool.connections if each not in used and not each.is_idle()]
        for connection in abandoned:
            pool._connections.remove(connection)  # noqa: SLF001
        return [*abandoned, *assign()]

    async def close_all(connections: list[Any]) -> None:
        async with AsyncExitStack() as stack:
            for connection in connections:
                stack.push_async_callback(close, [connection])

    pool._assign_requests_to_connections = drop_abandoned_and_assign  # noqa: SLF001
    if hasattr(pool, "aclose"):
        pool._close_connections = close_all  # noqa: SLF001
    return owner


class _DrillTransport(httpx.BaseTransport, httpx.AsyncBaseTransport):
    """A transport that refuses every request."""

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        raise httpx.ConnectError(ISOLATION_REASON, request=request)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        return self.handle_request(request)


class _ProxyTransport(httpx.BaseTransport, httpx.AsyncBaseTransport):
    """A transport that raises :class:`ProxyFailedError`. It serves one client of either kind."""

    def __init__(self, proxy: OutgoingProxy, options: Mapping[str, Any]) -> None:
        self._proxy = proxy
        # The server's private CA and our client certificate do not apply to the proxy.
        context = get_system_context() if proxy.url.startswith("https:") else None
        through = httpx.Proxy(proxy.url, auth=proxy.credentials, ssl_context=context)
        self._synchronous = guard_pool(httpx.HTTPTransport(proxy=through, **options))
        self._asynchronous = guard_pool(httpx.AsyncHTTPTransport(proxy=through, **options))

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        attempt = _Attempt(self._proxy, request.extensions.get("trace"))
        request.extensions["trace"] = attempt.record
        with attempt.attribute_errors():
            response = self._synchronous.handle_request(request)
        if _is_refusal_by_proxy(request, response):
            response.close()
            raise ProxyFailedError(self._proxy, status=response.status_code)
        return response

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        attempt = _Attempt(self._proxy)
        request.extensions["trace"] = attempt.record_async
        with attempt.attribute_errors():
            response = await self._asynchronous.handle_async_request(request)
        if _is_refusal_by_proxy(request, response):
            await response.aclose()
            raise ProxyFailedError(self._proxy, status=response.status_code)
        return response

    def close(self) -> None:
        self._synchronous.close()

    async def aclose(self) -> None:
        await self._asynchronous.aclose()


class _Attempt:
    """The progress of one request, which httpcore reports in trace events."""

    def __init__(self, proxy: OutgoingProxy, trace: Callable[..., None] | None = None) -> None:
        self._proxy, self._trace = proxy, trace
        self._has_passed_proxy = False

    def record(self, event: str, details: Mapping[str, Any]) -> None:
        if self._trace:
            self._trace(event, details)
        is_sending = event.endswith(".send_request_headers.started")
        if event == "proxy.start_tls.started" or (
            is_sending and details["request"].method != b"CONNECT"
        ):
            self._has_passed_proxy = True

    async def record_async(self, event: str, details: Mapping[str, Any]) -> None:
        self.record(event, details)

    @contextmanager
    def attribute_errors(self) -> Iterator[None]:
        try:
            yield
        except httpx.ProxyError as error:  # its text is the status line of the response to CONNECT
            raise ProxyFailedError(self._proxy, status=int(str(error)[:3])) from None
        except httpx.TransportError as error:
            if self._has_passed_proxy or isinstance(error, httpx.UnsupportedProtocol):
                raise
            raise ProxyFailedError(self._proxy, reason=describe_io_error(error)) from error


def _is_refusal_by_proxy(request: httpx.Request, response: httpx.Response) -> bool:
    """Return whether the proxy has answered an unencrypted request instead of forwarding it."""
    if request.url.scheme != "http":
        return False
    if response.status_code == httpx.codes.FORBIDDEN:
        # Servers refuse in JSON. A filter may refuse one upload, although the connection works.
        is_upload = request.headers.get("content-type") == "application/octet-stream"
        return not is_upload and "json" not in response.headers.get("content-type", "")
    squid_error = response.headers.get("x-squid-error", "")
    return response.status_code == httpx.codes.PROXY_AUTHENTICATION_REQUIRED or (
        response.is_error and squid_error.startswith(("ERR_CONNECT_FAIL", "ERR_DNS_FAIL"))
    )
