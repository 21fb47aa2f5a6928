"""Define daily, weekly and monthly reporting periods and their closing times.

Weeks follow ISO 8601 and run from Monday to Sunday. Days are in Vietnam time (UTC+7).
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from enum import StrEnum
from typing import Final

from axis.delivery.workdays import VIETNAM, Workdays
from axis.errors import AxisError

CLOSE: Final = time(17)  #: the time at which daily reports are closed
_DAY: Final = re.compile(r"\d{4}-\d{2}-\d{2}")
_WEEK: Final = re.compile(r"\d{4}-W\d{2}")
_MONTH: Final = re.compile(r"\d{4}-\d{2}")
_ONE: Final = timedelta(days=1)
#: Allowed years: nothing was sent earlier, and date arithmetic cannot overflow.
_YEARS: Final = range(1990, 9990)


class Kind(StrEnum):
    """The length of a reporting period: a day, a week or a month."""

    DAILY = "daily"
    WEEKLY = "weekly"
    MONTHLY = "monthly"


#: The notation of each kind of period.
WRITTEN: Final = {Kind.DAILY: "YYYY-MM-DD", Kind.WEEKLY: "YYYY-Www", Kind.MONTHLY: "YYYY-MM"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Period:
    """A reporting period of consecutive days."""

    kind: Kind
    first: date
    last: date  #: included

    @property
    def key(self) -> str:
        """The period identifier, such as ``2026-11-20``, ``2026-W46`` or ``2026-10``."""
        if self.kind is Kind.WEEKLY:
            year, week, _ = self.first.isocalendar()
            return f"{year}-W{week:02}"
        return f"{self.first:%Y-%m}" if self.kind is Kind.MONTHLY else f"{self.first}"

    @property
    def begin(self) -> datetime:
        """The start time of the period, which is 17:00 of the previous day for a daily report.

        Every message thus belongs to exactly one day. Messages after 17:00 belong to the next day.
        """
        if self.kind is Kind.DAILY:
            return datetime.combine(self.first - _ONE, CLOSE, VIETNAM)
        return datetime.combine(self.first, time(), VIETNAM)

    @property
    def end(self) -> datetime:
        """The start time of the next period, which is 17:00 for a daily report."""
        if self.kind is Kind.DAILY:
            return datetime.combine(self.last, CLOSE, VIETNAM)
        return datetime.combine(self.last + _ONE, time(), VIETNAM)

    def closes_at(self, days: Workdays) -> datetime:
        """Return the closing time of the period: 17:00 for a day, else noon of the next workday.

        By then, every normal delivery of the week or month has been confirmed in time, or is late.
        """
        return self.end if self.kind is Kind.DAILY else days.next_morning(self.last)

    def next(self) -> Period:
        """Return the following reporting period."""
        return period_of(self.kind, self.last + _ONE)

    def before(self) -> Period:
        """Return the preceding reporting period."""
        return period_of(self.kind, self.first - _ONE)


def period_of(kind: Kind, day: date) -> Period:
    """Return the reporting period of the given kind that contains a day."""
    if kind is Kind.DAILY:
        return Period(kind=kind, first=day, last=day)
    if kind is Kind.WEEKLY:
        monday = day - timedelta(days=day.weekday())
        return Period(kind=kind, first=monday, last=monday + timedelta(days=6))
    first = day.replace(day=1)
    return Period(kind=kind, first=first, last=(first + timedelta(days=31)).replace(day=1) - _ONE)


def parse_period(kind: Kind, text: str) -> Period:
    """Parse a reporting period such as ``2026-11-20``, ``2026-W46`` or ``2026-10``.

    Raises:
        AxisError: ``report.period-unreadable``: the text has the wrong format for this kind, or the
            period does not exist.
    """
    try:
        if kind is Kind.DAILY:
            if not _DAY.fullmatch(text):
                raise ValueError
            day = date.fromisoformat(text)
        elif kind is Kind.WEEKLY:
            if not _WEEK.fullmatch(text):
                raise ValueError
            day = date.fromisocalendar(int(text[:4]), int(text[6:]), 1)
        else:
            if not _MONTH.fullmatch(text):
                raise ValueError
            day = date(int(text[:4]), int(text[5:]), 1)
        if day.year not in _YEARS:
            raise ValueError
    except ValueError as error:
        raise AxisError("report.period-unreadable", got=text, wanted=WRITTEN[kind]) from error
    return period_of(kind, day)


def last_closed(kind: Kind, now: datetime, days: Workdays) -> Period:
    """Return the latest reporting period that can be closed at ``now``."""
    period = period_of(kind, now.astimezone(VIETNAM).date())
    while period.closes_at(days) > now:
        period = period.before()
    return period
