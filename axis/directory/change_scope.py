"""Decide whether a planned directory change stays within one province.

The check compares the directory before and after the change, at every past and future time. It
therefore covers every kind of change, and side effects such as offices that move to a successor.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from datetime import UTC, datetime
from functools import cache
from itertools import product
from typing import Final

from axis.directory.change import DirectoryChange, FactDifference, list_differences
from axis.directory.codes import list_code_corrections
from axis.directory.group_changes import (
    find_affected_offices,
    iter_membership_changes,
    select_members,
)
from axis.directory.groups import OfficeGroups, expand_group, list_rule_tops, parse_group_rule
from axis.directory.records import OfficeRecord
from axis.directory.scope import ProvinceScope, build_province_scope
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    MemberFact,
    OfficeLevel,
    OfficeState,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
    from_micros,
    to_micros,
)
from axis.errors import Refusal

#: The part of a code that names its ministry or province: ``H49`` in ``H49.12``.
_TOP_LEVEL_PART: Final = re.compile(r"(?<![^.])[A-Z]\d\d(?![^.])")
#: The facts of directory errors that hold codes or ids of offices.
_OFFICE_FACTS: Final = ("code", "example", "office", "office_id", "way")


def find_scope_violations(
    scope: ProvinceScope,
    directory: Directory,
    groups: OfficeGroups,
    change: DirectoryChange,
    *,
    now: datetime | None = None,
    link_ids: Collection[str] = (),
) -> set[str]:
    """Return the ids of the offices, systems and groups that a province may not change this way.

    Whatever differs must be the province's for as long as it differs, both before and after the
    change. So must every parent, successor, system, code and group member that it names,
    except that its offices may be assigned to the VXP links in ``link_ids``.
    """
    if not change:
        return set()
    now = now or scope.at or datetime.fromtimestamp(0, UTC)
    checker = _ScopeChecker(scope, directory, groups, change, now)
    checker.permitted.update(product(scope.office_ids, link_ids))
    affected = find_affected_offices(directory, checker.after, checker.differences, now)
    return {
        *checker.iter_refused_subjects(),
        *checker.iter_group_intruders(affected),
        *checker.iter_blocked_groups(affected, link_ids),
    }


def is_foreign_code(scope: ProvinceScope, directory: Directory, code: str) -> bool:
    """Return whether a code is another office's, or is of the form that another body issues."""
    parts = _TOP_LEVEL_PART.findall("".join(code.split()).upper())
    holders = (directory.get_code_holders(part) for part in parts)
    # A province that has only a statistics code cannot be told apart by this part.
    top = directory.get_record(scope.province.office_id)
    is_coded = top is not None and any(_TOP_LEVEL_PART.search(fact.code) for fact in top.codes)
    return names_foreign_office(scope, directory, [code, *parts]) or (is_coded and not all(holders))


def is_group_in_scope(
    scope: ProvinceScope, directory: Directory, group: GroupFact, members: Iterable[MemberFact]
) -> bool:
    """Return whether a group has a rule or members, and can contain only a province's offices."""
    named = [member.office_id for member in members if member.group_id == group.group_id]
    if group.rule:
        code = parse_group_rule(group.rule).get("below", "")
        tops = list_rule_tops(directory, code, group.start, to_micros(scope.at) if scope.at else 0)
        if not tops:
            return False
        named += tops
    return bool(named) and scope.office_ids.issuperset(named)


def names_foreign_office(scope: ProvinceScope, directory: Directory, words: Iterable[str]) -> bool:
    """Return whether any word is the id, code or former code of an office outside a province."""
    for word in words:
        ids = [fact.office_id for fact in directory.get_code_holders(word)]
        if directory.get_record(word) is not None:
            ids.append(word)
        if not scope.office_ids.issuperset(ids):
            return True
    return False


