"""Wake long-polling requests when deliveries arrive, using one query for all of them.

A system's mark is the position of the newest delivery in each of its lanes; requests wake when the
mark of their system changes. Verdicts that this process receives trigger the next query at once.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress

from axis.errors import AxisError

log = logging.getLogger(__name__)

#: The position of the newest open delivery; None if there is none.
MailboxPosition = object | None
MailboxPositionQuery = Callable[[Collection[str]], Awaitable[Mapping[str, MailboxPosition]]]


class MailboxWatcher:
    """Wakes a system's long-polling requests when it has new deliveries."""

    def __init__(self, query_marks: MailboxPositionQuery, *, every_s: float) -> None:
        """Initialize the watcher with its query and polling interval.

        Args:
            query_marks: returns the marks of the given systems.
            every_s: the interval between two queries in seconds.
        """
        self._query_marks = query_marks
        self._every_s = every_s
        self._waiting: dict[str, set[asyncio.Event]] = {}
        self._marks: dict[str, MailboxPosition] = {}
        self._has_waiting = asyncio.Event()
        self._query_due = asyncio.Event()
        self._closed = False

    async def wait(self, system_id: str, *, timeout_s: float) -> bool:
        """Wait for a signal that a system may have a new delivery, or return False on timeout."""
        if self._closed:
            return False
        event = asyncio.Event()
        self._waiting.setdefault(system_id, set()).add(event)
        self._has_waiting.set()
        try:
            async with asyncio.timeout(timeout_s):
                await event.wait()
        except TimeoutError:
            return False
        else:
            return True
        finally:
            waiting = self._waiting[system_id]
            waiting.discard(event)
            if not waiting:
                del self._waiting[system_id]
                self._marks.pop(system_id, None)

    def query_now(self) -> None:
        """Trigger the next poll immediately, for example after a package was accepted."""
        self._query_due.set()

    def close(self) -> None:
        """Wake all waiting requests so that the process can shut down.

        Later calls to :meth:`wait` return immediately.
        """
        self._closed = True
        for events in self._waiting.values():
            for event in events:
                event.set()

    @property
    def count(self) -> int:
        """The number of waiting requests."""
        return sum(len(events) for events in self._waiting.values())

    async def run(self) -> None:
        """Poll for new deliveries until cancelled, pausing while no request is waiting."""
        while True:
            if not self._waiting:
                self._has_waiting.clear()
                await self._has_waiting.wait()
            try:
                marks = await self._query_marks(list(self._waiting))
            except AxisError as error:
                log.warning("could not check the mailboxes; will retry", extra={"code": error.code})
                marks = {}
            for system_id, mark in marks.items():
                if system_id not in self._waiting:
                    continue
                # The first query after a wait began wakes too: something may have arrived before.
                if system_id in self._marks and self._marks[system_id] == mark:
                    continue
                self._marks[system_id] = mark
                for event in self._waiting[system_id]:
                    event.set()
            self._query_due.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(self._every_s):
                    await self._query_due.wait()
