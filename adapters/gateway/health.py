"""Serve the ``/health`` liveness probe and the ``/ready`` readiness probe.

A load balancer polls ``/ready`` to learn whether this process can accept documents. A supervisor
polls ``/health`` to decide on a restart. Callers from other machines get only yes or no.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import Final

import msgspec
from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.gateway.addresses import get_client_address
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from axis.background import BackgroundCall
from axis.errors import AxisError
from axis.services.installation.resources import ping_database

#: How long (s) a result is cached, so that frequent polling causes no load.
_CACHE_TTL_S: Final = 1.0
#: The database or the content store counts as unavailable after this time (s).
_CHECK_TIMEOUT_S: Final = 3.0
#: Refusals that do not depend on this process: another gateway would give the same answer.
_CLUSTER_WIDE_REASONS: Final = frozenset({"queue", "witnesses", "notary", "database-restored"})
_LOOPBACK_PREFIXES: Final = ("127.", "::1", "::ffff:127.")


class _ReadinessProbe:
    """A readiness probe that checks the gateway's dependencies at most once a second."""

    def __init__(self, installation: GatewayServices) -> None:
        self._installation = installation
        self._turn = asyncio.Lock()
        self._checked_at = float("-inf")
        self._problems: dict[str, str] = {}
        self._calls = {
            name: BackgroundCall[None](f"ready {name}") for name in ("database", "bodies")
        }

    async def get_problems(self) -> dict[str, str]:
        """Return the readiness problems by component, or an empty dict if there are none."""
        if self._installation.commits.is_blocked:
            return {"database": "store.commits-blocked"}
        async with self._turn:
            if time.monotonic() - self._checked_at >= _CACHE_TTL_S:
                self._problems = await self._check()
                self._checked_at = time.monotonic()
            return self._problems

    async def _check(self) -> dict[str, str]:
        installation = self._installation
        checks: dict[str, Callable[[], None]] = {
            "database": partial(ping_database, installation.engine),
            "bodies": installation.bodies.check_available,
        }
        found = await asyncio.gather(*(self._find_problem(*each) for each in checks.items()))
        problems = {name: problem for name, problem in zip(checks, found, strict=True) if problem}
        try:
            await self._installation.check_capacity()
        except AxisError as error:
            reason = str(error.facts.get("reason") or error.code)
            if reason == "disk":
                problems.pop("bodies", None)  # they cannot be written for the same reason
                problems["disk"] = reason
            elif reason not in _CLUSTER_WIDE_REASONS:
                problems["broker"] = reason
        return problems

    async def _find_problem(self, component: str, check: Callable[[], None]) -> str | None:
        try:
            await asyncio.to_thread(self._calls[component].run, check, timeout_s=_CHECK_TIMEOUT_S)
        except TimeoutError:
            return f"no response within {_CHECK_TIMEOUT_S:g} s"
        except AxisError as error:
            return error.code
        return None


def make_health_app(_installation: GatewayServices, _limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application for the ``/health`` endpoint."""

    async def app(scope: Scope, _receive: Receive, send: Send) -> None:
        _check_request(scope)
        await _send_probe_response(send, {})

    return app


def make_readiness_app(installation: GatewayServices, _limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application for the ``/ready`` endpoint."""
    readiness = _ReadinessProbe(installation)

    async def app(scope: Scope, _receive: Receive, send: Send) -> None:
        _check_request(scope)
        problems = await readiness.get_problems()
        # Behind a trusted proxy, this is the address that the proxy has reported.
        is_local = get_client_address(scope).startswith(_LOOPBACK_PREFIXES)
        await _send_probe_response(send, problems, shows=is_local)

    return app


def _check_request(scope: Scope) -> None:
    if scope["path"].rstrip("/") not in ("/health", "/ready"):
        raise AxisError("http.not-found")
    if scope["method"] not in ("GET", "HEAD"):
        raise AxisError("http.method", expected="GET", got=scope["method"])


async def _send_probe_response(
    send: Send, problems: dict[str, str], *, shows: bool = False
) -> None:
    body: dict[str, object] = {"ok": not problems}
    if problems and shows:
        body["in_the_way"] = problems
    content = msgspec.json.encode(body)
    headers = [
        (b"content-type", b"application/json"),
        (b"content-length", str(len(content)).encode()),
    ]
    status = 503 if problems else 200
    await send({"type": "http.response.start", "status": status, "headers": headers})
    await send({"type": "http.response.body", "body": content})
