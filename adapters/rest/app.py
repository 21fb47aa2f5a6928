"""The ASGI application of the REST API, which authenticates and routes requests.

Handlers raise errors, and the gateway's router converts them to problem details.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from functools import cache
from typing import Final

import msgspec
from starlette.routing import Route, Router, compile_path
from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.gateway.addresses import get_client_address
from adapters.gateway.admission import WorkKind, get_ticket
from adapters.gateway.identity import authenticate_request
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest import (
    about,
    attachments,
    composing,
    detached_attachments,
    groups,
    mailbox,
    offices,
    proofs,
    reading,
    receiving,
    receiving_table,
    recovery,
    sending_table,
    statistics,
    trust,
    types,
    uploads,
)
from adapters.rest.deprecation import Deprecations, list_deprecations
from adapters.rest.openapi import build_openapi_document
from adapters.rest.operation import DEPRECATIONS_PATH, ApiContent, ApiOperation
from adapters.rest.sending import RestSubmissionHandler
from axis.errors import AxisError
from axis.trust.access.values import AccessScope

#: A submission may need to read these.
_SUBMISSION_PATHS: Final = ("/packages/{package_id}", "/parts/{sha256}", "/uploads/{upload_id}")
#: Path of the OpenAPI description.
OPENAPI_PATH: Final = "/openapi.json"


def make_app(installation: GatewayServices, limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application for the REST API."""
    return RestApp(installation, limits)


def build_operation_table(*, submitting: int = 1, prefix: str = "") -> tuple[ApiOperation, ...]:
    """Build the list of all REST API operations.

    Args:
        submitting: no longer used; the gateway's shares limit uploads.
        prefix: the path under which the axis is published.
    """
    table = (
        *sending_table.build_sending_operations(RestSubmissionHandler()),
        *composing.OPERATIONS,
        *reading.OPERATIONS,
        *detached_attachments.OPERATIONS,
        *attachments.OPERATIONS,
        *uploads.OPERATIONS,
        *receiving_table.OPERATIONS,
        *offices.OPERATIONS,
        *groups.OPERATIONS,
        *types.OPERATIONS,
        *statistics.OPERATIONS,
        *proofs.OPERATIONS,
        *trust.OPERATIONS,
        *recovery.OPERATIONS,
        *about.OPERATIONS,
    )

    @cache
    def encode_description() -> bytes:
        return msgspec.json.encode(build_openapi_document(everything, prefix))

    async def describe(call: RestRequest) -> ApiResponse:
        return ApiResponse(body=encode_description(), headers={"content-type": "application/json"})

    description = ApiOperation(
        method="GET",
        path=OPENAPI_PATH,
        name="describe",
        group="About",
        summary="Get the OpenAPI description of this API",
        handler=describe,
        public=True,
        answers={200: ApiContent(meaning="OpenAPI 3.1")},
    )

    async def list_going(call: RestRequest) -> ApiResponse:
        return make_json_response(deprecations)

    listing = ApiOperation(
        method="GET",
        path=DEPRECATIONS_PATH,
        name="listDeprecations",
        group="About",
        summary="List deprecated operations with their sunset dates and replacements",
        handler=list_going,
        public=True,
        answers={
            200: ApiContent(
                meaning="The deprecated operations. The list is empty if there are none.",
                shape=Deprecations,
            )
        },
    )
    deprecations = list_deprecations(table)
    everything = (*table, listing, description)
    return everything


class RestApp:
    """The ASGI application that serves the REST API in a gateway process."""

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._limits = limits
        gateway = installation.settings.gateway
        table = build_operation_table(prefix=gateway.prefix)
        self._public = [compile_path(operation.path)[0] for operation in table if operation.public]
        self._router = Router(
            routes=[
                Route(path, _PathEndpoint(methods, installation, limits))
                for path, methods in _group_by_path(table)
            ],
            default=_raise_not_found,
            redirect_slashes=False,
        )

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Authenticate and route one request.

        Without valid credentials, all non-public paths give the same response.
        """
        path = scope["path"].removeprefix(scope.get("root_path", ""))
        if _is_public(self._public, path):
            self._limits.enforce_rate_limit(f"address {get_client_address(scope)}")
        else:
            caller = await authenticate_request(scope, self._installation, self._limits)
            scope["axis.caller"], get_ticket(scope).system_id = caller, caller.system_id
        await self._router(scope, receive, send)


class _PathEndpoint:
    """An ASGI endpoint that dispatches requests for one path by HTTP method."""

    def __init__(
        self,
        methods: dict[str, ApiOperation],
        installation: GatewayServices,
        limits: GatewayRateLimiter,
    ) -> None:
        self._methods = methods
        self._installation = installation
        self._limits = limits
        self._allowed = ", ".join(sorted({*methods, *(["HEAD"] if "GET" in methods else [])}))

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Check the caller's permissions and run the handler for the requested operation."""
        method = _get_request_method(scope)
        operation = self._methods.get("GET" if method == "HEAD" else method)
        if operation is None:
            raise AxisError("http.method", expected=self._allowed, got=method[:20])
        if operation.deprecated is not None:
            # The gateway's router reads these headers, because it also sends the error responses.
            prefix = self._installation.settings.gateway.prefix
            scope["state"]["fields"] = operation.deprecated.build_headers(prefix)
        caller = scope.get("axis.caller")
        if operation.scope is not None and caller is not None:
            caller.demand(operation.scope)
        request = RestRequest(
            scope=scope,
            receive=receive,
            installation=self._installation,
            limits=self._limits,
            path=scope["path_params"],
            _caller=caller,
        )
        # The first may need no place at all, and the share of the second depends on its body.
        if operation.handler not in (mailbox.list_mailbox, receiving.confirm_deliveries):
            await get_ticket(scope).enter(_classify_request(operation, request))
        response = await operation.handler(request)
        response.limit_stream(scope)
        await response.send(
            send,
            patience_s=self._installation.settings.gateway.body_s,
            with_body=method != "HEAD",
        )


def _classify_request(operation: ApiOperation, call: RestRequest) -> WorkKind:
    is_step = operation.method != "GET" or operation.path in _SUBMISSION_PATHS
    if operation.scope is AccessScope.SEND and is_step:
        return WorkKind.SUBMISSION
    if "delivery_id" in call.path:
        delivery_id = call.get_path_uuid("delivery_id")
        return call.installation.classify_request(call.caller.system_id, delivery_id)
    return WorkKind.OTHER


def _group_by_path(table: Iterable[ApiOperation]) -> list[tuple[str, dict[str, ApiOperation]]]:
    """Group operations by path and method, listing paths without parameters first."""
    paths: dict[str, dict[str, ApiOperation]] = defaultdict(dict)
    for operation in table:
        paths[operation.path][operation.method] = operation
    return sorted(paths.items(), key=lambda item: item[0].count("{"))


def _get_request_method(scope: Scope) -> str:
    """Return the HTTP method, honouring X-HTTP-Method-Override for tus 1.0 uploads."""
    headers: dict[bytes, bytes] = dict(scope["headers"])
    named = headers.get(b"x-http-method-override", b"").decode("latin-1").upper()
    if scope["method"] == "POST" and b"tus-resumable" in headers and named in {"PATCH", "DELETE"}:
        return named
    return str(scope["method"])


def _is_public(patterns: Iterable[re.Pattern[str]], path: str) -> bool:
    return any(pattern.match(path) for pattern in patterns)


async def _raise_not_found(_scope: Scope, _receive: Receive, _send: Send) -> None:
    raise AxisError("http.not-found")
