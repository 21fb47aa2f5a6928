"""Read delivery statistics for the console, for the last 24 hours or for a range of days.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cache
from statistics import median
from typing import Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.services.accounts.admin_actions import APPROVAL_LIFETIME
from axis.services.reports.periods import DAILY_CLOSING_TIME
from axis.services.reports.statistics.counting import truncate_to_hour
from axis.store.administrators import ApprovalRequest, list_pending_approvals
from axis.store.alarms import AlarmRecord, select_alarms
from axis.store.engine import transaction
from axis.store.statistics import (
    DOCUMENTS_BUCKET,
    HOUR,
    IN_PROGRESS_BUCKET,
    BacklogSample,
    TrafficCount,
    count_current_buckets,
    count_refusals_by_code,
    estimate_percentile,
    find_peak_backlog,
    list_backlog_samples,
    list_daily_traffic,
    list_hourly_buckets,
)


@dataclass(slots=True)
class TrafficTotals:
    """Document and delivery totals for one administrative level and priority lane."""

    documents: int = 0
    deliveries: int = 0
    confirmed: int = 0
    unfinished: int = 0
    buckets: Counter[int] = field(default_factory=Counter)

    def add(self, traffic: TrafficCount) -> None:
        """Add a row of traffic counts to these totals."""
        self.add_bucket(traffic.bucket, traffic.deliveries)

    def add_bucket(self, bucket: int, count: int) -> None:
        """Add the count of one bucket to these totals."""
        if bucket == DOCUMENTS_BUCKET:
            self.documents += count
            return
        self.deliveries += count
        self.buckets[bucket] += count
        self.confirmed += count if bucket >= 0 else 0
        self.unfinished += count if bucket == IN_PROGRESS_BUCKET else 0

    @property
    def percentiles(self) -> tuple[float | None, ...]:
        """The 50th, 90th and 99th percentiles of the time to confirm a delivery, in seconds."""
        return tuple(estimate_percentile(self.buckets, share) for share in (0.5, 0.9, 0.99))


#: An hour is compared with the days of the same kind (working day or day off) in this window.
COMPARISON_WINDOW: Final = timedelta(days=14)
#: Minimum number of earlier days needed to compute a typical day.
_MIN_COMPARISON_DAYS: Final = 2
_DAY: Final = timedelta(days=1)
_WEEK: Final = timedelta(days=7)


@dataclass(slots=True, kw_only=True)
class HourlyComparison:
    """The traffic in one hour, compared with the median for that hour on earlier days.

    Values are None if they were not counted.
    """

    hour: int  #: 0 to 23, in Vietnam
    came: int = 0  #: deliveries of the documents received in the hour
    confirmed: int = 0  #: of these, confirmed until now
    usual: float | None = None
    left: int | None = None  #: unfinished deliveries at the start of the hour
    usually_left: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficOverview:
    """A summary of the recent traffic, the alarms and the pending approvals."""

    today: datetime  #: start of today in Vietnam
    traffic: Sequence[TrafficCount]  #: of today
    hours: Sequence[HourlyComparison]  #: the last 24, ending with the current hour
    days: Sequence[TrafficTotals]  #: periods of 24 hours, ending with the current hour
    week_ago: TrafficTotals  #: the last of these periods, a week earlier
    left_day_ago: int | None  #: unfinished deliveries 24 hours ago; None if not counted
    refusals: Sequence[tuple[str, int]]  #: today's refusal codes, most frequent first
    closing: datetime  #: the last 17:00
    left: int | None  #: unfinished deliveries at ``closing``; None if not counted
    alarms: Sequence[AlarmRecord]
    requests: Sequence[ApprovalRequest]  #: requests that wait for a second person's approval


def count_traffic_of_today(engine: sa.Engine, now: datetime) -> tuple[TrafficTotals, int]:
    """Return today's totals up to this moment, and the number of refused packages."""
    today, totals = _get_start_of_day(now), TrafficTotals()
    with transaction(engine) as connection:
        for bucket, count in count_current_buckets(connection, since=today):
            totals.add_bucket(bucket, count)
        return totals, sum(count for _, count in count_refusals_by_code(connection, since=today))


def _get_start_of_day(now: datetime) -> datetime:
    return now.astimezone(VIETNAM_TIMEZONE).replace(hour=0, minute=0, second=0, microsecond=0)


