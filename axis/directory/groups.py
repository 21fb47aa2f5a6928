"""Define and expand groups, which are named lists of offices with validity periods.

Members are selected by a rule or added manually. A rule is a line of conditions that must all hold:
``level=commune below=H44 kind=committee``. ``below`` matches every office under the office that
had the code when the group was defined, or under its successors. Manually added members come after
the rule's matches, and manually excluded offices are removed. The expanded list is recorded with
each package, so that the group may change afterwards.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis.directory.change import DirectoryChange
from axis.directory.codes import list_code_corrections, normalize_new_code, normalize_new_name
from axis.directory.column_names import find_enum_value, format_allowed_values
from axis.directory.errors import GroupUnknownError, OfficeUnknownError
from axis.directory.records import find_valid_fact, get_office_at, get_status_at
from axis.directory.resolution import list_successions
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    GroupFact,
    MemberFact,
    Office,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    from_micros,
    to_micros,
)
from axis.errors import AxisError

_CONDITIONS: Final = ("below", "kind", "level")
_MAX_DEPTH: Final = 32  #: maximum depth of the office hierarchy


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeGroups:
    """All office groups, including their manually added or excluded members."""

    groups: Sequence[GroupFact]
    members: Sequence[MemberFact]

    def has_group(self, group_id: str) -> bool:
        """Return whether a group with this id ever existed."""
        return any(group.group_id == group_id for group in self.groups)


NO_GROUPS: Final = OfficeGroups(groups=(), members=())


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpandedGroup:
    """An office group with its members at one time."""

    group_id: str
    name: str
    members: tuple[str, ...]  #: office ids


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupChangePlan:
    """A planned change to an office group."""

    change: DirectoryChange
    group_id: str

    def summary(self) -> Mapping[str, object]:
        """Return the summary that is stored with the directory change."""
        return {"group_id": self.group_id}


def parse_group_rule(rule: str) -> dict[str, str]:
    """Parse a group's membership rule into its conditions.

    Raises:
        AxisError: ``group.bad-rule``: a word is not a condition.
    """
    conditions: dict[str, str] = {}
    for word in re.sub(r"(?:(?<!\s)\s+)?=\s*", "=", rule).split():
        name, _, value = word.partition("=")
        if name not in _CONDITIONS or not value or name in conditions:
            raise AxisError(
                "group.bad-rule", got=word, expected=", ".join(f"{c}=…" for c in _CONDITIONS)
            )
        if name != "below":
            kind = OfficeLevel if name == "level" else OfficeKind
            known = find_enum_value(kind, value)
            if known is None:
                raise AxisError("group.bad-rule", got=word, expected=format_allowed_values(kind))
            value = str(known)
        conditions[name] = value
    return conditions


def is_group_address(directory: Directory, groups: OfficeGroups, address: str) -> bool:
    """Return whether an address names a group. An office's code takes precedence."""
    return not directory.get_code_holders(address) and groups.has_group(address)


def expand_group(
    directory: Directory, groups: OfficeGroups, group_id: str, at: datetime
) -> list[Office]:
    """Return the offices that belong to a group at the given time, in directory order.

    Raises:
        GroupUnknownError: the group does not exist at that time.
    """
    t = to_micros(at)
    group = find_valid_fact([g for g in groups.groups if g.group_id == group_id], t)
    if group is None:
        raise GroupUnknownError(group_id=group_id, at=at.isoformat())
    manual = [m for m in groups.members if m.group_id == group_id and m.start <= t < m.end]
    excluded = {member.office_id for member in manual if not member.included}
    chosen = dict.fromkeys(_select_by_rule(directory, group, at) if group.rule else ())
    chosen.update(dict.fromkeys(m.office_id for m in manual if m.included))
    offices = (directory.get_office(key, at) for key in chosen if key not in excluded)
    return [office for office in offices if office and office.state == OfficeState.ACTIVE]


def expand_all_groups(
    directory: Directory, groups: OfficeGroups, at: datetime
) -> list[ExpandedGroup]:
    """Return the groups that can be addressed at the given time, ordered by id.

    A group is omitted if its id is also an office code.
    """
    t, expanded = to_micros(at), []
    for group in sorted(groups.groups, key=lambda group: group.group_id):
        if group.start <= t < group.end and not directory.get_code_holders(group.group_id):
            offices = expand_group(directory, groups, group.group_id, at)
            members = tuple(office.office_id for office in offices)
            expanded.append(
                ExpandedGroup(group_id=group.group_id, name=group.name, members=members)
            )
    return expanded


def list_office_groups(
    directory: Directory, groups: OfficeGroups, office_id: str, now: datetime
) -> list[str]:
    """Return the ids of the groups that an office belongs to or used to belong to.

    A former member may still have deliveries to fetch. Each definition of a group is therefore
    evaluated at its first and its latest moment.
    """
    own = [member for member in groups.members if member.office_id == office_id]

    def is_member(group: GroupFact, t: int) -> bool:
        manual = [m.included for m in own if m.group_id == group.group_id and m.start <= t < m.end]
        if manual:
            return all(manual)
        at = from_micros(t) or now
        return matches_group_rule(directory, group.rule, office_id, at, since=group.start)

    current = to_micros(now)
    return sorted(
        {
            group.group_id
            for group in groups.groups
            if group.start <= current
            and not directory.get_code_holders(group.group_id)
            and (is_member(group, min(current, group.end - 1)) or is_member(group, group.start))
        }
    )


