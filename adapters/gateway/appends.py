"""Track the requests in this gateway that are appending to a resumable upload."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from uuid import UUID

#: The longest wait (s) for an appending request to end; its connection may still be open.
APPEND_WAIT_TIMEOUT_S: Final = 5.0


class UploadAppendTracker:
    """Tracks the requests that are currently appending data to an upload.

    After a broken connection, the old request may still be storing its last bytes when the sender
    asks for the offset. With a stale offset the sender's next chunk would be refused, and sent
    twice over a connection that is already poor.
    """

    def __init__(self) -> None:
        self._running: defaultdict[UUID, set[asyncio.Future[None]]] = defaultdict(set)

    @contextmanager
    def track_append(self, upload_id: UUID) -> Iterator[None]:
        """Mark a request as appending to an upload for the duration of the block."""
        ended = asyncio.get_running_loop().create_future()
        self._running[upload_id].add(ended)
        try:
            yield
        finally:
            ended.set_result(None)
            self._running[upload_id].remove(ended)
            if not self._running[upload_id]:
                del self._running[upload_id]

    async def wait(self, upload_id: UUID) -> None:
        """Wait until the requests that are appending to an upload finish or a timeout expires."""
        if running := self._running.get(upload_id):
            await asyncio.wait(running, timeout=APPEND_WAIT_TIMEOUT_S)
