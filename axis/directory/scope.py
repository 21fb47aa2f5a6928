"""Decide which offices and systems belong to the province to which an account is limited."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from axis.directory.records import OfficeRecord, get_office_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvinceScope:
    """A province with its subordinate offices, and the closed offices that they succeeded."""

    province: Office
    office_ids: frozenset[str]

    def __contains__(self, office_id: object) -> bool:
        return office_id in self.office_ids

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
        """Return whether a system has offices, and has never had one outside the province.

        A system's credentials give access to the documents of all its offices, so a system that
        is shared with another province can only be administered nationally.
        """
        records = directory.list_all_system_offices(system_id)
        return bool(records) and all(record.office_id in self for record in records)

    def list_owned_systems(self, directory: Directory) -> frozenset[str]:
        """Return the ids of all systems for which :meth:`owns_system` is true."""
        inside: set[str] = set()
        outside: set[str] = set()
        for record in directory.iter_records():
            for acting in record.actings:
                (inside if record.office_id in self.office_ids else outside).add(acting.system_id)
        return frozenset(inside - outside)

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
    found, unvisited = {province_id}, [province_id]
    while unvisited:
        office_id = unvisited.pop()
        children = map(directory.get_record, directory.iter_all_children(office_id))
        related = {
            child.office_id for child in children if child and _get_parent_id(child, t) == office_id
        }
        related.update(
            old.office_id for old in directory.iter_predecessors(office_id) if _is_closed(old, t)
        )
        unvisited.extend(related - found)
        found |= related
    return ProvinceScope(province=province, office_ids=frozenset(found))


def _is_province(directory: Directory, office: Office, at: datetime) -> bool:
    parent = directory.get_office(office.parent_id, at) if office.parent_id else None
    is_top = parent is None or parent.level == OfficeLevel.CENTRAL
    return office.level == OfficeLevel.PROVINCIAL and is_top


def _get_parent_id(record: OfficeRecord, t: int) -> str:
    """Return an office's current or last parent, or its first parent if it is only planned."""
    begun = [fact for fact in record.parents if fact.start <= t]
    return (begun[-1] if begun else record.parents[0]).parent_id


def _is_closed(record: OfficeRecord, t: int) -> bool:
    status = get_status_at(record, t)
    return status is not None and status.state == OfficeState.CLOSED
