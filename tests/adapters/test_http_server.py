"""A stopping server leaves no connection open, whatever state that connection is in."""

import asyncio
import socket
from contextlib import suppress

import pytest
import uvicorn
import uvloop

from adapters.http_server import EmbeddedHttpServer
from axis.sockets import open_listener


# uvloop never finishes closing if its warning about an open connection raises an exception.
@pytest.fixture(
    params=[
        pytest.param(asyncio.SelectorEventLoop, id="asyncio"),
        pytest.param(uvloop.Loop, id="uvloop", marks=pytest.mark.filterwarnings("default")),
    ]
)
def loop_class(request):
    return request.param


def serve_one_client(loop_class, app, wait, *, request=b"", grace_s=10):
    """Connect, stop the server after ``wait``, and read until the server ends the connection."""

    async def connect():
        await asyncio.sleep(0)
        client.connect(listener.getsockname())
        client.sendall(request)
        await wait()

    options = {"lifespan": "off", "ws": "none", "timeout_graceful_shutdown": grace_s}
    server = EmbeddedHttpServer(uvicorn.Config(app, log_config=None, **options))
    server.main_loop = connect
    with open_listener("127.0.0.1", 0) as listener, socket.socket() as client:
        with asyncio.Runner(loop_factory=loop_class) as runner:
            runner.run(server.serve([listener]))
            assert not server.server_state.connections
        client.settimeout(10)
        with suppress(ConnectionResetError):
            while client.recv(2**20):
                pass


@pytest.mark.parametrize("iterations", range(5))
def test_a_connection_that_arrives_just_before_shutdown_is_closed(loop_class, iterations, caplog):
    async def wait():
        for _ in range(iterations):
            await asyncio.sleep(0)

    serve_one_client(loop_class, lambda *_: None, wait)
    assert [record.message for record in caplog.records if record.levelname == "ERROR"] == []


@pytest.mark.parametrize("stalled", ["request", "response"])
def test_a_connection_that_outlasts_the_grace_period_is_closed(loop_class, stalled):
    started = asyncio.Event()

    async def app(_scope, receive, send):
        started.set()
        if stalled == "request":
            await receive()
        await send({"type": "http.response.start", "status": 200})
        while True:
            await send({"type": "http.response.body", "body": bytes(2**20), "more_body": True})
            await asyncio.sleep(0)

    request = b"POST / HTTP/1.1\r\nHost: axis\r\nContent-Length: 1\r\n\r\n"
    serve_one_client(loop_class, app, started.wait, request=request, grace_s=0.05)