def reveals_foreign_data(scope: ProvinceScope, directory: Directory, refusal: Refusal) -> bool:
    """Return whether a directory error or warning describes an office outside a province."""
    values = [str(refusal.facts[name]) for name in _OFFICE_FACTS if name in refusal.facts]
    words = [*values, *(word for value in values for word in value.split())]
    if names_foreign_office(scope, directory, words):
        return True
    systems = set(str(refusal.facts.get("systems", "")).replace(",", " ").split())
    records = filter(None, map(directory.get_record, scope.office_ids if systems else ()))
    return not systems <= {fact.system_id for record in records for fact in record.actings}


class _ScopeChecker:
    """The rules for the differences that one change makes."""

    def __init__(
        self,
        scope: ProvinceScope,
        directory: Directory,
        groups: OfficeGroups,
        change: DirectoryChange,
        now: datetime,
    ) -> None:
        self.before, self.after = directory, directory.advance(change, directory.version)
        self.scope = scope
        self.new_scope = build_province_scope(self.after, scope.province.office_id, now)
        self.groups, self.change, self.now = groups, change, to_micros(now)
        self.group_ids = {group.group_id for group in groups.groups}
        self.differences = list_differences(change)
        new_systems = self.after.get_systems().keys() - directory.get_systems().keys()
        self.systems = scope.list_owned_systems(directory)
        if new_systems:
            self.systems |= self.new_scope.list_owned_systems(self.after) & new_systems
        #: offices and the foreign systems that they may get, such as those of their predecessors
        self.permitted = {
            (fact.successor_id, acting.system_id)
            for fact in change.added
            if isinstance(fact, SuccessionFact) and fact.successor_id != fact.office_id
            for acting in self._get_record(fact.office_id).actings
            if acting.start <= fact.effective < acting.end
        }

    def iter_refused_subjects(self) -> Iterator[str]:
        """Yield the id of the office, system or group of each difference that is not allowed."""
        for difference in self.differences:
            fact = difference.fact
            if isinstance(fact, SystemFact):
                # The tokens of a removed system would work for the next system with its id.
                if fact.system_id not in self.systems or not self.after.get_system(fact.system_id):
                    yield fact.system_id
            elif isinstance(fact, GroupFact):
                if not self._may_change_group(fact, difference):
                    yield fact.group_id
            elif not (self._is_own(fact.office_id, difference) and self._may_state(difference)):
                yield fact.office_id
        for office_id in self.scope.periods.keys() | self.new_scope.periods.keys():
            periods = (each.periods.get(office_id) for each in (self.scope, self.new_scope))
            is_kept = self.before.get_record(office_id) and self.after.get_record(office_id)
            if is_kept and next(periods) != next(periods):
                yield office_id

    def iter_group_intruders(self, affected: dict[datetime, set[str]]) -> Iterator[str]:
        """Yield the offices whose membership of others' groups the province may not change.

        A province may add a commune to the national group of communes if its communes are in it.
        """
        before, scope, groups = self.before, self.scope, self.groups
        below = scope.office_ids - {scope.province.office_id}

        @cache
        def may_join(group: GroupFact, at: datetime) -> bool:
            is_own = is_group_in_scope(scope, before, group, ())
            return is_own or bool(select_members(before, groups, group, below, at))

        for each in iter_membership_changes(before, self.after, groups, affected):
            is_own = each.office_id in scope or each.office_id in self.new_scope
            if not is_own or (each.is_gained and not may_join(each.group, each.at)):
                yield each.office_id

    def iter_blocked_groups(
        self, affected: dict[datetime, set[str]], link_ids: Collection[str]
    ) -> Iterator[str]:
        """Yield the groups with outside members that would get their first member behind a link.

        The national axis knows no local groups, so all documents for them would be refused.
        """

        def has_link(directory: Directory, office_ids: Iterable[str], at: datetime) -> bool:
            systems = (directory.get_office_system(key, at) for key in office_ids)
            return any(system and system.system_id in link_ids for system in systems)

        times = {to_micros(at) for at, keys in affected.items() if has_link(self.after, keys, at)}
        assigned = (fact for fact in self.change.added if isinstance(fact, ActingFact))
        times.update(max(fact.start, self.now) for fact in assigned if fact.system_id in link_ids)
        for group, t in product(self.groups.groups, times):
            if t < group.end and (at := from_micros(max(t, group.start))):
                old, new = (
                    {o.office_id for o in expand_group(each, self.groups, group.group_id, at)}
                    for each in (self.before, self.after)
                )
                is_blocked = has_link(self.after, new, at) and not has_link(self.before, old, at)
                if is_blocked and not new <= self.new_scope.office_ids:
                    yield group.group_id

    def _is_own(self, office_id: str, difference: FactDifference) -> bool:
        """Return whether an office is the province's alone for as long as something differs."""
        return all(
            office_id in scope
            and scope.holds(office_id, *difference.period)
            and scope.office_ids.issuperset(self._list_successors(record, difference))
            for scope, directory in ((self.scope, self.before), (self.new_scope, self.after))
            if (record := directory.get_record(office_id))
        )

    def _list_successors(self, record: OfficeRecord, difference: FactDifference) -> list[str]:
        """Return the successors that inherit a difference. A temporary one ends before they do."""
        ends = (fact.start for fact in record.standings if fact.state == OfficeState.CLOSED)
        end, (start, until) = min(ends, default=MAX_TIMESTAMP), difference.period
        is_routine = isinstance(difference.fact, StandingFact | ContactFact)
        if end == MAX_TIMESTAMP or (is_routine and max(start, self.now) < until <= end):
            return []
        return [fact.successor_id for fact in record.successions if fact.successor_id]

    def _may_state(self, difference: FactDifference) -> bool:
        """Return whether everything that a fact about an office refers to is the province's."""
        match fact := difference.fact:
            case ActingFact():
                is_permitted = (fact.office_id, fact.system_id) in self.permitted
                return not difference.is_gained or is_permitted or fact.system_id in self.systems
            case MemberFact():
                return True
            case _ if getattr(fact, "office_id", "") == self.scope.province.office_id:
                return False
            case ParentFact():
                return self._is_own(fact.parent_id, difference)
            case SuccessionFact() | RuleFact():
                return fact.successor_id is None or self._is_own(fact.successor_id, difference)
            case StandingFact():
                known = {old.level for old in self._get_record(fact.office_id).standings}
                return OfficeLevel.CENTRAL not in {fact.level, *known}
            case CodeFact():
                is_known = any(c.code == fact.code for c in self._get_record(fact.office_id).codes)
                return is_known or self._is_free(fact.code)
        return True

    def _may_change_group(self, group: GroupFact, difference: FactDifference) -> bool:
        facts = self.change.added if difference.is_gained else self.change.retired
        members = (fact for fact in facts if isinstance(fact, MemberFact))
        tops = self.before.get_code_holders(parse_group_rule(group.rule).get("below", ""))
        is_named = group.group_id in self.group_ids or self._is_free(group.group_id)
        return (
            is_named
            and is_group_in_scope(self.scope, self.before, group, members)
            and all(self._is_own(fact.office_id, difference) for fact in tops)
        )

    def _is_free(self, code: str) -> bool:
        """Return whether the province may give a new address to an office or a group."""
        is_foreign = is_foreign_code(self.scope, self.before, code)
        return not is_foreign and not _hides_group(code, self.group_ids)

    def _get_record(self, office_id: str) -> OfficeRecord:
        return self.before.get_record(office_id) or OfficeRecord(office_id, "")


def _hides_group(code: str, group_ids: Collection[str]) -> bool:
    """Return whether an office with this code would receive the documents for a group."""
    return any(code.upper() in (key.upper(), *list_code_corrections(key)) for key in group_ids)
