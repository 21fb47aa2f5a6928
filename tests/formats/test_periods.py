"""Times and periods are read as people type them, in Vietnam's time zone."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from axis.errors import AxisError
from axis.formats.periods import parse_time_span
from axis.services.search.selection import parse_period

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
        (("2h", "120m", "2 giờ", "yesterday 23:30", "23h30 31/12/2026"), "2026-12-31 23:30", 0),
        (("09:30", "9h30", "2027-01-01T02:30:00Z"), "2027-01-01 09:30", 0),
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
