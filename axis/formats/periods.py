"""Parse and describe the times by which people select records, in Vietnam's time zone."""

from __future__ import annotations

import re
from datetime import date, datetime, time, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.errors import Lang
from axis.formats.days import (
    add_duration_clamped,
    is_date_only,
    normalize_datetime,
    parse_day,
)
from axis.formats.spelling import fold_diacritics

#: Seconds in each unit of a duration, by its name without diacritics.
_UNIT_SECONDS: Final = {
    name: seconds
    for names, seconds in (
        ("s sec second seconds giay", 1),
        ("m min minute minutes phut", 60),
        ("h hour hours gio", 3600),
        ("d day days ngay", 86_400),
        ("w week weeks tuan", 604_800),
    )
    for name in names.split()
}
_DURATION: Final = re.compile(r"(?:last )?(\d{1,6}) ?([a-z]+)(?: ago| truoc| qua)?", re.ASCII)
#: Periods relative to the present, as their unit and the number of units that they lie back.
_NAMED_PERIODS: Final = {
    name: (unit, back)
    for names, unit, back in (
        (("today", "hom nay"), "day", 0),
        (("yesterday", "hom qua"), "day", 1),
        (("this week", "tuan nay"), "week", 0),
        (("last week", "tuan truoc"), "week", 1),
        (("this month", "thang nay"), "month", 0),
        (("last month", "thang truoc"), "month", 1),
    )
    for name in names
}
_TIME_OF_DAY: Final = re.compile(
    r"(?:(?P<before>[^\d]+) )?(\d{1,2})[:hg](\d\d)(?::(\d\d))?(?: (?P<after>[^\d]+))?"
)
_DAY_AND_MONTH: Final = re.compile(r"(\d\d?)/(\d\d?)", re.ASCII)
_YEAR: Final = r"(?P<year>(?:19|20|21)\d\d)"
_PARTS_OF_YEAR: Final = tuple(
    re.compile(pattern, re.ASCII)
    for pattern in (
        rf"{_YEAR}(?:[-/](?P<month>\d\d?)|-?q(?P<quarter>[1-4])|-?w(?P<week>\d\d?))?",
        rf"(?:(?P<month>\d\d?)|q(?P<quarter>[1-4])|w(?P<week>\d\d?))[-/]{_YEAR}",
    )
)
_MAX_CHARS: Final = 100


def parse_duration(text: str) -> timedelta:
    """Parse a duration such as ``30m``, ``2h`` or ``3 ngày``.

    Raises:
        ValueError: the text is no duration.
    """
    is_plain = len(text) <= _MAX_CHARS and all(c.isalnum() or c.isspace() for c in text)
    found = _DURATION.fullmatch(fold_diacritics(text)) if is_plain else None
    if found is None or found[2] not in _UNIT_SECONDS:
        raise ValueError(text)
    return timedelta(seconds=int(found[1]) * _UNIT_SECONDS[found[2]])


def parse_time_span(text: str, now: datetime) -> tuple[datetime, datetime]:
    """Return the start and the exclusive end of the period that a text names.

    The text is a day, week, month, quarter or year, or else an instant, whose start and end are
    equal. A duration such as ``2h`` is the instant that long ago.

    Raises:
        ValueError: the text is none of these.
    """
    if len(text) > _MAX_CHARS:
        raise ValueError(text)
    plain, today = " ".join(text.lower().split()), now.astimezone(VIETNAM_TIMEZONE).date()
    try:
        if days := _parse_days(plain, today):
            return _get_midnight(days[0]), _get_midnight(days[1])
        if is_date_only(text):
            start = _get_midnight(parse_day(text))
            return start, add_duration_clamped(start, timedelta(days=1))
        at = add_duration_clamped(_parse_instant(text, plain, now, today), timedelta(0))
    except OverflowError as error:
        raise ValueError(text) from error
    return at, at


def _parse_days(text: str, today: date) -> tuple[date, date] | None:
    """Return the first day of a named period, and the day after its last."""
    unit, back = _NAMED_PERIODS.get(fold_diacritics(text), ("", 0))
    if unit == "month":
        return _get_months(today.year, today.month - back, 1)
    if unit:
        length = timedelta(days=7 if unit == "week" else 1)
        first = today - timedelta(days=today.weekday() if unit == "week" else 0) - back * length
        return first, first + length
    if found := _DAY_AND_MONTH.fullmatch(text):  # the latest such day
        month, day = int(found[2]), int(found[1])
        first = date(today.year - ((month, day) > (today.month, today.day)), month, day)
        return first, first + timedelta(days=1)
    found = next(filter(None, (pattern.fullmatch(text) for pattern in _PARTS_OF_YEAR)), None)
    if found is None:
        return None
    year = int(found["year"])
    if found["week"]:
        monday = date.fromisocalendar(year, int(found["week"]), 1)
        return monday, monday + timedelta(days=7)
    if found["quarter"]:
        return _get_months(year, 3 * int(found["quarter"]) - 2, 3)
    month = date(year, int(found["month"] or 1), 1).month
    return _get_months(year, month, 1 if found["month"] else 12)


def _parse_instant(text: str, plain: str, now: datetime, today: date) -> datetime:
    if plain in ("now", "bây giờ"):
        return now
    if found := _TIME_OF_DAY.fullmatch(plain):
        unit, back = _NAMED_PERIODS.get(
            fold_diacritics(found["before"] or found["after"] or "today"), ("", 0)
        )
        if unit == "day":
            clock = time(int(found[2]), int(found[3]), int(found[4] or 0))
            return datetime.combine(today - timedelta(days=back), clock, VIETNAM_TIMEZONE)
    try:
        return now - parse_duration(text)
    except ValueError:
        at = datetime.fromisoformat(normalize_datetime(text).strip())
    return at if at.tzinfo else at.replace(tzinfo=VIETNAM_TIMEZONE)


def _get_months(year: int, month: int, count: int) -> tuple[date, date]:
    first, after = (divmod(year * 12 + month - 1 + offset, 12) for offset in (0, count))
    return date(first[0], first[1] + 1, 1), date(after[0], after[1] + 1, 1)


def _get_midnight(day: date) -> datetime:
    return add_duration_clamped(datetime.combine(day, time(), VIETNAM_TIMEZONE), timedelta(0))


def format_minute(at: datetime, lang: Lang) -> str:
    """Format an instant to the minute, with its date."""
    local = at.astimezone(VIETNAM_TIMEZONE)
    return f"{local:%H:%M %d/%m/%Y}" if lang == "vi" else f"{local:%Y-%m-%d %H:%M}"


def describe_time(at: datetime, now: datetime, lang: Lang) -> str:
    """Describe an instant as one would on the phone, such as ``yesterday 07:18``."""
    local = at.astimezone(VIETNAM_TIMEZONE)
    back = (now.astimezone(VIETNAM_TIMEZONE).date() - local.date()).days
    if not -1 <= back <= 1:
        return format_minute(at, lang)
    if lang == "vi":
        return f"{local:%H:%M} {('hôm nay', 'hôm qua', 'ngày mai')[back]}"
    return f"{('today', 'yesterday', 'tomorrow')[back]} {local:%H:%M}"
