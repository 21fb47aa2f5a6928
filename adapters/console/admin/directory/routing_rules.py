"""The form that decides which successor receives the documents for a divided office."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from adapters.console.admin.directory.changes import find_visible_office, preview_change
from adapters.console.admin.directory.effects import build_effects_plan
from adapters.console.admin.directory.fields import (
    REORGANISATION_SECTION,
    START_FIELD,
    format_office,
    read_start,
)
from adapters.console.admin.forms import ActionPlan, AdminForm, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.request import ConsoleRequest
from axis.bilingual import localize
from axis.directory.reorganisations import parse_name_code_pairs
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text
from axis.services.offices.changes import set_successor_rules

_DEFAULT_FIELD: Final = build_office_field(
    "default",
    localize("Default successor"),
    required=False,
    note=localize("This successor receives the documents that match no other rule."),
)
_HOLD_FIELD: Final = FormField(
    "hold",
    localize("Person who decides"),
    required=False,
    help=localize(
        "Instead of a default successor, documents are held until this person chooses one."
    ),
)
_PAIR_FIELDS: Final = (
    FormField(
        "document_types",
        localize("Rules by document type"),
        required=False,
        help=localize("For example: Báo cáo=H49.7; Tờ trình=H49.8"),
        max_length=4000,
    ),
    FormField(
        "subunits",
        localize("Rules by former subunit"),
        required=False,
        help=localize("For example: Thôn Đông=H49.7"),
        max_length=4000,
    ),
)
RULE_FIELDS: Final = (_DEFAULT_FIELD, _HOLD_FIELD, *_PAIR_FIELDS)


def read_rules(request: ConsoleRequest, given: FormInput) -> dict[str, Any]:
    """Return the values of ``RULE_FIELDS`` under the names that the services expect."""
    say = request.say
    rules: dict[str, Any] = {"default": given["default"], "hold": given["hold"]}
    for field in _PAIR_FIELDS:
        try:
            rules[field.name] = parse_name_code_pairs(clean_up_text(given[field.name]))
        except ValueError as error:
            reason = say("expected NAME=CODE")
            raise AxisError(
                "console.field-invalid", field=say(field.label), reason=reason
            ) from error
    return rules


def _prepare(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    office, start = find_visible_office(request, given["code"]), read_start(request, given)
    service = partial(
        set_successor_rules,
        request.installation.engine,
        given["code"],
        start=start,
        by=request.person.name,
        now=request.now,
        **read_rules(request, given),
    )
    named = format_office(office)
    summary = request.say("The routing rules of {named} will change.", named=named)
    return build_effects_plan(preview_change(request, service), summary, start)


_DIVIDED_OFFICE_FIELD: Final = build_office_field(
    "code", localize("Divided office"), with_closed=True
)

FORMS: Final = (
    AdminForm(
        path="/admin/office/rule",
        command="office rule",
        section=REORGANISATION_SECTION,
        description=localize(
            "A new rule replaces the earlier rule for the same case. Held documents are released "
            "automatically when a rule matches them."
        ),
        fields=(_DIVIDED_OFFICE_FIELD, *RULE_FIELDS, START_FIELD),
        prepare=_prepare,
        is_scoped=True,
    ),
)
