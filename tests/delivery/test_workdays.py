"""Vietnam's working days, and when a document is late."""

from __future__ import annotations

from datetime import date, datetime, timedelta

import holidays
import pytest

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.workdays import WorkdayCalendar, compute_delivery_deadline, is_sent_late
from axis.settings import parse_settings

DAYS = WorkdayCalendar()


@pytest.mark.parametrize(
    ("day", "works"),
    [
        ("2026-11-20", True),  # Friday
        ("2026-11-21", False),  # Saturday
        ("2026-11-22", False),
        ("2026-01-01", False),
        ("2026-02-16", False),  # the eve of Tết
        ("2026-02-17", False),  # Tết, by the moon
        ("2026-02-20", False),
        ("2026-02-23", True),
        ("2026-04-27", False),  # Hùng Kings' day, made up for on Monday
        ("2026-04-30", False),
        ("2026-05-01", False),
        ("2026-08-22", True),  # a Saturday, worked for Monday the 31st
        ("2026-08-31", False),
        ("2026-09-02", False),
        ("2026-11-24", False),  # Vietnamese culture day, since 2026
        ("2025-01-29", False),  # Tết 2025
        ("2025-07-01", True),
    ],
)
def test_the_calendar_knows_holidays_and_the_days_that_make_up_for_them(
    day: str, works: bool
) -> None:
    assert DAYS.is_working_day(date.fromisoformat(day)) is works


@pytest.mark.parametrize(
    ("text", "variables"),
    [
        ("[workdays]\noff = [2026-11-20, 2026-08-22]\nworked = [2026-11-21, 2026-08-31]", {}),
        (
            "",
            {
                "AXIS_WORKDAYS_OFF": '["2026-11-20", "2026-08-22"]',
                "AXIS_WORKDAYS_WORKED": '["2026-11-21", "2026-08-31"]',
            },
        ),
    ],
)
def test_the_days_of_the_settings_override_the_calendar(
    text: str, variables: dict[str, str]
) -> None:
    workdays = WorkdayCalendar.from_settings(
        parse_settings(text, variables, source="axis.toml").workdays
    )
    assert not workdays.is_working_day(date(2026, 11, 20))
    assert workdays.is_working_day(date(2026, 11, 21))
    assert workdays.get_next_working_day(date(2026, 11, 19)) == date(2026, 11, 21)
    # A day off that was moved after the library's release.
    assert not workdays.is_working_day(date(2026, 8, 22))
    assert workdays.is_working_day(date(2026, 8, 31))


@pytest.mark.parametrize(
    ("signed", "received", "late"),
    [
        ("2026-11-18", "2026-11-18 16:00", False),
        ("2026-11-18", "2026-11-19 11:59", False),
        ("2026-11-18", "2026-11-19 12:01", True),
        ("2026-11-20", "2026-11-23 12:00", False),  # Friday, by Monday's noon
        ("2026-11-20", "2026-11-23 12:01", True),
        ("2026-02-13", "2026-02-23 10:00", False),  # before Tết, by the morning after it
        ("2026-08-21", "2026-08-22 12:01", True),  # this Saturday is a working day
        ("9999-12-31", "2026-11-23 12:00", False),  # senders may write any date
        ("0001-01-01", "2026-11-23 12:00", True),
    ],
)
def test_a_document_is_sent_by_the_next_working_morning(
    signed: str, received: str, late: bool
) -> None:
    at = datetime.fromisoformat(received).replace(tzinfo=VIETNAM_TIMEZONE)
    assert is_sent_late(date.fromisoformat(signed), at, days=DAYS) is late


def test_what_is_urgent_is_due_at_once_and_what_is_not_by_the_next_morning() -> None:
    friday = datetime(2026, 11, 20, 16, 30, tzinfo=VIETNAM_TIMEZONE)
    hour = timedelta(hours=1)
    assert (
        compute_delivery_deadline(PriorityLane.EXPRESS, friday, express=hour, days=DAYS)
        == friday + hour
    )
    assert compute_delivery_deadline(
        PriorityLane.NORMAL, friday, express=hour, days=DAYS
    ) == datetime(2026, 11, 23, 12, tzinfo=VIETNAM_TIMEZONE)


def test_a_reminder_comes_before_the_holidays() -> None:
    monday = datetime(2027, 2, 1, 10, tzinfo=VIETNAM_TIMEZONE)  # the last week before Tết
    assert WorkdayCalendar().add_working_days(monday, 3) == datetime(
        2027, 2, 11, 10, tzinfo=VIETNAM_TIMEZONE
    )


def test_a_deadline_counts_from_the_date_in_vietnam() -> None:
    tuesday_morning = datetime.fromisoformat("2026-03-02T18:00Z")
    due = compute_delivery_deadline(
        PriorityLane.NORMAL, tuesday_morning, express=timedelta(0), days=WorkdayCalendar()
    )
    assert due == datetime(2026, 3, 4, 12, tzinfo=VIETNAM_TIMEZONE)


def test_the_cutoff_times_select_exactly_the_overdue_deliveries() -> None:
    deadlines = DeliveryDeadlines(express=timedelta(hours=1), days=DAYS)
    start = datetime.fromisoformat("2026-02-09T00:00+07:00")  # three weeks around Tết
    times = [start + timedelta(hours=6 * step) for step in range(84)]
    for now in times:
        cutoff = deadlines.compute_thresholds(now).normal
        for routed_at in times:
            is_overdue = deadlines.compute_deadline(PriorityLane.NORMAL, routed_at) <= now
            assert (routed_at < cutoff) == is_overdue


def test_working_days_agree_with_the_public_interface_of_the_library():
    for year in range(2024, 2028):
        official = holidays.country_holidays("VN", years=year)
        days = [date(year, 1, 1) + timedelta(days=offset) for offset in range(365)]
        assert list(filter(DAYS.is_working_day, days)) == list(
            filter(official.is_working_day, days)
        )
