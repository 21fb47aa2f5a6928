"""Determine the province of an office over time, and end assignments at a province's border."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence

from msgspec import structs

from axis.directory.change import DirectoryChange
from axis.directory.inheritance import find_inheriting_successors
from axis.directory.records import OfficeRecord, find_valid_fact, get_code_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    OfficeLevel,
    ParentFact,
    SuccessionFact,
    from_micros,
)
from axis.errors import AxisError


def iter_parent_periods(record: OfficeRecord) -> Iterator[tuple[str, int, int]]:
    """Yield each parent with its period. The first and the last period have no bounds."""
    starts = [MIN_TIMESTAMP, *(fact.start for fact in record.parents[1:]), MAX_TIMESTAMP]
    for index, fact in enumerate(record.parents):
        yield fact.parent_id, starts[index], starts[index + 1]


def find_province(directory: Directory, office_id: str, t: int, *, as_of: int) -> str:
    """Return the id of the province that an office belongs to at a time, or "" if there is none.

    A province that has merged into another by ``as_of`` counts as that one.
    """
    top, seen = None, set()
    record = directory.get_record(office_id)
    while record is not None and record.office_id not in seen:
        levels = {fact.level for fact in record.standings}
        if OfficeLevel.CENTRAL in levels:
            break
        seen.add(record.office_id)
        top = record.office_id if OfficeLevel.PROVINCIAL in levels else None
        parents = (key for key, start, end in iter_parent_periods(record) if start <= t < end)
        record = directory.get_record(next(parents, ""))
    at = from_micros(as_of)
    for heir in find_inheriting_successors(directory, top, at) if top and at else ():
        if at and not find_inheriting_successors(directory, heir, at):
            return heir
    return top or ""


def list_crossings(directory: Directory, office_id: str) -> list[int]:
    """Return the times at which an office leaves or enters a province, in order."""
    times, lineage = set[int](), [office_id]
    for key in lineage:  # the list grows while it is iterated over
        record = directory.get_record(key)
        parents = record.parents if record else ()
        times.update(fact.start for fact in parents[1:])
        lineage += {fact.parent_id for fact in parents}.difference(lineage)
    return [
        t
        for t in sorted(times)
        if find_province(directory, office_id, t - 1, as_of=t)
        != find_province(directory, office_id, t, as_of=t)
    ]


def is_provincial_system(
    directory: Directory,
    system_id: str,
    province_id: str,
    t: int,
    *,
    besides: Container[object] = (),
) -> bool:
    """Return whether a system serves no office outside a province just before a time.

    The assignments in ``besides`` are ignored.
    """
    return bool(province_id) and all(
        find_province(directory, record.office_id, t - 1, as_of=t) == province_id
        for record in directory.list_all_system_offices(system_id)
        if (acting := find_valid_fact(record.actings, t - 1)) and acting.system_id == system_id
        if acting not in besides
    )


def plan_border_crossings(
    directory: Directory, change: DirectoryChange, t: int, *, named_system: str = ""
) -> DirectoryChange:
    """Return the change that takes a province's systems from the offices that it has lost.

    ``directory`` includes ``change``, which is a reorganisation at the time ``t``. A system that
    also serves other provinces stays, and so does one that the reorganisation names.

    Raises:
        AxisError: ``directory.later-facts``: a later change would link an office that leaves with
            one that stays.
    """
    olds = [fact.office_id for fact in change.added if isinstance(fact, SuccessionFact)]
    origins: dict[str, Sequence[str]] = {
        fact.office_id: olds for fact in change.added if isinstance(fact, ActingFact)
    }
    at = from_micros(t)
    moved = [f.office_id for f in change.added if isinstance(f, ParentFact) and f.start == t]
    for office_id in moved:  # the list grows while it is iterated over
        origins[office_id] = [office_id, *origins.get(office_id, ())]
        children = directory.iter_children(office_id, at) if at else ()
        moved += [key for key in children if key not in origins]
    leaving = {
        key
        for key in moved
        if (former := find_province(directory, key, t - 1, as_of=t))
        and former != find_province(directory, key, t, as_of=t)
    }
    _refuse_later_links(directory, leaving, t)
    retired: list[ActingFact] = []
    owned: dict[tuple[str, str], bool] = {}
    for office_id, sources in origins.items():
        record = directory.get_record(office_id)
        provinces = {find_province(directory, key, t - 1, as_of=t) for key in sources}
        provinces -= {find_province(directory, office_id, t, as_of=t)}
        for fact in record.actings if record and provinces else ():
            keys = [(fact.system_id, province) for province in provinces]
            for key in keys:
                if key not in owned:
                    owned[key] = is_provincial_system(directory, *key, t, besides=change.added)
            if fact.end > t and fact.system_id != named_system and any(map(owned.get, keys)):
                retired.append(fact)
    ended = (structs.replace(f, end=t) for f in retired if f.start < t and f not in change.added)
    return DirectoryChange(added=tuple(ended), retired=tuple(retired))


def _refuse_later_links(directory: Directory, leaving: set[str], t: int) -> None:
    near = set(leaving)
    for key in leaving:
        near.update(directory.iter_all_children(key))
        near.update(record.office_id for record in directory.iter_predecessors(key))
    for record in filter(None, map(directory.get_record, sorted(near))):
        links = [("parent", fact.parent_id, fact.start) for fact in record.parents]
        links += [("succession", f.successor_id or "", f.effective) for f in record.successions]
        for what, other, start in links:
            if other and start > t and (record.office_id in leaving) != (other in leaving):
                office, at = get_code_at(record, start - 1), str(from_micros(start))
                raise AxisError("directory.later-facts", what=what, office=office, start=at)
