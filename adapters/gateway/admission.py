"""Admit only as much work as the gateway can finish, and refuse the rest at once.

Each kind of request has its own share of places, so that no kind can crowd out another. A system
may use only a part of each share, so that its requests queue behind each other. A request has a
place only while the gateway works on it, and not while it waits for its client or an event.
"""

from __future__ import annotations

import asyncio
import math
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, nullcontext
from contextvars import ContextVar
from enum import StrEnum
from typing import Final

from starlette.types import Scope

from axis.errors import AxisError
from axis.metrics import increment_counter
from axis.settings import GatewaySettings

#: A share queues this many requests for each of its places, for at most ``MAX_QUEUED_S``.
QUEUED_PER_PLACE: Final = 8
MAX_QUEUED_S: Final = 5.0
#: A request with more items than this is too much work for an ordinary place.
MAX_ITEMS_PER_PLACE: Final = 20
#: Packages that are worked on at once, one for each system. Each is in memory meanwhile.
MAX_OPEN_PACKAGES: Final = 4
#: This work is slow, so its queue holds this many requests for this long (s).
_PACKAGE_QUEUE: Final = (256, 60.0)
#: A share wakes this many long polls in each tick, unless requests are queued or the tick is late.
WAKES_PER_TICK: Final = 12
#: Paused requests continue all at once, so this many for each place also hold back long polls.
PAUSED_PER_PLACE: Final = 2
_WAKE_TICK_S: Final = 0.03
_MAX_TICK_DELAY_S: Final = 0.05
#: It wakes at least one in this time (s), however busy it is.
_MAX_WAKE_PAUSE_S: Final = 0.2
#: It also wakes one for this many finished requests, more than twice as many as a delivery needs.
REQUESTS_PER_WAKE: Final = 10
#: Streamed responses of one share use at most this many of the gateway's threads.
_STREAMING_THREADS: Final = 3
_MAX_RETRY_AFTER_S: Final = 30
#: Refused clients are told to come back at about this rate per second, which costs little.
_RETURNS_PER_S: Final = 100


class WorkKind(StrEnum):
    """A kind of request with its own share of the gateway."""

    SUBMISSION = "submission"
    URGENT = "urgent"  #: requests about deliveries in the express lane
    CONSOLE = "console"  #: a page for an account, which counts as a system
    SIGNIN = "signin"  #: a public page of the console, or the check of a session
    PACKAGE = "package"  #: the step of a request that works on a whole package
    SCAN = "scan"  #: the step of a request that goes through the whole directory
    BULK = "bulk"  #: a request with more than ``MAX_ITEMS_PER_PLACE`` items
    OTHER = "other"


_SLOW_STEPS: Final = (WorkKind.PACKAGE, WorkKind.SCAN, WorkKind.BULK)


class WorkShare:
    """The places and the queue for one kind of request, or one system's part of them."""

    def __init__(self, kind: WorkKind, places: int, transfers: int) -> None:
        self.kind, self.free, self.free_transfers = kind, places, transfers
        is_slow = kind in (*_SLOW_STEPS, WorkKind.CONSOLE)
        queue = (places * QUEUED_PER_PLACE, MAX_QUEUED_S)
        self._max_queued, self._max_queued_s = _PACKAGE_QUEUE if is_slow else queue
        own = 1 if is_slow else places - places // 4, transfers - transfers // 4
        self.by_system = defaultdict[str, WorkShare](lambda: WorkShare(kind, *own))
        self._queue: deque[asyncio.Future[bool]] = deque()
        self._sleepers: dict[asyncio.Future[None], None] = {}
        self._waker: asyncio.Task[None] | None = None
        self._finished, self._places = 0, places
        self.paused_systems: set[str | None] = set()  #: they wait in the middle of their work
        self.streaming = asyncio.Semaphore(_STREAMING_THREADS)
        self._refused_until = 0.0  #: when the clients that were refused so far will be back

    async def take_place(self) -> None:
        """Wait for a place.

        Raises:
            AxisError: ``http.too-many``: the queue is full, or it has not moved in time.
        """
        if self.free:
            self.free -= 1
            return
        if len(self._queue) >= self._max_queued:
            raise self.build_refusal()
        loop = asyncio.get_running_loop()
        self._queue.append(turn := loop.create_future())
        timer = loop.call_later(
            self._max_queued_s, lambda: None if turn.done() else turn.set_result(False)
        )
        try:
            if not await turn:
                raise self.build_refusal()
        except BaseException:
            if turn.done() and not turn.cancelled() and turn.result():
                self.return_place()
            elif turn in self._queue:
                self._queue.remove(turn)
            raise
        finally:
            timer.cancel()

    def return_place(self) -> None:
        """Pass a place on to the request that has waited longest."""
        self._finished += 1
        if self._finished % REQUESTS_PER_WAKE == 0:
            self._wake(1)
        while self._queue:
            if not (turn := self._queue.popleft()).done():
                turn.set_result(True)
                return
        self.free += 1

    async def wait_until_spare(self) -> None:
        """Wait until there is capacity for the requests that follow a long poll.

        The latest caller goes first, so that a letter need not wait for a circular. The others lose
        nothing, because their long polls end in time and are repeated.
        """
        if self._waker is None or self._waker.done():
            self._waker = asyncio.create_task(self._wake_sleepers())
        turn = asyncio.get_running_loop().create_future()
        self._sleepers[turn] = None
        try:
            await turn
        finally:
            self._sleepers.pop(turn, None)

    @property
    def is_busy(self) -> bool:
        """Whether requests or long polls are waiting for their turn."""
        return bool(self._queue or self._sleepers)

    async def _wake_sleepers(self) -> None:
        clock, is_late = asyncio.get_running_loop().time, False
        woken_at = clock()
        while self._sleepers:
            is_due = clock() - woken_at > _MAX_WAKE_PAUSE_S
            is_full = self._queue or len(self.paused_systems) >= self._places * PAUSED_PER_PLACE
            allowed = int(is_due) if is_full or is_late else WAKES_PER_TICK
            self._wake(allowed)
            woken_at = clock() if allowed else woken_at
            late_at = clock() + _WAKE_TICK_S + _MAX_TICK_DELAY_S
            await asyncio.sleep(_WAKE_TICK_S)
            is_late = clock() > late_at and self.kind is not WorkKind.URGENT

    def _wake(self, count: int) -> None:
        for _ in range(min(count, len(self._sleepers))):
            if not (turn := self._sleepers.popitem()[0]).done():
                turn.set_result(None)

    def build_refusal(self) -> AxisError:
        """Return the error for excess work. The more clients get it, the longer they must wait."""
        now = asyncio.get_running_loop().time()
        backlog_s = min(max(0.0, self._refused_until - now), _MAX_RETRY_AFTER_S - 1)
        self._refused_until = now + backlog_s + 1 / _RETURNS_PER_S
        increment_counter("axis_http_turned_away", kind=self.kind.value)
        return AxisError("http.too-many", retry_after_s=1 + math.floor(backlog_s))


