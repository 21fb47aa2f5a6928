"""Callers receive their complete answer, even with old HTTP versions and long requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from adapters.gateway import protocol
from adapters.gateway.serve import serve_asgi_apps
from axis.errors import AxisError
from axis.settings import GatewaySettings, Settings

PIECE = b" " * 64 * 1024


async def door(scope: Scope, receive: Receive, send: Send) -> None:
    """Answer in the way that the path names."""

    async def lines(*, breaks: bool) -> AsyncIterator[bytes]:
        yield b"one\n"
        if breaks:
            raise RuntimeError("the rest cannot be read")
        yield b"two\n"

    way = scope["path"].rpartition("/")[2]
    if way == "refused":
        raise AxisError("http.body-too-large", limit=1)
    if way == "whole":
        await Response(b"whole")(scope, receive, send)
    else:
        await StreamingResponse(lines(breaks=way == "broken"))(scope, receive, send)


@pytest.fixture
async def url(tmp_path: Path) -> AsyncIterator[str]:
    settings = Settings(home=str(tmp_path), gateway=GatewaySettings(port=0))
    async with serve_asgi_apps(settings, {"/x": door}) as served:
        yield served


async def connect(url: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    parts = urlsplit(url)
    return await asyncio.open_connection(parts.hostname, parts.port)


async def ask(url: str, request: str) -> tuple[bytes, bytes]:
    reader, writer = await connect(url)
    try:
        writer.write(f"{request}\r\nhost: axis\r\n\r\n".encode())
        async with asyncio.timeout(60):
            head, _, body = (await reader.read()).partition(b"\r\n\r\n")
        return head.lower(), body
    finally:
        writer.close()


async def test_an_old_client_gets_streamed_answers_without_chunks(url: str) -> None:
    head, body = await ask(url, "GET /x/streamed HTTP/1.0")
    assert body == b"one\ntwo\n"
    assert b"transfer-encoding" not in head
    assert b"connection: close" in head
    head, body = await ask(url, "GET /x/whole HTTP/1.0\r\nconnection: keep-alive")
    assert (b"content-length: 5" in head, body) == (True, b"whole")
    head, body = await ask(url, "HEAD /x/streamed HTTP/1.0")
    assert (head.partition(b"\r\n")[0], body) == (b"http/1.1 200 ok", b"")
    head, body = await ask(url, "GET /x/streamed HTTP/1.1\r\nconnection: close")
    assert b"transfer-encoding: chunked" in head
    assert body == b"4\r\none\n\r\n4\r\ntwo\n\r\n0\r\n\r\n"


async def test_half_an_answer_does_not_look_whole_to_an_old_client(url: str) -> None:
    with pytest.raises(ConnectionResetError):
        await ask(url, "GET /x/broken HTTP/1.0")


@pytest.mark.parametrize("line", ["HTTP/1.1", "HTTP/1.1\r\nconnection: close", "HTTP/1.0"])
async def test_who_sends_all_before_reading_gets_the_refusal(
    url: str, monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    monkeypatch.setattr(protocol, "LINGER_S", 0.3)
    pieces = 40
    reader, writer = await connect(url)
    try:
        length = pieces * len(PIECE)
        head = f"POST /x/refused {line}\r\nhost: axis\r\ncontent-length: {length}\r\n\r\n"
        writer.write(head.encode())
        for _ in range(pieces):
            writer.write(PIECE)
            await writer.drain()
            await asyncio.sleep(0.02)  # a slow connection
        async with asyncio.timeout(60):
            assert b" 413 " in await reader.readline()
            if line == "HTTP/1.1":  # the connection goes on with the next request
                await reader.readuntil(b"\r\n\r\n")
                writer.write(b"GET /x/whole HTTP/1.1\r\nhost: axis\r\nconnection: close\r\n\r\n")
                assert (await reader.read()).endswith(b"whole")
            else:
                assert (await reader.read()).endswith(b"}")
    finally:
        writer.close()


@pytest.mark.parametrize(
    ("bound", "value"), [("MAX_LINGER_BYTES", 10 * len(PIECE)), ("MAX_LINGER_S", 0.3)]
)
async def test_what_comes_after_a_refusal_is_read_within_bounds(
    url: str, monkeypatch: pytest.MonkeyPatch, bound: str, value: float
) -> None:
    monkeypatch.setattr(protocol, bound, value)
    _, writer = await connect(url)
    writer.write(b"POST /x/refused HTTP/1.1\r\nhost: axis\r\ncontent-length: 999999999999\r\n\r\n")

    async def send_on() -> None:
        async with asyncio.timeout(60):
            while True:
                writer.write(PIECE)
                await writer.drain()

    with pytest.raises(ConnectionError):
        await send_on()
    writer.close()
