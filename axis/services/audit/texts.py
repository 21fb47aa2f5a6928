"""Fill in the sentences about an export, which the commands, the workbook and the page share."""

from __future__ import annotations

import re
import tomllib
from datetime import datetime, time, timedelta
from importlib.resources import files
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, translated
from axis.errors import Lang

#: Templates in English and Vietnamese. The verifier page embeds the same table.
TEXTS: Final[dict[str, list[str]]] = tomllib.loads(
    (files(__package__) / "texts.toml").read_text(encoding="utf-8")
)
_ISO_TIME: Final = re.compile(r"\A(\d{4})-(\d\d)-(\d\d)( [\d:]{8})?\Z")


def say(name: str, **values: str | int | BilingualText) -> BilingualText:
    """Return one of the sentences with its values."""

    def fill(lang: Lang) -> str:
        shown = {key: _format_value(value, lang) for key, value in values.items() if key != "log"}
        return TEXTS[name][lang == "vi"].format_map(values | shown)

    return translated(fill)


def _format_value(value: str | int | BilingualText, lang: Lang) -> str:
    if isinstance(value, int):
        return f"{value:,}".replace(",", "." if lang == "vi" else ",")
    if isinstance(value, str):
        return _ISO_TIME.sub(r"\3/\2/\1\4", value) if lang == "vi" else value
    return value.in_language(lang)


def format_local_time(at: str) -> str:
    """Return an ISO time in Vietnam's time zone, as ``2026-12-15 09:30:00``."""
    return datetime.fromisoformat(at).astimezone(VIETNAM_TIMEZONE).isoformat(" ", "seconds")[:19]


def describe_period(since: str, until: str) -> BilingualText:
    """Return the line for the bounds of a filter. A bound at midnight is shown as a day."""

    def describe_bound(at: str, days: int) -> str:
        local = datetime.fromisoformat(at).astimezone(VIETNAM_TIMEZONE)
        is_day = local.time() == time()
        return str(local.date() - timedelta(days=days)) if is_day else format_local_time(at)

    return say(
        "period",
        since=describe_bound(since, 0) if since > "1970" else say("start"),
        until=describe_bound(until, 1) if until < "9998" else say("end"),
    )