def create_shares(settings: GatewaySettings) -> dict[WorkKind, WorkShare]:
    """Divide a gateway's places among the kinds of requests."""
    working, downloads = settings.working, settings.downloads
    sizes = {
        WorkKind.OTHER: (working, downloads),
        WorkKind.SUBMISSION: (working, settings.submitting),
        WorkKind.URGENT: (working // 2, downloads // 2),
        WorkKind.CONSOLE: (working // 4, downloads // 4),
        WorkKind.SIGNIN: (working // 4, downloads // 4),
        **dict.fromkeys(_SLOW_STEPS, (MAX_OPEN_PACKAGES, 0)),
    }
    return {kind: WorkShare(kind, max(1, n), max(1, m)) for kind, (n, m) in sizes.items()}


class AdmissionTicket:
    """The place and the transfer that one request holds. The router ends it."""

    def __init__(self, shares: dict[WorkKind, WorkShare], is_gone: Callable[[], bool]) -> None:
        self._shares, self._is_gone = shares, is_gone
        self._kind = WorkKind.OTHER
        self._places: list[WorkShare] = []
        self._transfers: list[WorkShare] = []
        self.system_id: str | None = None  #: set as soon as the caller is authenticated

    async def enter(self, kind: WorkKind) -> None:
        """Wait for a place in a share.

        Raises:
            AxisError: ``http.too-many``: the gateway is overloaded.
            AxisError: ``http.cut-off``: the client has gone meanwhile, so there is nothing to do.
        """
        self.leave()
        for share in self._list_shares(kind):
            await share.take_place()
            self._places.append(share)
        self._kind = self._kind if kind in _SLOW_STEPS else kind
        if self._is_gone():
            raise AxisError("http.cut-off")

    @asynccontextmanager
    async def take_turn(self, step: WorkKind = WorkKind.PACKAGE) -> AsyncIterator[None]:
        """Give up the place, and wait for the system's turn for a slow step."""
        try:
            await self.enter(step)
            yield
        finally:
            self.leave()

    async def wait_until_spare(self, kind: WorkKind) -> None:
        """Wait for the turn of a long poll that has a delivery."""
        if share := self._shares.get(kind):
            await share.wait_until_spare()

    async def pause(self, event: Awaitable[None]) -> None:
        """Give up the place, and wait for an event that many other requests wait for too."""
        self.leave()
        paused = share.paused_systems if (share := self._shares.get(self._kind)) else set()
        paused.add(self.system_id)
        try:
            await event
        finally:
            paused.discard(self.system_id)

    def is_busy(self, kind: WorkKind) -> bool:
        """Return whether a share has more work than it can start now."""
        return any(share.is_busy for share in self._list_shares(kind))

    def leave(self) -> None:
        """Give up the place, if the request has one."""
        while self._places:
            self._places.pop().return_place()

    def start_transfer(self) -> None:
        """Reserve the buffers for an upload or a streamed response until the request ends.

        Raises:
            AxisError: ``http.too-many``: too many transfers are in progress.
        """
        for share in () if self._transfers else self._list_shares(self._kind):
            if not share.free_transfers:
                raise share.build_refusal()
            share.free_transfers -= 1
            self._transfers.append(share)

    async def pace(self, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Produce a streamed response in turns with the others, while its client is there."""
        turns = [share.streaming for share in self._list_shares(self._kind)]
        first, second, *_ = *turns, nullcontext(), nullcontext()
        while not self._is_gone():
            async with first, second:
                piece = await anext(pieces, None)
            if piece is None:
                return
            yield piece

    def end(self) -> None:
        """Give up everything that the request holds."""
        self.leave()
        while self._transfers:
            self._transfers.pop().free_transfers += 1

    def _list_shares(self, kind: WorkKind) -> list[WorkShare]:
        """Return the system's part of a share, and then the share. Both must admit a request."""
        if (share := self._shares.get(kind)) is None:
            return []
        return [share.by_system[self.system_id], share] if self.system_id else [share]


#: The ticket of the request that the current task serves.
CURRENT_TICKET: Final = ContextVar[AdmissionTicket]("ticket")


def get_ticket(scope: Scope) -> AdmissionTicket:
    """Return a request's ticket. Without the router, it has no limits."""
    ticket: AdmissionTicket | None = scope.get("state", {}).get("ticket")
    return ticket or AdmissionTicket({}, lambda: False)
