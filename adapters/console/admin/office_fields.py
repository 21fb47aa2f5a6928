"""Form fields that name offices, with suggestions by name within the user's scope."""

from __future__ import annotations

import json
from typing import Final

from adapters.console.admin.forms import FormField
from adapters.console.labels import get_label
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.bilingual import BilingualText
from axis.directory.values import OfficeState

OFFICE_LOOKUP: Final = "/admin/office/suggestions"
MAX_SUGGESTIONS: Final = 10
#: Maximum length of a list of codes, enough for several thousand offices.
_MAX_LIST_LENGTH: Final = 60_000


def build_office_field(
    name: str,
    label: BilingualText,
    *,
    required: bool = True,
    is_list: bool = False,
    with_closed: bool = False,
    note: BilingualText | None = None,
) -> FormField:
    """Declare a field for one office code, or for several codes separated by commas."""
    return FormField(
        name,
        label,
        required=required,
        help=note,
        lookup=f"{OFFICE_LOOKUP}?closed=1" if with_closed else OFFICE_LOOKUP,
        is_list=is_list,
        max_length=_MAX_LIST_LENGTH if is_list else 64,
    )


def suggest_offices(request: ConsoleRequest) -> ConsoleResponse:
    """Return the codes and descriptions of the first offices that match the parameter ``q``."""
    listed, scope = request.installation.offices.current(), request.scope
    offices = listed.names.search(
        request.text("q"),
        request.now,
        limit=MAX_SUGGESTIONS,
        closed=bool(request.text("closed")),
        within=scope.office_ids if scope else None,
    )
    suggestions = []
    for office in offices:
        label = office.name
        parent = listed.directory.get_office(office.parent_id or "", request.now)
        if parent is not None and (scope is None or parent.office_id in scope):
            label += f", {parent.name}"
        if office.state != OfficeState.ACTIVE:
            label += f" ({get_label(office.state, request.lang)})"
        suggestions.append((office.code, label))
    return ConsoleResponse(body=json.dumps(suggestions).encode(), media="application/json")
