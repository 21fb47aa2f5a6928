"""Connect a commune with one form, which adds its office if necessary and makes its bundle."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from adapters.console.admin import enrollments
from adapters.console.admin.actions import plan_action
from adapters.console.admin.directory import offices
from adapters.console.admin.forms import ActionPlan, ActionResult, AdminForm, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText
from axis.services.systems.enrollment.bundle import (
    derive_agent_system_id,
    prepare_enrollment_bundle,
)

_ADD_OFFICE, _ENROLL = offices.FORMS[0], enrollments.FORMS[0]


def _fill(form: AdminForm, given: FormInput, **values: str) -> FormInput:
    known = {field.name: given.values.get(field.name, "") for field in form.fields}
    return replace(given, values=known | values)


def _prepare(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    if not given["name"]:
        return _ENROLL.prepare(request, _fill(_ENROLL, given))
    installation, code = request.installation, given["office"].upper()
    cells = _fill(_ADD_OFFICE, given, code=code, level="commune", kind="committee")
    addition, url = _ADD_OFFICE.prepare(request, cells), enrollments.read_axis_url(request, given)
    enrollments.require_usable_system(request, derive_agent_system_id(code))
    prepare_enrollment_bundle(
        installation.engine, installation.settings, office=code, url=url, ca=[]
    )

    def apply() -> ActionResult:
        addition.apply()
        installation.offices.expire()
        scope = request.scope and installation.offices.get_province_scope(
            request.scope.province.office_id, request.now
        )
        return plan_action(
            replace(request, scope=scope), _ENROLL, _fill(_ENROLL, given, office=code)
        ).apply()

    then = request.say(
        "Sau đó, gói đăng ký kết nối sẽ được tạo.", "Its enrollment bundle will then be created."
    )
    return replace(
        addition, apply=apply, summary=f"{addition.summary} {then}", warnings=addition.warnings[:-1]
    )


_NEW_ONLY: Final = BilingualText(
    vi="Chỉ nhập khi xã chưa có trong danh mục.",
    en="Fill this in only if the commune is not in the directory yet.",
)
FORMS: Final = (
    AdminForm(
        path="/admin/commune/connect",
        command=_ENROLL.command,
        has_secrets=True,
        section=enrollments.SECTION,
        title=BilingualText(vi="Kết nối một xã", en="Connect a commune"),
        description=BilingualText(
            vi="1. Điền biểu mẫu và gửi gói đăng ký cho xã. 2. Xã chọn gói đó trong Hộp thư văn "
            "bản. 3. Xã gọi điện đọc mã vân tay, và bạn phê duyệt trong danh sách đăng ký.",
            en="1. Fill in this form and send the bundle to the commune. 2. The commune chooses "
            "it in its mailbox. 3. It reads you its fingerprint, and you approve it.",
        ),
        fields=(
            build_office_field(
                "office", BilingualText(vi="Mã định danh của xã", en="Code of the commune")
            ),
            FormField(
                "name", BilingualText(vi="Tên cơ quan", en="Name"), required=False, help=_NEW_ONLY
            ),
            build_office_field(
                "parent_code",
                BilingualText(vi="Cơ quan cấp trên", en="Parent office"),
                required=False,
                note=_NEW_ONLY,
            ),
            *(field for field in _ENROLL.fields if field.name in ("url", "ca")),
        ),
        prepare=_prepare,
        prefill=_ADD_OFFICE.prefill,
        is_scoped=True,
    ),
)
