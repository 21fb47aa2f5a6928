"""Forms that merge, divide, rename, recode, move and close offices."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from adapters.console.admin.directory.changes import find_visible_office, preview_change
from adapters.console.admin.directory.effects import build_effects_plan
from adapters.console.admin.directory.fields import (
    BASIS_LABEL,
    DATE_LABEL,
    OFFICE_FIELD,
    REORGANISATION_SECTION,
    format_office,
    read_start,
)
from adapters.console.admin.directory.routing_rules import RULE_FIELDS, read_rules
from adapters.console.admin.forms import ActionPlan, AdminForm, FieldKind, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.labels import get_label, list_choices
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice, parse_successors
from axis.directory.values import OfficeLevel, SuccessionKind, to_micros
from axis.errors import AxisError
from axis.services.offices.changes import reorganise_offices

#: Reads the fields of one kind of reorganisation as arguments of ``OfficeReorganisation``.
_DetailReader = Callable[[ConsoleRequest, FormInput], Mapping[str, Any]]

_MAX_NAMED_OFFICES: Final = 5
_OFFICES_FIELD: Final = build_office_field(
    "codes",
    localize("Offices", context="administration"),
    is_list=True,
    note=localize("Separate the codes with commas."),
)
_NEW_NAME_FIELD: Final = FormField("name", localize("New name"))
_NEW_CODE_FIELD: Final = FormField("new_code", localize("New code"))
_SUCCESSOR_FIELD: Final = build_office_field(
    "into",
    localize("Successor"),
    note=localize("Choose an existing office, or enter the code of a new one."),
)
_NEW_SUCCESSORS_FIELD: Final = FormField(
    "new_offices",
    localize("New successors"),
    required=False,
    help=localize(
        "Write CODE=NAME, separated by semicolons. For example: H49.7=UBND xã A; H49.8=UBND xã B"
    ),
    max_length=4000,
)
_NEW_OFFICE_FIELDS: Final = (
    build_office_field(
        "parent",
        localize("Parent of a new office"),
        required=False,
        note=localize("The default is the parent of the first former office."),
    ),
    FormField(
        "system",
        localize("System ID for a new office"),
        required=False,
        help=localize(
            "The default is the former office's system. Required if they use different systems."
        ),
    ),
)
_DECISION_FIELDS: Final = (
    FormField(
        "on",
        DATE_LABEL,
        FieldKind.DATE,
        help=localize(
            "You can record a change in advance. It takes effect at the start of this day."
        ),
    ),
    FormField(
        "basis",
        BASIS_LABEL,
        help=localize("For example, NQ 202/2025/QH15"),
    ),
)


def _prepare(
    kind: SuccessionKind, read_details: _DetailReader, request: ConsoleRequest, given: FormInput
) -> ActionPlan:
    say, start = request.say, read_start(request, given)
    codes = given.split("codes") if "codes" in given.values else [given["code"]]
    if not codes:
        raise AxisError("console.field-required", field=say(_OFFICES_FIELD.label))
    offices = {code: find_visible_office(request, code) for code in codes}
    reorganisation = OfficeReorganisation(
        kind=kind,
        old=tuple(codes),
        at=to_micros(start),
        legal_basis=given["basis"],
        **read_details(request, given),
    )
    service = partial(
        reorganise_offices,
        request.installation.engine,
        reorganisation,
        by=request.person.name,
        now=request.now,
    )
    names = ", ".join(map(format_office, list(offices.values())[:_MAX_NAMED_OFFICES]))
    names += ", …" if len(offices) > _MAX_NAMED_OFFICES else ""
    summary = f"{get_label(kind, request.lang).capitalize()}: {names}"
    return build_effects_plan(
        preview_change(request, service), summary, start, basis=given["basis"]
    )


def _read_merger(request: ConsoleRequest, given: FormInput) -> Mapping[str, Any]:
    successor = SuccessorOffice(code=given["into"])
    if given["name"]:
        successor = _check_new_successor(
            request, replace(successor, name=given["name"]), _SUCCESSOR_FIELD
        )
    return {"new": (successor,), **_read_new_office_details(request, given)}


def _read_division(request: ConsoleRequest, given: FormInput) -> Mapping[str, Any]:
    successors = [SuccessorOffice(code=code) for code in given.split("into")]
    successors += [
        _check_new_successor(request, successor, _NEW_SUCCESSORS_FIELD)
        for successor in parse_successors(given["new_offices"])
    ]
    details = _read_new_office_details(request, given)
    return {"new": tuple(successors), **details, **read_rules(request, given)}


def _check_new_successor(
    request: ConsoleRequest, successor: SuccessorOffice, field: FormField
) -> SuccessorOffice:
    if not successor.name:
        reason = request.say("expected CODE=NAME")
        raise AxisError("console.field-invalid", field=request.say(field.label), reason=reason)
    return successor


def _read_new_office_details(request: ConsoleRequest, given: FormInput) -> Mapping[str, str]:
    if request.scope is not None and given["system"]:
        # Another province's system gets the same answer as one that does not exist.
        request.scope.require_system(get_current_directory(request), given["system"])
    return {"parent": given["parent"], "system": given["system"]}


def _read_renaming(_request: ConsoleRequest, given: FormInput) -> Mapping[str, Any]:
    return {"name": given["name"]}


def _read_code_change(_request: ConsoleRequest, given: FormInput) -> Mapping[str, Any]:
    return {"new": (SuccessorOffice(code=given["new_code"]),)}


def _read_move(_request: ConsoleRequest, given: FormInput) -> Mapping[str, Any]:
    level = OfficeLevel(given["level"]) if given["level"] else None
    return {"parent": given["parent"], "level": level}


def _prefill_date(request: ConsoleRequest) -> Mapping[str, str]:
    return {"on": request.now.astimezone(VIETNAM_TIMEZONE).date().isoformat()}


def _build_form(
    kind: SuccessionKind,
    *,
    description: BilingualText,
    fields: Sequence[FormField],
    read_details: _DetailReader = lambda _request, _given: {},
) -> AdminForm:
    return AdminForm(
        path=f"/admin/office/{kind}",
        command=f"office {kind}",
        section=REORGANISATION_SECTION,
        description=description,
        fields=(*fields, *_DECISION_FIELDS),
        prepare=partial(_prepare, kind, read_details),
        prefill=_prefill_date,
        is_scoped=True,
    )


FORMS: Final = (
    _build_form(
        SuccessionKind.MERGE,
        description=localize(
            "The offices close. Their documents and subordinate offices go to the successor."
        ),
        fields=(
            _OFFICES_FIELD,
            _SUCCESSOR_FIELD,
            FormField(
                "name",
                localize("Name of a new successor"),
                required=False,
                help=localize("Leave this empty to merge into an existing office."),
            ),
            *_NEW_OFFICE_FIELDS,
        ),
        read_details=_read_merger,
    ),
    _build_form(
        SuccessionKind.SPLIT,
        description=localize(
            "The office closes unless it is one of the successors. A closing office needs at least "
            "one rule that decides which successor receives its documents."
        ),
        fields=(
            OFFICE_FIELD,
            build_office_field(
                "into",
                localize("Existing successors"),
                required=False,
                is_list=True,
            ),
            _NEW_SUCCESSORS_FIELD,
            *RULE_FIELDS,
            *_NEW_OFFICE_FIELDS,
        ),
        read_details=_read_division,
    ),
    _build_form(
        SuccessionKind.RENAME,
        description=localize(
            "The code stays the same, and a search still finds the office by its former name."
        ),
        fields=(OFFICE_FIELD, _NEW_NAME_FIELD),
        read_details=_read_renaming,
    ),
    _build_form(
        SuccessionKind.RECODE,
        description=localize(
            "Documents addressed to the former code are still delivered to the office."
        ),
        fields=(OFFICE_FIELD, _NEW_CODE_FIELD),
        read_details=_read_code_change,
    ),
    _build_form(
        SuccessionKind.MOVE,
        description=localize("Give offices another parent office, another level, or both."),
        fields=(
            _OFFICES_FIELD,
            build_office_field("parent", localize("New parent"), required=False),
            FormField(
                "level",
                localize("New level"),
                FieldKind.CHOICE,
                required=False,
                choices=list_choices(OfficeLevel),
            ),
        ),
        read_details=_read_move,
    ),
    _build_form(
        SuccessionKind.CLOSE,
        description=localize(
            "Documents for a closed office are held. If it has a successor, merge it instead."
        ),
        fields=(_OFFICES_FIELD,),
    ),
)
