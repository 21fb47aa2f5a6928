"""Wake long-polling requests when deliveries arrive, using one query for all of them.

A system's marks are the times of the newest delivery in each of its lanes; a request wakes when one
of them changes. Verdicts that this process receives trigger the next query at once.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError

log = logging.getLogger(__name__)

#: With more waiting systems, a round asks only about the new ones and about recent deliveries.
MAX_SYSTEMS_PER_ROUND: Final = 100
#: All of them are then asked about at this interval (s), which finds released deliveries too.
FULL_ROUND_INTERVAL_S: Final = 5.0
#: The interval grows with the crowd, so that full rounds ask about at most this many per second.
MAX_CHECKS_PER_S: Final = 250

#: The time of the newest open delivery in each lane that has one.
MailboxMarks = Mapping[PriorityLane, object]
MailboxPosition = MailboxMarks
MailboxPositionQuery = Callable[[Collection[str] | None], Awaitable[Mapping[str, MailboxMarks]]]


@dataclass(slots=True, eq=False)
class MailboxWatch:
    """What one request knows about its system's mailbox."""

    changed: asyncio.Event = field(default_factory=asyncio.Event)
    marks: dict[PriorityLane, object] = field(default_factory=dict)
    is_urgent: bool = False  #: whether an express delivery has arrived
    on_urgent: Callable[[], None] | None = None  #: called once, when that happens


class MailboxWatcher:
    """Wakes a system's long-polling requests when it has new deliveries."""

    def __init__(self, query_marks: MailboxPositionQuery, *, every_s: float) -> None:
        """Initialize the watcher with its query and polling interval.

        Args:
            query_marks: returns the marks of the given systems, or those of recent deliveries.
            every_s: the interval between two queries in seconds.
        """
        self._query_marks = query_marks
        self._every_s = every_s
        self._waiting: dict[str, set[MailboxWatch]] = {}
        self._unchecked: set[str] = set()  #: something may have arrived before they began to wait
        self._all_checked_at = time.monotonic()
        self._has_waiting = asyncio.Event()
        self._query_due = asyncio.Event()
        self.is_closed = False
        self.idle_systems: set[str] = set()  #: those whose last list had no delivery

    @property
    def is_crowded(self) -> bool:
        """Whether so many systems wait that their mailboxes should be checked together."""
        return len(self._waiting) > MAX_SYSTEMS_PER_ROUND

    @contextmanager
    def watch(self, system_id: str) -> Iterator[MailboxWatch]:
        """Watch a mailbox during a block. The watch also changes for deliveries from before."""
        self._waiting.setdefault(system_id, set()).add(watch := MailboxWatch())
        self._unchecked.add(system_id)
        self._has_waiting.set()
        try:
            yield watch
        finally:
            self._waiting[system_id].remove(watch)
            if not self._waiting[system_id]:
                del self._waiting[system_id]

    def query_now(self) -> None:
        """Trigger the next poll immediately, for example after a package was accepted."""
        self._query_due.set()

    def close(self) -> None:
        """Wake all waiting requests so that the process can shut down."""
        self.is_closed = True
        for watches in self._waiting.values():
            for watch in watches:
                watch.changed.set()

    @property
    def count(self) -> int:
        """The number of waiting requests."""
        return sum(len(watches) for watches in self._waiting.values())

    async def run(self) -> None:
        """Poll for new deliveries until cancelled, pausing while no request is waiting."""
        while True:
            if not self._waiting:
                self._has_waiting.clear()
                await self._has_waiting.wait()
            self._query_due.clear()
            try:
                await self._run_round()
            except AxisError as error:
                log.warning("could not check the mailboxes; will retry", extra={"code": error.code})
            if self.is_crowded:  # a round for each accepted package would cost too much
                await asyncio.sleep(self._every_s)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(self._every_s):
                    await self._query_due.wait()

    async def _run_round(self) -> None:
        systems, self._unchecked, now = self._unchecked, set(), time.monotonic()
        interval_s = max(FULL_ROUND_INTERVAL_S, len(self._waiting) / MAX_CHECKS_PER_S)
        if self.is_crowded and now - self._all_checked_at < interval_s:
            self._wake(await self._query_marks(None))
        else:
            systems, self._all_checked_at = set(self._waiting), now
        if systems:
            self._wake(await self._query_marks(systems))

    def _wake(self, found: Mapping[str, MailboxMarks]) -> None:
        for system_id, marks in found.items():
            for watch in self._waiting.get(system_id, ()):
                for lane, mark in marks.items():
                    if watch.marks.get(lane) != mark:
                        watch.marks[lane] = mark
                        watch.is_urgent |= lane is PriorityLane.EXPRESS
                        watch.changed.set()
                if watch.is_urgent and watch.on_urgent is not None:
                    watch.on_urgent()
                    watch.on_urgent = None
