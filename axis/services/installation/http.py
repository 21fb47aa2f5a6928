"""Send one HTTP request with httpx, through the configured proxy and within limits.

The timeouts of httpx apply to each read, so a server that sends one byte at a time never exceeds
them. This module adds a limit for the whole request. It never decompresses a response.
"""

from __future__ import annotations

import socket
import ssl
import threading
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urljoin, urlsplit

from axis import __version__
from axis.errors import AxisError, describe_io_error
from axis.proxy import OutgoingProxy, choose_proxy
from axis.sections import ProxySettings
from axis.trust.tls import get_system_context

if TYPE_CHECKING:
    import httpx

_REDIRECT_STATUSES: Final = frozenset({301, 302, 303, 307, 308})
_HEADERS: Final = {"User-Agent": f"axis/{__version__}", "Accept-Encoding": "identity"}


class RequestFailedError(OSError):
    """Raised when a request gets no usable response. The message gives the reason."""


class RedirectRefusedError(RequestFailedError):
    """Raised when a server redirects too often, or to an address that is not allowed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HttpResponse:
    """A response with any status."""

    url: str  #: the last URL, after redirects
    status: int
    headers: Mapping[str, str]  #: by case-insensitive name
    body: bytes
    is_truncated: bool  #: the body has only the first ``max_bytes`` of a larger response

    @property
    def is_success(self) -> bool:
        """Whether the status is 2xx."""
        return 200 <= self.status < 300


def send_request(
    url: str,
    *,
    proxy: ProxySettings | str,
    max_bytes: int,
    timeout_s: float,
    total_s: float | None = None,
    body: bytes | None = None,
    method: str = "",
    headers: Mapping[str, str] | None = None,
    redirects: int = 0,
    hosts: Collection[str] | None = None,
    tls: ssl.SSLContext | None = None,
    check_address: Callable[[str], None] | None = None,
) -> HttpResponse:
    """Send a GET request, or a POST request if there is a body, on a connection of its own.

    Args:
        url: an HTTP or HTTPS address.
        proxy: the ``[proxy]`` settings, or a proxy's URL, ``none``, or empty for the variables.
        max_bytes: the maximum number of bytes to return.
        timeout_s: the maximum time for connecting and for each read.
        total_s: the maximum time for the request and its redirects; by default ``timeout_s``.
        body: the content of a POST request, which is repeated after a redirect.
        method: another method than GET or POST.
        headers: additional request headers.
        redirects: the maximum number of redirects. With 0, a redirect is returned as the response.
        hosts: the host names that a redirect may lead to, on any port; by default all.
        tls: the context that verifies the server; by default the system's CAs are trusted.
        check_address: it gets the IP address of a directly connected server before anything is
            sent, and may raise an ``AxisError``.

    Raises:
        RedirectRefusedError: a redirect is not allowed.
        RequestFailedError: there is no complete response within the time limits.
    """
    import httpx  # slow to import, and most commands send no request

    from axis.http_transport import ProxyFailedError

    total_s = total_s or timeout_s
    deadline = time.monotonic() + total_s
    try:
        for _ in range(redirects + 1):
            request = httpx.Request(
                method or ("GET" if body is None else "POST"),
                url,
                headers={**_HEADERS, **(headers or {})},
                content=body,
            )
            if request.url.scheme not in ("http", "https"):
                raise httpx.UnsupportedProtocol(url)
            through = _choose_proxy(url, proxy)
            with _Watchdog(request, timeout_s, deadline, None if through else check_address):
                response = _exchange(request, through, tls, max_bytes)
            location = response.headers.get("Location")
            if not (redirects and location and response.status in _REDIRECT_STATUSES):
                return response
            url = _check_redirect(urljoin(url, location), hosts)
        raise RedirectRefusedError(f"the server redirected more than {redirects} times")
    except RequestFailedError:
        raise
    except ProxyFailedError as error:
        reason = error.describe()
    except (httpx.HTTPError, httpx.InvalidURL, OSError, ValueError, OverflowError) as error:
        reason = describe_io_error(error)
    # Raised without a cause, because describe_io_error would prefer the cause's reason.
    raise RequestFailedError(reason)


def _choose_proxy(url: str, proxy: ProxySettings | str) -> OutgoingProxy | None:
    from urllib.request import getproxies, getproxies_environment, proxy_bypass

    setting = proxy if isinstance(proxy, str) else proxy.select(url)
    try:
        if setting or getproxies_environment() or proxy_bypass(urlsplit(url).netloc):
            return choose_proxy(url, setting)
        # Windows and macOS also have a system setting, such as the Internet options.
        return choose_proxy(url, "", {f"{key}_proxy": value for key, value in getproxies().items()})
    except AxisError as error:
        raise RequestFailedError(error.refusal.text()) from error


def _exchange(
    request: httpx.Request, proxy: OutgoingProxy | None, tls: ssl.SSLContext | None, max_bytes: int
) -> HttpResponse:
    from axis.http_transport import create_transport

    if request.url.scheme == "https":
        tls = tls or get_system_context()
    with (
        create_transport(proxy, tls or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)) as transport,
        closing(transport.handle_request(request)) as response,
    ):
        data = bytearray()
        for piece in () if response.has_redirect_location else response.iter_raw():
            data += piece
            if len(data) > max_bytes:
                break
    return HttpResponse(
        url=str(request.url),
        status=response.status_code,
        headers=response.headers,
        body=bytes(memoryview(data)[:max_bytes]),
        is_truncated=len(data) > max_bytes,
    )


def _check_redirect(target: str, hosts: Collection[str] | None) -> str:
    parts = urlsplit(target)
    is_listed = hosts is None or parts.hostname in hosts
    if parts.scheme not in ("http", "https") or not is_listed or "@" in parts.netloc:
        raise RedirectRefusedError(
            f"the server redirected to {target[:200]}, which is not on a configured host"
        )
    return target


class _Watchdog(ExitStack):
    """A context that shuts down a request's connection at a deadline, in whatever phase it is."""

    def __init__(
        self,
        request: httpx.Request,
        timeout_s: float,
        deadline: float,
        check_address: Callable[[str], None] | None,
    ) -> None:
        super().__init__()
        self._deadline, self._check_address = deadline, check_address
        timeout_s = min(timeout_s, deadline - time.monotonic())
        if timeout_s <= 0:
            raise TimeoutError
        request.extensions["timeout"] = dict.fromkeys(("connect", "read", "write"), timeout_s)
        request.extensions["trace"] = self._watch

    def _watch(self, event: str, details: Mapping[str, Any]) -> None:
        if event != "connection.connect_tcp.complete":
            return
        stream = self.enter_context(closing(details["return_value"]))
        # TLS takes over the original socket object.
        connection = self.enter_context(stream.get_extra_info("socket").dup())
        if self._check_address:
            self._check_address(connection.getpeername()[0])
        timer = threading.Timer(self._deadline - time.monotonic(), self._expire, [connection])
        timer.daemon = True
        timer.start()
        self.callback(self._finish, timer)

    def _expire(self, connection: socket.socket) -> None:
        self._deadline = 0
        with suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)

    def _finish(self, timer: threading.Timer) -> None:
        timer.cancel()
        timer.join()
        if not self._deadline:  # also without an error: a body may end where its connection ends
            raise TimeoutError
