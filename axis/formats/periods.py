"""Parse and describe the times by which people select records, in Vietnam's time zone."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.errors import AxisError, Lang
from axis.formats.days import (
    add_duration_clamped,
    is_date_only,
    normalize_datetime,
    parse_day,
)
from axis.formats.spelling import fold_diacritics

Span = tuple[datetime, datetime]  #: a start and an exclusive end

_MONTH_NAMES: Final = "mo mon month months thang"
_YEAR_NAMES: Final = "y year years nam"
#: Seconds in each unit of a duration, by its name without diacritics.
_UNIT_SECONDS: Final = {
    name: seconds
    for names, seconds in (
        ("s sec second seconds giay", 1),
        ("m min minute minutes phut", 60),
        ("h hour hours gio", 3600),
        ("d day days ngay", 86_400),
        ("w week weeks tuan", 604_800),
        (_MONTH_NAMES, 30 * 86_400),
        (_YEAR_NAMES, 365 * 86_400),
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
        (("this year", "nam nay"), "year", 0),
        (("last year", "nam truoc", "nam ngoai"), "year", 1),
    )
    for name in names
}
_TIME_OF_DAY: Final = re.compile(
    r"(?:(?P<before>[^\d]+) )?(\d{1,2})(?:[:hg](\d\d)(?::(\d\d))?|h)(?: (?P<after>[^\d]+))?"
)
_DAY_WITHOUT_YEAR: Final = re.compile(
    r"(?i)(?<![\d/.:+-])(\d\d?)(?:[/.-]| th[aá]ng )(\d\d?)(?![\w/.:-]|[ ,]+(?:n[aă]m|\d{4}))"
)
_MONTH_WITHOUT_YEAR: Final = re.compile(r"(?i)(?:th[aá]ng|qu[yý]) \d\d?")
_BARE_TIME: Final = re.compile(r"(?i)\s*\d\d?[:hg]\d\d(?::\d\d)?\s*")
#: A program's timestamp, which has seconds and a zone, is an instant without a length.
_EXACT_TIME: Final = re.compile(r"(?i).*:\d\d:\d\d(?:[.,]\d+)?(?:z|[+-][\d:]+)")
#: The unit in which a time of day is typed.
_TIME_UNITS: Final = (
    (re.compile(r"\d[:hg]\d\d:\d\d"), timedelta(seconds=1)),
    (re.compile(r"(?i)\d ?[:hg] ?\d\d(?![\d/.]|-\d\d?-)"), timedelta(minutes=1)),
    (re.compile(r"(?i)\d ?[hg]\b"), timedelta(hours=1)),
)
_DAY: Final = timedelta(days=1)
_HALF_YEAR: Final = timedelta(days=183)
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
    """Parse a duration such as ``30m``, ``2h`` or ``3 ngày``. A month has 30 days.

    Raises:
        ValueError: the text is no duration.
    """
    count, unit = _split_duration(text)
    return timedelta(seconds=count * _UNIT_SECONDS[unit])


def _split_duration(text: str) -> tuple[int, str]:
    is_plain = len(text) <= _MAX_CHARS and all(c.isalnum() or c.isspace() for c in text)
    found = _DURATION.fullmatch(fold_diacritics(text)) if is_plain else None
    if found is None or found[2] not in _UNIT_SECONDS:
        raise ValueError(text)
    return int(found[1]), found[2]


def parse_period(
    since: str | None, until: str | None, now: datetime
) -> tuple[datetime | None, datetime | None]:
    """Return the start of one time and the exclusive end of another. Each may be empty.

    Raises:
        AxisError: ``selection.time``, ``selection.year`` or ``selection.period``.
    """
    first, last = _read_both_ends(since, until, now, is_ahead=False)
    if first and last and first[0] >= last[1]:
        raise AxisError("selection.period", first=since, last=until)
    return first and first[0], last and last[1]


def parse_days(
    since: str | None, until: str | None, now: datetime, *, is_ahead: bool = False
) -> tuple[date | None, date | None]:
    """Return the first and the last day of a period, which the caller must check for their order.

    With ``is_ahead``, as for due dates, a day without a year may also be a coming one.

    Raises:
        AxisError: ``selection.time`` or ``selection.year``.
    """
    today = _get_midnight(now.astimezone(VIETNAM_TIMEZONE).date())
    spans, days = _read_both_ends(since, until, today, is_ahead=is_ahead), []
    for side, (span, text) in enumerate(zip(spans, (since, until), strict=True)):
        if span and span[0].astimezone(VIETNAM_TIMEZONE).time() != time():
            raise AxisError("selection.time", text=text)
        at = span and max(span[0], span[side] - timedelta(microseconds=1))
        days.append(at and at.astimezone(VIETNAM_TIMEZONE).date())
    return days[0], days[1]


def _read_both_ends(
    since: str | None, until: str | None, now: datetime, *, is_ahead: bool
) -> tuple[Span | None, Span | None]:
    """Read two times. A day without a year takes it from the other end, or from the present."""
    now = now.astimezone(VIETNAM_TIMEZONE)

    def list_spans(text: str | None, around: datetime) -> list[Span]:
        try:
            return _list_spans(text, now, around.year) if text else []
        except ValueError as error:
            raise AxisError("selection.time", text=text) from error

    def find_nearest(spans: list[Span]) -> Span:
        return min(spans, key=lambda span: abs(span[0] - now))

    ends = list_spans(until, now)
    is_dated = len(ends) == 1
    limit = ends[0][1] if is_dated else parse_time_span("today", now)[1]
    starts = list_spans(since, limit)
    first = max((span for span in starts if span[0] < limit), default=min(starts, default=None))
    if starts and is_ahead and not is_dated:
        first = find_nearest(starts)
    if first and is_dated:
        end = ends[0][0].astimezone(VIETNAM_TIMEZONE)
        start = first[0].astimezone(VIETNAM_TIMEZONE)
        if starts[1:] and start.year != end.year and end - start > _HALF_YEAR:
            raise AxisError("selection.year", text=since)  # the ends may be swapped
        if _BARE_TIME.fullmatch(until or "") and start < first[1] < min(start + _DAY, end):
            days = (end - start) // _DAY * _DAY  # it is the first such time after the start
            return first, (ends[0][0] - days, ends[0][1] - days)
    if is_dated or not ends:
        return first, next(iter(ends), None)
    if first is None:
        last = find_nearest(ends)
        # Most people mean this year's day, unless another one is much nearer.
        is_near = last[0] - now < _HALF_YEAR / 2 and (last[0] < now or last[0].year == now.year)
        past = [span for span in ends if span[0].year == now.year and span[0] < now]
        if not (is_ahead or is_near or past):
            raise AxisError("selection.year", text=until)
        return None, last if is_ahead or is_near else past[0]
    later = [span for span in list_spans(until, first[0]) if span[1] > first[0]]
    # A long period around New Year may as well be one whose ends were swapped.
    if not later or (later[0][0].year != first[0].year and later[0][0] - first[0] > _HALF_YEAR):
        raise AxisError("selection.year", text=until)
    return first, later[0]


def parse_time_span(text: str, now: datetime) -> Span:
    """Return the start and the exclusive end of the period that a text names.

    The text is a second, minute, hour, day, week, month, quarter or year, or else an instant, whose
    start and end are equal. A duration such as ``2h`` is the instant that long ago. A day without a
    year is the latest such day.

    Raises:
        ValueError: the text is none of these.
    """
    spans, today = _list_spans(text, now, now.year), now.astimezone(VIETNAM_TIMEZONE).date()
    return max((span for span in spans[1:] if span[0].date() <= today), default=spans[0])


def _list_spans(text: str, now: datetime, year: int) -> list[Span]:
    """Return the period that a text names, or without a year, one in each of the nearby years."""
    if len(text) > _MAX_CHARS:
        raise ValueError(text)
    if found := _DAY_WITHOUT_YEAR.search(text):
        before, after = f"{text[: found.start()]}{found[1]}/{found[2]}", text[found.end() :]
    elif _MONTH_WITHOUT_YEAR.fullmatch(text.strip()):
        before, after = text.strip(), ""
    else:
        return [_parse_span(text, now)]
    spans = []
    for each in range(year - 8, year + 9):  # there are two leap years on each side
        with suppress(ValueError):
            spans.append(_parse_span(f"{before}/{each}{after}", now))
    if not spans:
        raise ValueError(text)
    return spans


def _parse_span(text: str, now: datetime) -> Span:
    plain, today = " ".join(text.lower().split()), now.astimezone(VIETNAM_TIMEZONE).date()
    try:
        if days := _parse_days(plain, today):
            return _get_midnight(days[0]), _get_midnight(days[1])
        if is_date_only(text):
            start = _get_midnight(parse_day(text))
            return start, add_duration_clamped(start, timedelta(days=1))
        if ago := _parse_relative_time(plain, now):
            return (at := add_duration_clamped(ago, timedelta(0))), at
        at = add_duration_clamped(_parse_time(text, plain, today), timedelta(0))
    except OverflowError as error:
        raise ValueError(text) from error
    units = (unit for pattern, unit in _TIME_UNITS if pattern.search(plain))
    length = timedelta(0) if _EXACT_TIME.fullmatch(plain) else next(units, timedelta(0))
    return at, add_duration_clamped(at, length)


def _parse_days(text: str, today: date) -> tuple[date, date] | None:
    """Return the first day of a named period, and the day after its last."""
    unit, back = _NAMED_PERIODS.get(fold_diacritics(text), ("", 0))
    if unit == "month":
        return _get_months(today.year, today.month - back, 1)
    if unit == "year":
        return _get_months(today.year - back, 1, 12)
    if unit:
        length = timedelta(days=7 if unit == "week" else 1)
        first = today - timedelta(days=today.weekday() if unit == "week" else 0) - back * length
        return first, first + length
    text = re.sub("^(?:th[aá]ng|n[aă]m) ", "", re.sub(" n[aă]m ", "/", text))
    text = re.sub("^qu[yý] ", "q", text)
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


def _parse_relative_time(text: str, now: datetime) -> datetime | None:
    """Return the present, or the instant a duration ago. Months are those of the calendar."""
    try:
        count, unit = _split_duration(text)
    except ValueError:
        return now if text in ("now", "bây giờ") else None
    if unit in _YEAR_NAMES.split():
        count *= 12
    elif unit not in _MONTH_NAMES.split():
        return now - parse_duration(text)
    local = now.astimezone(VIETNAM_TIMEZONE)
    first, after = _get_months(local.year, local.month - count, 1)
    return datetime.combine(first.replace(day=min(local.day, (after - first).days)), local.timetz())


def _parse_time(text: str, plain: str, today: date) -> datetime:
    if found := _TIME_OF_DAY.fullmatch(plain):
        unit, back = _NAMED_PERIODS.get(
            fold_diacritics(found["before"] or found["after"] or "today"), ("", 0)
        )
        if unit == "day":
            clock = time(int(found[2]), int(found[3] or 0), int(found[4] or 0))
            return datetime.combine(today - timedelta(days=back), clock, VIETNAM_TIMEZONE)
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
    texts = (localize("today {clock}"), localize("yesterday {clock}"), localize("tomorrow {clock}"))
    return texts[back].in_language(lang).format(clock=f"{local:%H:%M}")
