"""Map the path of each HTTP API to the factory that creates its ASGI application.

Each API is an ASGI application created by ``make_app(installation, limits)``. It authenticates
callers with :mod:`adapters.gateway.identity` or by its own rules, and reports errors in its own
format; errors that it does not catch are answered by :mod:`adapters.gateway.router`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from starlette.types import ASGIApp

from adapters.console import app as console
from adapters.enrollment import app as enrollment
from adapters.gateway.health import make_health_app, make_readiness_app
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.portal import app as portal
from adapters.rest import app as rest
from adapters.vxp import app
from adapters.vxp.operations import VXP_OPERATION_NAMES

ApiFactory = Callable[[GatewayServices, GatewayRateLimiter], ASGIApp]

#: Each API's path, and the function that creates it.
API_FACTORIES: Final[Mapping[str, ApiFactory]] = {
    "/v1": rest.make_app,
    "/health": make_health_app,
    "/ready": make_readiness_app,
    "/console": console.create_console_app,
    "/enroll": enrollment.create_enrollment_app,
    "/XrdAdapter": portal.make_app,
    "/vxp": app.make_app,
    # Clients configured with a host but no path call the VXP operations at the root.
    **{f"/{name}": app.make_app for name in VXP_OPERATION_NAMES},
}
