"""A TCP forwarder between two axis instances that can disconnect or drop responses."""

from __future__ import annotations

import asyncio
import socket
from contextlib import suppress
from enum import StrEnum
from types import TracebackType
from typing import Final, Self

CHUNK_BYTES: Final = 65536


class ConnectionCondition(StrEnum):
    """The state of the simulated connection between two axis instances."""

    WHOLE = "whole"
    DEAF = "deaf"  #: requests arrive, but a POST loses its response and its connection
    CUT = "cut"  #: no connection is possible


class InterruptibleForwarder:
    """An interruptible TCP forwarder to a local port."""

    def __init__(self, port: int) -> None:
        """Reserve a local port.

        Nothing is forwarded until the context is entered.
        """
        self._port = port
        self._listening = socket.create_server(("127.0.0.1", 0))
        self._server: asyncio.Server | None = None
        self._open: set[asyncio.StreamWriter] = set()
        self._running: set[asyncio.Task[None]] = set()
        self.condition = ConnectionCondition.WHOLE
        self.answers_lost = 0

    @property
    def url(self) -> str:
        """The URL on which the forwarder listens."""
        return f"http://127.0.0.1:{self._listening.getsockname()[1]}"

    async def __aenter__(self) -> Self:
        self._server = await asyncio.start_server(self._handle_connection, sock=self._listening)
        return self

    async def __aexit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        assert self._server is not None  # noqa: S101  it was entered
        self._server.close()
        self.disconnect()
        await asyncio.gather(*self._running, return_exceptions=True)

    def disconnect(self) -> None:
        """Close all connections and accept none until :meth:`reconnect`."""
        self.condition = ConnectionCondition.CUT
        for writer in self._open:
            writer.close()

    def reconnect(self) -> None:
        """Resume forwarding all traffic."""
        self.condition = ConnectionCondition.WHOLE

    async def _handle_connection(
        self, near: asyncio.StreamReader, back: asyncio.StreamWriter
    ) -> None:
        task = asyncio.current_task()
        assert task is not None  # noqa: S101  the server started us as one
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        self._open.add(back)
        try:
            if self.condition is ConnectionCondition.CUT:
                return
            far, forth = await asyncio.open_connection("127.0.0.1", self._port)
            self._open.add(forth)
            try:
                await _ForwardedConnection(self, near, back, far, forth).run()
            finally:
                self._open.discard(forth)
                forth.close()
        except OSError:
            return
        finally:
            self._open.discard(back)
            back.close()


class _ForwardedConnection:
    """One forwarded connection."""

    def __init__(
        self,
        line: InterruptibleForwarder,
        near: asyncio.StreamReader,
        back: asyncio.StreamWriter,
        far: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        self._line = line
        self._near, self._back, self._far, self._forth = near, back, far, forth
        self._posts = False  #: whether the present request is a POST

    async def run(self) -> None:
        """Forward both directions until either end closes."""
        tasks = [
            asyncio.create_task(self._forward_requests()),
            asyncio.create_task(self._forward_responses()),
        ]
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for way in tasks:
            way.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _forward_requests(self) -> None:
        with suppress(OSError):
            while chunk := await self._near.read(CHUNK_BYTES):
                # The client waits for each response, so every request starts a new chunk.
                if chunk.startswith((b"GET ", b"POST ", b"PUT ", b"HEAD ")):
                    self._posts = chunk.startswith(b"POST ")
                self._forth.write(chunk)
                await self._forth.drain()

    async def _forward_responses(self) -> None:
        with suppress(OSError):
            while chunk := await self._far.read(CHUNK_BYTES):
                if self._posts and self._line.condition is ConnectionCondition.DEAF:
                    self._line.answers_lost += 1
                    return
                self._back.write(chunk)
                await self._back.drain()
