"""Render the console's HTML templates, escaping all inserted values."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime, timedelta
from functools import cache
from typing import Any, Final

from jinja2 import BaseLoader, Environment, PackageLoader, StrictUndefined, pass_context
from jinja2.runtime import Context
from markupsafe import Markup, escape

from adapters.console.files import get_static_url
from adapters.console.labels import get_label, get_level_label
from adapters.console.next_steps import find_next_step, get_error_message
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from adapters.gateway.refusals import get_http_status, redact_refusal
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError, Lang, Refusal
from axis.formats.days import parse_typed_date
from axis.formats.sanitizing import redact_url_to_host, strip_control_chars
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.accounts.errors import SessionExpiredError
from axis.services.accounts.sessions import derive_csrf_token

#: The menu entries in order, each with its path and its Vietnamese and English title. An entry is
#: shown only if the routing table lets the user open the page.
MENU_ENTRIES: Final = (
    ("/", "Tổng quan", "Overview"),
    ("/search", "Tìm văn bản", "Search"),
    ("/stuck", "Văn bản tồn đọng", "Stuck"),
    ("/tasks", "Nhiệm vụ", "Tasks"),
    ("/offices", "Cơ quan", "Offices"),
    ("/reach", "Kết nối", "Connections"),
    ("/systems", "Hệ thống", "Systems"),
    ("/certificates", "Chứng thư số", "Certificates"),
    ("/ledger", "Sổ cái", "Ledger"),
    ("/reports", "Thống kê", "Statistics"),
    ("/downloads", "Tải báo cáo", "Downloads"),
    ("/admin", "Quản trị", "Administration"),
)
#: The headings of the menu's groups, by the path of each group's first entry.
_MENU_GROUPS: Final = {
    "/": ("Theo dõi văn bản", "Documents"),
    "/offices": ("Mạng lưới", "Network"),
    "/ledger": ("Kiểm tra và báo cáo", "Audit and reports"),
    "/admin": ("Thay đổi", "Changes"),
}


def render_page(
    visit: ConsoleRequest, template: str, *, status: int = 200, **values: Any
) -> ConsoleResponse:
    """Render a template and return it as an HTTP response."""
    lang, say = visit.lang, visit.say
    settings = visit.installation.settings.console

    user = visit.signed_in
    menu: dict[str, list[tuple[str, str, bool]]] = {}
    group = ""
    for path, vi, en in MENU_ENTRIES:
        group = say(*_MENU_GROUPS[path]) if path in _MENU_GROUPS else group
        if _is_in_menu(visit, path):
            menu.setdefault(group, []).append(
                (path, say(vi, en), _is_current_menu_entry(visit.path, path))
            )
    text = (
        _get_jinja_environment()
        .get_template(template)
        .render(
            visit=visit,
            person=user,
            whose=_get_user_office_name(visit),
            lang=lang,
            say=say,
            word=lambda key: get_label(key, lang),
            level=lambda key: get_level_label(key, lang),
            link=visit.link,
            file=lambda name: visit.root + get_static_url(name),
            menu=menu,
            site=settings.name,
            site_operator=settings.operator,
            form_token=user.form_token if user else "",
            now=visit.now,
            **values,
        )
    )
    return ConsoleResponse(status=status, body=text.encode("utf-8", "replace"))


def _get_user_office_name(visit: ConsoleRequest) -> str:
    """Return the name of the office that the user is restricted to, or "" if unrestricted."""
    office_id = visit.signed_in.office_id if visit.signed_in else None
    if not office_id:
        return ""
    with suppress(AxisError):  # this may be the error page for a database outage
        office = visit.installation.offices.current().directory.get_office(office_id, visit.now)
        return office.name if office else ""
    return ""


def render_error_page(visit: ConsoleRequest, refusal: Refusal) -> ConsoleResponse:
    """Render a page that explains an error and suggests what to do next."""
    visible = redact_refusal(refusal)
    status = get_http_status(refusal)
    response = render_page(
        visit,
        "refused.html",
        status=status,
        refusal=visible,
        text=get_error_message(visit, visible),
        step=find_next_step(visit, visible),
        hint=visible.hint(visit.lang),
        is_over=refusal.code == SessionExpiredError.code,
    )
    extra = []
    if status in (429, 503):
        extra.append(("retry-after", str(visible.facts.get("retry_after_s", 5))))
    if status == 405:
        extra.append(("allow", str(refusal.facts.get("expected", ""))))
    return ConsoleResponse(status=status, body=response.body, headers=tuple(extra))


def get_signin_form_token(secret: str) -> str:
    """Return the CSRF token for the sign-in form."""
    return derive_csrf_token(secret)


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
    grouped = f"{value:,.0f}"
    return grouped if context.get("lang") == "en" else grouped.replace(",", ".")


#: The length in seconds and the labels of each time unit, the largest first.
DURATION_UNITS: Final = (
    (86400, ("ngày", "d")),
    (3600, ("giờ", "h")),
    (60, ("phút", "min")),
    (1, ("giây", "s")),
)
_OMIT_SECONDS_FROM_S: Final = 600


def format_duration(value: timedelta | float | None, lang: Lang) -> str:
    """Format a duration using its two largest units.

    Seconds are omitted for durations of ten minutes or more.
    """
    if value is None:
        return "–"
    seconds = value.total_seconds() if isinstance(value, timedelta) else float(value)
    which = 0 if lang == "vi" else 1
    if seconds < 1:
        return f"{max(0, round(seconds * 1000))} ms"
    parts: list[str] = []
    rest = int(seconds) if seconds < _OMIT_SECONDS_FROM_S else round(seconds / 60) * 60
    for size, name in DURATION_UNITS:
        if rest >= size and len(parts) < 2:
            parts.append(f"{rest // size} {name[which]}")
            rest %= size
        elif parts:
            break
    return " ".join(parts)


def format_rough_duration(seconds: float | None, lang: Lang) -> str:
    """Format a duration in its largest unit, with one decimal place if the number is below ten."""
    if seconds is None or seconds < 1:
        return format_duration(seconds, lang)
    size, (vi, en) = next(unit for unit in DURATION_UNITS if seconds >= unit[0])
    number = f"{round(seconds / size, 1 if seconds < 10 * size else 0):g}"
    return f"{number} {en}" if lang == "en" else f"{number.replace('.', ',')} {vi}"


#: Matches the first telephone number in free text, up to an extension or another number.
_PHONE_NUMBER_PATTERN: Final = re.compile(r"\+?\d(?:[ .)-]{0,2}\d)*")


def extract_phone_number(text: str) -> str:
    """Extract a dialable telephone number from free text, or return "" if there is none."""
    found = _PHONE_NUMBER_PATTERN.search(text)
    return re.sub(r"[ .)-]", "", found[0]) if found else ""


#: Matches a command in a catalogue message: in backquotes, or from a colon to the next clause.
_COMMAND_PATTERN: Final = re.compile(r"`([^`]+)`|(?<=: )(axis [^;,()]+)")


def highlight_commands(text: str) -> Markup:
    """Wrap the CLI commands in a message in ``<code>`` tags and escape the rest."""
    marked, end = Markup(), 0
    for found in _COMMAND_PATTERN.finditer(text):
        marked += escape(strip_control_chars(text[end : found.start()]))
        marked += Markup("<code>{}</code>").format(strip_control_chars(found[1] or found[2]))
        end = found.end()
    return marked + escape(strip_control_chars(text[end:]))


def _is_in_menu(visit: ConsoleRequest, path: str) -> bool:
    user = visit.signed_in
    if user is None or user.must_change:
        return False
    is_redirected = path == "/" and user.kind is ConsoleAccountKind.VIEWER
    return visit.may_open(path) and not is_redirected


def _is_current_menu_entry(path: str, entry: str) -> bool:
    return path == entry or (entry != "/" and path.startswith(f"{entry}/"))


@cache
def _get_jinja_environment() -> Environment:
    return create_template_environment(PackageLoader("adapters.console"))


def create_template_environment(loader: BaseLoader) -> Environment:
    """Return an environment that escapes all values and has the console's filters."""
    environment = Environment(
        loader=loader,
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
    }
    environment.filters |= filters
    return environment


def _finalize_template_value(value: object) -> object:
    """Render None as an empty string, and sanitise user-supplied text."""
    if value is None:
        return ""
    if type(value) is str:
        return strip_control_chars(value)
    return value
