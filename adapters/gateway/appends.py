"""Tracks the requests of this gateway that are appending to an upload."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from uuid import UUID

#: The longest wait (s) for an appending request to end; its connection may still be open.
WAIT_S: Final = 5.0


class Appends:
    """Lets a sender whose connection broke ask for an offset that no longer changes.

    The broken request is still storing its last bytes when the sender asks. With an earlier
    offset the sender's next piece would be refused, and sent twice over a line that is already bad.
    """

    def __init__(self) -> None:
        self._running: defaultdict[UUID, set[asyncio.Future[None]]] = defaultdict(set)

    @contextmanager
    def running(self, upload_id: UUID) -> Iterator[None]:
        """Mark a request as appending until the block ends."""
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
        """Wait until the requests that are appending now have ended, or for ``WAIT_S``."""
        if running := self._running.get(upload_id):
            await asyncio.wait(running, timeout=WAIT_S)
