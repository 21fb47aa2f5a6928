"""Render the console's HTML templates, escaping all inserted values."""

from __future__ import annotations

from contextlib import suppress
from functools import cache
from typing import Any, Final

from jinja2 import Environment, PackageLoader

from adapters.console.command_texts import get_command_title
from adapters.console.labels import get_label, get_level_label
from adapters.console.naming import is_province_axis
from adapters.console.next_steps import explain_stored_error, find_next_step, get_error_message
from adapters.console.request import ConsoleRequest
from adapters.console.selection import list_suggestions
from adapters.gateway.refusals import get_http_status, redact_refusal
from adapters.web.files import get_static_url
from adapters.web.rendering import create_template_environment
from adapters.web.response import ConsoleResponse
from axis.bilingual import localize
from axis.errors import AxisError, Refusal
from axis.plurals import MessageTemplate
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.accounts.errors import SessionExpiredError
from axis.services.accounts.sessions import derive_csrf_token
from axis.services.status.outcome import summarize_withdrawal
from axis.services.status.summary import name_delivery_state

#: The menu entries in order, each with its path and its title. An entry is shown only if the
#: routing table lets the user open the page.
_MENU: Final = (
    ("/", localize("Overview")),
    ("/search", localize("Search", context="page title")),
    ("/stuck", localize("Stuck")),
    ("/tasks", localize("Tasks")),
    ("/link", localize("National axis")),
    ("/offices", localize("Offices")),
    ("/reach", localize("Connections")),
    ("/systems", localize("Systems")),
    ("/certificates", localize("Certificates")),
    ("/ledger", localize("Ledger")),
    ("/reports", localize("Statistics")),
    ("/downloads", localize("Downloads")),
    ("/admin", localize("Administration")),
)
#: Kept for programs written against 1.2.0.
MENU_ENTRIES: Final = tuple((path, title.vi, title.en) for path, title in _MENU)
#: The headings of the menu's groups, by the path of each group's first entry.
_MENU_GROUPS: Final = {
    "/": localize("Documents", context="menu"),
    "/link": localize("Network"),
    "/ledger": localize("Audit and reports"),
    "/admin": localize("Changes"),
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
    for path, title in _MENU:
        group = say(_MENU_GROUPS[path]) if path in _MENU_GROUPS else group
        if _is_in_menu(visit, path):
            menu.setdefault(group, []).append(
                (path, say(title), _is_current_menu_entry(visit.path, path))
            )
    text = (
        _get_jinja_environment()
        .get_template(template)
        .render(
            visit=visit,
            person=user,
            whose=_get_user_office_name(visit),
            lang=lang,
            say=lambda text, **arguments: MessageTemplate(say(text, **arguments)),
            word=lambda key: get_label(key, lang),
            command_title=lambda command, names=(): get_command_title(command, lang, names),
            delivery_state=lambda each: name_delivery_state(each.state, each.held_reason, lang),
            level=lambda key: get_level_label(key, lang),
            explain=lambda text: explain_stored_error(text, lang),
            withdrawal=lambda state: summarize_withdrawal(state, lang),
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
    status, suggestions = get_http_status(refusal), []
    with suppress(AxisError):
        suggestions = list_suggestions(visit, refusal)
    response = render_page(
        visit,
        "refused.html",
        status=status,
        refusal=visible,
        suggestions=suggestions,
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


def _is_in_menu(visit: ConsoleRequest, path: str) -> bool:
    user = visit.signed_in
    if user is None or user.must_change:
        return False
    if path == "/link" and visit.may_open(path):
        with suppress(AxisError):  # this may be the error page for a database outage
            return is_province_axis(visit)
        return False
    is_redirected = path == "/" and user.kind is ConsoleAccountKind.VIEWER
    return visit.may_open(path) and not is_redirected


def _is_current_menu_entry(path: str, entry: str) -> bool:
    return path == entry or (entry != "/" and path.startswith(f"{entry}/"))


@cache
def _get_jinja_environment() -> Environment:
    return create_template_environment(PackageLoader("adapters.console"))
