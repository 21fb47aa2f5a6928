"""Forms that add an office, set its contact details, and suspend or resume it."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from adapters.console.admin.directory.changes import find_visible_office, preview_change
from adapters.console.admin.directory.effects import build_effects_plan
from adapters.console.admin.directory.fields import (
    CODE_LABEL,
    LEVEL_LABEL,
    NAME_LABEL,
    OFFICE_FIELD,
    OPTIONAL_BASIS_FIELD,
    PARENT_LABEL,
    SECTION,
    START_FIELD,
    format_office,
    link_office,
    read_start,
)
from adapters.console.admin.forms import ActionPlan, AdminForm, FieldKind, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.labels import get_label, list_choices
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from axis.bilingual import localize
from axis.directory.records import find_valid_fact
from axis.directory.values import Office, OfficeKind, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text
from axis.services.offices.changes import add_office, set_office_contact, set_office_state

_CONTACT_FIELDS: Final = (
    FormField("email", localize("Email"), required=False),
    FormField("phone", localize("Telephone"), required=False, max_length=64),
    FormField("address", localize("Address"), required=False, max_length=300),
)
_KIND_LABEL: Final = localize("Office type")
_VALID_FROM_LABEL: Final = localize("Active from")


def _prefill_add(request: ConsoleRequest) -> Mapping[str, str]:
    return {"parent_code": request.scope.province.code} if request.scope else {}


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, parent = request.say, _find_parent(request, given)
    cells = dict(given.values)
    service = partial(
        add_office, request.installation.engine, cells, by=request.person.name, now=request.now
    )
    previewed = preview_change(request, service)
    change = previewed.plan.change
    after = previewed.before.advance(change, previewed.before.version)
    office = after.get_office(change.list_office_ids()[0], request.now)
    assert office is not None  # noqa: S101  the change adds it
    no_system_warning = say(
        "Documents for this office will be held until a system is assigned to it."
    )
    named = format_office(office)
    return previewed.build_plan(
        summary=say("{named} will be added.", named=named),
        message=say("{named} was added.", named=named),
        facts=[
            (say(PARENT_LABEL), format_office(parent) if parent else "–"),
            (say(LEVEL_LABEL), get_label(office.level, request.lang)),
            (say(_KIND_LABEL), get_label(office.kind, request.lang)),
            (say(_VALID_FROM_LABEL), format_date(given.get_date("valid_from"))),
            *((say(field.label), cells[field.name] or "–") for field in _CONTACT_FIELDS),
        ],
        warnings=[*previewed.plan.warnings, no_system_warning],
        links=[*_list_next_steps(request, office), link_office(request, office)],
    )


def _find_parent(request: ConsoleRequest, given: FormInput) -> Office | None:
    """Return the parent of a new office, which only a ministry or province may lack."""
    if given["parent_code"]:
        parent = find_visible_office(request, given["parent_code"])
        if parent.state == OfficeState.CLOSED:
            raise AxisError("directory.parent-missing", code=given["parent_code"])
        return parent
    if request.scope or given["level"] == OfficeLevel.COMMUNE:
        raise AxisError("console.field-required", field=request.say(PARENT_LABEL))
    return None


def _list_next_steps(request: ConsoleRequest, office: Office) -> list[tuple[str, str]]:
    steps = (
        ("/admin/system/add", localize("Add a system for this office")),
        ("/admin/system/assign", localize("Assign an existing system")),
        ("/admin/certificate/register", localize("Register a certificate")),
    )
    return [(request.say(text), request.link(path, office=office.code)) for path, text in steps]


def _prefill_contact(request: ConsoleRequest) -> Mapping[str, str]:
    try:
        office = find_visible_office(request, request.text("code"))
    except AxisError:
        return {}  # the preview reports the problem
    record = get_current_directory(request).get_record(office.office_id)
    contact = find_valid_fact(record.contacts if record else (), to_micros(request.now))
    return {field.name: getattr(contact, field.name, "") for field in _CONTACT_FIELDS}


def _prepare_contact(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    office, start = find_visible_office(request, given["code"]), read_start(request, given)
    service = partial(
        set_office_contact,
        request.installation.engine,
        given["code"],
        email=clean_up_text(given["email"]),
        phone=clean_up_text(given["phone"]),
        address=clean_up_text(given["address"]),
        start=start,
        by=request.person.name,
        now=request.now,
    )
    named = format_office(office)
    summary = request.say("The contact details of {named} will be replaced.", named=named)
    return build_effects_plan(preview_change(request, service), summary, start)


def _prepare_state(state: OfficeState, request: ConsoleRequest, given: FormInput) -> ActionPlan:
    office, start = find_visible_office(request, given["code"]), read_start(request, given)
    service = partial(
        set_office_state,
        request.installation.engine,
        given["code"],
        state,
        start=start,
        basis=given["basis"],
        by=request.person.name,
        now=request.now,
    )
    named = format_office(office)
    if state is OfficeState.SUSPENDED:
        summary = request.say("{named} will be suspended.", named=named)
    else:
        summary = request.say("{named} will become active.", named=named)
    return build_effects_plan(
        preview_change(request, service), summary, start, basis=given["basis"]
    )


FORMS: Final = (
    AdminForm(
        path="/admin/office/add",
        command="office import",
        section=SECTION,
        title=localize("Add an office"),
        description=localize(
            "Add one office to the directory. It can exchange documents once it has a system and a "
            "certificate."
        ),
        fields=(
            FormField("code", CODE_LABEL, help=localize("For example, H49.12")),
            FormField("name", NAME_LABEL),
            build_office_field(
                "parent_code",
                PARENT_LABEL,
                required=False,
                note=localize(
                    "Only a central office or the top office of a province has no parent."
                ),
            ),
            FormField(
                "level",
                LEVEL_LABEL,
                FieldKind.CHOICE,
                choices=list_choices(
                    (OfficeLevel.COMMUNE, OfficeLevel.PROVINCIAL, OfficeLevel.CENTRAL)
                ),
            ),
            FormField("kind", _KIND_LABEL, FieldKind.CHOICE, choices=list_choices(OfficeKind)),
            FormField("valid_from", _VALID_FROM_LABEL, FieldKind.DATE, required=False),
            *_CONTACT_FIELDS,
        ),
        prepare=_prepare_add,
        prefill=_prefill_add,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/office/contact",
        command="office contact",
        section=SECTION,
        description=localize(
            "The operator uses these details to reach the office. An empty field clears its value."
        ),
        fields=(OFFICE_FIELD, *_CONTACT_FIELDS, START_FIELD),
        prepare=_prepare_contact,
        prefill=_prefill_contact,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/office/suspend",
        command="office suspend",
        section=SECTION,
        description=localize("Documents for the office are held until it is resumed."),
        fields=(OFFICE_FIELD, START_FIELD, OPTIONAL_BASIS_FIELD),
        prepare=partial(_prepare_state, OfficeState.SUSPENDED),
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/office/resume",
        command="office resume",
        section=SECTION,
        description=localize(
            "Activate a suspended or planned office. Its held documents are then released."
        ),
        fields=(OFFICE_FIELD, START_FIELD, OPTIONAL_BASIS_FIELD),
        prepare=partial(_prepare_state, OfficeState.ACTIVE),
        is_scoped=True,
    ),
)
