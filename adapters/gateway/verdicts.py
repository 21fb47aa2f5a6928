"""Pass verdicts to waiting requests, from the relay's notices or by polling the database.

One database query serves all waiting requests.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.errors import AxisError
from axis.services.packages.results import VerdictWithDeliveries
from axis.services.packages.waiting import is_stale_refusal

log = logging.getLogger(__name__)

#: After this time (s) without a notice the verdicts are polled.
POLL_AFTER_S: Final = 1.0
#: Maximum number of packages in one query.
MAX_PACKAGES_PER_QUERY: Final = 500


VerdictLoader = Callable[[Collection[UUID]], Awaitable[Mapping[UUID, VerdictWithDeliveries]]]


class VerdictWaiter:
    """A registry of futures that are resolved when package verdicts arrive."""

    def __init__(self, load: VerdictLoader) -> None:
        """Initialize the registry with the function that loads verdicts.

        Args:
            load: returns the verdicts that exist for the given packages.
        """
        self._load = load
        self._waiting: dict[UUID, set[asyncio.Future[VerdictWithDeliveries]]] = {}
        #: the time of each submission, and the monotonic time at which its notice is overdue
        self._since: dict[asyncio.Future[VerdictWithDeliveries], tuple[datetime, float]] = {}
        self._notified: set[UUID] = set()  #: packages whose notice came without the verdict
        self._has_notified = asyncio.Event()

    def expect(
        self, package_id: UUID, *, since: datetime | None = None
    ) -> asyncio.Future[VerdictWithDeliveries]:
        """Register a future for the verdict on a package that is about to be published.

        A refusal from before ``since`` belongs to an earlier submission and is ignored.
        """
        future: asyncio.Future[VerdictWithDeliveries] = asyncio.get_running_loop().create_future()
        if since is not None:
            self._since[future] = since, time.monotonic() + POLL_AFTER_S
        self._waiting.setdefault(package_id, set()).add(future)
        future.add_done_callback(lambda done: self._forget(package_id, done))
        return future

    async def wait(
        self, future: asyncio.Future[VerdictWithDeliveries], *, timeout_s: float
    ) -> VerdictWithDeliveries | None:
        """Wait for a verdict future, and return None on timeout."""
        try:
            async with asyncio.timeout(timeout_s):
                return await future
        except TimeoutError:
            return None

    def notify(self, package_id: UUID, verdict: VerdictWithDeliveries | None = None) -> None:
        """Handle a notification that a package has a verdict.

        If the notification does not include the verdict, a database read is scheduled.
        """
        if verdict is not None:
            self._resolve(package_id, verdict)
        elif package_id in self._waiting:
            self._notified.add(package_id)
            self._has_notified.set()

    async def run(self) -> None:
        """Keep loading the verdicts that requests are waiting for until cancelled."""
        while True:
            try:
                async with asyncio.timeout(POLL_AFTER_S):
                    await self._has_notified.wait()
                wanted = notified = list(self._notified)[:MAX_PACKAGES_PER_QUERY]
            except TimeoutError:
                wanted, notified = list(self._waiting)[:MAX_PACKAGES_PER_QUERY], []
            self._notified.difference_update(wanted)
            if not self._notified:
                self._has_notified.clear()
            if not wanted:
                continue
            try:
                found = await self._load(wanted)
            except AxisError as error:
                log.warning(
                    "could not read validation results; will retry", extra={"code": error.code}
                )
                continue
            for package_id, verdict in found.items():
                self._resolve(package_id, verdict, is_new=package_id in notified)

    def _resolve(
        self, package_id: UUID, verdict: VerdictWithDeliveries, *, is_new: bool = True
    ) -> None:
        """Resolve the futures that are waiting for a package's verdict.

        A verdict that was polled from the database is skipped if it may be outdated.
        """
        for future in list(self._waiting.get(package_id, ())):
            since, due = self._since.get(future, (None, 0.0))
            # The stored verdict does not show yet which deliveries a resubmission reopens.
            is_early = since and verdict.package.received_at < since and time.monotonic() < due
            is_old = not is_new and (is_early or is_stale_refusal(verdict.package, since))
            if not future.done() and not is_old:
                future.set_result(verdict)

    def _forget(self, package_id: UUID, future: asyncio.Future[VerdictWithDeliveries]) -> None:
        self._since.pop(future, None)
        waiting = self._waiting.get(package_id)
        if waiting is not None:
            waiting.discard(future)
            if not waiting:
                del self._waiting[package_id]
                self._notified.discard(package_id)
