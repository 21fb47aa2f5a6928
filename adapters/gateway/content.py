"""Verify stored content once for many downloads, and keep the most recent files in memory."""

from __future__ import annotations

import asyncio
import threading
import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from adapters.gateway.batching import BatchExecutor
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.store.bodies import BodyStore

#: Bodies up to this size (bytes) are sent as one piece.
MAX_BUFFERED_BYTES: Final = 256 * 1024
MAX_CACHED_FILE_BYTES: Final = 8 * 1024 * 1024
MAX_CACHE_BYTES: Final = 32 * 1024 * 1024
#: Content is read and verified again after this time (s), and whenever its file has changed.
VERIFIED_FOR_S: Final = 60.0
#: All downloads of a file share its pieces, and a slow one keeps only one or two of them alive.
_PIECE_BYTES: Final = 64 * 1024
_ENTRY_BYTES: Final = 1024


class _VerifiedContent(NamedTuple):
    stamp: object  #: changes with the file
    pieces: Sequence[bytes]  #: empty if the content is too large
    size: int  #: in memory
    until: float


class ContentCache:
    """The verified content of a gateway or hub process."""

    def __init__(self, bodies: BodyStore, in_thread: Callable[..., Awaitable[Any]]) -> None:
        self._bodies, self._in_thread = bodies, in_thread
        self._lock = threading.Lock()
        self._verified: OrderedDict[bytes, _VerifiedContent] = OrderedDict()  #: oldest first
        self._size = 0
        self._loading: dict[bytes, asyncio.Future[Sequence[bytes]]] = {}
        # Handing a read to a thread costs more than reading a small local file.
        self._small_reads: BatchExecutor[bytes, Sequence[bytes]] = BatchExecutor(
            lambda digests: in_thread(self._load_each, digests)
        )

    async def verify(self, digest: bytes, size: int) -> Sequence[bytes]:
        """Make sure that content matches its digest, and return its pieces if it is not large.

        Raises:
            BodyMissingError, BodyCorruptError, BodyStoreFullError: it cannot be read.
        """
        if size <= MAX_BUFFERED_BYTES and self._bodies.get_local_path(digest) is not None:
            return await self._small_reads.submit(digest)
        if (loading := self._loading.get(digest)) is None:
            loading = asyncio.ensure_future(self._in_thread(self._load, digest, size))
            self._loading[digest] = loading
            loading.add_done_callback(lambda _: self._loading.pop(digest))
        return await asyncio.shield(loading)

    async def stream(self, digest: bytes, first: int, end: int) -> AsyncIterator[bytes]:
        """Yield a range of content that has just been verified. It may end early after an error."""
        while first < end and (piece := self._find_piece(digest, first)):
            yield piece[: end - first]
            first += len(piece)
        if first < end:
            content = self._verified.get(digest)
            stamp = content.stamp if content else self._read_stamp(digest)
            source = self._bodies.stream(digest, start=first, verify=False)
            while first < end and (piece := await self._in_thread(next, source, b"")):
                if first + len(piece) >= end and self._read_stamp(digest) != stamp:
                    return  # the file has changed, so the client must see an incomplete response
                yield piece[: end - first]
                first += len(piece)

    def _read_stamp(self, digest: bytes) -> object:
        with suppress(OSError):  # reading then reports the cause
            if (path := self._bodies.get_local_path(digest)) is not None:
                status = path.stat()
                return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        return None

    def _find_piece(self, digest: bytes, at: int) -> bytes:
        content = self._verified.get(digest)
        index, offset = divmod(at, _PIECE_BYTES)
        return content.pieces[index][offset:] if content and index < len(content.pieces) else b""

    def _load_each(self, digests: Sequence[bytes]) -> list[Sequence[bytes] | AxisError]:
        found: dict[bytes, Sequence[bytes] | AxisError] = {}
        for digest in set(digests):
            try:
                found[digest] = self._load(digest, 0)
            except AxisError as error:
                found[digest] = error
        return [found[digest] for digest in digests]

    def _load(self, digest: bytes, size: int) -> Sequence[bytes]:
        stamp, content = self._read_stamp(digest), self._verified.get(digest)
        if content is None or content.stamp != stamp or content.until < time.monotonic():
            body = b""
            if size > MAX_CACHED_FILE_BYTES:
                self._bodies.check(digest)
            else:
                body = self._bodies.read(digest)
            pieces = [body[at : at + _PIECE_BYTES] for at in range(0, len(body), _PIECE_BYTES)]
            until = time.monotonic() + VERIFIED_FOR_S
            content = _VerifiedContent(stamp, pieces, _ENTRY_BYTES + len(body), until)
            self._remember(digest, content)
        return content.pieces

    def _remember(self, digest: bytes, content: _VerifiedContent) -> None:
        with self._lock:
            old = self._verified.pop(digest, None)
            self._verified[digest] = content
            self._size += content.size - (old.size if old else 0)
            while self._size > MAX_CACHE_BYTES:
                self._size -= self._verified.popitem(last=False)[1].size
