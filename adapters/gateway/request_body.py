"""Read request bodies in chunks, with limits on size and time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from starlette.types import Receive, Scope

from adapters.gateway.admission import get_ticket
from axis.errors import AxisError

#: Small pieces are combined up to this size before they are yielded.
CHUNK_BYTES: Final = 256 * 1024
#: After ``patience_s`` a body must keep at least this average rate (bytes/s).
MIN_BYTES_PER_S: Final = 256
_PLACE_KEPT_S: Final = 0.05


def get_content_length(scope: Scope) -> int | None:
    """Return the Content-Length of a request, or None."""
    text = b", ".join(value for name, value in scope["headers"] if name == b"content-length")
    return int(text) if text.isdigit() else None


async def read_body_chunks(
    scope: Scope, receive: Receive, *, limit: int, patience_s: float, must_end: bool = True
) -> AsyncIterator[bytes]:
    """Yield the request body in chunks of about 256 KiB, enforcing size and time limits.

    Args:
        scope: ASGI scope of the request.
        receive: the ASGI receive function.
        limit: the maximum body size in bytes.
        patience_s: the longest pause (s) without data.
        must_end: raise an error if the body is cut off; otherwise end with what arrived.

    Raises:
        AxisError: ``http.body-too-large``: the body exceeds ``limit``; the rest is not read.
        AxisError: ``http.too-slow``: no data came for ``patience_s``, or the rate is too low.
        AxisError: ``http.cut-off``: the caller closed the connection.
    """
    announced = get_content_length(scope)
    if announced is not None and announced > limit:
        raise AxisError("http.body-too-large", limit=limit)
    clock = asyncio.get_running_loop().time
    began, size = clock(), 0
    gathered = bytearray()
    more = True
    # A slow client must not keep a place, so it is given up unless the body arrives at once.
    ticket, call_later = get_ticket(scope), asyncio.get_running_loop().call_later
    while more:
        leaving = call_later(_PLACE_KEPT_S - (clock() - began), ticket.leave)
        try:
            async with asyncio.timeout(patience_s):
                message = await receive()
        except TimeoutError as error:
            raise AxisError("http.too-slow", limit=int(patience_s)) from error
        finally:
            leaving.cancel()
        if message["type"] == "http.disconnect":
            if must_end:
                raise AxisError("http.cut-off")
            break
        piece = message.get("body", b"")
        more = message.get("more_body", False)
        size += len(piece)
        if size > limit:
            raise AxisError("http.body-too-large", limit=limit)
        if clock() - began > patience_s and size < MIN_BYTES_PER_S * (clock() - began):
            raise AxisError("http.too-slow", limit=int(patience_s))
        if not gathered and piece and (len(piece) >= CHUNK_BYTES // 2 or not more):
            yield piece  # without copying it
            continue
        gathered += piece
        if len(gathered) >= CHUNK_BYTES:
            yield bytes(gathered)
            gathered.clear()
    if gathered:
        yield bytes(gathered)


async def read_whole_body(
    scope: Scope, receive: Receive, *, limit: int, patience_s: float
) -> bytes:
    """Read a small request body into memory.

    See :func:`read_body_chunks` for limits and errors.
    """
    pieces = read_body_chunks(scope, receive, limit=limit, patience_s=patience_s)
    return b"".join([piece async for piece in pieces])
