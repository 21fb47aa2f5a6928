"""Plan directory changes that add or update a system, or assign offices to it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

from msgspec import structs

from axis.directory.borders import find_province, is_provincial_system, list_crossings
from axis.directory.change import DirectoryChange
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import OfficeRecord, SnapshotFact, find_valid_fact, get_code_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    ReceiveMethod,
    System,
    SystemFact,
    SystemState,
    from_micros,
    to_micros,
)
from axis.errors import AxisError

_SYSTEM_ID_PATTERN: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemChangePlan:
    """A planned change to a system or to the offices that are assigned to it."""

    change: DirectoryChange
    facts: Mapping[str, Any]
    childless: tuple[str, ...] = ()  #: named codes under which ``below`` found no office
    office_ids: tuple[str, ...] = ()  #: the offices of an assignment

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the directory change."""
        return self.facts


def check_system_id(system_id: str) -> None:
    """Check the form of a system id.

    Raises:
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
    """
    if not _SYSTEM_ID_PATTERN.fullmatch(system_id):
        raise AxisError("system.bad-id", system_id=system_id)


def plan_system_registration(
    directory: Directory, system_id: str, *, name: str, receives_by: ReceiveMethod, connected: bool
) -> SystemChangePlan:
    """Return the directory change that registers a system.

    The change is empty if the system already exists.

    Raises:
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``system.exists``: a different system with this id exists.
    """
    check_system_id(system_id)
    known = directory.get_system(system_id)
    if known is not None:
        for field, got, expected in (
            ("name", known.name, name),
            ("receives_by", known.receives_by, receives_by),
        ):
            if got != expected:
                raise AxisError("system.exists", system_id=system_id, field=field, got=str(got))
        return SystemChangePlan(change=DirectoryChange(), facts={})
    fact = SystemFact(system_id, name, receives_by, SystemState.ACTIVE, connected)
    return SystemChangePlan(change=DirectoryChange(added=(fact,)), facts={"system_id": system_id})


@dataclass(frozen=True, slots=True, kw_only=True)
class NewSystem:
    """A system to register, and the offices to assign to it in the same change."""

    system_id: str
    name: str
    receives_by: ReceiveMethod
    connected: bool
    codes: Sequence[str] = ()
    below: bool = False  #: also assign the offices under the named ones


def plan_new_system(directory: Directory, new: NewSystem, now: datetime) -> SystemChangePlan:
    """Return the directory change that registers a system and assigns its first offices.

    Raises:
        AxisError: ``system.id-taken``: a system has this id, ignoring case.
        AxisError: see :func:`plan_system_registration` and :func:`plan_office_assignment`.
    """
    if new.system_id.lower() in map(str.lower, directory.get_systems()):
        raise AxisError("system.id-taken", system_id=new.system_id)
    registration = plan_system_registration(
        directory,
        new.system_id,
        name=new.name,
        receives_by=new.receives_by,
        connected=new.connected,
    )
    draft = directory.create_draft()
    draft.apply(registration.change)
    assignment = plan_office_assignment(
        draft, new.system_id, new.codes, start=None, now=now, below=new.below
    )
    added = (*registration.change.added, *assignment.change.added)
    change = DirectoryChange(added=added, retired=assignment.change.retired)
    return replace(assignment, change=change)


