"""Parse and format the dates and times in packages, keeping the original text.

The standard's formats are ``yyyy/MM/dd`` and ``yyyy/MM/dd HH:mm:ss`` in Vietnamese time (UTC+7).
Official samples contain days that do not exist (``2014/02/30``), so a parsed value may be None.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, timedelta, timezone
from typing import Final

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.formats.days import add_duration_clamped

_DATETIME_PATTERN: Final = re.compile(
    r"(\d{4})[/-](\d{1,2})[/-](\d{1,2})"
    r"(?:[ T](\d{1,2}):(\d{2})(?::(\d{2})(?:\.\d{1,9})?)?(Z|[+-]\d{2}:?\d{2})?)?",
    re.ASCII,
)
_STANDARD_DATE_PATTERN: Final = re.compile(r"\d{4}/\d{2}/\d{2}", re.ASCII)
_STANDARD_TIME_PATTERN: Final = re.compile(r"\d{4}/\d{2}/\d{2} \d{2}:\d{2}:\d{2}", re.ASCII)


class EdxmlDate(msgspec.Struct, frozen=True, gc=False):
    """A date in a package, with its original text and its parsed value."""

    raw: str  #: as in the package, without surrounding white space
    date: date | None  #: None if the text is empty or the day does not exist

    @property
    def is_standard(self) -> bool:
        """Whether the text has the format ``yyyy/MM/dd`` and is a valid date."""
        return self.date is not None and _STANDARD_DATE_PATTERN.fullmatch(self.raw) is not None


class EdxmlTimestamp(msgspec.Struct, frozen=True, gc=False):
    """A timestamp in a package, with its original text and its parsed value."""

    raw: str  #: as in the package, without surrounding white space
    at: datetime | None  #: aware UTC; None if the text is empty, or the day or time does not exist

    @property
    def is_standard(self) -> bool:
        """Whether the text has the format ``yyyy/MM/dd HH:mm:ss`` and is a valid time."""
        return self.at is not None and _STANDARD_TIME_PATTERN.fullmatch(self.raw) is not None


def parse_date(text: str) -> EdxmlDate | None:
    """Parse an edXML date, or return None if the format is not recognised.

    ``2018-09-28`` is accepted too. A time after the date is dropped, after a time with a UTC offset
    has been converted to Vietnamese time.
    """
    form = _DATETIME_PATTERN.fullmatch(text)
    if form is None:
        return None
    try:
        day = date(int(form[1]), int(form[2]), int(form[3]))
        if form[7] and (instant := parse_time(text)) and instant.at:
            day = add_duration_clamped(instant.at, timedelta(0)).astimezone(VIETNAM_TIMEZONE).date()
        return EdxmlDate(text, day)
    except ValueError:
        return EdxmlDate(text, None)


def parse_time(text: str) -> EdxmlTimestamp | None:
    """Parse an edXML timestamp, or return None if the format is not recognised.

    The default is Vietnamese time (UTC+7) and midnight.
    """
    form = _DATETIME_PATTERN.fullmatch(text)
    if form is None:
        return None
    try:
        local = datetime(
            int(form[1]),
            int(form[2]),
            int(form[3]),
            int(form[4] or 0),
            int(form[5] or 0),
            int(form[6] or 0),
            tzinfo=_parse_timezone(form[7]),
        )
        return EdxmlTimestamp(text, local.astimezone(UTC))
    except (ValueError, OverflowError):
        return EdxmlTimestamp(text, None)


def normalize_date_text(text: str, *, has_time: bool) -> str:
    """Return a date or time in the standard format, or the text itself if it is neither.

    A day that does not exist overflows into the next month, as it does in Java.
    """
    form = _DATETIME_PATTERN.fullmatch(text)
    if form is None:
        return text
    year, month, day, hour, minute, second = (int(part or 0) for part in form.groups()[:6])
    year, month = divmod(year * 12 + month - 1, 12)
    try:
        at = datetime(year, month + 1, 1, tzinfo=_parse_timezone(form[7])) + timedelta(day - 1)
        if not has_time:
            return format_edxml_date(at).raw
        return format_edxml_time(at + timedelta(hours=hour, minutes=minute, seconds=second)).raw
    except (ValueError, OverflowError):
        return text


def discard_early_due_date(due_on: date | None, issued_on: date | None) -> date | None:
    """Return a due date, or None if it is before the date of issue.

    Some systems write such a date into documents that have no deadline.
    """
    return None if due_on and issued_on and due_on < issued_on else due_on


def format_edxml_date(day: date) -> EdxmlDate:
    """Format a date as ``yyyy/MM/dd``, the edXML format."""
    return EdxmlDate(f"{day.year:04d}/{day.month:02d}/{day.day:02d}", day)


def format_edxml_time(at: datetime) -> EdxmlTimestamp:
    """Format a timestamp for edXML, in Vietnamese time and truncated to the second."""
    local = at.astimezone(VIETNAM_TIMEZONE).replace(microsecond=0)
    day = f"{local.year:04d}/{local.month:02d}/{local.day:02d}"
    return EdxmlTimestamp(f"{day} {local:%H:%M:%S}", local.astimezone(UTC))


def _parse_timezone(written: str | None) -> timezone:
    if written is None:
        return VIETNAM_TIMEZONE
    if written == "Z":
        return UTC
    minutes = int(written[1:3]) * 60 + int(written[-2:])
    return timezone(timedelta(minutes=-minutes if written[0] == "-" else minutes))
