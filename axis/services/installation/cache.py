"""Keeps a value of the database in memory, and asks for a newer one at most once a second."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Final, Generic, TypeVar

T = TypeVar("T")

#: A change, such as a revoked credential, takes effect after this time at the latest.
FRESH_S: Final = 1.0


class Cached(Generic[T]):
    """A value that is reloaded when it has changed.

    Args:
        reload: returns the current value; it gets the last one, which it returns if nothing has
            changed, and None at first.
    """

    def __init__(self, reload: Callable[[T | None], T]) -> None:
        self._reload = reload
        self._asked_at = float("-inf")
        self._turn = threading.Lock()
        self.last: T | None = None  #: without a query; None before the first one

    @property
    def is_fresh(self) -> bool:
        """Whether :meth:`current` returns without a query."""
        return time.monotonic() - self._asked_at < FRESH_S

    def current(self) -> T:
        """Return the current value; call it in a thread, because it may wait for the database."""
        with self._turn:
            now = time.monotonic()
            if self.last is None or now - self._asked_at >= FRESH_S:
                self.last = self._reload(self.last)
                self._asked_at = now
            return self.last
