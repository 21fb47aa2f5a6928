"""Assemble the HTTP APIs and run them as the gateway process.

Each API is an ASGI application created by ``make_app(installation, limits)``. It authenticates
callers with :mod:`adapters.gateway.identity` or by its own rules, and reports errors in its own
format; errors that it does not catch are answered by :mod:`adapters.gateway.router`.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from multiprocessing.synchronize import Event
from typing import Final

from starlette.types import ASGIApp

from adapters.console import app as console
from adapters.enrollment import app as enrollment
from adapters.gateway.health import make_health_app, make_readiness_app
from adapters.gateway.installation import GatewayServices, open_gateway_services
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.public_ledger import create_ledger_app
from adapters.gateway.serve import serve_asgi_apps
from adapters.portal import app as portal
from adapters.rest import app as rest
from adapters.vxp import axis_backend as vxp
from adapters.vxp.operations import VXP_OPERATION_NAMES
from axis.resource_limits import raise_open_file_limit
from axis.services.installation.resources import close_after_use
from axis.settings import Settings
from axis.workers.memory import defer_full_collections, keep_freed_buffers
from axis.workers.process import run_until_signal

ApiFactory = Callable[[GatewayServices, GatewayRateLimiter], ASGIApp]

#: Each API's path, and the function that creates it.
API_FACTORIES: Final[Mapping[str, ApiFactory]] = {
    "/v1": rest.make_app,
    "/health": make_health_app,
    "/ready": make_readiness_app,
    "/console": console.create_console_app,
    "/enroll": enrollment.create_enrollment_app,
    "/ledger": create_ledger_app,
    "/XrdAdapter": portal.make_app,
    "/vxp": vxp.make_app,
    # Clients configured with a host but no path call the VXP operations at the root.
    **{f"/{name}": vxp.make_app for name in VXP_OPERATION_NAMES},
}

AsgiMiddleware = Callable[[ASGIApp], ASGIApp]
#: Python's thread switch interval (s). Threads here make many short calls to disk and database,
#: and the default of 5 ms would be added to each of them.
THREAD_SWITCH_INTERVAL_S: Final = 0.0005


def run_gateway(
    settings: Settings, listening: Event | None = None, *, around: AsgiMiddleware | None = None
) -> None:
    """Run the HTTP server until SIGTERM or SIGINT.

    Args:
        settings: the settings of the installation.
        listening: set once the server listens.
        around: middleware that wraps each API's application.

    Raises:
        AxisError: ``gateway.address``: something else listens there.
        AxisError: ``gateway.tls``: the TLS settings cannot be used.
    """
    sys.setswitchinterval(THREAD_SWITCH_INTERVAL_S)
    keep_freed_buffers()
    defer_full_collections()
    raise_open_file_limit()
    installation = open_gateway_services(settings)

    async def serve(stop: asyncio.Event) -> None:
        async with serve_all_apis(installation, around=around) as url:
            sys.stderr.write(f"the gateway listens on {url}\n")
            sys.stderr.flush()
            if listening is not None:
                listening.set()
            await stop.wait()

    run_until_signal(serve)


@asynccontextmanager
async def serve_all_apis(
    installation: GatewayServices, *, around: AsgiMiddleware | None = None
) -> AsyncIterator[str]:
    """Serve all APIs for the duration of a ``with`` block, and yield the server's URL.

    Afterwards, the database connections are closed, including those that threads return later.

    Raises:
        AxisError: ``gateway.address``: something else listens there.
        AxisError: ``gateway.tls``: the TLS settings cannot be used.
    """
    settings = installation.settings
    limits = GatewayRateLimiter(settings.gateway)
    apps = {make: make(installation, limits) for make in dict.fromkeys(API_FACTORIES.values())}
    if around is not None:
        apps = {make: around(app) for make, app in apps.items()}
    guard = installation.commits.guard_api
    apis = {path: guard(path, apps[make]) for path, make in API_FACTORIES.items()}
    with close_after_use(installation.engine):
        async with (
            installation.run_background_tasks(),
            serve_asgi_apps(settings, apis, ending=installation.arrivals.close) as url,
        ):
            yield url
