"""Detect time gaps between scheduler rounds, and suspend expiry for a day after a gap.

A machine may start with the wrong year for a few seconds, or the axis may have been down for weeks.
Both cases look the same: time passed in which no office could fetch anything.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from axis.store.scheduler import SchedulerRun

#: Time between two rounds that counts as a gap; normally they are a few seconds apart.
GAP_THRESHOLD: Final = timedelta(days=2)
#: How long nothing expires after a gap, so that clocks can be corrected and offices can fetch.
EXPIRY_PAUSE: Final = timedelta(days=1)
#: How long a machine may take to correct its clock. Until then, its time is not used.
CLOCK_SETTLE_TIME: Final = timedelta(minutes=5)


def compute_next_round(last: SchedulerRun | None, now: datetime) -> SchedulerRun:
    """Build the record for the scheduler run that is starting.

    After scheduler downtime, the record includes the time at which deliveries may start to expire
    again.
    """
    if last is None or now < last.at:
        return SchedulerRun(now)  # a clock that was ahead and then corrected is not a gap
    if now - last.at > GAP_THRESHOLD:
        return SchedulerRun(now, now + EXPIRY_PAUSE, is_unsure=True)
    if last.resumes_at is None or now >= last.resumes_at:
        return SchedulerRun(now)
    return SchedulerRun(
        now, last.resumes_at, is_unsure=now < last.resumes_at - EXPIRY_PAUSE + CLOCK_SETTLE_TIME
    )
