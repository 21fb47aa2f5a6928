"""Wait for the notary's signature on behalf of all the requests of a process."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, TypeVar

from axis.services.ledger.receipts import ReceiptSource
from axis.store.errors import DatabaseUnavailableError
from axis.store.notary_signal import open_notary_signal

T = TypeVar("T")

#: How long (s) a request that does not ask to wait gives the notary to sign.
BRIEF_WAIT_S: Final = 0.25
#: Without an answer, the notary is woken again at this interval (s), and the tile folder is
#: checked for a checkpoint whose signal was lost.
_REPEAT_AFTER_S: Final = 0.25
#: The waiting requests read the database after this many intervals in any case.
_MAX_REPEATS: Final = 4


class SignatureWaiter:
    """Wakes the notary, and then wakes all waiting requests together, so that they can batch."""

    def __init__(self, source: ReceiptSource) -> None:
        self._source = source
        self._next: asyncio.Future[None] | None = None
        self._marker: object = None
        self._users = 0

    async def load_signed(
        self,
        load: Callable[[], Awaitable[T]],
        is_signed: Callable[[T], bool],
        *,
        timeout_s: float = BRIEF_WAIT_S,
        is_new: bool = False,
        pause: Callable[[Awaitable[None]], Awaitable[None]] = lambda waiting: waiting,
    ) -> T:
        """Load receipts until they are signed or the time is up, and return the last result.

        Args:
            load: reads the receipts.
            is_signed: returns whether a result needs no further wait.
            timeout_s: the maximum wait.
            is_new: the entries were only just recorded, so the wait precedes the first read.
            pause: wraps each wait, for a caller that gives up resources meanwhile.
        """
        clock = asyncio.get_running_loop().time
        until, must_wait = clock() + timeout_s, is_new and timeout_s > 0
        while True:
            if must_wait:
                await pause(self.wait(until - clock()))
            result, must_wait = await load(), True
            if is_signed(result) or clock() >= until:
                return result

    async def wait(self, timeout_s: float) -> None:
        """Wait until there is probably a new checkpoint, but no longer than a second."""
        if self._next is None or self._next.done():
            self._next = asyncio.get_running_loop().run_in_executor(None, self._await_signal)
        self._users += 1
        try:
            await asyncio.wait([self._next], timeout=timeout_s)
        finally:
            self._users -= 1

    def _await_signal(self) -> None:
        with suppress(DatabaseUnavailableError), open_notary_signal(self._source.engine) as signal:
            for _ in range(_MAX_REPEATS):
                signal.send()
                if signal.wait(_REPEAT_AFTER_S) or not self._users:
                    break
                before, self._marker = self._marker, self._source.get_checkpoint_marker()
                if self._marker != before:
                    break
            return
        time.sleep(_REPEAT_AFTER_S)  # the requests report the outage when they read
