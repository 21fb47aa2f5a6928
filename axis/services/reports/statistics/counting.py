"""Count the deliveries of each hour, and recount at growing intervals while they progress.

An hour is recounted when its age has grown by a quarter. The current hour is thus recounted every
minute, and an hour of yesterday every few hours. Each hour is counted a few dozen times in total,
and no count is far behind.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.statistics import (
    HOUR,
    backlog_of_now,
    count_hour,
    counted_hours,
    first_judged,
    forget_backlog,
    has_backlog,
    last_counted,
    save_backlog,
)

#: Age after which counts no longer change significantly.
GROWS_FOR: Final = timedelta(days=60)
LEAST: Final = timedelta(minutes=1)
#: Maximum number of offices whose backlog is recorded each hour.
OFFICES: Final = 200
KEPT: Final = timedelta(days=92)


def hour_of(at: datetime) -> datetime:
    """Return the start of the hour that contains a timestamp."""
    return at.replace(minute=0, second=0, microsecond=0)


def is_due(hour: datetime, counted_at: datetime, now: datetime) -> bool:
    """Return whether a counted hour is due for recounting."""
    age = counted_at - (hour + HOUR)
    if age >= GROWS_FOR:
        return False
    return now - counted_at >= max(LEAST, age / 4)


class Counter:
    """A job that computes the hourly delivery statistics and refreshes them when due."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine

    def round(self, now: datetime, *, most: int = 12) -> int:
        """Aggregate the due hours, record the current backlog, and return the number of hours.

        At most ``most`` hours are aggregated in one call.

        Raises:
            DatabaseUnavailableError: the remaining hours are counted in the next round.
        """
        current_hour = hour_of(now)
        with transaction(self._engine) as connection:
            if not has_backlog(connection, current_hour):
                total, offices = backlog_of_now(connection, limit=OFFICES)
                save_backlog(connection, current_hour, total, offices)
                forget_backlog(connection, before=now - KEPT)
            known = counted_hours(connection, since=now - GROWS_FOR - HOUR)
        due = [hour for hour, at in sorted(known.items(), reverse=True) if is_due(hour, at, now)]
        done = 0
        for hour in due[:most]:
            with transaction(self._engine) as connection:
                count_hour(connection, hour, now=now)
            done += 1
        while done < most and self._count_next(current_hour, now):
            done += 1
        return done

    def _count_next(self, current_hour: datetime, now: datetime) -> bool:
        """Aggregate the next hour that has no statistics yet, skipping hours without packages."""
        with transaction(self._engine) as connection:
            last = last_counted(connection)
            if last is not None and last >= current_hour:
                return False
            first = first_judged(connection, since=last + HOUR if last else None)
            hour = current_hour if first is None else min(hour_of(first), current_hour)
            count_hour(connection, hour, now=now)
        return True