def plan_system_update(
    directory: Directory,
    system_id: str,
    *,
    name: str | None = None,
    receives_by: ReceiveMethod | None = None,
    state: SystemState | None = None,
    connected: bool | None = None,
) -> SystemChangePlan:
    """Return the directory change that updates a registered system.

    An argument of None leaves the value unchanged.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    known = _require_system(directory, system_id)
    old = SystemFact(system_id, known.name, known.receives_by, known.state, known.connected)
    new = SystemFact(
        system_id,
        known.name if name is None else name,
        known.receives_by if receives_by is None else receives_by,
        known.state if state is None else state,
        known.connected if connected is None else connected,
    )
    change = DirectoryChange() if new == old else DirectoryChange(added=(new,), retired=(old,))
    return SystemChangePlan(change=change, facts={"system_id": system_id})


def plan_office_assignment(
    directory: Directory,
    system_id: str,
    codes: Iterable[str],
    *,
    start: int | None,
    now: datetime,
    below: bool = False,
) -> SystemChangePlan:
    """Return the directory change that assigns offices to a system.

    The assignment begins at ``start``, which is in microseconds.

    The previous assignment ends at ``start``. Without ``start``, an office that never had a system
    is assigned without a start date, and one that has another system is taken over at ``now``. With
    ``below``, all offices under the named ones are assigned as well.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        OfficeUnknownError: no office has one of the codes, neither at ``now`` nor at ``start``.
        AxisError: ``directory.overlap``: a later assignment of one of the offices is recorded
            already.
    """
    _require_system(directory, system_id)
    records: dict[str, OfficeRecord] = {}
    childless = []
    for code in codes:
        record = _require_record(directory, code, to_micros(now) if start is None else start, now)
        records[record.office_id] = record
        if below:
            _collect_descendants(directory, record.office_id, now, records)
            if not any(directory.iter_children(record.office_id, now)):
                childless.append(code)
    added: list[SnapshotFact] = []
    retired: list[SnapshotFact] = []
    for record in records.values():
        since, end = _choose_period(directory, record, system_id, start, to_micros(now))
        for fact in record.actings:
            if since < fact.start < end:
                raise AxisError(
                    "directory.overlap",
                    what="system",
                    office=get_code_at(record, fact.start),
                    start=str(from_micros(fact.start)),
                )
        current = find_valid_fact(record.actings, since)
        if current is not None and current.system_id == system_id and current.end >= end:
            continue
        if current is not None:
            retired.append(current)
            if current.start < since:
                added.append(structs.replace(current, end=since))
            if current.end > end:
                added.append(structs.replace(current, start=end))
        added.append(ActingFact(record.office_id, system_id, since, end))
    facts = {"system_id": system_id, "offices": len(records)}
    change = DirectoryChange(added=tuple(added), retired=tuple(retired))
    return SystemChangePlan(
        change=change, facts=facts, childless=tuple(childless), office_ids=tuple(records)
    )


def _choose_period(
    directory: Directory, record: OfficeRecord, system_id: str, start: int | None, now: int
) -> tuple[int, int]:
    """Return the period of an assignment. That of a province's system stops at its border."""
    crossings = list_crossings(directory, record.office_id)
    if start is None:
        entered = max((t for t in crossings if t <= now), default=MIN_TIMESTAMP)
        start = now if record.actings else entered
    for t in crossings:
        province_id = find_province(directory, record.office_id, t - 1, as_of=t)
        if t > max(start, now) and is_provincial_system(directory, system_id, province_id, t):
            return start, t
    return start, MAX_TIMESTAMP


def _require_system(directory: Directory, system_id: str) -> System:
    known = directory.get_system(system_id)
    if known is None:
        raise AxisError("system.unknown", system_id=system_id)
    return known


def _require_record(directory: Directory, code: str, start: int, now: datetime) -> OfficeRecord:
    holders = directory.get_code_holders(code)
    for t in (to_micros(now), start):
        for fact in holders:
            if fact.start <= t < fact.end:
                record = directory.get_record(fact.office_id)
                if record is not None:
                    return record
    raise OfficeUnknownError(code=code, at=now.isoformat())


def _collect_descendants(
    directory: Directory, office_id: str, now: datetime, records: dict[str, OfficeRecord]
) -> None:
    for child_id in directory.iter_children(office_id, now):
        child = directory.get_record(child_id)
        if child is not None and child_id not in records:
            records[child_id] = child
            _collect_descendants(directory, child_id, now, records)
