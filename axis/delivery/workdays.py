"""Compute the working days of Vietnamese offices and the deadlines of documents.

Holidays, lunar ones included, and days off that are made up for on a Saturday come from the library
``holidays`` (Labour Code 45/2019/QH14, article 112; yearly notices of the Government). Offices work
Monday to Friday; mornings end at noon. Vietnam has had one time zone, UTC+7, and no summer time
since 1975.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from functools import cache, lru_cache, partial
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from typing import TYPE_CHECKING, Final

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.lanes import PriorityLane
from axis.sections import WorkdaySettings

if TYPE_CHECKING:
    import holidays

NOON: Final = time(12)


@cache
def _import_vietnam_holidays() -> Callable[..., holidays.HolidayBase]:
    """Import the holiday calendar of Vietnam without those of about 250 other countries.

    The package ``holidays.countries`` imports them all, so the module is loaded on its own. If a
    version of the library has no such module, its public interface is used instead.
    """
    import holidays  # slow to load; most commands need only the time zone

    folders = [f"{folder}/countries" for folder in holidays.__path__]
    spec = PathFinder.find_spec("holidays.countries.vietnam", folders)
    if spec is None or spec.loader is None:
        return partial(holidays.country_holidays, "VN")
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    calendar: type[holidays.HolidayBase] = module.Vietnam
    return calendar


@cache
def _load_holidays(year: int) -> holidays.HolidayBase:
    return _import_vietnam_holidays()(years=year)


@lru_cache(maxsize=4096)
def _is_official_working_day(day: date) -> bool:
    return _load_holidays(day.year).is_working_day(day)


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkdayCalendar:
    """A calendar of working days, based on public holidays and configured exceptions."""

    off: frozenset[date] = field(default_factory=frozenset)  #: additional days off
    on: frozenset[date] = field(default_factory=frozenset)  #: additional working days

    @classmethod
    def from_settings(cls, settings: WorkdaySettings) -> WorkdayCalendar:
        """Create the working day calendar from an installation's settings."""
        return cls(off=frozenset(settings.off), on=frozenset(settings.worked))

    def is_working_day(self, day: date) -> bool:
        """Return whether a date is a working day."""
        if day in self.on or day in self.off:
            return day in self.on
        return _is_official_working_day(day)

    def get_next_working_day(self, day: date) -> date:
        """Return the first working day after a date."""
        after = day + timedelta(days=1)
        while not self.is_working_day(after):
            after += timedelta(days=1)
        return after

    def add_working_days(self, at: datetime, days: int) -> datetime:
        """Add a number of working days to a timestamp, keeping the time of day."""
        local = at.astimezone(VIETNAM_TIMEZONE)
        day = local.date()
        for _ in range(days):
            day = self.get_next_working_day(day)
        return datetime.combine(day, local.time(), VIETNAM_TIMEZONE)

    def get_next_noon_deadline(self, day: date) -> datetime:
        """Return noon on the first working day after the given date.

        This is the deadline for documents that were signed on that date.
        """
        return datetime.combine(self.get_next_working_day(day), NOON, VIETNAM_TIMEZONE)


def compute_delivery_deadline(
    lane: PriorityLane, routed_at: datetime, *, express: timedelta, days: WorkdayCalendar
) -> datetime:
    """Return the deadline by which a delivery must be confirmed.

    Urgent documents are due ``express`` after routing, on any day; others by noon of the next
    working day (QĐ 28/2018/QĐ-TTg).
    """
    if lane is PriorityLane.EXPRESS:
        return routed_at + express
    return days.get_next_noon_deadline(routed_at.astimezone(VIETNAM_TIMEZONE).date())


def is_sent_late(signed_on: date, received_at: datetime, *, days: WorkdayCalendar) -> bool:
    """Return whether a document was sent after its deadline.

    The deadline is noon on the first working day after the document was signed.
    """
    received_on = received_at.astimezone(VIETNAM_TIMEZONE).date()
    return received_on > signed_on and received_at > days.get_next_noon_deadline(signed_on)
