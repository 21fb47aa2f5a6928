"""Tells which offices can be reached now, by what their systems did last.

The functions raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.delivery.reach import LastCall, Reach, reach_of
from axis.directory.records import Record, in_force, office_at, standing_at
from axis.directory.snapshot import Directory
from axis.directory.values import Level, Office, State, SystemState, micros
from axis.settings import ClockSettings
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.systems import count_offices, last_calls

#: The time in which a connection check must be answered if the scheduler sends none.
_PATIENCE: Final = timedelta(minutes=15)


@dataclass(frozen=True, slots=True, kw_only=True)
class Question:
    """At what time and from what to tell which offices can be reached."""

    clock: ClockSettings  #: the settings of the scheduler
    now: datetime
    directory: Directory | None = None  #: loaded if the caller has none
    #: the time in which a connection check must be answered; default: until the next one
    patience: timedelta | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeReach:
    """An active office, and whether documents can reach it now."""

    office: Office
    province: Office | None  #: None: it belongs to no province
    system_id: str | None
    reach: Reach
    heard_at: datetime | None  #: when its system was last heard


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvinceReach:
    """How many active offices of a province can be reached now."""

    province: Office | None  #: None: the offices that belong to no province
    offices: Mapping[Reach, int]

    @property
    def total(self) -> int:
        """The number of active offices."""
        return sum(self.offices.values())


def count_reach(engine: sa.Engine, question: Question) -> list[ProvinceReach]:
    """Count the offices of each province by whether they can be reached, in the order of codes."""
    directory, found = _look(engine, question)
    counts: dict[str, Counter[Reach]] = {}
    for seen in found:
        counts.setdefault(seen.province_id, Counter())[seen.reach] += 1
    provinces = [
        ProvinceReach(province=directory.office(province_id, question.now), offices=offices)
        for province_id, offices in counts.items()
    ]
    return sorted(provinces, key=lambda item: _place(item.province))


def list_reach(
    engine: sa.Engine,
    question: Question,
    *,
    province: str | None = None,
    system_id: str | None = None,
    reach: Reach | None = None,
) -> list[OfficeReach]:
    """Return active offices, the silent ones first, then by province and code.

    Args:
        engine: the database.
        question: the time and the directory.
        province: only the offices of the province that has this code, or has an office with it.
        system_id: only the offices that this system acts for.
        reach: only these.

    Raises:
        OfficeUnknownError: no office has the code of the province.
    """
    directory, found = _look(engine, question)
    now = question.now
    chosen = None if province is None else _province_with(directory, province, now)
    offices = [
        OfficeReach(
            office=office_at(seen.record, micros(now)),
            province=directory.office(seen.province_id, now),
            system_id=seen.system_id,
            reach=seen.reach,
            heard_at=seen.heard_at,
        )
        for seen in found
        if chosen in (None, seen.province_id)
        and system_id in (None, seen.system_id)
        and reach in (None, seen.reach)
    ]
    order = list(Reach)
    return sorted(
        offices,
        key=lambda item: (order.index(item.reach), _place(item.province), item.office.code),
    )


def reach_of_system(call: LastCall | None, clock: ClockSettings, *, now: datetime) -> Reach:
    """Return whether a connected system can be reached now, by its last call."""
    return reach_of(call, now=now, patience=_patience(clock))[0]


class SilentSystem(NamedTuple):
    """A system that is silent, and for how many offices it acts."""

    system_id: str
    offices: int
    since: datetime


def silent_systems(
    connection: sa.Connection, clock: ClockSettings, *, now: datetime
) -> list[SilentSystem]:
    """Return the connected systems that are silent and act for offices."""
    since = {}
    for system_id, call in last_calls(connection).items():
        reach, heard_at = reach_of(call, now=now, patience=_patience(clock))
        if reach is Reach.SILENT:
            since[system_id] = heard_at or call.checked_at or call.at
    offices = count_offices(connection, since, now)
    return [SilentSystem(key, count, since[key]) for key, count in offices.items()]


def _patience(clock: ClockSettings) -> timedelta:
    """Return the time in which a connection check must be answered: until the next one."""
    return timedelta(seconds=clock.check_every_s) if clock.check_every_s > 0 else _PATIENCE


class _Seen(NamedTuple):
    record: Record
    province_id: str
    system_id: str | None
    reach: Reach
    heard_at: datetime | None


def _look(engine: sa.Engine, question: Question) -> tuple[Directory, Iterator[_Seen]]:
    """Return the directory, and every active office with its province and its system's reach."""
    now, patience = question.now, question.patience
    patience = _patience(question.clock) if patience is None else patience
    with transaction(engine) as connection:
        directory = question.directory or load_directory(connection)
        calls = last_calls(connection)
    systems = {
        system_id: reach_of(calls.get(system_id), now=now, patience=patience)
        for system_id, system in directory.systems().items()
        if system.connected and system.state == SystemState.ACTIVE
    }
    return directory, _offices(directory, systems, micros(now))


def _offices(
    directory: Directory, systems: Mapping[str, tuple[Reach, datetime | None]], t: int
) -> Iterator[_Seen]:
    province_of = _provinces(directory, t)
    for record in directory.records():
        standing = standing_at(record, t)
        if standing is None or standing.state != State.ACTIVE:
            continue
        acting = in_force(record.actings, t)
        system_id = acting.system_id if acting else None
        reach, heard_at = systems.get(system_id or "", (Reach.NO_SYSTEM, None))
        yield _Seen(record, province_of(record.office_id), system_id, reach, heard_at)


def _provinces(directory: Directory, t: int) -> Callable[[str], str]:
    """Return a function that finds the highest provincial office above an office, or itself."""
    known: dict[str, str] = {}

    def province_of(office_id: str) -> str:
        found = known.get(office_id)
        if found is not None:
            return found
        known[office_id] = ""  # ends the search if the data contain a cycle
        record = directory.record(office_id)
        if record is None:
            return ""
        parent, standing = in_force(record.parents, t), standing_at(record, t)
        above = province_of(parent.parent_id) if parent else ""
        is_province = standing is not None and standing.level == Level.PROVINCIAL
        known[office_id] = above or (office_id if is_province else "")
        return known[office_id]

    return province_of


def _province_with(directory: Directory, code: str, now: datetime) -> str:
    """Return the id of the province that has a code, or has an office with it."""
    office = directory.office_with(code, now)
    return _provinces(directory, micros(now))(office.office_id)


def _place(province: Office | None) -> tuple[bool, str]:
    """Return the place of a province in lists; offices without one come last."""
    return province is None, province.code if province else ""
