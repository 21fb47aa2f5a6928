"""Count the deliveries of each hour, and recount at growing intervals while they progress.

An hour is recounted when its age has grown by a quarter: the current one every minute, yesterday's
every few hours. So each hour is counted a few dozen times in total, and no count is far behind.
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
#: Most offices whose backlog is recorded each hour.
OFFICES: Final = 200
KEPT: Final = timedelta(days=92)


def hour_of(at: datetime) -> datetime:
    """Return the start of the hour that contains an instant."""
    return at.replace(minute=0, second=0, microsecond=0)


def is_due(hour: datetime, counted_at: datetime, now: datetime) -> bool:
    """Return whether a counted hour is due for recounting."""
    age = counted_at - (hour + HOUR)
    if age >= GROWS_FOR:
        return False
    return now - counted_at >= max(LEAST, age / 4)


class Counter:
    """Counts the hours that are due."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine

    def round(self, now: datetime, *, most: int = 12) -> int:
        """Count up to ``most`` hours, and record the current backlog; return the number of hours.

        Raises:
            DatabaseUnavailableError: the remaining hours are counted in the next round.
        """
        this = hour_of(now)
        with transaction(self._engine) as connection:
            if not has_backlog(connection, this):
                total, offices = backlog_of_now(connection, limit=OFFICES)
                save_backlog(connection, this, total, offices)
                forget_backlog(connection, before=now - KEPT)
            known = counted_hours(connection, since=now - GROWS_FOR - HOUR)
        due = [hour for hour, at in sorted(known.items(), reverse=True) if is_due(hour, at, now)]
        done = 0
        for hour in due[:most]:
            with transaction(self._engine) as connection:
                count_hour(connection, hour, now=now)
            done += 1
        while done < most and self._count_next(this, now):
            done += 1
        return done

    def _count_next(self, this: datetime, now: datetime) -> bool:
        """Count the next hour that was never counted; hours without packages are skipped."""
        with transaction(self._engine) as connection:
            last = last_counted(connection)
            if last is not None and last >= this:
                return False
            first = first_judged(connection, since=last + HOUR if last else None)
            hour = this if first is None else min(hour_of(first), this)
            count_hour(connection, hour, now=now)
        return True
