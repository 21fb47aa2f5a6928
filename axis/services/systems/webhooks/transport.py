"""Send HTTPS requests to allowed addresses only, with time and size limits and no redirects.

The host name is resolved once, each address is checked, and the connection goes to a checked
address, so a later DNS answer cannot change the target. TLS is verified for the host name. A proxy
would resolve the name again, so the webhooks of systems never use one. Only alerts do.
"""

from __future__ import annotations

import asyncio
import ipaddress
import socket
import ssl
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import httpcore

from axis.errors import AxisError
from axis.proxy import ISOLATION, ISOLATION_REASON
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.systems.webhooks.notice import SignedWebhookRequest
from axis.settings import Settings
from axis.trust.tls import create_client_context

IPNetwork = ipaddress.IPv4Network | ipaddress.IPv6Network

CONNECT_TIMEOUT_S: Final = 5.0
#: Maximum number of response bytes that are read; only the status matters.
MAX_RESPONSE_BYTES: Final = 64 * 1024


def is_address_allowed(address: str, allow: Sequence[IPNetwork]) -> bool:
    """Return whether an IP address is public or belongs to an allowed network."""
    parsed = ipaddress.ip_address(address)
    mapped = getattr(parsed, "ipv4_mapped", None)
    ip = mapped or parsed
    if any(ip in network for network in allow if network.version == ip.version):
        return True
    # Addresses that embed an IPv4 address (6to4, Teredo, NAT64) could lead to an internal one.
    carries = getattr(ip, "sixtofour", None) or getattr(ip, "teredo", None)
    if carries or (ip.version == 6 and ip in _NAT64_NETWORK):
        return False
    return ip.is_global and not ip.is_multicast


_NAT64_NETWORK: Final = ipaddress.ip_network("64:ff9b::/96")


def parse_networks(words: Iterable[str]) -> Sequence[IPNetwork]:
    """Parse the IP networks listed in the settings.

    Raises:
        ValueError: an entry is not a valid network.
    """
    return [ipaddress.ip_network(word, strict=False) for word in words]


def _check_address(host: str, allow: Sequence[IPNetwork], address: str) -> None:
    if not is_address_allowed(address, allow):
        raise AxisError("webhook.address", host=host, got=address)


def build_address_check(url: str, settings: Settings) -> Callable[[str], None]:
    """Return a function that raises ``webhook.address`` for a forbidden address of a webhook."""
    allow = parse_networks(settings.courier.allow)
    return partial(_check_address, urlsplit(url).hostname or "", allow)


async def _resolve_allowed_addresses(
    host: str, allow: Sequence[IPNetwork], timeout_s: float | None
) -> list[str]:
    """Return a host's addresses. Raise ``webhook.address``, or ``OSError`` if it has none."""
    async with asyncio.timeout(timeout_s):
        infos = await asyncio.get_running_loop().getaddrinfo(host, 443, type=socket.SOCK_STREAM)
    addresses = list(dict.fromkeys(str(info[4][0]) for info in infos))
    for address in addresses:
        _check_address(host, allow, address)
    return addresses


async def push_alert(request: SignedWebhookRequest, settings: Settings, tls: ssl.SSLContext) -> int:
    """Send a request to an operator's webhook, through the proxy if there is one.

    The result, the errors and the address rules are those of :meth:`WebhookClient.push`. However, a
    proxy may know a name that this machine cannot resolve, and its own resolution is not checked.
    """
    host, timeout_s = urlsplit(request.url).hostname or "", settings.courier.timeout_s
    allow = parse_networks(settings.courier.allow)
    with suppress(OSError, UnicodeError):
        await _resolve_allowed_addresses(host, allow, min(CONNECT_TIMEOUT_S, timeout_s))
    try:
        response = await asyncio.to_thread(
            send_request,
            request.url,
            proxy=settings.proxy,
            max_bytes=MAX_RESPONSE_BYTES,
            timeout_s=timeout_s,
            body=request.body,
            headers=request.headers,
            tls=tls,
            check_address=build_address_check(request.url, settings),
        )
    except RequestFailedError as error:
        raise _build_failure(request, str(error), timeout_s) from error
    if not response.is_success:
        raise _build_failure(request, f"HTTP {response.status}", timeout_s)
    return response.status


def _build_failure(request: SignedWebhookRequest, reason: str, timeout_s: float) -> AxisError:
    return AxisError("webhook.failed", url=request.url, reason=reason, timeout_s=int(timeout_s))


