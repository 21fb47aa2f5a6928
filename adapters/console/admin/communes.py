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
from axis.bilingual import localize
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

    then = request.say("Its enrollment bundle will then be created.")
    return replace(
        addition, apply=apply, summary=f"{addition.summary} {then}", warnings=addition.warnings[:-1]
    )


_NEW_ONLY: Final = localize("Fill this in only if the commune is not in the directory yet.")
FORMS: Final = (
    AdminForm(
        path="/admin/commune/connect",
        command=_ENROLL.command,
        has_secrets=True,
        section=enrollments.SECTION,
        title=localize("Connect a commune"),
        description=localize(
            "1. Fill in this form and send the bundle to the commune. 2. The commune chooses it in "
            "its mailbox. 3. It reads you its fingerprint, and you approve it."
        ),
        fields=(
            build_office_field("office", localize("Code of the commune")),
            FormField("name", localize("Name"), required=False, help=_NEW_ONLY),
            build_office_field(
                "parent_code",
                localize("Parent office"),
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
