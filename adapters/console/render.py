"""Render the console's HTML templates, escaping all inserted values."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime, timedelta
from functools import cache
from typing import Any, Final

from jinja2 import Environment, PackageLoader, StrictUndefined, pass_context
from jinja2.runtime import Context
from markupsafe import Markup, escape

from adapters.console.files import url_of
from adapters.console.labels import level_word, word
from adapters.console.next_steps import next_step, text_of
from adapters.console.request import Visit
from adapters.console.response import Answer
from adapters.gateway.refusals import shown, status_of
from axis.delivery.workdays import VIETNAM
from axis.errors import AxisError, Lang, Refusal
from axis.formats.sanitizing import host_of, visible
from axis.services.accounts.console_accounts import Kind
from axis.services.accounts.errors import SessionOverError
from axis.services.accounts.sessions import form_token

#: The menu entries in order, each with its path, Vietnamese and English title, and permitted roles.
_ALL: Final = frozenset({Kind.OPERATOR, Kind.AUDITOR})
MENU: Final = (
    ("/", "Tổng quan", "Overview", _ALL),
    ("/search", "Tìm văn bản", "Search", frozenset(Kind)),
    ("/stuck", "Văn bản vướng", "Stuck", _ALL),
    ("/offices", "Cơ quan", "Offices", frozenset(Kind)),
    ("/reach", "Kết nối", "Connections", _ALL),
    ("/systems", "Hệ thống", "Systems", _ALL),
    ("/certificates", "Chứng thư số", "Certificates", _ALL),
    ("/ledger", "Sổ cái", "Ledger", _ALL),
    ("/reports", "Báo cáo", "Reports", _ALL),
)


def page(visit: Visit, template: str, *, status: int = 200, **values: Any) -> Answer:
    """Render a template and return it as an HTTP response."""
    lang = visit.lang
    settings = visit.installation.settings.console

    def say(vi: str, en: str) -> str:
        return vi if lang == "vi" else en

    user = visit.signed_in
    menu = [
        (path, say(vi, en), _is_current(visit.path, path))
        for path, vi, en, kinds in MENU
        if user is not None and user.kind in kinds and not user.must_change
    ]
    text = (
        _environment()
        .get_template(template)
        .render(
            visit=visit,
            person=user,
            whose=_office_of(visit),
            lang=lang,
            say=say,
            word=lambda key: word(key, lang),
            level=lambda key: level_word(key, lang),
            link=visit.link,
            file=lambda name: visit.root + url_of(name),
            menu=menu,
            site=settings.name,
            form_token=user.form_token if user else "",
            now=visit.now,
            **values,
        )
    )
    return Answer(status=status, body=text.encode("utf-8", "replace"))


def _office_of(visit: Visit) -> str:
    """Return the name of the office that the user is restricted to, or "" if unrestricted."""
    office_id = visit.signed_in.office_id if visit.signed_in else None
    if not office_id:
        return ""
    with suppress(AxisError):  # this may be the error page for a database outage
        office = visit.installation.offices.current().directory.office(office_id, visit.now)
        return office.name if office else ""
    return ""


def refusal_page(visit: Visit, refusal: Refusal) -> Answer:
    """Return an error page with the reason and the next step."""
    visible = shown(refusal)
    status = status_of(refusal)
    response = page(
        visit,
        "refused.html",
        status=status,
        refusal=visible,
        text=text_of(visit, visible),
        step=next_step(visit, visible),
        hint=visible.hint(visit.lang),
        is_over=refusal.code == SessionOverError.code,
    )
    extra = []
    if status in (429, 503):
        extra.append(("retry-after", str(visible.facts.get("retry_after_s", 5))))
    if status == 405:
        extra.append(("allow", str(refusal.facts.get("expected", ""))))
    return Answer(status=status, body=response.body, headers=tuple(extra))


def token_of(secret: str) -> str:
    """Return the CSRF token of the sign-in form."""
    return form_token(secret)


def instant(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone, to the second."""
    return "–" if at is None else at.astimezone(VIETNAM).strftime("%d/%m/%Y %H:%M:%S")


def short(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone, to the minute."""
    return "–" if at is None else at.astimezone(VIETNAM).strftime("%d/%m/%Y %H:%M")


def clock(at: datetime) -> str:
    """Format the time of day in Vietnam's time zone."""
    return at.astimezone(VIETNAM).strftime("%H:%M")


def day(on: date | datetime | None) -> str:
    """Format a date."""
    if isinstance(on, datetime):
        on = on.astimezone(VIETNAM).date()
    return "–" if on is None else on.strftime("%d/%m/%Y")


@pass_context
def number(context: Context, value: float | None) -> str:
    """Format a number with the digit groups of the page's language: ``12.345`` or ``12,345``."""
    if value is None:
        return "–"
    grouped = f"{value:,.0f}"
    return grouped if context.get("lang") == "en" else grouped.replace(",", ".")


#: The length in seconds and the labels of each time unit, the largest first.
UNITS: Final = (
    (86400, ("ngày", "d")),
    (3600, ("giờ", "h")),
    (60, ("phút", "min")),
    (1, ("giây", "s")),
)
_LONG_S: Final = 600


def span(value: timedelta | float | None, lang: Lang) -> str:
    """Format a duration in its two largest units, omitting seconds from ten minutes up."""
    if value is None:
        return "–"
    seconds = value.total_seconds() if isinstance(value, timedelta) else float(value)
    which = 0 if lang == "vi" else 1
    if seconds < 1:
        return f"{max(0, round(seconds * 1000))} ms"
    parts: list[str] = []
    rest = int(seconds) if seconds < _LONG_S else round(seconds / 60) * 60
    for size, name in UNITS:
        if rest >= size and len(parts) < 2:
            parts.append(f"{rest // size} {name[which]}")
            rest %= size
        elif parts:
            break
    return " ".join(parts)


#: Matches the first telephone number in free text, up to an extension or another number.
_TELEPHONE: Final = re.compile(r"\+?\d(?:[ .)-]{0,2}\d)*")


def dialled(text: str) -> str:
    """Extract a dialable telephone number from free text, or return "" if there is none."""
    found = _TELEPHONE.search(text)
    return re.sub(r"[ .)-]", "", found[0]) if found else ""


#: Matches a command in a catalogue message: in backquotes, or from a colon to the next clause.
_COMMAND: Final = re.compile(r"`([^`]+)`|(?<=: )(axis [^;,()]+)")


def commands(text: str) -> Markup:
    """Wrap the CLI commands in a message in ``<code>`` tags and escape the rest."""
    marked, end = Markup(), 0
    for found in _COMMAND.finditer(text):
        marked += escape(visible(text[end : found.start()]))
        marked += Markup("<code>{}</code>").format(visible(found[1] or found[2]))
        end = found.end()
    return marked + escape(visible(text[end:]))


def _is_current(path: str, entry: str) -> bool:
    return path == entry or (entry != "/" and path.startswith(f"{entry}/"))


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("adapters.console"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_finalize,
    )
    filters: dict[str, Callable[..., str]] = {
        "instant": instant,
        "short": short,
        "clock": clock,
        "commands": commands,
        "day": day,
        "dialled": dialled,
        "number": number,
        "span": span,
        "host": host_of,
    }
    environment.filters |= filters
    return environment


def _finalize(value: object) -> object:
    """Render None as an empty string, and sanitise user-supplied text."""
    if value is None:
        return ""
    if type(value) is str:
        return visible(value)
    return value