class _RestrictedNetworkBackend(httpcore.AsyncNetworkBackend):
    """A network backend that connects only to allowed IP addresses."""

    def __init__(self, allow: Sequence[IPNetwork]) -> None:
        self._inner = httpcore.AnyIOBackend()
        self._allow = allow

    async def connect_tcp(
        self,
        host: str,
        port: int,
        timeout: float | None = None,  # noqa: ASYNC109  name required by httpcore
        local_address: str | None = None,
        socket_options: Any = None,
    ) -> httpcore.AsyncNetworkStream:
        """Resolve a host name, check its addresses, and open a TCP connection.

        Raises:
            AxisError: ``webhook.address``: the host name resolves to an address that is not
                allowed.
        """
        if ISOLATION.is_set():
            raise httpcore.ConnectError(ISOLATION_REASON)
        try:
            addresses = await _resolve_allowed_addresses(host, self._allow, timeout)
        except OSError as error:
            raise httpcore.ConnectError(f"could not resolve host name {host}") from error
        failure: Exception = httpcore.ConnectError(f"could not resolve host name {host}")
        for address in addresses:
            try:
                return await self._inner.connect_tcp(
                    address, port, timeout, local_address, socket_options
                )
            except httpcore.ConnectError as error:
                failure = error
        raise failure

    async def connect_unix_socket(
        self,
        path: str,
        timeout: float | None = None,  # noqa: ASYNC109  name required by httpcore
        socket_options: Any = None,
    ) -> httpcore.AsyncNetworkStream:
        """Refuse the connection, because webhooks never use Unix sockets."""
        del timeout, socket_options
        raise httpcore.ConnectError(path)

    async def sleep(self, seconds: float) -> None:
        """Sleep for the given number of seconds."""
        await asyncio.sleep(seconds)


class WebhookClient:
    """A pooled HTTPS client that sends signed requests to webhook endpoints."""

    def __init__(self, *, allow: Iterable[str], timeout_s: float, ca: Path | None = None) -> None:
        """Create the connection pool.

        Args:
            allow: networks that are allowed besides public addresses.
            timeout_s: time-out for a whole request, in seconds.
            ca: PEM file with certificate authorities, in addition to the system's.
        """
        from axis.http_transport import guard_pool  # it loads httpx, which most commands do not

        context = create_client_context(ca, with_system=True)
        self._timeout_s = timeout_s
        self._pool = httpcore.AsyncConnectionPool(
            ssl_context=context,
            max_connections=64,
            max_keepalive_connections=16,
            keepalive_expiry=30.0,
            network_backend=_RestrictedNetworkBackend(parse_networks(allow)),
        )
        guard_pool(self._pool)

    async def close(self) -> None:
        """Close all connections."""
        await self._pool.aclose()

    async def push(self, request: SignedWebhookRequest) -> int:
        """Send a signed request and return the HTTP status, which is always 2xx.

        Raises:
            AxisError: ``webhook.failed``: the endpoint did not accept it; redirects are not
                followed.
            AxisError: ``webhook.address``: the endpoint has an address that is not allowed.
        """
        bounds = {"connect": CONNECT_TIMEOUT_S, "read": self._timeout_s, "write": self._timeout_s}
        try:
            async with (
                asyncio.timeout(self._timeout_s),
                self._pool.stream(
                    request.method,
                    request.url,
                    headers=[(name, value) for name, value in request.headers.items()],
                    content=request.body,
                    extensions={"timeout": bounds | {"pool": self._timeout_s}},
                ) as response,
            ):
                status = int(response.status)
                read = 0
                async for chunk in response.aiter_stream():
                    read += len(chunk)
                    if read > MAX_RESPONSE_BYTES:
                        break
        except TimeoutError as error:
            raise _build_failure(
                request, "timed out waiting for a response", self._timeout_s
            ) from error
        except (httpcore.NetworkError, httpcore.TimeoutException, httpcore.ProtocolError) as error:
            reason = f"{type(error).__name__} {error}".strip()[:200]
            raise _build_failure(request, reason, self._timeout_s) from error
        except (OSError, ssl.SSLError) as error:
            raise _build_failure(request, str(error)[:200], self._timeout_s) from error
        if not 200 <= status < 300:
            raise _build_failure(request, f"HTTP {status}", self._timeout_s)
        return status
