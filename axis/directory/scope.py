"""Decide which offices and systems belong to the province to which an account is limited."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache
from typing import Final

from axis.directory.borders import find_province, iter_parent_periods
from axis.directory.inheritance import find_direct_heirs, find_inherited_offices
from axis.directory.records import get_office_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    Office,
    OfficeLevel,
    OfficeState,
    to_micros,
)
from axis.errors import AxisError

Period = tuple[int, int]
_ALWAYS: Final = (MIN_TIMESTAMP, MAX_TIMESTAMP)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvinceScope:
    """A province with its subordinate offices, and the closed offices whose documents they get."""

    province: Office
    office_ids: frozenset[str]
    #: when the offices belong to the province whose history ``office_ids`` does not describe
    periods: Mapping[str, Sequence[Period]] = field(default_factory=dict, compare=False)
    at: datetime | None = field(default=None, compare=False)  #: the time that it describes
    #: the systems that also have rights outside the province, other than through their offices
    shared_system_ids: frozenset[str] = field(default=frozenset(), compare=False)

    def __contains__(self, office_id: object) -> bool:
        return office_id in self.office_ids

    def holds(self, office_id: str, start: int = MIN_TIMESTAMP, end: int = MAX_TIMESTAMP) -> bool:
        """Return whether an office belongs to the province throughout a period."""
        if office_id not in self.periods:
            return office_id in self.office_ids
        return any(first <= start and end <= last for first, last in self.periods[office_id])

    def require_offices(self, office_ids: Iterable[str]) -> None:
        """Check that all offices belong to the province.

        Raises:
            AxisError: ``signin.other-province``: one of them does not.
        """
        if not self.office_ids.issuperset(office_ids):
            raise AxisError("signin.other-province", province=self.province.name)

    def list_systems(self, directory: Directory, at: datetime) -> frozenset[str]:
        """Return the ids of the systems that act for at least one office of the province."""
        systems = (directory.get_office_system(office_id, at) for office_id in self.office_ids)
        return frozenset(system.system_id for system in systems if system is not None)

    def owns_system(self, directory: Directory, system_id: str) -> bool:
        """Return whether a system has offices, and acts for each only while it is the province's.

        A system's credentials give access to the documents of all its offices, so a system that
        is shared with another province can only be administered nationally. So can a peer.
        """
        return system_id in self.list_owned_systems(directory)

    def list_owned_systems(self, directory: Directory) -> frozenset[str]:
        """Return the ids of all systems for which :meth:`owns_system` is true."""
        inside: set[str] = set()
        outside = set(self.shared_system_ids)
        for record in directory.iter_records():
            for acting in record.actings:
                is_inside = self.holds(record.office_id, acting.start, acting.end)
                (inside if is_inside else outside).add(acting.system_id)
        return frozenset(key for key in inside - outside if not directory.is_peer(key))

    def require_system(self, directory: Directory, system_id: str) -> None:
        """Check that the province owns a system.

        Raises:
            AxisError: ``signin.other-province``: it does not.
        """
        if not self.owns_system(directory, system_id):
            raise AxisError("signin.other-province", province=self.province.name)


def require_province(directory: Directory, code: str, at: datetime) -> Office:
    """Return the province with the given code.

    Raises:
        OfficeUnknownError: no office has the code.
        AxisError: ``signin.not-a-province``: the office is not the top office of a province.
    """
    office = directory.require_office(code, at)
    if not _is_province(directory, office, at):
        raise AxisError("signin.not-a-province", office=office.name, code=code)
    return office


def list_provinces(directory: Directory, at: datetime) -> list[Office]:
    """Return the top offices of the provinces that exist at the given time, sorted by code."""
    t = to_micros(at)
    offices = (
        get_office_at(record, t)
        for record in directory.iter_records()
        if (status := get_status_at(record, t))
        and status.level == OfficeLevel.PROVINCIAL
        and status.state != OfficeState.CLOSED
    )
    provinces = (office for office in offices if _is_province(directory, office, at))
    return sorted(provinces, key=lambda office: office.code)


def build_province_scope(directory: Directory, province_id: str, at: datetime) -> ProvinceScope:
    """Return the scope of a province at the given time.

    Raises:
        AxisError: ``signin.other-province``: the province is no longer in the directory.
    """
    province = directory.get_office(province_id, at)
    if province is None:
        raise AxisError("signin.other-province", province=province_id)
    t = to_micros(at)
    periods = _trace_subordinates(directory, province_id, at)
    below = {key for key, spans in periods.items() if any(a <= t < b for a, b in spans)}
    office_ids = _follow_successions(directory, below, t)
    for office_id in office_ids - below:  # an office from elsewhere that the province has inherited
        record = directory.get_record(office_id)
        since = record.standings[-1].start if record and record.parents else MIN_TIMESTAMP
        periods[office_id] = _merge([*periods.get(office_id, ()), (since, MAX_TIMESTAMP)])
    periods = {k: v for k, v in periods.items() if v != [_ALWAYS] or k not in office_ids}
    return ProvinceScope(
        province=province, office_ids=frozenset(office_ids), periods=periods, at=at
    )


def _trace_subordinates(
    directory: Directory, province_id: str, at: datetime
) -> dict[str, list[Period]]:
    """Return when each office is below a province, or below one that has merged into it."""
    t = to_micros(at)
    merged = find_inherited_offices(directory, province_id, at)
    tops = [key for key in merged if find_province(directory, key, t, as_of=MIN_TIMESTAMP) == key]
    periods = {key: [_ALWAYS] for key in (province_id, *tops)}
    unvisited = list(periods)
    while unvisited:
        parent_id = unvisited.pop()
        for child in filter(
            None, map(directory.get_record, directory.iter_all_children(parent_id))
        ):
            known = periods.get(child.office_id, [])
            shared = [
                (max(start, first), min(end, last))
                for key, start, end in iter_parent_periods(child)
                for first, last in (periods[parent_id] if key == parent_id else ())
            ]
            if (spans := _merge([*known, *shared])) != known:
                periods[child.office_id] = spans
                unvisited.append(child.office_id)
    return periods


def _follow_successions(directory: Directory, below: set[str], t: int) -> set[str]:
    """Return the offices whose documents are a province's. A closed office follows its heir."""
    candidates = list(below)
    seen = set(below)
    for office_id in candidates:  # the list grows while it is iterated over
        found = {old.office_id for old in directory.iter_predecessors(office_id)} - seen
        candidates += found
        seen |= found

    @cache
    def is_inside(office_id: str) -> bool:
        record = directory.get_record(office_id) if office_id in seen else None
        successors = record and find_direct_heirs(record, t, undecided=True)
        if not (record and successors):
            return office_id in below
        is_decided = bool(find_direct_heirs(record, t, undecided=False))
        return all(map(is_inside, successors)) or (not is_decided and office_id in below)

    return set(filter(is_inside, candidates))


def _merge(periods: Iterable[Period]) -> list[Period]:
    merged: list[Period] = []
    for start, end in sorted(period for period in periods if period[0] < period[1]):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        else:
            merged.append((start, end))
    return merged


def _is_province(directory: Directory, office: Office, at: datetime) -> bool:
    parent = directory.get_office(office.parent_id, at) if office.parent_id else None
    is_top = parent is None or parent.level == OfficeLevel.CENTRAL
    return office.level == OfficeLevel.PROVINCIAL and is_top
