"""Run the HTTP server, and shut it down gracefully."""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Final

import uvicorn
from starlette.types import ASGIApp

from adapters.gateway.limits import GatewayRateLimiter, parse_rate
from adapters.gateway.protocol import create_protocol_class
from adapters.gateway.router import GatewayRouter
from adapters.http_server import EmbeddedHttpServer
from axis.errors import AxisError, describe_io_error
from axis.settings import GatewaySettings, Settings
from axis.sockets import open_listener

log = logging.getLogger(__name__)


LISTEN_BACKLOG: Final = 2048
_UNUSABLE_TLS_FILES: Final = "a file is not in PEM format, or the key does not fit the certificate"
#: At shutdown, requests in progress have this time (s) to complete.
SHUTDOWN_GRACE_S: Final = 10


@asynccontextmanager
async def serve_asgi_apps(
    settings: Settings, apis: Mapping[str, ASGIApp], *, ending: Callable[[], None] | None = None
) -> AsyncIterator[str]:
    """Serve ASGI applications for the duration of a ``with`` block, and yield the URL.

    Args:
        settings: the gateway's settings, and the location of its TLS files.
        apis: applications by path prefix.
        ending: called at shutdown to end long polls, so that they are answered.

    Raises:
        AxisError: ``gateway.address``: something else listens there.
        AxisError: ``gateway.tls``: the TLS settings cannot be used.
    """
    gateway = settings.gateway
    front = GatewayRouter(apis, gateway, lambda: len(server.server_state.connections))
    server = _GatewayServer(_build_uvicorn_config(settings, front))
    listening = _create_listen_socket(gateway)
    host, port = listening.getsockname()[:2]
    scheme = "https" if gateway.tls_certificate else "http"
    shown = f"[{host}]" if ":" in host else host
    running = asyncio.create_task(server.serve(sockets=[listening]))
    try:
        while not server.started and not running.done():  # noqa: ASYNC110  the server offers no event to wait for
            await asyncio.sleep(0.01)
        yield f"{scheme}://{shown}:{port}"
    finally:
        server.request_shutdown()
        if ending is not None:
            ending()
        await running
        listening.close()


def check_address(settings: GatewaySettings) -> None:
    """Check that the configured listen address is not in use.

    Raises:
        AxisError: ``gateway.address``: something else listens there.
    """
    _create_listen_socket(settings).close()


def check_settings(settings: Settings) -> None:
    """Raise an ``AxisError`` if a rate limit or a TLS file cannot be used."""
    GatewayRateLimiter(settings.gateway)
    parse_rate(settings.console.signin_rate, source="[console] signin_rate")
    _build_uvicorn_config(settings, GatewayRouter({}, settings.gateway, lambda: 0))


def _create_listen_socket(settings: GatewaySettings) -> socket.socket:
    """Create the listening socket.

    Uvicorn's own function leaks the socket if the address is in use.
    """
    try:
        return open_listener(settings.host, settings.port, backlog=LISTEN_BACKLOG)
    except OSError as error:
        reason = error.strerror or str(error)
        raise AxisError(
            "gateway.address", host=settings.host, port=settings.port, reason=reason
        ) from error


class _GatewayServer(EmbeddedHttpServer):
    """A server that wakes up less often while idle."""

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        self._ends = asyncio.Event()

    def request_shutdown(self) -> None:
        """Request a graceful shutdown of the server."""
        self.should_exit = True
        self._ends.set()

    async def main_loop(self) -> None:
        """Refresh the ``Date`` header once a second until shutdown.

        Uvicorn's own loop wakes up every 0.1 s.
        """
        while not await self.on_tick(0):
            with suppress(TimeoutError):
                async with asyncio.timeout(1):
                    await self._ends.wait()


def _build_uvicorn_config(settings: Settings, app: ASGIApp) -> uvicorn.Config:
    gateway = settings.gateway
    has_tls = bool(gateway.tls_certificate)
    config = uvicorn.Config(
        app,
        host=gateway.host,
        port=gateway.port,
        http=create_protocol_class(gateway),
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        proxy_headers=False,  # router.py handles trusted proxies itself
        server_header=False,
        backlog=LISTEN_BACKLOG,
        timeout_keep_alive=int(gateway.idle_s),
        timeout_graceful_shutdown=SHUTDOWN_GRACE_S,
        ssl_certfile=str(settings.path(gateway.tls_certificate)) if has_tls else None,
        ssl_keyfile=str(settings.path(gateway.tls_key)) if has_tls else None,
        ssl_ca_certs=str(settings.path(gateway.client_ca)) if gateway.client_ca else None,
        ssl_cert_reqs=ssl.CERT_OPTIONAL if gateway.client_ca else ssl.CERT_NONE,
    )
    try:
        config.load()
    except (OSError, ssl.SSLError, ValueError) as error:
        is_unusable = isinstance(error, ssl.SSLError)
        reason = _UNUSABLE_TLS_FILES if is_unusable else describe_io_error(error)
        raise AxisError("gateway.tls", reason=reason) from error
    if config.ssl is not None:
        config.ssl.minimum_version = ssl.TLSVersion.TLSv1_2
    return config
