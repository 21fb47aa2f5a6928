"""The template environment of the web pages, and its filters for dates, numbers and durations."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import date, datetime, timedelta
from typing import Final

from jinja2 import (
    BaseLoader,
    ChoiceLoader,
    Environment,
    PackageLoader,
    StrictUndefined,
    pass_context,
)
from jinja2.runtime import Context
from markupsafe import Markup, escape

from axis import VIETNAM_TIMEZONE
from axis.bilingual import VietnameseFirstText, localize, parse_language
from axis.errors import Lang
from axis.formats.days import parse_typed_date
from axis.formats.numbers import convert_separators
from axis.formats.sanitizing import redact_url_to_host, strip_control_chars
from axis.trust.weaknesses import describe_weakness, explain_weakness

#: The length in seconds and the labels of each time unit, the largest first.
DURATION_UNITS: Final = (
    (86400, VietnameseFirstText.from_text(localize("d"))),
    (3600, VietnameseFirstText.from_text(localize("h"))),
    (60, VietnameseFirstText.from_text(localize("min"))),
    (1, VietnameseFirstText.from_text(localize("s"))),
)
_OMIT_SECONDS_FROM_S: Final = 600
#: Matches the first telephone number in free text, up to an extension or another number.
_PHONE_NUMBER_PATTERN: Final = re.compile(r"\+?\d(?:[ .)-]{0,2}\d)*")
#: Matches a command in a catalogue message: in backquotes, or from a colon to the next clause.
_COMMAND_PATTERN: Final = re.compile(r"`([^`]+)`|(?<=: )(axis [^;,()]+)")


def format_datetime(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone, to the second."""
    return "–" if at is None else at.astimezone(VIETNAM_TIMEZONE).strftime("%d/%m/%Y %H:%M:%S")


def format_short_datetime(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone, to the minute."""
    return "–" if at is None else at.astimezone(VIETNAM_TIMEZONE).strftime("%d/%m/%Y %H:%M")


def format_time_of_day(at: datetime) -> str:
    """Format the time of day in Vietnam's time zone."""
    return at.astimezone(VIETNAM_TIMEZONE).strftime("%H:%M")


def format_typed_date(value: date | str | None) -> str:
    """Format the value of a date field as dd/mm/yyyy. Other text stays as it was typed."""
    try:
        return format_date(parse_typed_date(str(value)))
    except ValueError:
        return str(value or "")


def format_date(on: date | datetime | None) -> str:
    """Format a date."""
    if isinstance(on, datetime):
        on = on.astimezone(VIETNAM_TIMEZONE).date()
    return "–" if on is None else on.strftime("%d/%m/%Y")


@pass_context
def format_number(context: Context, value: float | None) -> str:
    """Format a number with the thousands separator for the page's language.

    Vietnamese uses ``12.345`` and English uses ``12,345``.
    """
    if value is None:
        return "–"
    return convert_separators(f"{value:,.0f}", parse_language(context.get("lang")))


def format_duration(value: timedelta | float | None, lang: Lang) -> str:
    """Format a duration using its two largest units.

    Seconds are omitted for durations of ten minutes or more.
    """
    if value is None:
        return "–"
    seconds = value.total_seconds() if isinstance(value, timedelta) else float(value)
    if seconds < 1:
        return f"{max(0, round(seconds * 1000))} ms"
    parts: list[str] = []
    rest = int(seconds) if seconds < _OMIT_SECONDS_FROM_S else round(seconds / 60) * 60
    for size, name in DURATION_UNITS:
        if rest >= size and len(parts) < 2:
            parts.append(f"{rest // size} {name.in_language(lang)}")
            rest %= size
        elif parts:
            break
    return " ".join(parts)


def format_rough_duration(seconds: float | None, lang: Lang) -> str:
    """Format a duration in its largest unit, with one decimal place if the number is below ten."""
    if seconds is None or seconds < 1:
        return format_duration(seconds, lang)
    size, name = next(unit for unit in DURATION_UNITS if seconds >= unit[0])
    number = f"{round(seconds / size, 1 if seconds < 10 * size else 0):g}"
    return f"{convert_separators(number, lang)} {name.in_language(lang)}"


def extract_phone_number(text: str) -> str:
    """Extract a dialable telephone number from free text, or return "" if there is none."""
    found = _PHONE_NUMBER_PATTERN.search(text)
    return re.sub(r"[ .)-]", "", found[0]) if found else ""


def highlight_commands(text: str) -> Markup:
    """Wrap the CLI commands in a message in ``<code>`` tags and escape the rest."""
    marked, end = Markup(), 0
    for found in _COMMAND_PATTERN.finditer(text):
        marked += escape(strip_control_chars(text[end : found.start()]))
        marked += Markup("<code>{}</code>").format(strip_control_chars(found[1] or found[2]))
        end = found.end()
    return marked + escape(strip_control_chars(text[end:]))


def create_template_environment(loader: BaseLoader) -> Environment:
    """Return an environment that escapes all values and has the shared templates and filters."""
    environment = Environment(
        loader=ChoiceLoader([loader, PackageLoader("adapters.web")]),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_finalize_template_value,
    )
    filters: dict[str, Callable[..., str]] = {
        "instant": format_datetime,
        "short": format_short_datetime,
        "clock": format_time_of_day,
        "commands": highlight_commands,
        "day": format_date,
        "typed_day": format_typed_date,
        "dialled": extract_phone_number,
        "number": format_number,
        "rough_span": format_rough_duration,
        "span": format_duration,
        "host": redact_url_to_host,
        "weakness": describe_weakness,
        "weakness_note": explain_weakness,
    }
    environment.filters |= filters
    return environment


def _finalize_template_value(value: object) -> object:
    """Render None as an empty string, and sanitise user-supplied text."""
    if value is None:
        return ""
    if isinstance(value, str) and not isinstance(value, Markup):
        return strip_control_chars(value)
    return value
