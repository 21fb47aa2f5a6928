"""Group the active offices by province and by the system that serves them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import datetime
from functools import lru_cache
from typing import NamedTuple

from axis.directory.records import find_valid_fact, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeLevel, OfficeState, to_micros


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
