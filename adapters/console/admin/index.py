"""The page that offers the administration forms and lists."""

from __future__ import annotations

from typing import Final

from adapters.console.admin import (
    accounts,
    certificates,
    enrollments,
    first_steps,
    quarantine,
    systems,
)
from adapters.console.admin.approvals import list_visible_requests
from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.directory import (
    groups,
)
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.bilingual import BilingualText, localize

#: Pages that list objects, each with its section, title, and availability to province accounts.
_LIST_PAGES: Final[tuple[tuple[str, BilingualText, BilingualText, bool], ...]] = (
    (
        "/systems",
        systems.SECTION,
        localize("List of systems"),
        True,
    ),
    ("/start", first_steps.SECTION, localize("Checklist"), False),
    ("/certificates", certificates.SECTION, certificates.LIST_TITLE, True),
    ("/admin/enrollments", enrollments.SECTION, enrollments.LIST_TITLE, True),
    (
        groups.LIST_PATH,
        groups.SECTION,
        localize("List of groups"),
        True,
    ),
    (
        "/admin/accounts",
        accounts.SECTION,
        localize("List of accounts"),
        True,
    ),
    (
        "/admin/quarantine",
        quarantine.SECTION,
        localize("Blocked files"),
        False,
    ),
)
#: The forms that the page offers first, if the account may use them.
_FREQUENT_PATHS: Final = (
    *("/admin/enrollments", "/admin/commune/connect", "/admin/peer/move"),
    "/admin/certificate/register",
    *("/admin/office/add", "/admin/system/add", "/admin/token/new", "/admin/account/add"),
)


def show_admin_index(request: ConsoleRequest) -> ConsoleResponse:
    """List the administration pages that the user can open, by section."""
    is_national = request.scope is None
    sections: dict[BilingualText, list[tuple[str, BilingualText]]] = {
        f.section: [] for f in ADMIN_FORMS
    }
    for path, section, title, is_scoped in _LIST_PAGES:
        if is_scoped or is_national:
            sections[section].append((path, title))
    for form in ADMIN_FORMS:
        is_allowed = request.may_open(form.path)
        if form.is_listed and is_allowed and form.is_relevant(request):
            sections[form.section].append((form.path, form.title))
    waiting = sum(approval.approved is None for approval in list_visible_requests(request))
    titles = dict(page for pages in sections.values() for page in pages)
    frequent = [(p, titles[p]) for p in _FREQUENT_PATHS if p in titles]
    return render_page(
        request, "admin/index.html", sections=sections, frequent=frequent, waiting=waiting
    )
