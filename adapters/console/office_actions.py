"""Choose the administration forms that an office's page offers, with the office filled in."""

from __future__ import annotations

from typing import Final, NamedTuple

from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, localize
from axis.directory.records import OfficeRecord, get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState, SuccessionKind, to_micros

_OPERATING: Final = (OfficeState.ACTIVE, OfficeState.SUSPENDED)
_OPEN: Final = (*_OPERATING, OfficeState.PLANNED)


class _OfficeAction(NamedTuple):
    path: str
    field: str  #: the form's field that receives the office's code
    title: BilingualText
    states: tuple[OfficeState, ...] = _OPERATING


#: The forms that do not change the office's own directory entries.
_RELATED_ACTIONS: Final = (
    _OfficeAction("/admin/office/add", "parent_code", localize("Add a subordinate")),
    _OfficeAction("/admin/system/add", "office", localize("Add a system"), _OPEN),
    _OfficeAction("/admin/system/assign", "office", localize("Assign a system"), _OPEN),
    _OfficeAction(
        "/admin/certificate/register",
        "office",
        localize("Register a certificate"),
        _OPEN,
    ),
)
_CHANGE_ACTIONS: Final = (
    _OfficeAction("/admin/office/contact", "code", localize("Set contacts"), _OPEN),
    _OfficeAction("/admin/office/rename", "code", localize("Rename")),
    _OfficeAction("/admin/office/recode", "code", localize("Change code")),
    _OfficeAction("/admin/office/move", "codes", localize("Move")),
    _OfficeAction("/admin/office/merge", "codes", localize("Merge")),
    _OfficeAction("/admin/office/split", "code", localize("Divide")),
    _OfficeAction("/admin/office/suspend", "code", localize("Suspend"), (OfficeState.ACTIVE,)),
    _OfficeAction(
        "/admin/office/resume",
        "code",
        localize("Resume"),
        (OfficeState.SUSPENDED, OfficeState.PLANNED),
    ),
    _OfficeAction("/admin/office/close", "codes", localize("Close")),
)


def list_office_actions(
    visit: ConsoleRequest, directory: Directory, record: OfficeRecord
) -> list[tuple[str, str]]:
    """Return the texts and URLs of the forms that the user can apply to an office today."""
    office = get_office_at(record, to_micros(visit.now))
    is_own_province = visit.scope is not None and visit.scope.province.office_id == office.office_id
    actions = _RELATED_ACTIONS if is_own_province else _RELATED_ACTIONS + _CHANGE_ACTIONS
    links = [
        (visit.say(action.title), visit.link(action.path, **{action.field: office.code}))
        for action in actions
        if office.state in action.states and visit.may_open(action.path)
    ]
    is_divided = any(fact.kind == SuccessionKind.SPLIT for fact in record.successions)
    if is_divided and not is_own_province and visit.may_open("/admin/office/rule"):
        # A successor may have taken over the preferred code, which would then select it instead.
        for code in (office.code, *(fact.code for fact in record.codes)):
            holder = directory.find(code, visit.now)
            if holder is None or holder.office_id == office.office_id:
                text = visit.say("Set routing rules")
                return [*links, (text, visit.link("/admin/office/rule", code=code))]
    return links
