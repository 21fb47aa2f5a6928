"""Parse dates as users and Excel write them, such as ``01/07/2025``, ``1-Jul-25`` or ``45839``."""

from __future__ import annotations

import re
import unicodedata
from datetime import date, datetime, time, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE

_YEAR_FIRST: Final = re.compile(r"(\d{4})[-/.](\d{1,2})[-/.](\d{1,2})")
_YEAR_LAST: Final = re.compile(r"(\d{1,2})[-/.](\d{1,2})[-/.](\d{4}|\d{2})")
#: The words around the numbers in ``ngày 1 tháng 7 năm 2025`` and ``1-Thg7-2025``.
_DATE_WORDS: Final = re.compile(r"[\s/.\-]*(?:ngày|tháng|thg|năm)[\s/.\-]*", re.IGNORECASE)
#: Months as Windows writes them in Vietnamese, ``01 Tháng Bảy 2025``; longer names first.
_MONTHS_VI: Final = (
    *("mười hai", "mười một", "một", "hai", "ba", "tư", "năm", "sáu", "bảy", "tám", "chín"),
    *("mười", "giêng", "chạp"),
)
_MONTH_NUMBERS_VI: Final = dict(zip(_MONTHS_VI, (12, 11, *range(1, 10), 10, 1, 12), strict=True))
_MONTH_VI: Final = re.compile(rf"(tháng\s+)({'|'.join(_MONTHS_VI)})(?=\s)", re.IGNORECASE)
#: The day of the week, which is redundant.
_WEEKDAY: Final = re.compile(r"(?:thứ \w+|chủ nhật|[a-z]+day),?\s+", re.IGNORECASE)
_MONTHS: Final = (
    *("jan", "feb", "mar", "apr", "may", "jun"),
    *("jul", "aug", "sep", "oct", "nov", "dec"),
)
_MONTH: Final = f"({'|'.join(_MONTHS)})[a-z]*"
_DAY_MONTH_NAME_YEAR: Final = re.compile(
    rf"(\d{{1,2}})[\s/\-]*{_MONTH}[\s/.,\-]*(\d{{4}}|\d{{2}})", re.IGNORECASE
)
_MONTH_NAME_DAY_YEAR: Final = re.compile(rf"{_MONTH}\.?\s+(\d{{1,2}}),?\s+(\d{{4}})", re.IGNORECASE)
_MIDNIGHT: Final = re.compile(r"[ T](?:0?0:00(?::00(?:\.0+)?)?|12:00(?::00)? ?(?:AM|SA))$")
_COMPACT_DATE: Final = re.compile(r"((?:19|20)\d\d)(\d\d)(\d\d)")
#: A time of day before or after the date, as users type it and as the axis displays it.
_TIME: Final = r"(\d{1,2})\s?[:hg]\s?(\d\d)?(?::(\d\d))?"
_DATE_THEN_TIME: Final = re.compile(rf"(.+?)(?:[\s,]+|(?<=\d)T){_TIME}", re.IGNORECASE)
_TIME_THEN_DATE: Final = re.compile(rf"{_TIME}[\s,]+(.+)", re.IGNORECASE)
_VIETNAM_TIME_SUFFIX: Final = re.compile(r"\s*(?:UTC\+0?7|giờ Việt Nam)$", re.IGNORECASE)
#: Longer text is not a date, and the patterns above would take quadratic time to find that out.
_MAX_DATE_CHARS: Final = 100
#: Excel counts days from here; 20000 is in 1954, 80000 in 2119.
_EXCEL_EPOCH: Final = date(1899, 12, 30)
#: An ISO 8601 date with an optional time. Java appends the name of the time zone.
_ISO_TIMESTAMP: Final = re.compile(
    r"(\d{4})[-/](\d\d)[-/](\d\d(?:[ T+-][^\[]+)?)(?:\[[\w/+:-]+\])?"
)
#: Programs write the years 1, 1753, 1899, 1900 or 1970 for a date that was never set.
_FIRST_PLAUSIBLE_YEAR: Final = 1971


def normalize_date(text: str, *, month_first: bool = False) -> str:
    """Normalise a date to the form ``2025-07-01``, returning other text unchanged.

    Two numbers before the year are read as day and month, as in Vietnam, unless ``month_first`` is
    set.

    Raises:
        ValueError: the date does not exist.
    """
    if len(text.strip()) > _MAX_DATE_CHARS:
        return text
    plain = _strip_date_words(text)
    if match := _YEAR_FIRST.fullmatch(plain):
        year, month, day = map(int, match.groups())
    elif match := _YEAR_LAST.fullmatch(plain):
        day, month, year = int(match[1]), int(match[2]), _expand_year(match[3])
        if month_first:
            day, month = month, day
    elif match := _DAY_MONTH_NAME_YEAR.fullmatch(plain):
        day, month = int(match[1]), _MONTHS.index(match[2].lower()) + 1
        year = _expand_year(match[3])
    elif match := _MONTH_NAME_DAY_YEAR.fullmatch(plain):
        month, day, year = _MONTHS.index(match[1].lower()) + 1, int(match[2]), int(match[3])
    elif match := _COMPACT_DATE.fullmatch(plain):
        year, month, day = map(int, match.groups())
    elif re.fullmatch(r"[2-7]\d{4}(\.0+)?", plain):
        return (_EXCEL_EPOCH + timedelta(days=int(float(plain)))).isoformat()
    else:
        return text
    return date(year, month, day).isoformat()


