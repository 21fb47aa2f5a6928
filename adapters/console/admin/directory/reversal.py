"""The form that revokes a recorded directory change."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Final

from adapters.console.admin.directory.changes import preview_change
from adapters.console.admin.directory.effects import DirectoryComparison
from adapters.console.admin.directory.fields import (
    BASIS_LABEL,
    OFFICE_LABEL,
    OPTIONAL_BASIS_FIELD,
    REORGANISATION_SECTION,
)
from adapters.console.admin.forms import ActionPlan, AdminForm, FormField, FormInput, SummaryTable
from adapters.console.naming import (
    OfficeLabel,
    make_system_name_lookup,
    make_visible_office_lookup,
)
from adapters.console.office_facts import describe_fact
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_short_datetime
from axis.bilingual import localize
from axis.directory.change import DirectoryChange
from axis.directory.records import StoredFact
from axis.directory.snapshot import Directory
from axis.directory.values import GroupFact, OfficeFact, SystemFact
from axis.errors import AxisError
from axis.services.offices.changes import record_reversal

_VERSION_FIELD: Final = FormField(
    "version",
    localize("Change number", context="administration"),
    help=localize("The change history on an office's page shows this number."),
    max_length=9,
)


def _prepare(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say = request.say
    if not (given["version"].isascii() and given["version"].isdigit()):
        raise AxisError("console.field-invalid", field=say(_VERSION_FIELD.label), reason="1, 2, …")
    version = int(given["version"])
    service = partial(
        record_reversal,
        request.installation.engine,
        version,
        by=request.person.name,
        at=request.now,
        basis=given["basis"],
    )
    previewed = preview_change(request, service)
    change, original = previewed.plan.change, previewed.plan.original
    comparison = DirectoryComparison(previewed, request.now)
    return previewed.build_plan(
        summary=say("Change {version} will be revoked.", version=version),
        message=say("Change {version} was revoked.", version=version),
        facts=[
            (say("Recorded by"), original.recorded_by),
            (say("Recorded at"), format_short_datetime(original.recorded_at)),
            (say(BASIS_LABEL), original.legal_basis or "–"),
        ],
        tables=[
            *_list_entry_tables(request, previewed.before, change),
            *comparison.list_effect_tables(),
        ],
        links=comparison.list_office_links(),
    )


def _list_entry_tables(
    request: ConsoleRequest, before: Directory, change: DirectoryChange
) -> list[SummaryTable]:
    say, system_name = request.say, make_system_name_lookup(before)
    after = before.advance(change, before.version)
    old_name, new_name = (
        make_visible_office_lookup(request, directory, request.now) for directory in (before, after)
    )

    def name(office_id: str) -> OfficeLabel:
        return old_name(office_id) if before.get_record(office_id) else new_name(office_id)

    def build_table(title: str, facts: Sequence[StoredFact]) -> SummaryTable:
        rows = [
            (
                "–" if isinstance(fact, (SystemFact, GroupFact)) else name(fact.office_id),
                describe_fact(fact, request.lang, name, system_name),
            )
            for fact in facts
            if not isinstance(fact, OfficeFact)
        ]
        return SummaryTable(title=title, columns=(say(OFFICE_LABEL), say("Entry")), rows=rows)

    return [
        SummaryTable(
            title=say("Offices that are removed"),
            columns=(say(OFFICE_LABEL),),
            rows=[(name(f.office_id),) for f in change.retired if isinstance(f, OfficeFact)],
        ),
        build_table(say("Entries that are removed"), change.retired),
        build_table(say("Entries that are restored"), change.added),
    ]


FORMS: Final = (
    AdminForm(
        path="/admin/office/revoke",
        command="office revoke",
        section=REORGANISATION_SECTION,
        description=localize(
            "Use this if a change was recorded by mistake. The reversal is recorded as a new "
            "change. Documents that were already delivered are not affected."
        ),
        fields=(_VERSION_FIELD, OPTIONAL_BASIS_FIELD),
        prepare=_prepare,
        is_scoped=True,
    ),
)
