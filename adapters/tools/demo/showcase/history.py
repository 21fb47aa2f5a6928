"""Simulate the past traffic of the showcase as a sequence of timed events."""

from __future__ import annotations

import hashlib
import heapq
import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from random import Random
from typing import Final, NamedTuple
from uuid import UUID

from adapters.tools.demo.showcase.country import (
    NEVER_CONNECTED_OFFICE,
    SYSTEM_OFFICES,
    get_system_id,
)
from adapters.tools.demo.showcase.documents import DocumentWriter, OutgoingPackage
from adapters.tools.demo.showcase.replay import ReplayedAxis
from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.states import DeliveryEvent
from axis.delivery.workdays import WorkdayCalendar
from axis.envelope.values import DocumentEnvelope, StatusCode

HOUR: Final = timedelta(hours=1)
#: The documents in each hour of a working day, in Vietnamese time.
_HOURLY_DOCUMENTS: Final = (
    *(0.3, 0.2, 0.2, 0.2, 0.2, 0.4, 1, 5, 11, 14, 13, 7),
    *(1.5, 6, 11, 14, 13, 5, 2, 1, 1, 0.8, 0.6, 0.4),
)
_WEEKDAY_FACTORS: Final = (1.15, 1.0, 0.95, 1.0, 1.1, 1.0, 1.0)
_DAY_OFF_FACTOR: Final = 0.15
#: Each batch costs several transactions, so documents that are close in time are sent together.
_BATCH_DOCUMENTS: Final = 7
#: Seconds until a system fetches a delivery, and the percentage of deliveries that take this long.
_FETCH_DELAYS: Final = {1.5: 76, 30: 20, 420: 4}
_CONFIRM_DELAY: Final = timedelta(milliseconds=400)
#: For each status: the next one, its probability, and its maximum delay in hours.
_NEXT_STATUSES: Final = {
    None: (StatusCode.REGISTERED, 0.45, 1.5),
    StatusCode.REGISTERED: (StatusCode.ASSIGNED, 0.15, 6),
    StatusCode.ASSIGNED: (StatusCode.COMPLETED, 0.7, 72),
}
#: The probability of each status for a document with a due date.
_TASK_STATUS_PROBABILITY: Final = 0.95
#: Offices always register documents of this priority, and process them faster.
_PROMPT_PRIORITY: Final = 3


class PendingDelivery(NamedTuple):
    """A delivery that its system has not confirmed yet."""

    system_id: str
    delivery_id: UUID
    address: str
    document: DocumentEnvelope | None  #: None for a status


class _DueStatus(NamedTuple):
    at: datetime
    document: DocumentEnvelope
    reporter: str
    code: StatusCode


def compute_hourly_documents(hour: datetime, calendar: WorkdayCalendar) -> float:
    """Return the average number of documents in an hour, given the time of day and the weekday."""
    local = hour.astimezone(VIETNAM_TIMEZONE)
    is_working_day = calendar.is_working_day(local.date())
    factor = _WEEKDAY_FACTORS[local.weekday()] if is_working_day else _DAY_OFF_FACTOR
    return max(0.3, _HOURLY_DOCUMENTS[local.hour] * factor)


