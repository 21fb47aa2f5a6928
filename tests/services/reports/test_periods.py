"""Days, weeks and months, and when their figures are taken."""

from __future__ import annotations

from datetime import date, datetime

import pytest

from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError
from axis.services.reports.periods import (
    PeriodKind,
    get_last_closable_period,
    get_period_containing,
    parse_period,
)

DAYS = WorkdayCalendar()


@pytest.mark.parametrize(
    ("kind", "day", "key", "first", "last"),
    [
        (
            PeriodKind.DAILY,
            date(2026, 11, 20),
            "2026-11-20",
            date(2026, 11, 20),
            date(2026, 11, 20),
        ),
        (PeriodKind.WEEKLY, date(2026, 11, 15), "2026-W46", date(2026, 11, 9), date(2026, 11, 15)),
        (PeriodKind.WEEKLY, date(2027, 1, 1), "2026-W53", date(2026, 12, 28), date(2027, 1, 3)),
        (PeriodKind.MONTHLY, date(2028, 2, 3), "2028-02", date(2028, 2, 1), date(2028, 2, 29)),
        (PeriodKind.MONTHLY, date(2026, 12, 31), "2026-12", date(2026, 12, 1), date(2026, 12, 31)),
    ],
)
def test_a_day_lies_in_one_period_of_each_kind(kind, day, key, first, last) -> None:
    period = get_period_containing(kind, day)
    assert (period.key, period.first, period.last) == (key, first, last)
    assert parse_period(kind, key) == period
    assert period.next().previous() == period


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (PeriodKind.WEEKLY, "2026-46"),
        (PeriodKind.WEEKLY, "2026-W54"),
        (PeriodKind.WEEKLY, "2026-W00"),
        (PeriodKind.MONTHLY, "2026-13"),
        (PeriodKind.MONTHLY, "2026-W46"),
        (PeriodKind.DAILY, "2026-W46-1"),
        (PeriodKind.DAILY, "2026-02-30"),
        (PeriodKind.MONTHLY, "0001-01"),
        (PeriodKind.MONTHLY, ""),
    ],
)
def test_what_is_no_period_is_refused(kind, text) -> None:
    with pytest.raises(AxisError, match=r"^report\.period-unreadable:") as caught:
        parse_period(kind, text)
    assert caught.value.code == "report.period-unreadable"


@pytest.mark.parametrize(
    ("kind", "key", "closes"),
    [
        (PeriodKind.DAILY, "2026-11-20", "2026-11-20T17:00"),
        (PeriodKind.WEEKLY, "2026-W46", "2026-11-16T12:00"),
        (PeriodKind.MONTHLY, "2026-10", "2026-11-02T12:00"),  # 1 November is a Sunday
        (PeriodKind.MONTHLY, "2026-12", "2027-01-04T12:00"),  # New Year's day, then a week-end
        (PeriodKind.WEEKLY, "2026-W08", "2026-02-23T12:00"),  # all of Tết lies between
    ],
)
def test_figures_are_taken_when_all_that_came_is_due(kind, key, closes) -> None:
    period = parse_period(kind, key)
    assert period.closes_at(DAYS) == datetime.fromisoformat(f"{closes}+07:00")
    at = period.closes_at(DAYS)
    assert get_last_closable_period(kind, at, DAYS) == period
