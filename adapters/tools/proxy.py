"""A TCP proxy that injects connection resets, dropped bytes and lost responses.

Its port stays the same while the server behind it may restart on another port.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from types import TracebackType
from typing import Any, Final, Self

from axis.sockets import open_listener

#: The CommandComplete message of PostgreSQL's protocol for a COMMIT.
COMMIT_COMPLETE: Final = b"C\x00\x00\x00\x0bCOMMIT\x00"
CHUNK_BYTES: Final = 65536


class ProxyMode(StrEnum):
    """The forwarding mode of the fault-injecting proxy."""

    PASS = "pass"  # noqa: S105
    BLACKHOLE = "blackhole"  #: drop bytes in both directions
    DEAF = "deaf"  #: drop bytes from the server
    LOSE_POST_RESPONSES = "lose-post-responses"  #: deliver an HTTP POST, then reset its connection
    CUT = "cut"  #: reset every connection


@dataclass(slots=True)
class ProxyCounters:
    """The proxy statistics that show whether an injected fault took effect."""

    connections: int = 0
    cut: int = 0  #: reset connections
    swallowed_bytes: int = 0
    lost_commits: int = 0  #: dropped responses to COMMIT
    lost_post_responses: int = 0


@dataclass(slots=True)
class _ConnectionState:
    """The state that both directions of a connection share."""

    is_post: bool = False  #: whether the latest HTTP request is a POST


class FaultInjectingProxy:
    """A local TCP proxy that can inject network faults.

    It forwards ``127.0.0.1:port`` to the local port that ``target`` returns for each connection.
    The port is reserved at once, but connections wait until the context is entered.
    """

    def __init__(self, target: Callable[[], int]) -> None:
        self.seen = ProxyCounters()
        self._listener = open_listener("127.0.0.1", 0)
        self.port: int = self._listener.getsockname()[1]
        self.mode = ProxyMode.PASS
        self._target = target
        self._lose_commit = False
        self._writers: set[asyncio.StreamWriter] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="proxy", daemon=True)
        self._server: asyncio.Server | None = None

    @property
    def url(self) -> str:
        """The URL of the proxy, if the server behind it speaks HTTP."""
        return f"http://127.0.0.1:{self.port}"

    def __enter__(self) -> Self:
        self._thread.start()
        self._run_in_loop(self._listen())
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        self._run_in_loop(self._close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def reset_connections(self) -> int:
        """Reset all connections and return how many were reset."""
        count: int = self._run_in_loop(self._reset_connections())
        return count

    def disconnect(self) -> None:
        """Reset all connections and accept none until :meth:`reconnect`."""
        self.mode = ProxyMode.CUT
        self.reset_connections()

    def reconnect(self) -> None:
        """Resume forwarding all traffic."""
        self.mode = ProxyMode.PASS

    def drop_next_commit_response(self) -> None:
        """Let the next COMMIT take effect, but reset the connection before the response."""
        self._lose_commit = True

    async def _listen(self) -> None:
        self._server = await asyncio.start_server(self._serve, sock=self._listener)

    async def _close(self) -> None:
        if self._server is not None:
            self._server.close()
        await self._reset_connections()
        tasks = [task for task in asyncio.all_tasks() if task is not asyncio.current_task()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _reset_connections(self) -> int:
        count = len(self._writers) // 2
        self.seen.cut += count
        for writer in list(self._writers):
            writer.transport.abort()
        return count

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self.mode is ProxyMode.CUT:
            writer.transport.abort()
            return
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self._target())
        except OSError:
            writer.transport.abort()
            return
        self.seen.connections += 1
        self._writers |= {writer, far_writer}
        state = _ConnectionState()
        try:
            await asyncio.gather(
                self._forward_stream(reader, far_writer, state, from_server=False),
                self._forward_stream(far_reader, writer, state, from_server=True),
            )
        except asyncio.CancelledError:
            return  # the proxy is closing
        finally:
            self._writers -= {writer, far_writer}
            for connection in (writer, far_writer):
                connection.transport.abort()

    async def _forward_stream(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        state: _ConnectionState,
        *,
        from_server: bool,
    ) -> None:
        # Closing discards the write buffer, so drain() has to empty it completely.
        writer.transport.set_write_buffer_limits(0)
        offset = 0
        with suppress(OSError, asyncio.IncompleteReadError):
            while (chunk := await reader.read(CHUNK_BYTES)) and self.mode is not ProxyMode.CUT:
                if self.mode is ProxyMode.BLACKHOLE or (
                    self.mode is ProxyMode.DEAF and from_server
                ):
                    self.seen.swallowed_bytes += len(chunk)
                    continue
                if from_server and self._lose_response(chunk, state):
                    break
                # An HTTP client waits for each response, so every request starts a new chunk.
                if not from_server and chunk.startswith((b"GET ", b"POST ", b"PUT ", b"HEAD ")):
                    state.is_post = chunk.startswith(b"POST ")
                allowed = self._limit_chunk(chunk, offset, from_server=from_server)
                writer.write(allowed)
                await writer.drain()
                if len(allowed) < len(chunk):
                    break
                offset += len(chunk)
        writer.transport.abort()

    def _lose_response(self, chunk: bytes, state: _ConnectionState) -> bool:
        """Return whether to drop this response of the server, and count it if so."""
        if self._lose_commit and COMMIT_COMPLETE in chunk:
            self._lose_commit = False
            self.seen.lost_commits += 1
            return True
        if self.mode is ProxyMode.LOSE_POST_RESPONSES and state.is_post:
            self.seen.lost_post_responses += 1
            return True
        return False

    def _limit_chunk(self, chunk: bytes, offset: int, *, from_server: bool) -> bytes:
        """Return the part to forward of the chunk at ``offset`` bytes in its stream.

        A subclass returns less than the whole chunk to reset the connection after that part.
        """
        return chunk

    def _run_in_loop(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(30)
