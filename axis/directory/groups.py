"""Define and expand groups, which are named lists of offices with validity periods.

Members are selected by a rule or added manually. A rule is a line of conditions that must all hold:
``level=commune below=H44 kind=committee``. ``below`` matches every office under the named office at
the given time. Manually added members come after the rule's matches, and manually excluded offices
are removed. The expanded list is recorded with each package, so that the group may change
afterwards.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis.directory.change import Change
from axis.directory.codes import readings_of
from axis.directory.column_names import expected, meant
from axis.directory.errors import GroupUnknownError, OfficeUnknownError
from axis.directory.records import in_force, office_at
from axis.directory.snapshot import Directory
from axis.directory.values import FOREVER, GroupFact, Kind, Level, MemberFact, Office, State, micros
from axis.errors import AxisError

_CONDITIONS: Final = ("below", "kind", "level")


@dataclass(frozen=True, slots=True, kw_only=True)
class Groups:
    """All groups of offices, with their manually added or excluded members."""

    groups: Sequence[GroupFact]
    members: Sequence[MemberFact]

    def has(self, group_id: str) -> bool:
        """Return whether a group with this id ever existed."""
        return any(group.group_id == group_id for group in self.groups)


NO_GROUPS: Final = Groups(groups=(), members=())


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupPlan:
    """A planned change to a group of offices."""

    change: Change
    group_id: str

    def summary(self) -> Mapping[str, object]:
        """Return the summary that is stored with the directory change."""
        return {"group_id": self.group_id}


def parse_rule(rule: str) -> dict[str, str]:
    """Parse a group's membership rule into its conditions.

    Raises:
        AxisError: ``group.bad-rule``: a word is not a condition.
    """
    conditions: dict[str, str] = {}
    for word in re.sub(r"\s*=\s*", "=", rule).split():
        name, _, value = word.partition("=")
        if name not in _CONDITIONS or not value or name in conditions:
            raise AxisError(
                "group.bad-rule", got=word, expected=", ".join(f"{c}=…" for c in _CONDITIONS)
            )
        if name != "below":
            kind = Level if name == "level" else Kind
            known = meant(kind, value)
            if known is None:
                raise AxisError("group.bad-rule", got=word, expected=expected(kind))
            value = str(known)
        conditions[name] = value
    return conditions


def expand(directory: Directory, groups: Groups, group_id: str, at: datetime) -> list[Office]:
    """Return the offices that are members of a group at ``at``, in the directory's order.

    Raises:
        GroupUnknownError: the group does not exist at that time.
        OfficeUnknownError: the rule names an office that is unknown at that time.
    """
    t = micros(at)
    group = in_force([g for g in groups.groups if g.group_id == group_id], t)
    if group is None:
        raise GroupUnknownError(group_id=group_id, at=at.isoformat())
    manual = [m for m in groups.members if m.group_id == group_id and m.start <= t < m.end]
    excluded = {member.office_id for member in manual if not member.included}
    chosen = dict.fromkeys(_by_rule(directory, group.rule, at) if group.rule else ())
    chosen.update(dict.fromkeys(m.office_id for m in manual if m.included))
    offices = (directory.office(key, at) for key in chosen if key not in excluded)
    return [office for office in offices if office and office.state == State.ACTIVE]


def plan_group(
    directory: Directory,
    groups: Groups,
    group_id: str,
    *,
    name: str,
    rule: str,
    members: Iterable[str] = (),
    left_out: Iterable[str] = (),
    start: int,
    at: datetime,
) -> GroupPlan:
    """Return the directory change that replaces a group's definition from ``start`` on.

    Raises:
        AxisError: ``group.bad-rule``: the rule cannot be read.
        OfficeUnknownError: a member, or an office in the rule, is unknown.
    """
    conditions = parse_rule(rule)
    if "below" in conditions:
        _office_id(directory, conditions["below"], at)
    retired, added = _ended(groups, group_id, start)
    added.append(GroupFact(group_id, name, rule, start, FOREVER))
    for codes, included in ((members, True), (left_out, False)):
        for code in codes:
            office_id = _office_id(directory, code, at)
            added.append(MemberFact(office_id, group_id, included, start, FOREVER))
    change = Change(added=tuple(added), retired=tuple(retired))
    return GroupPlan(change=change, group_id=group_id)


def _ended(
    groups: Groups, group_id: str, start: int
) -> tuple[list[GroupFact | MemberFact], list[GroupFact | MemberFact]]:
    """Return a group's facts to retire, and shortened copies that end at ``start``."""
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


def _by_rule(directory: Directory, rule: str, at: datetime) -> list[str]:
    conditions = parse_rule(rule)
    t = micros(at)
    if "below" in conditions:
        candidates = _below(directory, _office_id(directory, conditions["below"], at), at)
    else:
        candidates = [record.office_id for record in directory.records()]
    chosen = []
    for office_id in candidates:
        record = directory.record(office_id)
        office = office_at(record, t) if record else None
        if office is None or office.state != State.ACTIVE:
            continue
        if conditions.get("level") in (None, office.level) and conditions.get("kind") in (
            None,
            office.kind,
        ):
            chosen.append(office_id)
    return chosen


def _below(directory: Directory, office_id: str, at: datetime) -> list[str]:
    offices = list(directory.children(office_id, at))
    for child_id in offices:  # the list grows while it is iterated over
        offices.extend(directory.children(child_id, at))
    return offices


def _office_id(directory: Directory, code: str, at: datetime) -> str:
    for candidate in (code, *readings_of(code)):
        if office := directory.find(candidate, at):
            return office.office_id
    raise OfficeUnknownError(code=code, at=at.isoformat())