def parse_day(text: str) -> date:
    """Return the day that a date or a timestamp means. An instant is converted to Vietnam time.

    Raises:
        ValueError: the text is no date, or the date does not exist.
    """
    if not (found := _ISO_TIMESTAMP.fullmatch(normalize_datetime(text).strip())):
        raise ValueError(text)
    if text.endswith("AM") and is_ambiguous_date(text):  # American programs put the month first
        raise ValueError(text)
    at = datetime.fromisoformat("-".join(found.groups()))
    return (
        add_duration_clamped(at, timedelta(0)).astimezone(VIETNAM_TIMEZONE) if at.tzinfo else at
    ).date()


def is_plausible_date(day: date, latest: date) -> bool:
    """Return whether a document may bear a date, given the latest day that makes sense."""
    return day.year >= _FIRST_PLAUSIBLE_YEAR and day <= latest


def parse_typed_date(text: str) -> date:
    """Parse a date that a person has typed into a form, with the day before the month.

    Raises:
        ValueError: it is no plausible date. Digits without separators are ambiguous.
    """
    day = parse_day(text)
    if text.strip().isdecimal() or not 1900 < day.year < 3000:
        raise ValueError(text)
    return day


def normalize_datetime(text: str) -> str:
    """Convert a Vietnamese date and optional time (``14h30 1/7/2025``) to ISO 8601.

    Other text, such as a timestamp with an offset, is returned unchanged.

    Raises:
        ValueError: the date or time does not exist.
    """
    if len(text.strip()) > _MAX_DATE_CHARS:
        return text
    plain = _VIETNAM_TIME_SUFFIX.sub("", unicodedata.normalize("NFC", text.strip()))
    if match := _DATE_THEN_TIME.fullmatch(plain):
        day, *parts = match.groups()
    elif match := _TIME_THEN_DATE.fullmatch(plain):
        *parts, day = match.groups()
    else:
        return normalize_date(text)
    hour, minute, second = (int(part or 0) for part in parts)
    day = normalize_date(day)
    return f"{day}T{time(hour, minute, second)}+07:00" if _YEAR_FIRST.fullmatch(day) else text


def is_date_only(text: str) -> bool:
    """Return whether a date string has no time of day."""
    return _YEAR_FIRST.fullmatch(normalize_datetime(text)) is not None


def add_duration_clamped(at: datetime, duration: timedelta) -> datetime:
    """Add a duration to a time, clamping the result to avoid overflow in any time zone.

    Programs write ``9999-12-31`` and ``0001-01-01`` for ranges without an end or a start.
    """
    first, last = (datetime(*day, tzinfo=at.tzinfo) for day in ((1, 1, 2), (9999, 12, 30)))
    return min(max(at, first), last - duration) + duration


def _strip_date_words(text: str) -> str:
    """Remove Vietnamese words, the weekday and a time of 00:00 from a date string."""
    plain = _WEEKDAY.sub("", _MIDNIGHT.sub("", unicodedata.normalize("NFC", text.strip())), 1)
    plain = _MONTH_VI.sub(lambda found: found[1] + str(_MONTH_NUMBERS_VI[found[2].lower()]), plain)
    plain, count = _DATE_WORDS.subn("/", plain)
    return re.sub(r"[\s/,]+", "/", plain).strip("/") if count else plain


def _expand_year(year: str) -> int:
    """Expand a two-digit year as Excel does, mapping 00 to 29 to this century."""
    return int(year) + (0 if len(year) == 4 else 2000 if int(year) < 30 else 1900)


def has_month_first(text: str) -> bool:
    """Return whether a date is valid only in month-first order, such as ``07/15/2025``."""
    match = _YEAR_LAST.fullmatch(_MIDNIGHT.sub("", text.strip()))
    return match is not None and int(match[1]) <= 12 < int(match[2]) <= 31


def is_ambiguous_date(text: str) -> bool:
    """Return whether swapping the day and month gives a different valid date."""
    if match := _YEAR_LAST.fullmatch(_MIDNIGHT.sub("", text.strip())):
        first, second = int(match[1]), int(match[2])
        return first != second and max(first, second) <= 12
    return False
