"""Serve each log of the ledger at ``/ledger/NUMBER``, in the layout of C2SP tlog-tiles."""

from __future__ import annotations

import re
from typing import Final

from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.gateway.admission import WorkKind, get_ticket
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.response import ApiResponse
from axis.errors import AxisError
from axis.services.ledger.log_tiles import open_log_tiles

#: All readers count as one system, so the gateway reads one file at a time for them. Unlike a rate
#: limit, this never interrupts the download of a large log. No system's ID has a space.
_READERS: Final = "ledger readers"
_CHECKPOINT_HEADERS: Final = {"content-type": "text/plain; charset=utf-8"}
_TILE_HEADERS: Final = {
    "content-type": "application/octet-stream",
    "cache-control": "public, max-age=86400",
}


def create_ledger_app(installation: GatewayServices, _limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application, which serves nothing without ``[gateway] publish_ledger``."""
    settings = installation.settings

    async def app(scope: Scope, _receive: Receive, send: Send) -> None:
        path, method = scope["path"].removeprefix(scope.get("root_path", "")), scope["method"]
        parts = re.fullmatch(r"/([0-9]{4})/(.+)", path)
        if not (parts and settings.gateway.publish_ledger):
            raise AxisError("http.not-found")
        if method not in ("GET", "HEAD"):
            raise AxisError("http.method", expected="GET, HEAD", got=method[:20])
        tiles = open_log_tiles(installation.engine, settings, int(parts[1]))
        ticket = get_ticket(scope)
        ticket.system_id = _READERS
        async with ticket.take_turn(WorkKind.BULK):
            content = await installation.in_thread(tiles.read_public_file, parts[2])
        if content is None:
            raise AxisError("http.not-found")
        headers = _CHECKPOINT_HEADERS if parts[2] == "checkpoint" else _TILE_HEADERS
        await ApiResponse(body=content, headers=headers).send(
            send, patience_s=settings.gateway.body_s, with_body=method == "GET"
        )

    return app
