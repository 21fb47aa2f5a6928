"""Serve the web mailbox on the loopback address, in a thread of the agent's process."""

from __future__ import annotations

import secrets
import socket
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

import uvicorn
from starlette.routing import Route

from adapters.agent.folders import AgentFolders
from adapters.agent.web.app import create_app
from adapters.agent.web.request import MailboxSite
from adapters.agent.web.sessions import LOOPBACK_ADDRESS, SessionStore, read_address, write_address
from adapters.http_server import EmbeddedHttpServer, run_server_loop
from axis.errors import AxisError
from axis.sockets import open_listener

if TYPE_CHECKING:
    from adapters.agent.services import AgentServices


@contextmanager
def serve_mailbox(
    places: AgentFolders, routes: Sequence[Route], agent: AgentServices | None = None
) -> Iterator[str]:
    """Serve pages for the duration of a ``with`` block, and yield the mailbox's URL.

    The caller must hold the lock of the agent's folder. There is no agent during enrollment.

    Raises:
        AxisError: ``agent.port``: the configured port is in use.
    """
    with _listen(places, agent.settings.web.port if agent else 0) as listening:
        port, instance = listening.getsockname()[1], secrets.token_hex(16)
        site = MailboxSite(
            places=places, port=port, instance=instance, sessions=SessionStore(places), agent=agent
        )
        config = uvicorn.Config(
            create_app(site, routes),
            ws="none",
            lifespan="off",
            log_config=None,
            access_log=False,
            proxy_headers=False,
            server_header=False,
            timeout_graceful_shutdown=2,
        )
        server = EmbeddedHttpServer(config)
        write_address(places, port, instance)
        serving = server.serve([listening])
        thread = threading.Thread(target=run_server_loop, args=(serving,), name="web mailbox")
        thread.start()
        try:
            yield f"http://{LOOPBACK_ADDRESS}:{port}"
        finally:
            server.should_exit = True
            thread.join()


def _listen(places: AgentFolders, port: int) -> socket.socket:
    """Listen on the given port, or else on the last one, so that open pages keep working."""
    if port == 0:
        with suppress(OSError):
            return open_listener(LOOPBACK_ADDRESS, read_address(places)[0])
    try:
        return open_listener(LOOPBACK_ADDRESS, port)
    except OSError as error:
        raise AxisError("agent.port", port=port) from error
