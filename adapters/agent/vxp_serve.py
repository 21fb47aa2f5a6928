"""Serve the VXP API in the agent's process, using the gateway's server and limits."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from adapters.agent.context import AgentContext
from adapters.agent.vxp_endpoint import secret_of
from adapters.agent.vxp_spooled import Spooled
from adapters.gateway.limits import Limits
from adapters.gateway.serve import answering
from adapters.vxp.app import VxpApp
from adapters.vxp.operations import OPERATIONS
from axis.settings import GatewaySettings, Settings

#: Clients put all parameters into headers, even long lists of recipients.
HEAD_BYTES: Final = 256 * 1024
CONNECTIONS: Final = 64


@contextmanager
def serving(agent: AgentContext) -> Iterator[str]:
    """Serve the VXP API for the duration of a ``with`` block, and yield its URL.

    Raises:
        AxisError: ``gateway.address``: the address is in use.
        AxisError: ``agent.settings``: the secret cannot be read or created.
    """
    assert agent.listening is not None  # noqa: S101  else there is nothing to serve
    host, port = agent.listening
    secret_of(agent.settings, agent.places.home)
    gateway = GatewaySettings(
        host=host, port=port, head_bytes=HEAD_BYTES, connections=CONNECTIONS, submitting=8
    )
    ready = threading.Event()
    found: list[str] = []
    stops: list[Callable[[], object]] = []
    failed: list[BaseException] = []

    async def serve() -> None:
        backend = Spooled(agent, Limits(gateway))
        app = VxpApp(backend)
        routes = {"/vxp": app, **{f"/{name}": app for name in OPERATIONS}}
        settings = Settings(home=str(agent.places.home), gateway=gateway)
        try:
            async with answering(settings, routes) as url:
                stop, loop = asyncio.Event(), asyncio.get_running_loop()
                stops.append(partial(loop.call_soon_threadsafe, stop.set))
                found.append(url)
                ready.set()
                await stop.wait()
        finally:
            backend.close()

    def run() -> None:
        try:
            asyncio.run(serve())
        except BaseException as error:  # raised again in the caller's thread
            failed.append(error)
        finally:
            ready.set()

    thread = threading.Thread(target=run, name="answers the eOffice")
    thread.start()
    try:
        ready.wait()
        if failed:
            raise failed[0]
        yield found[0]
    finally:
        for stop in stops:
            stop()
        thread.join()
