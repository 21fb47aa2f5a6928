"""A TCP proxy that injects connection resets, dropped bytes and lost COMMIT responses.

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

#: The CommandComplete message of PostgreSQL's protocol for a COMMIT.
COMMIT_COMPLETE: Final = b"C\x00\x00\x00\x0bCOMMIT\x00"
_CHUNK_BYTES: Final = 65536


class ProxyMode(StrEnum):
    """The forwarding mode of the fault-injecting proxy."""

    PASS = "pass"  # noqa: S105
    BLACKHOLE = "blackhole"  #: drop bytes in both directions
    DEAF = "deaf"  #: drop bytes from the server


@dataclass(slots=True)
class ProxyCounters:
    """The counters of a proxy, which prove that a fault really happened."""

    connections: int = 0
    cut: int = 0  #: reset connections
    swallowed_bytes: int = 0
    lost_commits: int = 0  #: dropped responses to COMMIT


class FaultInjectingProxy:
    """A local TCP proxy that can inject network faults.

    It forwards ``127.0.0.1:port`` to the local port that ``target`` returns for each connection.
    """

    def __init__(self, target: Callable[[], int]) -> None:
        self.seen = ProxyCounters()
        self.port = 0
        self.mode = ProxyMode.PASS
        self._target = target
        self._lose_commit = False
        self._writers: set[asyncio.StreamWriter] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="proxy", daemon=True)
        self._server: asyncio.Server | None = None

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
        """Reset all connections and return their number."""
        count: int = self._run_in_loop(self._reset_connections())
        return count

    def drop_next_commit_response(self) -> None:
        """Let the next COMMIT take effect, but reset the connection before the response."""
        self._lose_commit = True

    async def _listen(self) -> None:
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.port = self._server.sockets[0].getsockname()[1]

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
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self._target())
        except OSError:
            writer.transport.abort()
            return
        self.seen.connections += 1
        self._writers |= {writer, far_writer}
        try:
            await asyncio.gather(
                self._forward_stream(reader, far_writer, from_server=False),
                self._forward_stream(far_reader, writer, from_server=True),
            )
        except asyncio.CancelledError:
            return  # the proxy is closing
        finally:
            self._writers -= {writer, far_writer}
            for connection in (writer, far_writer):
                connection.transport.abort()

    async def _forward_stream(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, *, from_server: bool
    ) -> None:
        with suppress(OSError, asyncio.IncompleteReadError):
            while chunk := await reader.read(_CHUNK_BYTES):
                if self.mode is ProxyMode.BLACKHOLE or (
                    self.mode is ProxyMode.DEAF and from_server
                ):
                    self.seen.swallowed_bytes += len(chunk)
                    continue
                if from_server and self._lose_commit and COMMIT_COMPLETE in chunk:
                    self._lose_commit = False
                    self.seen.lost_commits += 1
                    break
                writer.write(chunk)
                await writer.drain()
        writer.transport.abort()

    def _run_in_loop(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(30)
