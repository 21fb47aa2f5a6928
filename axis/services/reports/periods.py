"""Define daily, weekly and monthly reporting periods and their closing times.

Weeks follow ISO 8601 and run from Monday to Sunday. Days are in Vietnam time (UTC+7).
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from enum import StrEnum
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError

DAILY_CLOSING_TIME: Final = time(17)  #: the time at which daily reports are closed
_DAY_PATTERN: Final = re.compile(r"\d{4}-\d{2}-\d{2}")
_WEEK_PATTERN: Final = re.compile(r"\d{4}-W\d{2}")
_MONTH_PATTERN: Final = re.compile(r"\d{4}-\d{2}")
_ONE_DAY: Final = timedelta(days=1)
#: Allowed years: nothing was sent earlier, and date arithmetic cannot overflow.
VALID_YEARS: Final = range(1990, 9990)


class PeriodKind(StrEnum):
    """The length of a reporting period: a day, a week or a month."""

    DAILY = "daily"
    WEEKLY = "weekly"
    MONTHLY = "monthly"


#: The notation of each kind of period.
PERIOD_FORMATS: Final = {
    PeriodKind.DAILY: "YYYY-MM-DD",
    PeriodKind.WEEKLY: "YYYY-Www",
    PeriodKind.MONTHLY: "YYYY-MM",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportingPeriod:
    """A reporting period of consecutive days."""

    kind: PeriodKind
    first: date
    last: date  #: included

    @property
    def key(self) -> str:
        """The period identifier, such as ``2026-11-20``, ``2026-W46`` or ``2026-10``."""
        if self.kind is PeriodKind.WEEKLY:
            year, week, _ = self.first.isocalendar()
            return f"{year}-W{week:02}"
        return f"{self.first:%Y-%m}" if self.kind is PeriodKind.MONTHLY else f"{self.first}"

    @property
    def begin(self) -> datetime:
        """The start of the period (17:00 on the previous day for a daily report).

        Every message thus belongs to exactly one day. Messages after 17:00 belong to the next day.
        """
        if self.kind is PeriodKind.DAILY:
            return datetime.combine(self.first - _ONE_DAY, DAILY_CLOSING_TIME, VIETNAM_TIMEZONE)
        return datetime.combine(self.first, time(), VIETNAM_TIMEZONE)

    @property
    def end(self) -> datetime:
        """The exclusive end of the period (17:00 for a daily report)."""
        if self.kind is PeriodKind.DAILY:
            return datetime.combine(self.last, DAILY_CLOSING_TIME, VIETNAM_TIMEZONE)
        return datetime.combine(self.last + _ONE_DAY, time(), VIETNAM_TIMEZONE)

    def closes_at(self, days: WorkdayCalendar) -> datetime:
        """Return the time at which the period's report becomes final.

        A day closes at 17:00. A week or month closes at noon on the next workday, by which time
        every normal delivery has either been confirmed on time or is late.
        """
        return self.end if self.kind is PeriodKind.DAILY else days.get_next_noon_deadline(self.last)

    def next(self) -> ReportingPeriod:
        """Return the following reporting period."""
        return get_period_containing(self.kind, self.last + _ONE_DAY)

    def previous(self) -> ReportingPeriod:
        """Return the preceding reporting period."""
        return get_period_containing(self.kind, self.first - _ONE_DAY)


def get_period_containing(kind: PeriodKind, day: date) -> ReportingPeriod:
    """Return the reporting period of the given kind that contains a day."""
    if kind is PeriodKind.DAILY:
        return ReportingPeriod(kind=kind, first=day, last=day)
    if kind is PeriodKind.WEEKLY:
        monday = day - timedelta(days=day.weekday())
        return ReportingPeriod(kind=kind, first=monday, last=monday + timedelta(days=6))
    first = day.replace(day=1)
    return ReportingPeriod(
        kind=kind, first=first, last=(first + timedelta(days=31)).replace(day=1) - _ONE_DAY
    )


def parse_period(kind: PeriodKind, text: str) -> ReportingPeriod:
    """Parse a reporting period such as ``2026-11-20``, ``2026-W46`` or ``2026-10``.

    Raises:
        AxisError: ``report.period-unreadable``: the text has the wrong format for this kind, or the
            period does not exist.
    """
    try:
        if kind is PeriodKind.DAILY:
            if not _DAY_PATTERN.fullmatch(text):
                raise ValueError
            day = date.fromisoformat(text)
        elif kind is PeriodKind.WEEKLY:
            if not _WEEK_PATTERN.fullmatch(text):
                raise ValueError
            day = date.fromisocalendar(int(text[:4]), int(text[6:]), 1)
        else:
            if not _MONTH_PATTERN.fullmatch(text):
                raise ValueError
            day = date(int(text[:4]), int(text[5:]), 1)
        if day.year not in VALID_YEARS:
            raise ValueError
    except ValueError as error:
        raise AxisError(
            "report.period-unreadable", got=text, wanted=PERIOD_FORMATS[kind]
        ) from error
    return get_period_containing(kind, day)


def get_last_closable_period(
    kind: PeriodKind, now: datetime, days: WorkdayCalendar
) -> ReportingPeriod:
    """Return the latest reporting period that can be closed at ``now``."""
    period = get_period_containing(kind, now.astimezone(VIETNAM_TIMEZONE).date())
    while period.closes_at(days) > now:
        period = period.previous()
    return period
