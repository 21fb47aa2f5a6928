"""Forms that import a list of offices or a reorganisation plan, and their blank templates."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from adapters.console.admin.directory.changes import preview_change
from adapters.console.admin.directory.effects import build_effects_plan
from adapters.console.admin.directory.fields import (
    CODE_LABEL,
    LEVEL_LABEL,
    NAME_LABEL,
    PARENT_LABEL,
    REORGANISATION_SECTION,
    SECTION,
)
from adapters.console.admin.forms import (
    ActionPlan,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.labels import get_label
from adapters.console.naming import make_visible_office_lookup
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from adapters.web.response import ConsoleResponse, build_attachment_header
from axis.bilingual import BilingualText, localize
from axis.directory.change import DirectoryChange, collect_change_times
from axis.directory.list_templates import LIST_TEMPLATES, build_list_template
from axis.directory.records import get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    OfficeState,
    SuccessionFact,
    from_micros,
    to_micros,
)
from axis.errors import AxisError
from axis.formats.reading import ParsedTable
from axis.services.offices.changes import apply_reorganisation_plan, import_offices

TEMPLATE_PATH: Final = "/admin/office/template"
_SAMPLE_ROWS: Final = 5
_MEDIA_TYPES: Final = {
    "csv": "text/csv; charset=utf-8",
    "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}


def download_template(request: ConsoleRequest) -> ConsoleResponse:
    """Return a blank list of offices or reorganisation plan, as a workbook or CSV file."""
    kind = request.get_choice("kind", list(LIST_TEMPLATES)) or "offices"
    extension = request.get_choice("format", list(_MEDIA_TYPES)) or "xlsx"
    return ConsoleResponse(
        body=build_list_template(kind, request.lang, as_workbook=extension == "xlsx"),
        media=_MEDIA_TYPES[extension],
        headers=(build_attachment_header(f"{kind}.{extension}"),),
    )


def _prepare_import(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, file = request.say, given.files["source"]
    service = partial(
        import_offices,
        request.installation.engine,
        file.content,
        source=file.name,
        by=request.person.name,
        now=request.now,
    )
    previewed = preview_change(request, service, get_table=lambda p: p.table, source=file.name)
    plan = previewed.plan
    if not plan.table.lines:
        raise AxisError("table.no-lines")
    tables = _list_added_offices(request, previewed.before, plan.change)
    message = say("Offices added to the directory: {added}.", added=plan.added)
    return previewed.build_plan(
        summary=say(
            "Offices to add: {added}. Already present and unchanged: {unchanged}.",
            added=plan.added,
            unchanged=plan.unchanged,
        ),
        message=message,
        facts=_describe_file(request, file.name, plan.table),
        tables=[_build_sample_table(request, plan.table), *tables],
        warnings=plan.warnings,
        links=[
            (
                say("Assign a system to the new offices"),
                request.link("/admin/system/assign"),
            ),
            (say("Office directory"), request.link("/offices")),
        ],
    )


def _list_added_offices(
    request: ConsoleRequest, before: Directory, change: DirectoryChange
) -> list[SummaryTable]:
    """Return a table of the new offices, and one of those that are imported with an end date."""
    say, t, after = request.say, to_micros(request.now), before.advance(change, before.version)
    name = make_visible_office_lookup(request, after, request.now)
    added, closed = [], []
    for record in filter(None, map(after.get_record, change.list_office_ids())):
        if before.get_record(record.office_id):
            continue
        office, last = get_office_at(record, t), record.standings[-1]
        parent = name(record.parents[0].parent_id) if record.parents else "–"
        row = (office.code, office.name, get_label(office.level, request.lang), parent)
        if last.state == OfficeState.CLOSED:
            closed.append((*row, format_date(from_micros(last.start))))
        else:
            added.append(row)
    columns = [say(label) for label in (CODE_LABEL, NAME_LABEL, LEVEL_LABEL, PARENT_LABEL)]
    return [
        SummaryTable(
            title=say("New offices", context="administration"), columns=columns, rows=added
        ),
        SummaryTable(
            title=say("New offices with a closing date"),
            columns=[*columns, say("Closing date")],
            rows=closed,
        ),
    ]


def _prepare_plan(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    file = given.files["plan"]
    service = partial(
        apply_reorganisation_plan,
        request.installation.engine,
        file.content,
        source=file.name,
        by=request.person.name,
        now=request.now,
    )
    previewed = preview_change(request, service, get_table=lambda p: p.table, source=file.name)
    plan = previewed.plan
    if plan.table is None or not plan.table.lines:
        raise AxisError("table.no-lines")
    times = collect_change_times(f for f in plan.change.added if isinstance(f, SuccessionFact))
    summary = request.say(
        "Reorganisations to record: {acts}. The tables show the state after the last one.",
        acts=plan.acts,
    )
    return build_effects_plan(
        previewed,
        summary,
        from_micros(max(times, default=MAX_TIMESTAMP)) or request.now,
        facts=_describe_file(request, file.name, plan.table),
        tables=[_build_sample_table(request, plan.table)],
        warnings=plan.table.remarks,
    )


def _describe_file(
    request: ConsoleRequest, name: str, table: ParsedTable
) -> list[tuple[str, object]]:
    say = request.say
    return [
        (say("File"), name),
        (say("Format or encoding"), table.encoding),
        (say("Rows read"), len(table.lines)),
    ]


def _build_sample_table(request: ConsoleRequest, table: ParsedTable) -> SummaryTable:
    """Return the first rows as they were read, under the columns that they were matched to."""
    used: Mapping[str, str] = {
        column: heading
        for column, heading in table.columns.items()
        if any(line.cells[column] for line in table.lines)
    }
    headings = [name if name == column else f"{name} → {column}" for column, name in used.items()]
    return SummaryTable(
        title=request.say("First rows as they were read"),
        columns=[request.say("Row"), *headings],
        rows=[
            (line.where, *(line.cells[column] or "–" for column in used))
            for line in table.lines[:_SAMPLE_ROWS]
        ],
    )


def _build_file_field(name: str, label: BilingualText) -> FormField:
    formats = localize(
        "An Excel, OpenDocument or CSV file with column names in Vietnamese or English."
    )
    return FormField(name, label, FieldKind.FILE, help=formats, accept=".xlsx,.xls,.ods,.csv,.txt")


def _link_templates(kind: str) -> Sequence[tuple[BilingualText, str]]:
    return (
        (
            localize("Download the Excel template"),
            f"{TEMPLATE_PATH}?kind={kind}",
        ),
        (
            localize("Download the CSV template"),
            f"{TEMPLATE_PATH}?kind={kind}&format=csv",
        ),
    )


FORMS: Final = (
    AdminForm(
        path="/admin/office/import",
        command="office import",
        section=SECTION,
        description=localize(
            "Each row needs the code, name and level of an office. An import adds new offices and "
            "never changes existing ones. If any row has an error, nothing is imported."
        ),
        fields=(_build_file_field("source", localize("List of offices")),),
        links=_link_templates("offices"),
        prepare=_prepare_import,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/office/apply",
        command="office apply",
        section=REORGANISATION_SECTION,
        description=localize(
            "Each row merges, divides, renames, recodes, moves or closes offices, in the order of "
            "the file. If any row has an error, nothing is recorded."
        ),
        fields=(_build_file_field("plan", localize("Reorganisation plan")),),
        links=_link_templates("plan"),
        prepare=_prepare_plan,
        is_scoped=True,
    ),
)
