"""Times and periods are read as people type them, in Vietnam's time zone."""

from __future__ import annotations

import random
from datetime import UTC, date, datetime, timedelta

import pytest

from axis.errors import AxisError
from axis.formats.periods import parse_days, parse_period, parse_time_span

#: Friday, 1 January 2027, 01:30 in Vietnam.
NOW = datetime(2026, 12, 31, 18, 30, tzinfo=UTC)


@pytest.mark.parametrize(
    ("texts", "start", "hours"),
    [
        (("today", "Hôm nay", "1/1/2027", "2027-01-01"), "2027-01-01 00:00", 24),
        (("yesterday", "hom qua", "31/12"), "2026-12-31 00:00", 24),
        (("this week", "tuần này", "2026-W53"), "2026-12-28 00:00", 7 * 24),
        (("last month", "2026-12", "12/2026"), "2026-12-01 00:00", 31 * 24),
        (("2026-Q4", "q4/2026"), "2026-10-01 00:00", 92 * 24),
        (("2026",), "2026-01-01 00:00", 365 * 24),
        (("2h", "120m", "2 giờ", "2026-12-31T16:30:00Z"), "2026-12-31 23:30", 0),
        (("6mo", "6 months", "6 tháng", "last 6 months"), "2026-07-01 01:30", 0),
        (("yesterday 23:30", "23h30 31/12/2026", "31/12 23:30"), "2026-12-31 23:30", 1 / 60),
        (("09:30", "9h30", "2027-01-01T09:30+07:00"), "2027-01-01 09:30", 1 / 60),
        (("9h 1/1/2027", "1/1/2027 9h", "9h 01-01-2027"), "2027-01-01 09:00", 1),
        (("09:30:15", "2027-01-01 09:30:15"), "2027-01-01 09:30:15", 1 / 3600),
        (("ngày 31 tháng 12", "31-12", "ngày 31 tháng 12 năm 2026"), "2026-12-31 00:00", 24),
        (("tháng 12/2026", "tháng 12 năm 2026"), "2026-12-01 00:00", 31 * 24),
        (("29/2",), "2024-02-29 00:00", 24),
    ],
)
def test_a_text_names_a_period_or_an_instant(texts, start, hours):
    first = datetime.fromisoformat(f"{start}+07:00")
    assert {parse_time_span(text, NOW) for text in texts} == {
        (first, first + timedelta(hours=hours))
    }


@pytest.mark.parametrize("text", ["31/11/2026", "2026-13", "2026-Q5", "25:00", "soon", "999999w"])
def test_another_text_is_refused(text):
    with pytest.raises(AxisError, match=r"^selection\.time:"):
        parse_period(text, None, NOW)


def test_days_without_a_year_mean_the_period_that_has_begun_last():
    chance = random.Random(1)
    for _ in range(500):
        today = date(2027, 1, 1) + timedelta(days=chance.randrange(1500))
        first = today - timedelta(days=chance.randrange(360))
        last = first + timedelta(days=chance.randrange(180))
        now = datetime.fromisoformat(f"{today}T{chance.randrange(24):02}:00+07:00")
        since, until = (f"{day.day}/{day.month}" for day in (first, last))
        for texts in ((since, until), (since, str(last)), (str(first), until)):
            assert parse_days(*texts, now) == (first, last), (today, texts)
            start, end = parse_period(*texts, now)
            assert (start.date(), end.date()) == (first, last + timedelta(days=1))


@pytest.mark.parametrize(("until", "day"), [("31/1", "2027-01-31"), ("30/11", "2026-11-30")])
def test_an_end_alone_is_the_nearest_such_day(until, day):
    assert parse_days("", until, NOW) == (None, date.fromisoformat(day))


@pytest.mark.parametrize(
    ("since", "until", "start", "end"),
    [
        ("5/11 08:00", "17:00", "2026-11-05T08:00", "2026-11-05T17:01"),
        ("5/11 22:00", "2h30", "2026-11-05T22:00", "2026-11-06T02:31"),
        ("tháng 10", "tháng 11", "2026-10-01T00:00", "2026-12-01T00:00"),
        ("quý 3/2026", "Quý 3", "2026-07-01T00:00", "2026-10-01T00:00"),
        ("năm ngoái", "this year", "2025-01-01T00:00", "2027-01-01T00:00"),
        ("1 năm", "17h hôm qua", "2025-11-20T10:00", "2026-11-19T18:00"),
    ],
)
def test_both_ends_are_read_together(since, until, start, end):
    now = datetime.fromisoformat("2026-11-20T10:00+07:00")
    expected = tuple(datetime.fromisoformat(f"{each}+07:00") for each in (start, end))
    assert parse_period(since, until, now) == expected


@pytest.mark.parametrize(
    "texts", [("", "30/5"), ("31/12", "1/12"), ("1/7", "30/6"), ("20/12", "15/12/2026")]
)
def test_an_uncertain_year_is_asked_for(texts):
    with pytest.raises(AxisError, match=r"^selection\.year:"):
        parse_period(*texts, NOW)


def test_due_dates_may_lie_ahead():
    assert parse_days("10/1", "20/1", NOW, is_ahead=True) == (date(2027, 1, 10), date(2027, 1, 20))
