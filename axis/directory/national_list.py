"""Plan the changes that bring the national axis's list of offices into the directory.

The list adds offices, renames them and assigns them to the link. It never changes a local office,
and never closes one, because it does not name successors.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, NamedTuple

from msgspec import structs

from axis.directory.borders import find_province
from axis.directory.change import DirectoryChange
from axis.directory.codes import guess_code_scheme, list_code_spellings, normalize_new_code
from axis.directory.office_rows import derive_office_id
from axis.directory.records import OfficeRecord, SnapshotFact, find_valid_fact, get_code_at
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
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text, is_same_name

#: Codes of the national axis itself, which cannot be addressed.
RESERVED_CODE_MARKER: Final = "W00"
_MAX_NAME_LENGTH: Final = 500
_MAX_DEPTH: Final = 16
_PROVINCE_CODE: Final = re.compile(r"(?:^|\.)H\d\d(?:\.|$)")
_COMMUNE_NAME: Final = re.compile(r"(?i)(?:ubnd|(?:ủy|uỷ) ban nhân dân) (?:xã|phường|đặc khu) ")
_ALWAYS: Final = (MIN_TIMESTAMP, MAX_TIMESTAMP)


class ListedOffice(NamedTuple):
    """A row of the national list."""

    code: str
    name: str
    parent_code: str = ""
    old_code: str = ""

    @property
    def codes(self) -> tuple[str, ...]:
        """The codes by which the office can be addressed."""
        return (self.code, self.old_code) if self.old_code else (self.code,)


@dataclass(frozen=True, slots=True)
class OfficeListPlan:
    """The planned effect of a part of the list."""

    change: DirectoryChange
    added: int
    changed: int

    def summary(self) -> dict[str, int]:
        """Return the counts that are stored with the directory change."""
        return {"added": self.added, "changed": self.changed}


def clean_office_list(rows: Sequence[ListedOffice]) -> list[ListedOffice]:
    """Return the usable rows, each office once and after its parent."""
    offices: dict[str, ListedOffice] = {}
    for row in rows:
        code, name = _clean_code(row.code), clean_up_text(row.name[:_MAX_NAME_LENGTH])
        if code and name and code not in offices:
            parent, old = _clean_code(row.parent_code), _clean_code(row.old_code)
            offices[code] = ListedOffice(code, name, parent, old)

    def measure_depth(row: ListedOffice) -> int:
        depth = 0
        while row.parent_code in offices and depth < _MAX_DEPTH:
            row, depth = offices[row.parent_code], depth + 1
        return depth

    uses = Counter([*offices, *(row.old_code for row in offices.values())])
    ordered = sorted((measure_depth(row), place, row) for place, row in enumerate(offices.values()))
    return [
        row._replace(
            parent_code=row.parent_code if depth < _MAX_DEPTH else "",
            old_code="" if uses[row.old_code] > 1 else row.old_code,
        )
        for depth, _, row in ordered
    ]


def list_local_offices(directory: Directory, now: datetime) -> list[OfficeRecord]:
    """Return the offices that a system of this installation serves, now or later."""
    t = to_micros(now)
    return [
        record
        for record in directory.iter_records()
        if any(fact.end > t and not directory.is_peer(fact.system_id) for fact in record.actings)
    ]


def list_unknown_codes(
    local: Sequence[OfficeRecord], rows: Sequence[ListedOffice], now: datetime
) -> list[str]:
    """Return the codes of the open local offices that the list does not have."""
    t, listed = to_micros(now), {code for row in rows for code in row.codes}
    return sorted(
        get_code_at(record, t)
        for record in local
        if (codes := [fact.code for fact in record.codes if fact.start <= t < fact.end])
        and all(listed.isdisjoint(list_code_spellings(code)) for code in codes)
    )


def plan_listed_offices(
    directory: Directory,
    rows: Sequence[ListedOffice],
    *,
    system_id: str,
    own_provinces: Collection[str],
    is_group: Callable[[str], bool],
    now: datetime,
) -> OfficeListPlan:
    """Return the change for some rows of a cleaned list.

    A known office without a system counts as local if it lies in one of ``own_provinces``.
    """
    draft, t, added, changed = directory.create_draft(), to_micros(now), 0, 0
    for row in rows:
        holders = {fact.office_id for code in row.codes for fact in draft.get_code_holders(code)}
        office = draft.find(row.code, now) or (row.old_code and draft.find(row.old_code, now))
        if any(map(is_group, row.codes)) or (holders and not office):
            continue  # only an operator may reuse a code
        if not office:
            draft.apply(DirectoryChange(added=tuple(_iter_new_facts(draft, row, system_id, now))))
            added += 1
        elif (record := draft.get_record(office.office_id)) and _is_outside(
            draft, record, system_id, own_provinces, t
        ):
            change = _plan_update(draft, record, row, system_id, t)
            draft.apply(change)
            changed += bool(change)
    return OfficeListPlan(draft.get_net_change(), added, changed)


def _clean_code(text: str) -> str:
    try:
        return "" if RESERVED_CODE_MARKER in text else normalize_new_code(text.strip())
    except AxisError:
        return ""


def _is_outside(
    directory: Directory, record: OfficeRecord, system_id: str, own: Collection[str], t: int
) -> bool:
    if record.actings:
        return {fact.system_id for fact in record.actings if fact.end > t} == {system_id}
    return find_province(directory, record.office_id, t, as_of=t) not in own


def _iter_new_facts(
    directory: Directory, row: ListedOffice, system_id: str, now: datetime
) -> Iterator[SnapshotFact]:
    office_id, level = derive_office_id(row.code, MIN_TIMESTAMP), OfficeLevel.CENTRAL
    if _PROVINCE_CODE.search(row.code):
        level = OfficeLevel.COMMUNE if _COMMUNE_NAME.match(row.name) else OfficeLevel.PROVINCIAL
    yield OfficeFact(office_id, OfficeKind.OTHER)
    yield StandingFact(office_id, level, OfficeState.ACTIVE, *_ALWAYS)
    yield NameFact(office_id, row.name, False, *_ALWAYS)
    for code in dict.fromkeys(row.codes):
        yield CodeFact(office_id, code, guess_code_scheme(code), *_ALWAYS)
    if row.parent_code and (parent := directory.find(row.parent_code, now)):
        yield ParentFact(office_id, parent.office_id, *_ALWAYS)
    yield ActingFact(office_id, system_id, *_ALWAYS)


def _plan_update(
    directory: Directory, record: OfficeRecord, row: ListedOffice, system_id: str, t: int
) -> DirectoryChange:
    office_id, added, retired = record.office_id, list[SnapshotFact](), list[SnapshotFact]()
    if not record.actings:
        added.append(ActingFact(office_id, system_id, *_ALWAYS))
    for code in dict.fromkeys(row.codes):
        if not directory.get_code_holders(code):
            added.append(CodeFact(office_id, code, guess_code_scheme(code), *_ALWAYS))
    name = find_valid_fact([fact for fact in record.names if not fact.variant], t)
    is_named = directory.get_code_holders(row.code)[:1] and get_code_at(record, t) in (
        list_code_spellings(row.code)
    )
    if name and is_named and name.start < t and not is_same_name(name.name, row.name):
        retired.append(name)
        added += [structs.replace(name, end=t), structs.replace(name, name=row.name, start=t)]
    return DirectoryChange(added=tuple(added), retired=tuple(retired))
