"""Every server sends a response's body without waiting for the acknowledgement of its headers."""

import asyncio
import os
import re
import socket
from contextlib import suppress
from urllib.parse import urlsplit

import pytest
from starlette.applications import Starlette

from adapters.gateway.serve import serve_asgi_apps
from adapters.tools.proxy import FaultInjectingProxy
from axis.sections import MetricSettings
from axis.settings import GatewaySettings, Settings
from axis.workers.serve.metrics import start_metrics_server
from tests.support.mailbox import serve_offline, wait_for, wait_for_link
from tests.support.paths import CHECKOUT
from tests.support.project import committed


def has_nodelay(port: int) -> bool:
    """Connect to a server in this process, and read the option from the server's own socket."""

    def find_option():
        for descriptor in os.listdir("/dev/fd"):  # noqa: PTH208
            with suppress(OSError):
                if os.fstat(int(descriptor)).st_mode >> 12 != 0o14:  # not a socket
                    continue
                with socket.fromfd(int(descriptor), socket.AF_INET, socket.SOCK_STREAM) as found:
                    if found.getpeername() == client.getsockname():
                        return [found.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)]
        return None

    with socket.create_connection(("127.0.0.1", port)) as client:
        (option,) = wait_for(find_option)
        # A server that stops in the middle of accepting a connection would not close it.
        client.shutdown(socket.SHUT_WR)
        with suppress(ConnectionResetError):
            assert client.recv(1) == b""
    return option != 0


def test_the_mailbox_does_not_delay_responses(tmp_path):
    with serve_offline(tmp_path):
        assert has_nodelay(urlsplit(wait_for_link(tmp_path)).port)


async def test_the_gateway_does_not_delay_responses_without_uvloop(tmp_path):
    """The agent serves its VXP API in this way."""
    settings = Settings(home=str(tmp_path), gateway=GatewaySettings(port=0))
    async with serve_asgi_apps(settings, {"/": Starlette()}) as url:
        assert await asyncio.to_thread(has_nodelay, urlsplit(url).port)


def test_the_metrics_server_does_not_delay_responses(tmp_path):
    settings = Settings(home=str(tmp_path), metrics=MetricSettings(port=0, records=False))
    with start_metrics_server(settings) as port:
        assert has_nodelay(port)


def test_the_fault_injecting_proxy_does_not_delay_responses():
    with (
        socket.create_server(("127.0.0.1", 0)) as target,
        FaultInjectingProxy(lambda: target.getsockname()[1]) as proxy,
    ):
        assert has_nodelay(proxy.port)


@pytest.mark.parametrize("pattern", [r"socket\.create_server\(", r"(?<!event)\.listen\("])
def test_no_other_module_opens_a_listening_socket(pattern):
    found = {
        path.relative_to(CHECKOUT).as_posix()
        for path in committed("axis/*.py", "adapters/*.py")
        if re.search(pattern, path.read_text(encoding="utf-8"))
    }
    assert found <= {"axis/sockets.py", "axis/operations/embedded/ports.py"}  # it only probes
