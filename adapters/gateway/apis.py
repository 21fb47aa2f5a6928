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
from adapters.gateway.health import make_health, make_ready
from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from adapters.rest import app as rest
from adapters.vxp import app as vxp
from adapters.vxp.operations import OPERATIONS

ApiFactory = Callable[[Installation, Limits], ASGIApp]

#: Each API's path, and the function that creates it.
APIS: Final[Mapping[str, ApiFactory]] = {
    "/v1": rest.make_app,
    "/health": make_health,
    "/ready": make_ready,
    "/console": console.make_app,
    "/enroll": enrollment.make_app,
    "/vxp": vxp.make_app,
    # Clients configured with a host but no path call the VXP operations at the root.
    **{f"/{name}": vxp.make_app for name in OPERATIONS},
}