def load_traffic_overview(
    engine: sa.Engine, *, now: datetime, days: WorkdayCalendar
) -> TrafficOverview:
    """Return a summary of the recent traffic, the alarms and the pending approvals."""
    today = _get_start_of_day(now)
    closing = today.replace(hour=DAILY_CLOSING_TIME.hour)
    if closing > now:
        closing -= _DAY
    current = truncate_to_hour(now)
    since, until = current - COMPARISON_WINDOW, current + HOUR
    with transaction(engine) as connection:
        left = list_backlog_samples(connection, since=since, until=until, total=True)
        hours: dict[datetime, TrafficTotals] = defaultdict(TrafficTotals)
        buckets = list_hourly_buckets(connection, since=since, until=until)
        for hour, bucket, count in buckets:
            hours[hour].add_bucket(bucket, count)
        sums = [(hour, totals.deliveries, totals.confirmed) for hour, totals in hours.items()]
        periods, week_ago = sum_daily_periods(buckets, now=now)
        backlog = {row.hour: row.waiting for row in left}
        return TrafficOverview(
            today=today,
            traffic=list_daily_traffic(connection, since=today, until=now),
            hours=compare_hourly_traffic(sums, left, now=now, days=days),
            days=periods,
            week_ago=week_ago,
            left_day_ago=backlog.get(current - _DAY),
            refusals=count_refusals_by_code(connection, since=today),
            closing=closing,
            left=backlog.get(closing),
            alarms=select_alarms(connection),
            requests=list_pending_approvals(connection, since=now - APPROVAL_LIFETIME),
        )


def sum_daily_periods(
    buckets: Sequence[tuple[datetime, int, int]], *, now: datetime
) -> tuple[list[TrafficTotals], TrafficTotals]:
    """Sum hourly counts over periods of 24 hours, the last of which ends with the current hour.

    The second result is the last period a week earlier. Its final hour counts only in proportion
    to the part of the current hour that has passed, so that both periods are equally long.
    """
    current = truncate_to_hour(now)
    periods, week_ago = [TrafficTotals() for _ in range(COMPARISON_WINDOW.days)], TrafficTotals()
    for hour, bucket, count in buckets:
        age = (current - hour).days
        if 0 <= age < len(periods):
            periods[-1 - age].add_bucket(bucket, count)
        if age == _WEEK.days:
            share = (now - current) / HOUR if hour == current - _WEEK else 1
            week_ago.add_bucket(bucket, round(count * share))
    return periods, week_ago


def compare_hourly_traffic(
    sums: Sequence[tuple[datetime, int, int]],
    left: Sequence[BacklogSample],
    *,
    now: datetime,
    days: WorkdayCalendar,
) -> list[HourlyComparison]:
    """Compare each of the last 24 hours with the same hour of a typical day.

    Each item of ``sums`` holds an hour, its number of deliveries, and how many are confirmed.
    """
    came = {at: (count, confirmed) for at, count, confirmed in sums}
    waiting = {row.hour: row.waiting for row in left}
    # An hour without documents has no count, so it is zero if its day has any count.
    counted = {at.astimezone(VIETNAM_TIMEZONE).date() for at in came}
    is_working_day = cache(days.is_working_day)
    current, hours = truncate_to_hour(now), []
    for at in (current - HOUR * back for back in reversed(range(24))):
        local = at.astimezone(VIETNAM_TIMEZONE)
        alike = [
            earlier
            for earlier in (local - _DAY * back for back in range(1, COMPARISON_WINDOW.days + 1))
            if is_working_day(earlier.date()) is is_working_day(local.date())
            and earlier >= current - COMPARISON_WINDOW
        ]
        count, confirmed = came.get(at, (0, 0))
        hours.append(
            HourlyComparison(
                hour=local.hour,
                came=count,
                confirmed=confirmed,
                usual=_find_typical([came.get(t, (0, 0))[0] for t in alike if t.date() in counted]),
                left=waiting.get(at),
                usually_left=_find_typical([waiting[t] for t in alike if t in waiting]),
            )
        )
    return hours


def _find_typical(values: Sequence[int]) -> float | None:
    return median(values) if len(values) >= _MIN_COMPARISON_DAYS else None


def load_period_traffic(
    engine: sa.Engine,
    since: datetime,
    until: datetime,
    *,
    offices: int,
    within: Collection[str] | None = None,
) -> tuple[list[TrafficCount], dict[str, dict[int, int]], list[BacklogSample]]:
    """Load the daily traffic and backlog statistics for a period.

    The result is the daily traffic, the peak backlog by office and the hourly total backlog. The
    peak backlog is the maximum over the last 14 days for each hour of the day. It covers the
    offices with the largest backlog.

    ``within`` limits the result to some offices. The daily traffic and the total backlog are only
    counted nationally, so they are then empty.
    """
    recent = max(since, until - COMPARISON_WINDOW)
    with transaction(engine) as connection:
        peaks = find_peak_backlog(
            connection, since=recent, until=until, limit=offices, within=within
        )
        if within is not None:
            return [], peaks, []
        return (
            list_daily_traffic(connection, since=since, until=until),
            peaks,
            list_backlog_samples(connection, since=since, until=until, total=True),
        )