def plan_group_change(
    directory: Directory,
    groups: OfficeGroups,
    group_id: str,
    *,
    name: str,
    rule: str,
    members: Iterable[str] = (),
    left_out: Iterable[str] = (),
    start: int,
    at: datetime,
) -> GroupChangePlan:
    """Return the directory change that redefines an office group as of the given time.

    Raises:
        AxisError: ``group.bad-rule``: the rule cannot be read.
        OfficeUnknownError: a member, or an office in the rule, is unknown.
    """
    if not groups.has_group(group_id):
        normalize_new_code(group_id)
        if directory.get_code_holders(group_id):
            raise AxisError("group.id-taken", group_id=group_id)
    name, conditions = name and normalize_new_name(name), parse_group_rule(rule)
    if "below" in conditions:
        _resolve_office_id(directory, conditions["below"], at)
    retired, added = _end_group_facts(groups, group_id, start)
    added.append(GroupFact(group_id, name, rule, start, MAX_TIMESTAMP))
    for codes, included in ((members, True), (left_out, False)):
        for code in codes:
            office_id = _resolve_office_id(directory, code, at)
            added.append(MemberFact(office_id, group_id, included, start, MAX_TIMESTAMP))
    # Two codes of one office must not add the same member twice.
    change = DirectoryChange(added=tuple(dict.fromkeys(added)), retired=tuple(retired))
    return GroupChangePlan(change=change, group_id=group_id)


def _end_group_facts(
    groups: OfficeGroups, group_id: str, start: int
) -> tuple[list[GroupFact | MemberFact], list[GroupFact | MemberFact]]:
    """Return the directory records to retire and to add in order to end an office group.

    The added records are copies of the retired ones that end at ``start``.
    """
    retired: list[GroupFact | MemberFact] = []
    added: list[GroupFact | MemberFact] = []
    for group in groups.groups:
        if group.group_id == group_id and group.end > start:
            retired.append(group)
            if group.start < start:
                added.append(GroupFact(group_id, group.name, group.rule, group.start, start))
    for member in groups.members:
        if member.group_id == group_id and member.end > start:
            retired.append(member)
            if member.start < start:
                added.append(
                    MemberFact(member.office_id, group_id, member.included, member.start, start)
                )
    return retired, added


def list_rule_tops(directory: Directory, code: str, since: int, t: int) -> list[str]:
    """Return the ids of the offices that ``below=CODE``, written at ``since``, means at ``t``."""
    holders = directory.get_code_holders(code)
    tops = [f.office_id for f in [f for f in holders if f.end > since][:1] or holders[-1:]]
    for record in filter(None, map(directory.get_record, tops)):  # the list grows meanwhile
        if (status := get_status_at(record, t)) and status.state == OfficeState.CLOSED:
            successors = (fact.successor_id for fact in list_successions(record, t))
            tops += [key for key in successors if key and key not in tops]
    return tops


def _select_by_rule(directory: Directory, group: GroupFact, at: datetime) -> list[str]:
    conditions = parse_group_rule(group.rule)
    t = to_micros(at)
    if "below" in conditions:
        tops = list_rule_tops(directory, conditions["below"], group.start, t)
        candidates = [key for top in tops for key in _list_descendants(directory, top, at)]
    else:
        candidates = [record.office_id for record in directory.iter_records()]
    records = filter(None, map(directory.get_record, candidates))
    offices = (get_office_at(record, t) for record in records)
    return [office.office_id for office in offices if _has_level_and_kind(office, conditions)]


def _has_level_and_kind(office: Office, conditions: Mapping[str, str]) -> bool:
    return all(
        conditions.get(name) in (None, value)
        for name, value in (("level", office.level), ("kind", office.kind))
    )


def matches_group_rule(
    directory: Directory, rule: str, office_id: str, at: datetime, *, since: int | None = None
) -> bool:
    """Return whether a rule, in force from ``since``, selects an office, whatever its state."""
    conditions, office = parse_group_rule(rule), directory.get_office(office_id, at)
    if not rule or office is None or not _has_level_and_kind(office, conditions):
        return False
    if "below" not in conditions:
        return True
    t = to_micros(at)
    tops = list_rule_tops(directory, conditions["below"], t if since is None else since, t)
    return any(key in tops for key in list_with_ancestors(office_id, directory, at)[1:])


def list_with_ancestors(office_id: str, directory: Directory, at: datetime) -> list[str]:
    """Return the ids of an office and of all offices above it in the hierarchy."""
    lineage: list[str] = []
    current: str | None = office_id
    while current is not None and current not in lineage and len(lineage) < _MAX_DEPTH:
        lineage.append(current)
        office = directory.get_office(current, at)
        current = office.parent_id if office else None
    return lineage


def _list_descendants(directory: Directory, office_id: str, at: datetime) -> list[str]:
    offices = list(directory.iter_children(office_id, at))
    for child_id in offices:  # the list grows while it is iterated over
        offices.extend(directory.iter_children(child_id, at))
    return offices


def _resolve_office_id(directory: Directory, code: str, at: datetime) -> str:
    for candidate in (code, *list_code_corrections(code)):
        if office := directory.find(candidate, at):
            return office.office_id
    raise OfficeUnknownError(code=code, at=at.isoformat())
