"""Read the counts of deliveries for the console: today's, and those of some days.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta
from statistics import median
from typing import Final

import sqlalchemy as sa

from axis.delivery.workdays import VIETNAM, Workdays
from axis.services.accounts.admin_actions import REQUEST_LIVES
from axis.services.reports.periods import CLOSE
from axis.store.administrators import Request, requests_waiting
from axis.store.alarms import AlarmRecord, alarms
from axis.store.engine import transaction
from axis.store.statistics import (
    DOCUMENTS,
    HOUR,
    IN_PROGRESS,
    Left,
    Traffic,
    backlog,
    daily_traffic,
    highest_backlog,
    hourly_sums,
    percentile,
    refusals,
)


@dataclass(slots=True)
class Flow:
    """Traffic of one level and lane in a period."""

    documents: int = 0
    deliveries: int = 0
    confirmed: int = 0
    unfinished: int = 0
    buckets: Counter[int] = field(default_factory=Counter)

    def add(self, traffic: Traffic) -> None:
        """Add the counts of one hour."""
        if traffic.bucket == DOCUMENTS:
            self.documents += traffic.deliveries
            return
        self.deliveries += traffic.deliveries
        self.buckets[traffic.bucket] += traffic.deliveries
        self.confirmed += traffic.deliveries if traffic.bucket >= 0 else 0
        self.unfinished += traffic.deliveries if traffic.bucket == IN_PROGRESS else 0

    @property
    def percentiles(self) -> tuple[float | None, ...]:
        """Seconds within which 50, 90 and 99 % of deliveries were confirmed."""
        return tuple(percentile(self.buckets, share) for share in (0.5, 0.9, 0.99))


#: Today is compared with the days of the same kind, working or not, among so many.
COMPARED: Final = timedelta(days=14)
#: Offices with the most unfinished deliveries, and the oldest count of them that is shown.
_OFFICES: Final = 8
_RECENT: Final = timedelta(hours=2)
#: Fewer days than these make no ordinary day.
_FEWEST: Final = 2


@dataclass(slots=True, kw_only=True)
class HourOfDay:
    """An hour of today, and the same hour of an ordinary day: the median of the days before.

    Numbers are None for hours that have not begun, and for what nobody counted.
    """

    hour: int  #: 0 to 23, in Vietnam
    came: int | None = None  #: deliveries of the documents that came in the hour
    confirmed: int | None = None  #: of these, confirmed until now
    usual: float | None = None
    left: int | None = None  #: unfinished deliveries at the begin of the hour
    usually_left: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """What was delivered today, and what needs attention."""

    today: datetime  #: its begin in Vietnam
    traffic: Sequence[Traffic]
    hours: Sequence[HourOfDay]
    refusals: Sequence[tuple[str, int]]  #: codes of today's, the most frequent first
    total: int | None  #: unfinished deliveries at the last full hour; None if nobody counted them
    waiting: Sequence[tuple[str, int]]  #: the offices with the most of them then, by id
    counted: datetime | None  #: that hour
    closing: datetime  #: the last 17:00
    left: int | None  #: unfinished deliveries then; None if nobody counted them
    alarms: Sequence[AlarmRecord]
    requests: Sequence[Request]  #: that wait for a second person


def overview(engine: sa.Engine, *, now: datetime, days: Workdays) -> Overview:
    """Return the present state of the axis."""
    today = now.astimezone(VIETNAM).replace(hour=0, minute=0, second=0, microsecond=0)
    closing = today.replace(hour=CLOSE.hour)
    if closing > now:
        closing -= timedelta(days=1)
    with transaction(engine) as connection:
        left = backlog(connection, since=today - COMPARED, until=now, total=True)
        counted = left[-1].hour if left and left[-1].hour > now - _RECENT else None
        offices = backlog(connection, since=counted, until=counted + HOUR) if counted else []
        offices.sort(key=lambda office: (-office.waiting, office.office_id))
        return Overview(
            today=today,
            traffic=daily_traffic(connection, since=today, until=now),
            hours=hours_of(
                hourly_sums(connection, since=today - COMPARED, until=now),
                left,
                now=now,
                days=days,
            ),
            refusals=refusals(connection, since=today),
            total=left[-1].waiting if counted else None,
            waiting=[(office.office_id, office.waiting) for office in offices[:_OFFICES]],
            counted=counted,
            closing=closing,
            left=next((row.waiting for row in left if row.hour == closing), None),
            alarms=alarms(connection),
            requests=requests_waiting(connection, since=now - REQUEST_LIVES),
        )


def hours_of(
    sums: Sequence[tuple[datetime, int, int]],
    left: Sequence[Left],
    *,
    now: datetime,
    days: Workdays,
) -> list[HourOfDay]:
    """Compare today's hours with an ordinary day.

    ``sums`` has the hour, the deliveries that came, and how many of them are confirmed.
    """
    local = now.astimezone(VIETNAM)
    today, is_working = local.date(), days.is_working(local.date())
    hours = [HourOfDay(hour=hour) for hour in range(24)]
    for hour in hours[: local.hour + 1]:
        hour.came = hour.confirmed = 0
    came: dict[int, dict[date, int]] = {hour: {} for hour in range(24)}
    waiting: dict[int, dict[date, int]] = {hour: {} for hour in range(24)}
    for at, count, confirmed in sums:
        place = at.astimezone(VIETNAM)
        if place.date() == today:
            hours[place.hour].came, hours[place.hour].confirmed = count, confirmed
        elif days.is_working(place.date()) is is_working:
            came[place.hour][place.date()] = count
    for row in left:
        place = row.hour.astimezone(VIETNAM)
        if place.date() == today:
            hours[place.hour].left = row.waiting
        elif days.is_working(place.date()) is is_working:
            waiting[place.hour][place.date()] = row.waiting
    known = {day for by_day in came.values() for day in by_day}
    for hour in hours:
        if len(known) >= _FEWEST:  # an hour without documents has no count
            hour.usual = median(came[hour.hour].get(day, 0) for day in known)
        if len(waiting[hour.hour]) >= _FEWEST:
            hour.usually_left = median(waiting[hour.hour].values())
    return hours


def traffic_between(
    engine: sa.Engine, since: datetime, until: datetime, *, offices: int
) -> tuple[list[Traffic], dict[str, dict[int, int]], list[Left]]:
    """Return the daily traffic of a period, its backlog by office, and its hourly sums.

    The backlog by office is the most of the last 14 days at each hour of the day, of the offices
    that had the most.
    """
    recent = max(since, until - COMPARED)
    with transaction(engine) as connection:
        return (
            daily_traffic(connection, since=since, until=until),
            highest_backlog(connection, since=recent, until=until, limit=offices),
            backlog(connection, since=since, until=until, total=True),
        )