class HistorySimulation:
    """A simulation of the offices' systems, from the time of ``axis`` until ``end``."""

    def __init__(self, axis: ReplayedAxis, writer: DocumentWriter, end: datetime) -> None:
        self.axis, self.writer = axis, writer
        self.start, self.end = axis.now, end
        #: Systems that neither send nor receive at the moment.
        self.offline = {get_system_id(NEVER_CONNECTED_OFFICE)}
        #: Offices whose deliveries their system leaves in the mailbox.
        self.neglected: set[str] = set()
        self._random = Random(102)  # noqa: S311  every showcase has a similar history
        self._events: list[tuple[datetime, int, Callable[[], object]]] = []
        self._order = itertools.count()
        self._statuses: list[_DueStatus] = []
        self._missed: defaultdict[str, list[PendingDelivery]] = defaultdict(list)

    def schedule(self, at: datetime, event: Callable[[], object]) -> None:
        """Run an event at a time of the history. Events outside of the history do not happen."""
        if self.start <= at < self.end:
            heapq.heappush(self._events, (at, next(self._order), event))

    def run(self) -> Iterator[datetime]:
        """Run the ordinary traffic and the scheduled events, and yield the time of each event."""
        self._schedule_traffic()
        while self._events:
            self.axis.now, _, event = heapq.heappop(self._events)
            event()
            yield self.axis.now
        self.axis.now = self.end
        self.axis.record_activity(SYSTEM_OFFICES.keys() - self.offline)
        self.axis.catch_up()

    def submit(self, *packages: OutgoingPackage) -> list[PendingDelivery]:
        """Submit packages, and return their open deliveries without fetching them."""
        documents = {hashlib.sha256(p.content).hexdigest(): p.document for p in packages}
        return [
            PendingDelivery(system_id, notice.delivery_id, notice.address, documents[notice.digest])
            for system_id, notice in self.axis.submit(packages).deliveries
        ]

    def send(self, *packages: OutgoingPackage) -> None:
        """Submit packages, and let the recipients' systems fetch them after their usual delays."""
        by_delay = defaultdict(list)
        for delivery in self.submit(*packages):
            (delay_s,) = self._random.choices(list(_FETCH_DELAYS), list(_FETCH_DELAYS.values()))
            by_delay[delay_s].append(delivery)
        for delay_s, deliveries in by_delay.items():
            delay = timedelta(seconds=delay_s * self._random.uniform(0.4, 1.6))
            self.schedule(self.axis.now + delay, partial(self._receive, deliveries))

    def disconnect(self, system_id: str) -> None:
        """Stop a system after one last request."""
        self.axis.record_activity([system_id])
        self.offline.add(system_id)

    def reconnect(self, system_id: str) -> None:
        """Start a system again, and let it receive the deliveries that it has missed."""
        self.offline.remove(system_id)
        self._receive(self._missed.pop(system_id, []))

    def _schedule_traffic(self) -> None:
        calendar, random = WorkdayCalendar(), self._random
        hour = self.start.replace(minute=0, second=0, microsecond=0)
        while hour < self.end:
            self.schedule(hour, self.axis.run_hourly_jobs)
            expected = compute_hourly_documents(hour, calendar) * random.uniform(0.8, 1.2)
            count = int(expected + random.random())
            batches = math.ceil(count / _BATCH_DOCUMENTS)
            for batch in range(batches):
                size = len(range(batch, count, batches))
                self.schedule(hour + HOUR * random.random(), partial(self._send_batch, size))
            hour += HOUR

    def _send_batch(self, size: int) -> None:
        """Send new documents and, during busy hours, the statuses that are due."""
        now, writer = self.axis.now, self.writer
        packages = [
            writer.write_random(self._random, now, offline=self.offline) for _ in range(size)
        ]
        if size > _BATCH_DOCUMENTS / 2:
            waiting, self._statuses = self._statuses, []
            for status in waiting:
                if status.at > now or get_system_id(status.reporter) in self.offline:
                    self._statuses.append(status)
                else:
                    packages.append(
                        writer.write_status(status.document, status.reporter, status.code, now)
                    )
                    self._plan_status(status.document, status.reporter, after=status.code)
        self.send(*packages)

    def _receive(self, deliveries: Sequence[PendingDelivery]) -> None:
        received = []
        for delivery in deliveries:
            if delivery.system_id in self.offline:
                self._missed[delivery.system_id].append(delivery)
            elif delivery.address not in self.neglected:
                received.append((delivery.system_id, delivery.delivery_id))
                if delivery.document is not None:
                    self._plan_status(delivery.document, delivery.address, after=None)
        if received:
            self.axis.apply_step(received, DeliveryEvent.FETCH)
            confirm = partial(self.axis.apply_step, received, DeliveryEvent.CONFIRM)
            self.schedule(self.axis.now + _CONFIRM_DELAY, confirm)

    def _plan_status(
        self, document: DocumentEnvelope, reporter: str, *, after: StatusCode | None
    ) -> None:
        if after in _NEXT_STATUSES:
            code, probability, hours = _NEXT_STATUSES[after]
            if document.due_on is not None:
                probability = _TASK_STATUS_PROBABILITY
            if document.priority >= _PROMPT_PRIORITY:
                probability, hours = 2 * probability + 0.1, hours / 10
            if self._random.random() < probability:
                at = self.axis.now + HOUR * self._random.uniform(0.05, hours)
                self._statuses.append(_DueStatus(at, document, reporter, code))
