"""Move offices from the national axis to a local system, or back."""

from __future__ import annotations

from dataclasses import replace
from io import StringIO
from typing import Final

from adapters.console.admin import forms
from adapters.console.admin.links import SECTION, list_links
from adapters.console.admin.office_fields import build_office_field
from adapters.console.admin.system_access import require_visible_system
from adapters.console.admin.system_fields import SYSTEM_FIELD, suggest_systems
from adapters.console.admin.systems import OFFICES_FIELD
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.uploads import UploadedFile
from axis.bilingual import localize
from axis.formats.writing import BYTE_ORDER_MARK, write_csv
from axis.services.peers.office_moves import OfficeMove, move_offices, preview_office_move


def _suggest_local_systems(request: ConsoleRequest) -> list[tuple[str, str]]:
    is_peer = get_current_directory(request).is_peer
    return [(key, name) for key, name in suggest_systems(request) if not is_peer(key)]


def _prepare(request: ConsoleRequest, given: forms.FormInput) -> forms.ActionPlan:
    say, engine, now = request.say, request.installation.engine, request.now
    system_id, codes, province = given["system_id"], given.split("office"), given["communes"]
    if system_id:
        require_visible_system(request, system_id)
    if request.scope is not None:  # before planning, because a plan's errors describe offices
        holders = map(get_current_directory(request).get_code_holders, (*codes, province))
        request.scope.require_offices(facts[-1].office_id for facts in holders if facts)
    move = OfficeMove(given["link"], system_id, bool(given["back"]), codes, province)
    preview = preview_office_move(engine, move, now, request.lang)
    if request.scope is not None:
        selected = (*preview.plan.moved, *preview.plan.unchanged, *preview.plan.skipped)
        request.scope.require_offices(office.office_id for office in selected)
    table = forms.SummaryTable(
        title=say("Codes to register at VDXP"),
        columns=[say("Code"), say("Office")],
        rows=preview.registrations,
    )

    def apply() -> forms.ActionResult:
        count = len(move_offices(engine, move, by=request.person.name, now=now)[0].moved)
        write_csv(text := StringIO(), [table.columns, *table.rows])
        return forms.ActionResult(
            message=say("Offices moved: {count}. Send the list to VDXP’s operator.", count=count),
            download=UploadedFile("vdxp.csv", f"{BYTE_ORDER_MARK}{text.getvalue()}".encode()),
            tables=[table],
        )

    return forms.ActionPlan(
        apply=apply,
        summary=preview.summary,
        facts=list(preview.under_way.values()),
        tables=[table],
        warnings=list(preview.warnings.values()),
    )


FORMS: Final = (
    forms.AdminForm(
        path="/admin/peer/move",
        command="peer move",
        section=SECTION,
        title=localize("Move offices between the axes"),
        description=localize(
            "Enter the system that will serve the offices here, or move them back to VDXP."
        ),
        fields=(
            forms.FormField("link", localize("VXP link")),
            replace(OFFICES_FIELD, required=False),
            build_office_field(
                "communes",
                localize("All communes of the province"),
                required=False,
            ),
            replace(SYSTEM_FIELD, required=False, suggest=_suggest_local_systems),
            forms.FormField(
                "back",
                localize("Move back to VDXP"),
                forms.FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare,
        prefill=lambda request: {"link": next((p.system_id for p in list_links(request)), "")},
        is_scoped=True,
        is_relevant=lambda request: bool(list_links(request)),
    ),
)
