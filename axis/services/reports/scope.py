"""Select the offices of a report, and group their statistics."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Protocol, TypeVar

import sqlalchemy as sa

from axis.directory.resolution import find_code_holder
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeLevel, to_micros
from axis.errors import AxisError
from axis.services.offices.locations import OfficeSnapshot, get_office_snapshot
from axis.store.directory import load_directory
from axis.store.engine import transaction


class ReportGrouping(StrEnum):
    """The attribute by which the rows of a report are grouped."""

    OFFICE = "office"
    LEVEL = "level"
    PROVINCE = "province"
    TYPE = "type"  #: by message type; for daily reports only, whose rows have one type each


class OfficeReportLine(Protocol):
    """A report line that belongs to an office."""

    @property
    def place(self) -> OfficeSnapshot:
        """The office that the report line belongs to."""


LineT = TypeVar("LineT", bound=OfficeReportLine)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportScope:
    """The set of offices that a report covers (all offices by default)."""

    office_id: str = ""
    province_id: str = ""
    level: str = ""
    name: str = ""  #: name for titles and file names
    place: OfficeSnapshot | None = None  #: set if the scope is a single office or a province
    office_ids: frozenset[str] | None = None  #: if set, all other offices are excluded
    province_ids: frozenset[str] = frozenset()  #: if set, all other provinces are excluded

    def includes(self, place: OfficeSnapshot) -> bool:
        """Return whether an office is included in the report scope."""
        if self.office_ids is not None and place.office_id not in self.office_ids:
            return False
        if self.province_ids and place.province_id not in self.province_ids:
            return False
        if self.office_id:
            return place.office_id == self.office_id
        if self.province_id:
            return place.province_id == self.province_id
        return not self.level or place.level == self.level


def load_report_scope(
    engine: sa.Engine,
    *,
    at: datetime,
    office: str = "",
    province: str = "",
    level: str = "",
    office_ids: Collection[str] | None = None,
) -> ReportScope:
    """Return the report scope for an office, province or level, using the current directory.

    Raises:
        AxisError: see :func:`resolve_report_scope`.
        DatabaseUnavailableError: the database cannot be reached.
    """
    directory = None
    if office or province or office_ids:
        with transaction(engine) as connection:
            directory = load_directory(connection)
    scope = resolve_report_scope(directory, at=at, office=office, province=province, level=level)
    return limit_report_scope(scope, directory, office_ids, at=at)


def limit_report_scope(
    scope: ReportScope,
    directory: Directory | None,
    office_ids: Collection[str] | None,
    *,
    at: datetime,
) -> ReportScope:
    """Limit a scope to the given offices, or return it unchanged if ``office_ids`` is None.

    If the offices include exactly one existing province, the scope is named after it.
    """
    if office_ids is None:
        return scope
    limited = replace(scope, office_ids=frozenset(office_ids))
    if directory is None or scope != ReportScope():
        return limited
    places = (get_office_snapshot(directory, office_id, at=at) for office_id in office_ids)
    provinces = [
        place for place in places if place.province_id == place.office_id and not place.ended_on
    ]
    if len(provinces) != 1:
        return limited
    return replace(limited, name=provinces[0].code, place=provinces[0])


def resolve_report_scope(
    directory: Directory | None,
    *,
    at: datetime,
    office: str = "",
    province: str = "",
    level: str = "",
) -> ReportScope:
    """Return the report scope for an office, a province or a level.

    Args:
        directory: used to look up codes; not needed for a level.
        at: the time at which codes are looked up; former codes are accepted too.
        office: code of one office.
        province: code of a province, which selects the province and all its offices.
        level: one level.

    Raises:
        AxisError: ``report.office-unknown``: no office has or had the code.
        AxisError: ``report.not-a-province``: the office with this code is not a province.
    """
    if directory is None or not (office or province):
        return ReportScope(level=level, name=level)
    code = office or province
    holders = directory.get_code_holders(code.strip())
    if not holders:
        raise AxisError("report.office-unknown", office=code)
    holder = find_code_holder(holders, to_micros(at)) or holders[-1]
    return build_report_scope(directory, [holder.office_id], at=at, is_provinces=not office)


def build_report_scope(
    directory: Directory, office_ids: Sequence[str], *, at: datetime, is_provinces: bool
) -> ReportScope:
    """Return the report scope for one or more offices, or provinces with all their offices.

    Raises:
        AxisError: ``report.not-a-province``: one of the provinces is another kind of office.
    """
    places = [get_office_snapshot(directory, office_id, at=at) for office_id in office_ids]
    for place in places if is_provinces else ():
        if place.province_id != place.office_id:
            level = place.level or "–"
            raise AxisError(
                "report.not-a-province", office=place.code, name=place.name, level=level
            )
    scope, first = ReportScope(name=", ".join(place.code for place in places)), places[0]
    if len(places) > 1:
        ids = frozenset(office_ids)
        return replace(scope, province_ids=ids) if is_provinces else replace(scope, office_ids=ids)
    scope = replace(scope, place=first)
    if is_provinces:
        return replace(scope, province_id=first.office_id)
    return replace(scope, office_id=first.office_id)


def get_grouping_key(by: ReportGrouping) -> Callable[[OfficeSnapshot], tuple[str, ...]]:
    """Return the key function used to group and sort the offices in a report."""
    if by is ReportGrouping.LEVEL:
        order = {level.value: str(number) for number, level in enumerate(OfficeLevel)}
        return lambda place: (order.get(place.level, "9"), place.level)
    if by is ReportGrouping.TYPE:
        return lambda place: ()
    if by is ReportGrouping.PROVINCE:
        return lambda place: (place.province, place.province_name, place.province_id)
    return lambda place: (place.code, place.name, place.office_id)


def group_report_lines(
    lines: Iterable[LineT], scope: ReportScope, by: ReportGrouping
) -> list[tuple[OfficeSnapshot, list[LineT]]]:
    """Filter report lines by scope and group them by the given attribute.

    Each group is paired with its first office.
    """
    key = get_grouping_key(by)
    groups: dict[tuple[str, ...], list[LineT]] = {}
    for line in lines:
        if scope.includes(line.place):
            groups.setdefault(key(line.place), []).append(line)
    return [(groups[group][0].place, groups[group]) for group in sorted(groups)]
