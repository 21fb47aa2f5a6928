"""Plan directory changes that add or update a system, or assign offices to it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

from axis.directory.change import Change
from axis.directory.errors import OfficeUnknownError
from axis.directory.records import Fact, Record, code_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    ALWAYS,
    FOREVER,
    ActingFact,
    ReceivesBy,
    System,
    SystemFact,
    SystemState,
    micros,
    moment,
)
from axis.errors import AxisError

_ID: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemPlan:
    """A planned change to a system or to the offices that are assigned to it."""

    change: Change
    facts: Mapping[str, Any]
    childless: tuple[str, ...] = ()  #: named codes under which ``below`` found no office

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the directory change."""
        return self.facts


def plan_add(
    directory: Directory, system_id: str, *, name: str, receives_by: ReceivesBy, connected: bool
) -> SystemPlan:
    """Return the directory change that adds a system, empty if it already exists.

    Raises:
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
        AxisError: ``system.exists``: a different system with this id exists.
    """
    if not _ID.fullmatch(system_id):
        raise AxisError("system.bad-id", system_id=system_id)
    known = directory.system(system_id)
    if known is not None:
        for field, got, expected in (
            ("name", known.name, name),
            ("receives_by", known.receives_by, receives_by),
        ):
            if got != expected:
                raise AxisError("system.exists", system_id=system_id, field=field, got=str(got))
        return SystemPlan(change=Change(), facts={})
    fact = SystemFact(system_id, name, receives_by, SystemState.ACTIVE, connected)
    return SystemPlan(change=Change(added=(fact,)), facts={"system_id": system_id})


def plan_set(
    directory: Directory,
    system_id: str,
    *,
    name: str | None = None,
    receives_by: ReceivesBy | None = None,
    state: SystemState | None = None,
    connected: bool | None = None,
) -> SystemPlan:
    """Return the change that updates a system; None leaves a value as it is.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    known = _known(directory, system_id)
    old = SystemFact(system_id, known.name, known.receives_by, known.state, known.connected)
    new = SystemFact(
        system_id,
        known.name if name is None else name,
        known.receives_by if receives_by is None else receives_by,
        known.state if state is None else state,
        known.connected if connected is None else connected,
    )
    change = Change() if new == old else Change(added=(new,), retired=(old,))
    return SystemPlan(change=change, facts={"system_id": system_id})


def plan_assign(
    directory: Directory,
    system_id: str,
    codes: Iterable[str],
    *,
    start: int | None,
    now: datetime,
    below: bool = False,
) -> SystemPlan:
    """Return the change that assigns offices to a system from ``start`` (microseconds) on.

    The previous assignment ends at ``start``. Without ``start``, an office that never had a system
    is assigned without a start date, and one that has another system is taken over at ``now``. With
    ``below``, all offices under the named ones are assigned as well.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        OfficeUnknownError: no office has one of the codes, neither at ``now`` nor at ``start``.
        AxisError: ``directory.overlap``: a later assignment of one of the offices is recorded
            already.
    """
    _known(directory, system_id)
    records: dict[str, Record] = {}
    childless = []
    for code in codes:
        record = _record(directory, code, micros(now) if start is None else start, now)
        records[record.office_id] = record
        if below:
            _descend(directory, record.office_id, now, records)
            if not any(directory.children(record.office_id, now)):
                childless.append(code)
    added: list[Fact] = []
    retired: list[Fact] = []
    for record in records.values():
        current = None
        since = start
        if since is None:
            since = micros(now) if record.actings else ALWAYS
        for fact in record.actings:
            if fact.start > since:
                later = moment(fact.start)
                raise AxisError(
                    "directory.overlap",
                    what="system",
                    office=code_at(record, fact.start),
                    start=str(later),
                )
            if fact.start <= since < fact.end:
                current = fact
        if current is not None and current.system_id == system_id and current.end == FOREVER:
            continue
        if current is not None:
            retired.append(current)
            if current.start < since:
                ended = ActingFact(record.office_id, current.system_id, current.start, since)
                added.append(ended)
        added.append(ActingFact(record.office_id, system_id, since, FOREVER))
    facts = {"system_id": system_id, "offices": len(records)}
    change = Change(added=tuple(added), retired=tuple(retired))
    return SystemPlan(change=change, facts=facts, childless=tuple(childless))


def _known(directory: Directory, system_id: str) -> System:
    known = directory.system(system_id)
    if known is None:
        raise AxisError("system.unknown", system_id=system_id)
    return known


def _record(directory: Directory, code: str, start: int, now: datetime) -> Record:
    holders = directory.holders(code)
    for t in (micros(now), start):
        for fact in holders:
            if fact.start <= t < fact.end:
                record = directory.record(fact.office_id)
                if record is not None:
                    return record
    raise OfficeUnknownError(code=code, at=now.isoformat())


def _descend(
    directory: Directory, office_id: str, now: datetime, records: dict[str, Record]
) -> None:
    for child_id in directory.children(office_id, now):
        child = directory.record(child_id)
        if child is not None and child_id not in records:
            records[child_id] = child
            _descend(directory, child_id, now, records)
