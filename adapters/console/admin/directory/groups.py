"""Create and change recipient groups."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from functools import partial
from typing import Final

from adapters.console.admin.directory.changes import preview_change
from adapters.console.admin.directory.fields import (
    CODE_LABEL,
    DATE_LABEL,
    NAME_LABEL,
    START_FIELD,
    read_start,
)
from adapters.console.admin.forms import (
    ActionPlan,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.admin.office_fields import build_office_field
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from axis.bilingual import VietnameseFirstText, localize
from axis.directory.change_scope import is_group_in_scope
from axis.directory.errors import GroupUnknownError, OfficeUnknownError
from axis.directory.groups import OfficeGroups, expand_group
from axis.directory.snapshot import Directory
from axis.directory.values import MAX_TIMESTAMP, GroupFact, MemberFact, Office
from axis.services.offices.groups import (
    collect_member_codes,
    load_groups,
    read_group_members,
    save_office_group,
)

SECTION: Final = VietnameseFirstText.from_text(localize("Recipient groups"))
LIST_PATH: Final = "/admin/groups"
_ID_FIELD: Final = FormField(
    "group_id",
    localize("Group ID"),
    help=localize("Senders use this ID in place of a recipient's code. For example, xa-nghe-an"),
)
_NAME_FIELD: Final = FormField("name", localize("Group name"))
_MEMBERS_FIELD: Final = build_office_field(
    "member",
    localize("Member offices"),
    required=False,
    is_list=True,
)


def find_visible_groups(request: ConsoleRequest) -> dict[str, tuple[GroupFact, list[MemberFact]]]:
    """Map the id of each group within the user's scope to its latest definition."""
    groups, scope = load_groups(request.installation.engine), request.scope
    directory = get_current_directory(request)
    latest: dict[str, tuple[GroupFact, list[MemberFact]]] = {
        group.group_id: (group, []) for group in groups.groups if group.end == MAX_TIMESTAMP
    }
    for member in groups.members:
        if member.end == MAX_TIMESTAMP and member.group_id in latest:
            latest[member.group_id][1].append(member)
    return {
        key: definition
        for key, definition in sorted(latest.items())
        if scope is None or is_group_in_scope(scope, directory, *definition)
    }


def _prefill(request: ConsoleRequest) -> Mapping[str, str]:
    definition = find_visible_groups(request).get(request.text("group_id"))
    if definition is None:
        return {}
    (group, members), directory = definition, get_current_directory(request)
    codes: dict[bool, list[str]] = {True: [], False: []}
    for member in members:
        office = directory.get_office(member.office_id, request.now)
        if office is not None and directory.find(office.code, request.now) == office:
            codes[member.included].append(office.code)
    return {
        "name": group.name,
        "rule": group.rule,
        "member": ", ".join(codes[True]),
        "left_out": ", ".join(codes[False]),
    }


def _prepare(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, start = request.say, request.installation.engine, read_start(request, given)
    groups, file = load_groups(engine), given.files.get("members")
    group_id = given["group_id"]
    table = read_group_members(file.content, source=file.name) if file else None
    members = collect_member_codes(given.split("member"), table)
    name = given["name"]
    service = partial(
        save_office_group,
        engine,
        group_id,
        start=start,
        by=request.person.name,
        at=request.now,
        name=name,
        rule=given["rule"],
        members=members,
        left_out=given.split("left_out"),
    )
    previewed = preview_change(request, service)
    added, at = previewed.plan.change.added, max(start, request.now)
    planned = OfficeGroups(
        groups=[fact for fact in added if isinstance(fact, GroupFact)],
        members=[fact for fact in added if isinstance(fact, MemberFact)],
    )
    old, new = (_expand(previewed.before, each, group_id, at) for each in (groups, planned))
    verb = say("replaced") if groups.has_group(group_id) else say("created")
    return previewed.build_plan(
        summary=say("The group {name} will be {verb}.", name=name, verb=verb),
        message=say("The group {name} was saved.", name=name),
        facts=[
            (say(_ID_FIELD.label), group_id),
            (say("Number of members"), len(new)),
            (say(DATE_LABEL), format_date(start)),
        ],
        tables=[
            _list_offices(request, say("Offices that join"), new, old),
            _list_offices(request, say("Offices that leave"), old, new),
        ],
        warnings=table.remarks if table else (),
        links=[(say("List of groups"), request.link(LIST_PATH))],
    )


def _expand(
    directory: Directory, groups: OfficeGroups, group_id: str, at: datetime
) -> list[Office]:
    try:
        return expand_group(directory, groups, group_id, at)
    except (GroupUnknownError, OfficeUnknownError):  # a new group, or a rule for a closed office
        return []


def _list_offices(
    request: ConsoleRequest, title: str, offices: Iterable[Office], without: Iterable[Office]
) -> SummaryTable:
    skipped, scope = {office.office_id for office in without}, request.scope
    return SummaryTable(
        title=title,
        columns=(request.say(CODE_LABEL), request.say(NAME_LABEL)),
        rows=[
            (office.code, office.name)
            for office in offices
            if office.office_id not in skipped and (scope is None or office.office_id in scope)
        ],
    )


FORMS: Final = (
    AdminForm(
        path="/admin/group/set",
        command="group set",
        section=SECTION,
        description=localize(
            "A group lets a sender address many offices at once. Enter a rule, members, or both. "
            "This form replaces the whole group with the same ID."
        ),
        fields=(
            _ID_FIELD,
            _NAME_FIELD,
            FormField(
                "rule",
                localize("Membership rule"),
                required=False,
                help=localize(
                    "For example, “level=commune below=H41” selects every commune under H41. A "
                    "province's rule must contain below."
                ),
            ),
            _MEMBERS_FIELD,
            FormField(
                "members",
                localize("File of further members"),
                FieldKind.FILE,
                required=False,
                help=localize("An Excel or CSV file with a “code” column."),
                accept=".xlsx,.xls,.ods,.csv,.txt",
            ),
            build_office_field(
                "left_out",
                localize("Excluded offices"),
                required=False,
                is_list=True,
            ),
            START_FIELD,
        ),
        prepare=_prepare,
        prefill=_prefill,
        is_scoped=True,
    ),
)
