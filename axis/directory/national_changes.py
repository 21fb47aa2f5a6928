"""Plan the changes that bring the national axis's list of offices into the directory.

The list adds outside offices, assigns them to the link, and changes their name, parent, level and
codes. An office without a system is an outside office, also if it belongs to the province. The list
never changes a local office, and never closes an office, because it names no successors.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final, NamedTuple, Self, TypeVar

from msgspec import structs

from axis.directory.change import DirectoryChange
from axis.directory.codes import guess_code_scheme, list_code_corrections
from axis.directory.groups import OfficeGroups
from axis.directory.national_list import (
    ListedOffice,
    get_code_key,
    index_by_code,
    list_local_offices,
    rank_row,
)
from axis.directory.office_rows import derive_office_id
from axis.directory.records import OfficeRecord, SnapshotFact, find_valid_fact, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    NameFact,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    StandingFact,
    to_micros,
)
from axis.formats.spelling import is_same_name

_PROVINCE_CODE: Final = re.compile(r"(?:^|\.)H\d\d(?:\.|$)")
_COMMUNE_NAME: Final = re.compile(r"(?i)(?:ubnd |(?:ủy|uỷ) ban nhân dân )?(?:xã|phường|đặc khu) ")
_COMMUNE_WORD: Final = re.compile(r"(?i)\b(?:xã|phường|đặc khu) ")
_ALWAYS: Final = (MIN_TIMESTAMP, MAX_TIMESTAMP)
_Fact = TypeVar("_Fact", NameFact, ParentFact, StandingFact)


class DifferenceReason(StrEnum):
    """The reason why a difference between the list and the directory is left to an operator."""

    CODE_IN_USE = "code-in-use"  #: the code belongs to a group, or to another or a closed office
    DUPLICATE = "duplicate"  #: the directory has one office for this row and another row
    NO_PARENT = "no-parent"  #: the office has a parent here, but the list names no known one
    PARENT_CYCLE = "parent-cycle"  #: the listed parent is below the office here
    ABOVE_LOCAL = "above-local"  #: a new parent or level would affect the local offices below it
    NOT_APPROVED = "not-approved"  #: the office was added, or lost its system, after the link
    NOT_LISTED = "not-listed"  #: the list lacks an open office of the link


class OfficeDifference(NamedTuple):
    """A difference that was not applied."""

    code: str
    reason: DifferenceReason


@dataclass(frozen=True, slots=True)
class OfficeListPlan:
    """The planned effect of a part of the list."""

    change: DirectoryChange
    added: int
    changed_codes: frozenset[str]
    differences: Mapping[ListedOffice, Sequence[OfficeDifference]]

    def summary(self) -> dict[str, int]:
        """Return the counts that are stored with the directory change."""
        return {"added": self.added, "changed": len(self.changed_codes)}


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeListContext:
    """The facts that hold for all parts of one synchronisation."""

    system_id: str
    now: datetime
    group_keys: frozenset[str]  #: the keys of the codes that would take a group's address
    listed: Mapping[str, ListedOffice]  #: the rows of the cleaned list, by the key of each code
    local: Sequence[OfficeRecord]  #: the offices that a system of this installation serves
    above_local_ids: frozenset[str]
    unapproved_ids: frozenset[str] = frozenset()  #: the link may not take these offices over

    @classmethod
    def build(
        cls,
        directory: Directory,
        rows: Sequence[ListedOffice],
        *,
        system_id: str,
        groups: OfficeGroups,
        now: datetime,
    ) -> Self:
        """Return the context for a cleaned list and the directory before its first change."""
        local, t = list_local_offices(directory, now), to_micros(now)
        return cls(
            system_id=system_id,
            now=now,
            group_keys=frozenset(
                get_code_key(code)
                for group in groups.groups
                for code in (group.group_id, *list_code_corrections(group.group_id))
            ),
            listed=index_by_code(rows),
            local=local,
            above_local_ids=frozenset(
                above for record in local for above in _list_lineage(directory, record.office_id, t)
            ),
        )

    def is_outside(self, record: OfficeRecord, t: int) -> bool:
        """Return whether the list may change an office."""
        systems = {fact.system_id for fact in record.actings if fact.end > t}
        return not record.actings or systems == {self.system_id}


def plan_listed_offices(
    directory: Directory, rows: Sequence[ListedOffice], context: OfficeListContext
) -> OfficeListPlan:
    """Return the change for some rows of a cleaned list, and the differences that remain."""
    draft, t = directory.create_draft(), to_micros(context.now)
    added, changed, differences = 0, set[str](), dict[ListedOffice, list[OfficeDifference]]()
    for row in rows:
        record = _find_row_office(draft, row, t)
        if record and not context.is_outside(record, t):
            continue
        is_taken = not record and any(map(draft.get_code_holders, row.codes))
        if is_taken or not context.group_keys.isdisjoint(map(get_code_key, row.codes)):
            differences[row] = [OfficeDifference(row.code, DifferenceReason.CODE_IN_USE)]
        elif not record:
            facts = _iter_new_facts(draft, row, context.system_id, t)
            draft.apply(DirectoryChange(added=tuple(facts)))
            added += 1
        elif not record.actings and record.office_id in context.unapproved_ids:
            differences[row] = [OfficeDifference(row.code, DifferenceReason.NOT_APPROVED)]
        elif _has_better_row(draft, record, row, context.listed, t):
            differences[row] = [OfficeDifference(row.code, DifferenceReason.DUPLICATE)]
        else:
            update = _OfficeUpdate(draft, record, row, context, t)
            if change := update.plan():
                draft.apply(change)
                changed.add(row.code)
            if update.differences:
                differences[row] = update.differences
    return OfficeListPlan(draft.get_net_change(), added, frozenset(changed), differences)


class _OfficeUpdate:
    """The changes that make a known outside office agree with its row from the time ``t``."""

    def __init__(
        self,
        directory: Directory,
        record: OfficeRecord,
        row: ListedOffice,
        context: OfficeListContext,
        t: int,
    ) -> None:
        self._directory, self._record, self._row, self._t = directory, record, row, t
        self._system_id = context.system_id
        self._is_above_local = record.office_id in context.above_local_ids
        self._added, self._retired = list[SnapshotFact](), list[SnapshotFact]()
        self.differences: list[OfficeDifference] = []

    def plan(self) -> DirectoryChange:
        record, row = self._record, self._row
        if not record.actings:
            self._added.append(ActingFact(record.office_id, self._system_id, *_ALWAYS))
        name = find_valid_fact([fact for fact in record.names if not fact.variant], self._t)
        if name and not is_same_name(name.name, row.name):
            self._replace(name, name=row.name)
        self._plan_codes()
        self._plan_level()
        self._plan_parent()
        return DirectoryChange(added=tuple(self._added), retired=tuple(self._retired))

    def _plan_codes(self) -> None:
        office_id = self._record.office_id
        for code in dict.fromkeys(self._row.codes):
            holders = self._directory.get_code_holders(code)
            if not holders:
                self._added.append(CodeFact(office_id, code, guess_code_scheme(code), *_ALWAYS))
            elif all(fact.office_id != office_id for fact in holders):
                self.differences.append(OfficeDifference(code, DifferenceReason.CODE_IN_USE))

    def _plan_level(self) -> None:
        """Correct the level, unless an operator has set one that the list does not contradict."""
        record, row = self._record, self._row
        standing, level = (
            find_valid_fact(record.standings, self._t),
            _guess_level(row.code, row.name),
        )
        if standing is None or standing.level == level:
            return
        if standing.level == OfficeLevel.COMMUNE and _COMMUNE_WORD.search(row.name):
            return
        codes = [*row.codes, *(fact.code for fact in record.codes)]
        names = row.name, get_name_at(record, self._t)
        is_guess = any(standing.level == _guess_level(c, name) for c in codes for name in names)
        if not is_guess and level is not OfficeLevel.COMMUNE:
            return
        if self._is_above_local:
            self._report(DifferenceReason.ABOVE_LOCAL)
        else:
            self._replace(standing, level=level)

    def _plan_parent(self) -> None:
        record, t = self._record, self._t
        current = find_valid_fact(record.parents, t)
        parent = _find_office(self._directory, self._row.parent_code, t)
        if parent is None or parent.office_id == record.office_id:
            if current:
                self._report(DifferenceReason.NO_PARENT)
        elif current and current.parent_id == parent.office_id:
            return
        elif self._is_above_local:
            self._report(DifferenceReason.ABOVE_LOCAL)
        elif record.office_id in _list_lineage(self._directory, parent.office_id, t):
            self._report(DifferenceReason.PARENT_CYCLE)
        elif current:
            self._replace(current, parent_id=parent.office_id)
        else:
            end = min((f.start for f in record.parents if f.start > t), default=MAX_TIMESTAMP)
            self._added.append(ParentFact(record.office_id, parent.office_id, t, end))

    def _replace(self, fact: _Fact, **values: str) -> None:
        """Change a fact from now on. The past and any scheduled change remain."""
        self._retired.append(fact)
        if fact.start < self._t:
            self._added.append(structs.replace(fact, end=self._t))
        self._added.append(structs.replace(fact, start=self._t, **values))

    def _report(self, reason: DifferenceReason) -> None:
        self.differences.append(OfficeDifference(self._row.code, reason))


def _find_office(directory: Directory, code: str, t: int) -> OfficeRecord | None:
    fact = find_valid_fact(directory.get_code_holders(code), t) if code else None
    # The look-up also restores leading zeros, which a list from a server has not lost.
    is_same = fact and get_code_key(fact.code) == get_code_key(code)
    return directory.get_record(fact.office_id) if fact and is_same else None


def _find_row_office(directory: Directory, row: ListedOffice, t: int) -> OfficeRecord | None:
    return _find_office(directory, row.code, t) or _find_office(directory, row.old_code, t)


def _has_better_row(
    directory: Directory,
    record: OfficeRecord,
    row: ListedOffice,
    listed: Mapping[str, ListedOffice],
    t: int,
) -> bool:
    """Return whether another row describes the same office, and is preferred."""
    if len(record.codes) == 1:
        return False
    found = {listed.get(get_code_key(fact.code), row) for fact in record.codes} - {row}
    rivals = [other for other in found if _find_row_office(directory, other, t) is record]
    return bool(rivals) and row != min(
        [row, *rivals], key=lambda r: (_find_office(directory, r.code, t) is None, rank_row(r))
    )


def _list_lineage(directory: Directory, office_id: str, t: int) -> list[str]:
    """Return the ids of an office and of its ancestors."""
    lineage = [office_id]
    while (
        (record := directory.get_record(lineage[-1]))
        and (parent := find_valid_fact(record.parents, t))
        and parent.parent_id not in lineage
    ):
        lineage.append(parent.parent_id)
    return lineage


def _guess_level(code: str, name: str) -> OfficeLevel:
    """Derive a level from a code and a name, because the list has none."""
    if not _PROVINCE_CODE.search(code):
        return OfficeLevel.CENTRAL
    return OfficeLevel.COMMUNE if _COMMUNE_NAME.match(name) else OfficeLevel.PROVINCIAL


def _iter_new_facts(
    directory: Directory, row: ListedOffice, system_id: str, t: int
) -> Iterator[SnapshotFact]:
    office_id = derive_office_id(row.code, MIN_TIMESTAMP)
    yield OfficeFact(office_id, OfficeKind.OTHER)
    yield StandingFact(office_id, _guess_level(row.code, row.name), OfficeState.ACTIVE, *_ALWAYS)
    yield NameFact(office_id, row.name, False, *_ALWAYS)
    for code in dict.fromkeys(row.codes):
        yield CodeFact(office_id, code, guess_code_scheme(code), *_ALWAYS)
    if parent := _find_office(directory, row.parent_code, t):
        yield ParentFact(office_id, parent.office_id, *_ALWAYS)
    yield ActingFact(office_id, system_id, *_ALWAYS)
