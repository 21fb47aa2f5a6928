"""Decide whether a planned directory change stays within one province.

The check reads only the facts that are added and retired, so it covers every kind of change,
including side effects such as subordinate offices that move to a successor.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable
from typing import Final

from axis.directory.change import DirectoryChange
from axis.directory.codes import list_code_corrections
from axis.directory.groups import OfficeGroups, parse_group_rule
from axis.directory.records import OfficeRecord, StoredFact
from axis.directory.scope import ProvinceScope
from axis.directory.snapshot import Directory
from axis.directory.values import (
    ActingFact,
    CodeFact,
    GroupFact,
    MemberFact,
    OfficeFact,
    OfficeLevel,
    OfficeState,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
)
from axis.errors import Refusal

#: The part of a code that names its ministry or province: ``H49`` in ``H49.12``.
_TOP_LEVEL_PART: Final = re.compile(r"(?<![^.])[A-Z]\d\d(?![^.])")
#: The facts of directory errors that hold codes or ids of offices.
_OFFICE_FACTS: Final = ("code", "example", "office", "office_id", "way")


def find_scope_violations(
    scope: ProvinceScope, directory: Directory, groups: OfficeGroups, change: DirectoryChange
) -> set[str]:
    """Return the ids of the offices, systems and groups that a province may not change this way.

    A province may change the offices below its top office and add new ones there. Every parent,
    successor, system, code and group member that the change names must also be its own.
    """
    checker = _ScopeChecker(scope, directory, groups, change)
    violations = {key for key in change.list_office_ids() if not checker.may_change_office(key)}
    for facts in (change.added, change.retired):
        members = [fact for fact in facts if isinstance(fact, MemberFact)]
        for fact in facts:
            if isinstance(fact, SystemFact):
                violations.add(fact.system_id)
            elif isinstance(fact, GroupFact):
                if not is_group_in_scope(scope, directory, fact, members):
                    violations.add(fact.group_id)
            elif not checker.may_state(fact):
                violations.add(fact.office_id)
    return violations


def is_group_in_scope(
    scope: ProvinceScope, directory: Directory, group: GroupFact, members: Iterable[MemberFact]
) -> bool:
    """Return whether a group has a rule or members, and can contain only a province's offices."""
    named = [member.office_id for member in members if member.group_id == group.group_id]
    if group.rule:
        holders = directory.get_code_holders(parse_group_rule(group.rule).get("below", ""))
        if not holders:
            return False
        named += [fact.office_id for fact in holders]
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
    """The rules for the offices and facts of one change."""

    def __init__(
        self,
        scope: ProvinceScope,
        directory: Directory,
        groups: OfficeGroups,
        change: DirectoryChange,
    ) -> None:
        self.scope = scope
        self.directory = directory
        self.group_ids = {group.group_id for group in groups.groups}
        self.added: dict[str, list[StoredFact]] = defaultdict(list)
        self.retired = set(change.retired)
        self.new_ids: set[str] = set()
        self.inherited: set[tuple[str | None, str]] = set()  #: successors and their systems
        for fact in change.added:
            if isinstance(fact, OfficeFact) and directory.get_record(fact.office_id) is None:
                self.new_ids.add(fact.office_id)
            if not isinstance(fact, (SystemFact, GroupFact)):
                self.added[fact.office_id].append(fact)
        for fact in (*change.added, *change.retired):
            if isinstance(fact, SuccessionFact) and fact.successor_id != fact.office_id:
                actings = self._get_record(fact.office_id).actings
                self.inherited |= {(fact.successor_id, acting.system_id) for acting in actings}

    def may_change_office(self, office_id: str) -> bool:
        """Return whether an office is below the top office, and stays there after the change."""
        if office_id == self.scope.province.office_id or not self._is_own(office_id):
            return False
        record, added = self._get_record(office_id), self.added.get(office_id, [])
        if OfficeFact(office_id, record.kind) in self.retired:
            return True
        parents = [fact for fact in record.parents if fact not in self.retired]
        parents += [fact for fact in added if isinstance(fact, ParentFact)]
        return bool(parents) and self._is_own(max(parents, key=lambda f: f.start).parent_id)

    def may_state(self, fact: StoredFact) -> bool:
        """Return whether everything that an added or retired fact refers to is the province's."""
        match fact:
            case ParentFact():
                return self._is_own(fact.parent_id)
            case SuccessionFact():
                return fact.successor_id is None or self._is_own(fact.successor_id)
            case RuleFact():
                return self._has_only_own_successors(self._get_record(fact.office_id))
            case StandingFact():
                known = {old.level for old in self._get_record(fact.office_id).standings}
                return fact.level != OfficeLevel.CENTRAL and OfficeLevel.CENTRAL not in known
            case CodeFact():
                return self._may_use_code(fact)
            case ActingFact():
                is_inherited = (fact.office_id, fact.system_id) in self.inherited
                return is_inherited or self.scope.owns_system(self.directory, fact.system_id)
            case MemberFact():
                return fact.office_id in self.scope
        return True

    def _is_own(self, office_id: str) -> bool:
        """Return whether an office is the province's alone, unlike one divided between two."""
        if office_id not in self.scope:
            return office_id in self.new_ids
        record = self._get_record(office_id)
        is_closed = any(fact.state == OfficeState.CLOSED for fact in record.standings)
        return not is_closed or self._has_only_own_successors(record)

    def _has_only_own_successors(self, record: OfficeRecord) -> bool:
        successors = {fact.successor_id for fact in record.successions if fact.successor_id}
        return self.scope.office_ids.issuperset(successors)

    def _may_use_code(self, fact: CodeFact) -> bool:
        if any(old.code == fact.code for old in self._get_record(fact.office_id).codes):
            return True
        words = [fact.code, *_TOP_LEVEL_PART.findall(fact.code.upper())]
        is_foreign = names_foreign_office(self.scope, self.directory, words)
        return not is_foreign and not _hides_group(fact.code, self.group_ids)

    def _get_record(self, office_id: str) -> OfficeRecord:
        return self.directory.get_record(office_id) or OfficeRecord(office_id, "")


def _hides_group(code: str, group_ids: Collection[str]) -> bool:
    """Return whether an office with this code would receive the documents for a group."""
    return any(code == key or code in list_code_corrections(key) for key in group_ids)
