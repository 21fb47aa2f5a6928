"""A pool with a fixed number of slots, some of which are reserved for urgent work."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")


class PrioritySlotPool(Generic[T]):
    """A thread-safe object pool that reserves some of its slots for urgent work.

    Each slot is either empty or holds an object. Urgent work may use any slot, while other work may
    only use the unreserved slots, so neither starves.
    """

    def __init__(self, count: int, *, kept: int) -> None:
        """Create a pool of empty slots.

        Args:
            count: number of slots.
            kept: number of slots reserved for urgent work.
        """
        self._free: list[T | None] = [None] * count
        self._common = count - kept  #: free slots available to non-urgent work
        self._condition = threading.Condition()

    def has_free_slot(self, *, urgent: bool) -> bool:
        """Return whether :meth:`take` would return at once at this moment."""
        return bool(self._free and (urgent or self._common))

    def take(self, *, urgent: bool) -> T | None:
        """Wait for a free slot, take it, and return the object in it."""
        with self._condition:
            self._condition.wait_for(lambda: self.has_free_slot(urgent=urgent))
            self._common -= not urgent
            return self._free.pop()

    def give(self, held: T | None, *, urgent: bool) -> None:
        """Return an object to the pool and free its slot.

        That slot is the next one to be acquired.
        """
        with self._condition:
            self._free.append(held)
            self._common += not urgent
            self._condition.notify_all()

    def fill(self, make: Callable[[], T]) -> None:
        """Create an object for every free slot that is empty.

        Raises:
            Exception: ``make`` raised it; the slots are unchanged.
        """
        with self._condition:
            for place, held in enumerate(self._free):
                if held is None:
                    self._free[place] = make()
