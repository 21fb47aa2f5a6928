"""Count the deliveries of each hour, and recount at growing intervals while they progress.

An hour is recounted when its age has grown by a quarter. The current hour is thus recounted every
minute while there is traffic, and an hour of yesterday every few hours. Each hour is counted a few
dozen times in total, and no count is far behind.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.statistics import (
    HOUR,
    count_current_backlog,
    delete_old_backlog,
    find_first_verdict_since,
    find_last_counted_hour,
    has_backlog_sample,
    list_counted_hours,
    save_backlog,
    save_hourly_traffic,
)

#: Age after which counts no longer change significantly.
MAX_RECOUNT_AGE: Final = timedelta(days=60)
MIN_RECOUNT_INTERVAL: Final = timedelta(minutes=1)
#: Maximum number of offices whose backlog is recorded each hour.
MAX_BACKLOG_OFFICES: Final = 200
BACKLOG_RETENTION: Final = timedelta(days=92)


def truncate_to_hour(at: datetime) -> datetime:
    """Return the start of the hour that contains a timestamp."""
    return at.replace(minute=0, second=0, microsecond=0)


def is_recount_due(hour: datetime, counted_at: datetime, now: datetime) -> bool:
    """Return whether the statistics for an hour are due to be recomputed."""
    if hour <= now < counted_at - MIN_RECOUNT_INTERVAL:  # the clock was ahead
        return True
    age = counted_at - (hour + HOUR)
    if age >= MAX_RECOUNT_AGE:
        return False
    return now - counted_at >= max(MIN_RECOUNT_INTERVAL, age / 4)


class HourlyAggregator:
    """A job that computes the hourly delivery statistics and refreshes them when due."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._counted: tuple[datetime, datetime] | None = None  #: the current hour, and when
        #: When the deliveries were last seen to change. None means that nobody reports it.
        self.changed_at: datetime | None = None

    def is_due(self, now: datetime) -> bool:
        """Return whether the last round has left work, or the current hour needs a count."""
        if self._counted is None:
            return True
        return self._counted[0] != truncate_to_hour(now) or self._needs_recount(*self._counted, now)

    def _needs_recount(self, hour: datetime, counted_at: datetime, now: datetime) -> bool:
        is_exact = self.changed_at is not None and self.changed_at < counted_at <= now < hour + HOUR
        return not is_exact and is_recount_due(hour, counted_at, now)

    def run_round(self, now: datetime, *, most: int = 12) -> int:
        """Update the hourly statistics and backlog, and return the number of hours processed.

        At most ``most`` hours are aggregated in one call.

        Raises:
            DatabaseUnavailableError: the remaining hours are counted in the next round.
        """
        current_hour = truncate_to_hour(now)
        with transaction(self._engine) as connection:
            if not has_backlog_sample(connection, current_hour):
                total, offices = count_current_backlog(connection, limit=MAX_BACKLOG_OFFICES)
                save_backlog(connection, current_hour, total, offices)
                delete_old_backlog(connection, before=now - BACKLOG_RETENTION)
            known = list_counted_hours(connection, since=now - MAX_RECOUNT_AGE - HOUR)
        due = [
            hour
            for hour, at in sorted(known.items(), reverse=True)
            if self._needs_recount(hour, at, now)
        ]
        done = 0
        for hour in due[:most]:
            with transaction(self._engine) as connection:
                save_hourly_traffic(connection, hour, now=now)
            done += 1
        while done < most and self._count_next(current_hour, now):
            done += 1
        counted_at = now if current_hour in due else known.get(current_hour, now)
        self._counted = (current_hour, counted_at) if done < most else None
        return done

    def _count_next(self, current_hour: datetime, now: datetime) -> bool:
        """Aggregate the next hour that has no statistics yet, skipping hours without packages."""
        with transaction(self._engine) as connection:
            last = find_last_counted_hour(connection, current_hour)
            if last is not None and last >= current_hour:
                return False
            first = find_first_verdict_since(connection, since=last + HOUR if last else None)
            hour = current_hour if first is None else min(truncate_to_hour(first), current_hour)
            save_hourly_traffic(connection, hour, now=now)
        return True
