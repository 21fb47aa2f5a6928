"""Group the active offices by province and by the system that serves them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import lru_cache
from typing import Final, NamedTuple

from axis.directory.records import find_valid_fact, get_code_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeLevel, OfficeState, to_micros

#: The part of a code that names a province, in the formats 000.12.34.H41 and H41.34.12.
_PROVINCE_PART: Final = re.compile(r"^H\d\d\b|\bH\d\d$")


class OfficeGroup(NamedTuple):
    """The active offices of one province that one system serves."""

    province_id: str  #: empty for offices that belong to no province
    system_id: str | None
    office_ids: Sequence[str]


def group_active_offices(directory: Directory, at: datetime) -> Sequence[OfficeGroup]:
    """Group the offices that are active at a given time.

    The result is cached until the directory changes or its next scheduled change takes effect.
    """
    start, _ = directory.find_stable_period(to_micros(at))
    return _group_offices(directory, start)


def list_own_office_ids(directory: Directory, province_code: str, at: datetime) -> frozenset[str]:
    """Return the active offices for which a province's own axis is responsible.

    These are the offices that local systems serve, and those that belong to the province by their
    parents or their code. Without ``province_code``, it is the province of most local offices.
    """
    start, _ = directory.find_stable_period(to_micros(at))
    return _find_own_offices(directory, province_code, start)


@lru_cache(maxsize=1)
def _find_own_offices(directory: Directory, province_code: str, t: int) -> frozenset[str]:
    def parse_province(office_id: str) -> str:
        record = directory.get_record(office_id)
        found = _PROVINCE_PART.search(get_code_at(record, t).upper()) if record else None
        return found[0] if found else ""

    provinces: dict[str, str] = {}
    local: set[str] = set()
    for group in _group_offices(directory, t):
        above = parse_province(group.province_id)
        provinces |= {key: above or parse_province(key) for key in group.office_ids}
        if group.system_id and not directory.is_peer(group.system_id):
            local.update(group.office_ids)
    named = _PROVINCE_PART.search(province_code.upper())
    counts = Counter(filter(None, map(provinces.get, local)))
    own = named[0] if named else max(sorted(counts), key=counts.__getitem__, default=None)
    return frozenset(local | {key for key, province in provinces.items() if province == own})


def select_commune_ids(directory: Directory, ids: frozenset[str], at: datetime) -> frozenset[str]:
    """Return those of some offices that are at the commune level. The result is cached."""
    return _select_communes(directory, ids, directory.find_stable_period(to_micros(at))[0])


@lru_cache(maxsize=2)
def _select_communes(directory: Directory, ids: frozenset[str], t: int) -> frozenset[str]:
    return frozenset(
        record.office_id
        for record in filter(None, map(directory.get_record, ids))
        if (status := get_status_at(record, t)) and status.level == OfficeLevel.COMMUNE
    )


def find_province_id(directory: Directory, code: str, at: datetime) -> str:
    """Return the id of an office's province, or "" if it belongs to none.

    Raises:
        OfficeUnknownError: no office has the code.
    """
    office = directory.require_office(code, at)
    return _make_province_lookup(directory, to_micros(at))(office.office_id)


@lru_cache(maxsize=1)
def _group_offices(directory: Directory, t: int) -> Sequence[OfficeGroup]:
    province_of = _make_province_lookup(directory, t)
    groups: dict[tuple[str, str | None], list[str]] = {}
    for record in directory.iter_records():
        status = get_status_at(record, t)
        if status is not None and status.state == OfficeState.ACTIVE:
            acting = find_valid_fact(record.actings, t)
            key = province_of(record.office_id), acting.system_id if acting else None
            groups.setdefault(key, []).append(record.office_id)
    return tuple(OfficeGroup(*key, tuple(office_ids)) for key, office_ids in groups.items())


def _make_province_lookup(directory: Directory, t: int) -> Callable[[str], str]:
    """Return a function that maps an office id to the id of its province.

    The province is the highest provincial-level office among the office and its ancestors.
    """
    known: dict[str, str] = {}

    def province_of(office_id: str) -> str:
        found = known.get(office_id)
        if found is not None:
            return found
        known[office_id] = ""  # ends the search if the data contain a cycle
        record = directory.get_record(office_id)
        if record is None:
            return ""
        parent, status = find_valid_fact(record.parents, t), get_status_at(record, t)
        above = province_of(parent.parent_id) if parent else ""
        is_province = status is not None and status.level == OfficeLevel.PROVINCIAL
        known[office_id] = above or (office_id if is_province else "")
        return known[office_id]

    return province_of
