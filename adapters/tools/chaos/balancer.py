"""A minimal TCP load balancer that forwards to the first server that accepts.

``python -m adapters.tools.chaos.balancer PORT HOST:PORT …`` runs on each simulated machine in place
of the HAProxy of a real installation: see ``deploy/cluster/haproxy.cfg``.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import suppress
from typing import Final

_CONNECT_TIMEOUT_S: Final = 1.0
_CHUNK_BYTES: Final = 65536


async def run_balancer(port: int, servers: list[tuple[str, int]]) -> None:
    """Run a TCP load balancer on the loopback interface until it is cancelled."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for host, there in servers:
            try:
                async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                    far_reader, far_writer = await asyncio.open_connection(host, there)
            except (OSError, TimeoutError):
                continue
            await asyncio.gather(
                _forward_stream(reader, far_writer), _forward_stream(far_reader, writer)
            )
            break
        writer.transport.abort()

    server = await asyncio.start_server(serve, "127.0.0.1", port)
    await server.serve_forever()


async def _forward_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while piece := await reader.read(_CHUNK_BYTES):
            writer.write(piece)
            await writer.drain()
    writer.transport.abort()


def main(words: list[str]) -> None:
    """Run the load balancer from the command line.

    The first argument is the port to listen on. The others are servers in the form HOST:PORT.
    """
    servers = [(host, int(port)) for host, _, port in (word.partition(":") for word in words[1:])]
    asyncio.run(run_balancer(int(words[0]), servers))


if __name__ == "__main__":
    main(sys.argv[1:])
