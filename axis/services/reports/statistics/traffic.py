"""Read delivery statistics for the console, for today or for a range of days.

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

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.services.accounts.admin_actions import APPROVAL_LIFETIME
from axis.services.reports.periods import DAILY_CLOSING_TIME
from axis.store.administrators import ApprovalRequest, list_pending_approvals
from axis.store.alarms import AlarmRecord, select_alarms
from axis.store.engine import transaction
from axis.store.statistics import (
    DOCUMENTS_BUCKET,
    HOUR,
    IN_PROGRESS_BUCKET,
    BacklogSample,
    TrafficCount,
    count_refusals_by_code,
    estimate_percentile,
    find_peak_backlog,
    list_backlog_samples,
    list_daily_traffic,
    list_hourly_totals,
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
        if traffic.bucket == DOCUMENTS_BUCKET:
            self.documents += traffic.deliveries
            return
        self.deliveries += traffic.deliveries
        self.buckets[traffic.bucket] += traffic.deliveries
        self.confirmed += traffic.deliveries if traffic.bucket >= 0 else 0
        self.unfinished += traffic.deliveries if traffic.bucket == IN_PROGRESS_BUCKET else 0

    @property
    def percentiles(self) -> tuple[float | None, ...]:
        """The 50th, 90th and 99th percentiles of the time to confirm a delivery, in seconds."""
        return tuple(estimate_percentile(self.buckets, share) for share in (0.5, 0.9, 0.99))


#: Today is compared with the days of the same kind (working day or day off) in this window.
COMPARISON_WINDOW: Final = timedelta(days=14)
#: Number of offices listed with the largest backlog, and the maximum age of the counts shown.
_MAX_LISTED_OFFICES: Final = 8
_MAX_BACKLOG_AGE: Final = timedelta(hours=2)
#: Minimum number of earlier days needed to compute a typical day.
_MIN_COMPARISON_DAYS: Final = 2


@dataclass(slots=True, kw_only=True)
class HourlyComparison:
    """Today's traffic in one hour, compared with the median for that hour on earlier days.

    Values are None for hours that have not begun or were not counted.
    """

    hour: int  #: 0 to 23, in Vietnam
    came: int | None = None  #: deliveries of the documents received in the hour
    confirmed: int | None = None  #: of these, confirmed until now
    usual: float | None = None
    left: int | None = None  #: unfinished deliveries at the start of the hour
    usually_left: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficOverview:
    """A summary of today's traffic, backlog, alarms and pending approvals."""

    today: datetime  #: start of today in Vietnam
    traffic: Sequence[TrafficCount]
    hours: Sequence[HourlyComparison]
    refusals: Sequence[tuple[str, int]]  #: today's refusal codes, most frequent first
    total: int | None  #: unfinished deliveries at the last full hour; None if not counted
    waiting: Sequence[tuple[str, int]]  #: ids and counts of the offices with the largest backlog
    counted: datetime | None  #: the hour at which the backlog was counted
    closing: datetime  #: the last 17:00
    left: int | None  #: unfinished deliveries at ``closing``; None if not counted
    alarms: Sequence[AlarmRecord]
    requests: Sequence[ApprovalRequest]  #: requests that wait for a second person's approval


def load_traffic_overview(
    engine: sa.Engine, *, now: datetime, days: WorkdayCalendar
) -> TrafficOverview:
    """Return a summary of today's traffic, backlog, alarms and pending approvals."""
    today = now.astimezone(VIETNAM_TIMEZONE).replace(hour=0, minute=0, second=0, microsecond=0)
    closing = today.replace(hour=DAILY_CLOSING_TIME.hour)
    if closing > now:
        closing -= timedelta(days=1)
    with transaction(engine) as connection:
        left = list_backlog_samples(
            connection, since=today - COMPARISON_WINDOW, until=now, total=True
        )
        counted = left[-1].hour if left and left[-1].hour > now - _MAX_BACKLOG_AGE else None
        offices = (
            list_backlog_samples(connection, since=counted, until=counted + HOUR) if counted else []
        )
        offices.sort(key=lambda office: (-office.waiting, office.office_id))
        return TrafficOverview(
            today=today,
            traffic=list_daily_traffic(connection, since=today, until=now),
            hours=compare_hourly_traffic(
                list_hourly_totals(connection, since=today - COMPARISON_WINDOW, until=now),
                left,
                now=now,
                days=days,
            ),
            refusals=count_refusals_by_code(connection, since=today),
            total=left[-1].waiting if counted else None,
            waiting=[
                (office.office_id, office.waiting) for office in offices[:_MAX_LISTED_OFFICES]
            ],
            counted=counted,
            closing=closing,
            left=next((row.waiting for row in left if row.hour == closing), None),
            alarms=select_alarms(connection),
            requests=list_pending_approvals(connection, since=now - APPROVAL_LIFETIME),
        )


def compare_hourly_traffic(
    sums: Sequence[tuple[datetime, int, int]],
    left: Sequence[BacklogSample],
    *,
    now: datetime,
    days: WorkdayCalendar,
) -> list[HourlyComparison]:
    """Compare today's hourly traffic with that of a typical day.

    Each item of ``sums`` holds an hour, its number of deliveries, and how many are confirmed.
    """
    local = now.astimezone(VIETNAM_TIMEZONE)
    today, is_working = local.date(), days.is_working_day(local.date())
    hours = [HourlyComparison(hour=hour) for hour in range(24)]
    for hour in hours[: local.hour + 1]:
        hour.came = hour.confirmed = 0
    came: dict[int, dict[date, int]] = {hour: {} for hour in range(24)}
    waiting: dict[int, dict[date, int]] = {hour: {} for hour in range(24)}
    for at, count, confirmed in sums:
        local_time = at.astimezone(VIETNAM_TIMEZONE)
        if local_time.date() == today:
            hours[local_time.hour].came, hours[local_time.hour].confirmed = count, confirmed
        elif days.is_working_day(local_time.date()) is is_working:
            came[local_time.hour][local_time.date()] = count
    for row in left:
        local_time = row.hour.astimezone(VIETNAM_TIMEZONE)
        if local_time.date() == today:
            hours[local_time.hour].left = row.waiting
        elif days.is_working_day(local_time.date()) is is_working:
            waiting[local_time.hour][local_time.date()] = row.waiting
    known = {day for by_day in came.values() for day in by_day}
    for hour in hours:
        if len(known) >= _MIN_COMPARISON_DAYS:  # an hour without documents has no count
            hour.usual = median(came[hour.hour].get(day, 0) for day in known)
        if len(waiting[hour.hour]) >= _MIN_COMPARISON_DAYS:
            hour.usually_left = median(waiting[hour.hour].values())
    return hours


def load_period_traffic(
    engine: sa.Engine, since: datetime, until: datetime, *, offices: int
) -> tuple[list[TrafficCount], dict[str, dict[int, int]], list[BacklogSample]]:
    """Load the daily traffic and backlog statistics for a period.

    The result is the daily traffic, the peak backlog by office and the hourly total backlog. The
    peak backlog is the maximum over the last 14 days for each hour of the day. It covers the
    offices with the largest backlog.
    """
    recent = max(since, until - COMPARISON_WINDOW)
    with transaction(engine) as connection:
        return (
            list_daily_traffic(connection, since=since, until=until),
            find_peak_backlog(connection, since=recent, until=until, limit=offices),
            list_backlog_samples(connection, since=since, until=until, total=True),
        )
