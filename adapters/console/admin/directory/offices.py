"""Forms that add an office, set its contact details, and suspend or resume it."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from adapters.console.admin.directory.changes import find_visible_office, preview_change
from adapters.console.admin.directory.fields import (
    CODE_LABEL,
    LEVEL_LABEL,
    NAME_LABEL,
    PARENT_LABEL,
    SECTION,
    format_office,
    link_office,
    list_choices,
    read_name,
    read_new_code,
)
from adapters.console.admin.forms import ActionPlan, AdminForm, FieldKind, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.labels import get_label
from adapters.console.render import format_date
from adapters.console.request import ConsoleRequest
from axis.directory.values import Office, OfficeKind, OfficeLevel, OfficeState
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text
from axis.services.offices.changes import add_office

_CONTACT_FIELDS: Final = (
    FormField("email", ("Thư điện tử", "Email"), required=False),
    FormField("phone", ("Điện thoại", "Telephone"), required=False, max_length=64),
    FormField("address", ("Địa chỉ", "Address"), required=False, max_length=300),
)
_KIND_LABEL: Final = ("Loại cơ quan", "Office type")
_VALID_FROM_LABEL: Final = ("Hoạt động từ ngày", "Active from")


def _prefill_add(request: ConsoleRequest) -> Mapping[str, str]:
    return {"parent_code": request.scope.province.code} if request.scope else {}


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, parent = request.say, _find_parent(request, given)
    cells = {name: clean_up_text(value) for name, value in given.values.items()}
    cells["code"] = read_new_code(request, given["code"], CODE_LABEL)
    cells["name"] = read_name(request, given["name"], NAME_LABEL)
    service = partial(
        add_office, request.installation.engine, cells, by=request.person.name, now=request.now
    )
    previewed = preview_change(request, service)
    change = previewed.plan.change
    after = previewed.before.advance(change, previewed.before.version)
    office = after.get_office(change.list_office_ids()[0], request.now)
    assert office is not None  # noqa: S101  the change adds it
    no_system_warning = say(
        "Văn bản gửi tới cơ quan này sẽ được tạm giữ cho đến khi cơ quan được gán hệ thống.",
        "Documents for this office will be held until a system is assigned to it.",
    )
    named = format_office(office)
    return previewed.build_plan(
        summary=say(f"{named} sẽ được thêm vào danh mục.", f"{named} will be added."),
        message=say(f"Đã thêm {named} vào danh mục.", f"{named} was added."),
        facts=[
            (say(*PARENT_LABEL), format_office(parent) if parent else "–"),
            (say(*LEVEL_LABEL), get_label(office.level, request.lang)),
            (say(*_KIND_LABEL), get_label(office.kind, request.lang)),
            (say(*_VALID_FROM_LABEL), format_date(given.get_date("valid_from"))),
            *((say(*field.label), cells[field.name] or "–") for field in _CONTACT_FIELDS),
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
        raise AxisError("console.field-required", field=request.say(*PARENT_LABEL))
    return None


def _list_next_steps(request: ConsoleRequest, office: Office) -> list[tuple[str, str]]:
    steps = (
        ("/admin/system/add", "Thêm hệ thống cho cơ quan này", "Add a system for this office"),
        ("/admin/system/assign", "Gán một hệ thống đã có", "Assign an existing system"),
        ("/admin/certificate/register", "Đăng ký chứng thư số", "Register a certificate"),
    )
    return [(request.say(vi, en), request.link(path, office=office.code)) for path, vi, en in steps]


FORMS: Final = (
    AdminForm(
        path="/admin/office/add",
        command="office import",
        section=SECTION,
        title=("Thêm cơ quan", "Add an office"),
        description=(
            (
                "Thêm một cơ quan vào danh mục. Sau đó, hãy gán hệ thống và đăng ký chứng thư số "
                "để cơ quan gửi, nhận được văn bản."
            ),
            (
                "Add one office to the directory. It can exchange documents once it has a system "
                "and a certificate."
            ),
        ),
        fields=(
            FormField(
                "code", CODE_LABEL, help=("Ví dụ: H49.12", "For example, H49.12"), max_length=64
            ),
            FormField("name", NAME_LABEL),
            build_office_field(
                "parent_code",
                PARENT_LABEL,
                required=False,
                note=(
                    "Chỉ cơ quan trung ương và UBND cấp tỉnh mới được để trống.",
                    "Only a central office or the top office of a province has no parent.",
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
)
