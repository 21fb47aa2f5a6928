"""The ASGI application of the VXP API, which authenticates and dispatches requests."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from adapters.gateway.refusals import as_refusal, headers_of, status_of
from adapters.rest.response import Answer
from adapters.vxp import offices, receiving, sending
from adapters.vxp.axis_backend import AxisBackend
from adapters.vxp.backend import Backend
from adapters.vxp.codes import client_error
from adapters.vxp.kinds import TYPES
from adapters.vxp.request import Request
from adapters.vxp.responses import refused
from axis.errors import AxisError, Fault

log = logging.getLogger(__name__)

Operation = Callable[[Request], Awaitable[Answer]]

#: The client sends as POST what it documents as GET; both are accepted.
_EITHER: Final = frozenset({"GET", "POST"})
_POST: Final = frozenset({"POST"})

#: Maximum number of bytes read from a body that the operation does not need.
_IGNORED_MOST: Final = 64 * 1024


class VxpApp:
    """The ASGI application of the VXP API, for an axis or an office agent."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        sender = sending.Sending(backend.bounds.at_once)
        self._operations: Mapping[str, tuple[Operation, frozenset[str]]] = {
            "sendEdoc": (sender.send, _POST),
            "getSentEdocList": (sending.sent, _EITHER),
            "getReceivedEdocList": (receiving.received, _EITHER),
            "getEdoc": (receiving.get, _EITHER),
            "downloadEdoc": (receiving.download, _EITHER),
            "updateStatus": (receiving.update, _POST),
            "countReceiveEdoc": (receiving.counting(TYPES["edoc"]), _EITHER),
            "countReceiveStatus": (receiving.counting(TYPES["status"]), _EITHER),
            "getAgenciesList": (offices.agencies, _EITHER),
            "getAgenciesListQD20": (offices.agencies_qd20, _EITHER),
            "getSynchronizeUnit": (offices.synchronize, _EITHER),
            "registerAgency": (offices.register, _POST),
            "deleteAgency": (offices.delete, _POST),
        }

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one VXP request, converting any error to a VXP error response."""
        name = scope["path"].rpartition("/")[2]
        if name != "downloadEdoc":  # the other operations do not support ranges
            scope = {
                **scope,
                "headers": [header for header in scope["headers"] if header[0] != b"range"],
            }
        try:
            response = await self._answer(scope, receive, name)
        except AxisError as error:
            response = self._refusal(name, error)
        except Exception as error:
            # The boundary: the log gets the traceback, the client an error number that it knows.
            log.exception("a request failed", extra={"operation": name[:32]})
            response = self._refusal(name, error)
        patience = self._backend.bounds.body_s
        await response.send(send, patience_s=patience, with_body=scope["method"] != "HEAD")

    async def _answer(self, scope: Scope, receive: Receive, name: str) -> Answer:
        request = Request(scope, receive, self._backend, await self._backend.identify(scope))
        found = self._operations.get(name)
        if found is None:
            raise AxisError("http.not-found")
        operation, methods = found
        if scope["method"] not in methods:
            raise AxisError(
                "http.method", expected=", ".join(sorted(methods)), got=scope["method"][:20]
            )
        if name not in ("sendEdoc", "registerAgency"):
            await request.body(limit=_IGNORED_MOST)
        return await operation(request)

    def _refusal(self, name: str, error: Exception) -> Answer:
        refusal = as_refusal(error)
        if refusal.fault is Fault.AXIS:
            log.error("refused", extra={"code": refusal.code, "operation": name[:32]})
        for_client = client_error(refusal)
        response = refused(for_client, DocId="") if name == "sendEdoc" else refused(for_client)
        if name == "downloadEdoc" or refusal.code in ("http.not-found", "http.method"):
            # Unless the status is an error, the client writes the response into the file.
            more = {key: value for key, value in headers_of(refusal) if key != "content-type"}
            response.status, response.headers = status_of(refusal), response.headers | more
        return response


def make_app(installation: Installation, limits: Limits) -> ASGIApp:
    """Create the ASGI application of the VXP API for an axis installation."""
    return VxpApp(AxisBackend(installation, limits))
