"""Define when a delivery is overdue, for all commands, pages and reports."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, time, timedelta
from typing import TYPE_CHECKING

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar, compute_delivery_deadline

if TYPE_CHECKING:
    from axis.settings import Settings

_DAY = timedelta(days=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class LateThresholds:
    """The cutoff times of the priority lanes: a delivery routed earlier is past its deadline."""

    express: datetime
    normal: datetime
    normal_day_before: datetime  #: the cutoff for normal deliveries 24 hours earlier


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryDeadlines:
    """The time limits for confirming deliveries.

    A delivery is overdue if it is still pending at its deadline, even if it is held or parked.
    """

    express: timedelta
    days: WorkdayCalendar

    @classmethod
    def from_settings(cls, settings: Settings) -> DeliveryDeadlines:
        """Return the time limits of an installation."""
        return cls(
            express=timedelta(minutes=settings.clock.late_express_minutes),
            days=WorkdayCalendar.from_settings(settings.workdays),
        )

    def compute_deadline(self, lane: PriorityLane, routed_at: datetime) -> datetime:
        """Return the time by which a delivery must be confirmed."""
        return compute_delivery_deadline(lane, routed_at, express=self.express, days=self.days)

    def compute_thresholds(self, now: datetime) -> LateThresholds:
        """Return the cutoff times with which a query finds the overdue deliveries."""
        return LateThresholds(
            express=now - self.express,
            normal=self._compute_normal_cutoff(now),
            normal_day_before=self._compute_normal_cutoff(now - _DAY),
        )

    def _compute_normal_cutoff(self, now: datetime) -> datetime:
        """Return the start of the earliest day whose normal deliveries are not due yet."""
        day = now.astimezone(VIETNAM_TIMEZONE).date()
        while self.days.get_next_noon_deadline(day - _DAY) > now:
            day -= _DAY
        return datetime.combine(day, time(), VIETNAM_TIMEZONE)
