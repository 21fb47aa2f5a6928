"""Cache a database value in memory, and check for changes at most once a second."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Final, Generic, TypeVar

T = TypeVar("T")

#: A change, such as a revoked credential, takes effect after this time at the latest.
CACHE_TTL_S: Final = 1.0


class CachedValue(Generic[T]):
    """A cached database value that is reloaded when it changes.

    Args:
        reload: returns the current value. It receives the previous value, or None on the first
            call, and returns that value if nothing has changed.
    """

    def __init__(self, reload: Callable[[T | None], T]) -> None:
        self._reload = reload
        self._checked_at = float("-inf")
        self._lock = threading.Lock()
        self.last: T | None = None  #: the cached value; None before the first load

    @property
    def is_fresh(self) -> bool:
        """Whether the cached value is recent enough to be returned without a query."""
        return time.monotonic() - self._checked_at < CACHE_TTL_S

    def expire(self) -> None:
        """Make the next call check the database, for example after a change by this process."""
        with self._lock:
            self._checked_at = float("-inf")

    def get_value(self) -> T:
        """Return the cached value, reloading it if it is stale.

        Call this in a thread, because it may wait for the database.
        """
        with self._lock:
            now = time.monotonic()
            if self.last is None or now - self._checked_at >= CACHE_TTL_S:
                self.last = self._reload(self.last)
                self._checked_at = now
            return self.last
