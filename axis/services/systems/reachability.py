"""Determine which offices are reachable, based on the last activity of their systems.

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

#: Timeout for answering a connection check when the scheduler sends no periodic checks.
_PATIENCE: Final = timedelta(minutes=15)


@dataclass(frozen=True, slots=True, kw_only=True)
class Question:
    """The time, settings and directory used to determine which offices are reachable."""

    clock: ClockSettings  #: the settings of the scheduler
    now: datetime
    directory: Directory | None = None  #: loaded if the caller has none
    #: timeout for answering a connection check; by default the interval between checks
    patience: timedelta | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeReach:
    """An active office, and whether documents can reach it now."""

    office: Office
    province: Office | None  #: None if the office belongs to no province
    system_id: str | None
    reach: Reach
    heard_at: datetime | None  #: the last contact from its system


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvinceReach:
    """The numbers of a province's active offices by reachability."""

    province: Office | None  #: None for the offices that belong to no province
    offices: Mapping[Reach, int]

    @property
    def total(self) -> int:
        """The number of active offices."""
        return sum(self.offices.values())


def count_reach(engine: sa.Engine, query: Question) -> list[ProvinceReach]:
    """Count the offices of each province by reachability, ordered by province code."""
    directory, found = _look(engine, query)
    counts: dict[str, Counter[Reach]] = {}
    for entry in found:
        counts.setdefault(entry.province_id, Counter())[entry.reach] += 1
    provinces = [
        ProvinceReach(province=directory.office(province_id, query.now), offices=offices)
        for province_id, offices in counts.items()
    ]
    return sorted(provinces, key=lambda item: _place(item.province))


def list_reach(
    engine: sa.Engine,
    query: Question,
    *,
    province: str | None = None,
    system_id: str | None = None,
    reach: Reach | None = None,
) -> list[OfficeReach]:
    """Return active offices with their reachability, silent ones first, then by location.

    Offices with the same reachability are ordered by province and code.

    Args:
        engine: the database.
        query: the time and the directory.
        province: an office code; only the offices in the same province are returned.
        system_id: only the offices that this system acts for.
        reach: only the offices with this reachability.

    Raises:
        OfficeUnknownError: no office has the code of the province.
    """
    directory, found = _look(engine, query)
    now = query.now
    chosen = None if province is None else _province_with(directory, province, now)
    offices = [
        OfficeReach(
            office=office_at(entry.record, micros(now)),
            province=directory.office(entry.province_id, now),
            system_id=entry.system_id,
            reach=entry.reach,
            heard_at=entry.heard_at,
        )
        for entry in found
        if chosen in (None, entry.province_id)
        and system_id in (None, entry.system_id)
        and reach in (None, entry.reach)
    ]
    order = list(Reach)
    return sorted(
        offices,
        key=lambda item: (order.index(item.reach), _place(item.province), item.office.code),
    )


def reach_of_system(call: LastCall | None, clock: ClockSettings, *, now: datetime) -> Reach:
    """Return the reachability of a connected system, based on its last request."""
    return reach_of(call, now=now, patience=_patience(clock))[0]


class SilentSystem(NamedTuple):
    """A system that has stopped responding, with the number of offices that it acts for."""

    system_id: str
    offices: int
    since: datetime


def silent_systems(
    connection: sa.Connection, clock: ClockSettings, *, now: datetime
) -> list[SilentSystem]:
    """Return the connected systems that act for offices and have stopped responding."""
    since = {}
    for system_id, call in last_calls(connection).items():
        reach, heard_at = reach_of(call, now=now, patience=_patience(clock))
        if reach is Reach.SILENT:
            since[system_id] = heard_at or call.checked_at or call.at
    offices = count_offices(connection, since, now)
    return [SilentSystem(key, count, since[key]) for key, count in offices.items()]


def _patience(clock: ClockSettings) -> timedelta:
    """Return the timeout for answering a connection check, normally the check interval."""
    return timedelta(seconds=clock.check_every_s) if clock.check_every_s > 0 else _PATIENCE


class _Seen(NamedTuple):
    record: Record
    province_id: str
    system_id: str | None
    reach: Reach
    heard_at: datetime | None


def _look(engine: sa.Engine, query: Question) -> tuple[Directory, Iterator[_Seen]]:
    """Return the directory and the province and reachability of every active office."""
    now, patience = query.now, query.patience
    patience = _patience(query.clock) if patience is None else patience
    with transaction(engine) as connection:
        directory = query.directory or load_directory(connection)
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
        status = standing_at(record, t)
        if status is None or status.state != State.ACTIVE:
            continue
        acting = in_force(record.actings, t)
        system_id = acting.system_id if acting else None
        reach, heard_at = systems.get(system_id or "", (Reach.NO_SYSTEM, None))
        yield _Seen(record, province_of(record.office_id), system_id, reach, heard_at)


def _provinces(directory: Directory, t: int) -> Callable[[str], str]:
    """Return a function that maps an office to its highest provincial ancestor or itself."""
    known: dict[str, str] = {}

    def province_of(office_id: str) -> str:
        found = known.get(office_id)
        if found is not None:
            return found
        known[office_id] = ""  # ends the search if the data contain a cycle
        record = directory.record(office_id)
        if record is None:
            return ""
        parent, status = in_force(record.parents, t), standing_at(record, t)
        above = province_of(parent.parent_id) if parent else ""
        is_province = status is not None and status.level == Level.PROVINCIAL
        known[office_id] = above or (office_id if is_province else "")
        return known[office_id]

    return province_of


def _province_with(directory: Directory, code: str, now: datetime) -> str:
    """Return the id of the province to which the office with the given code belongs."""
    office = directory.office_with(code, now)
    return _provinces(directory, micros(now))(office.office_id)


def _place(province: Office | None) -> tuple[bool, str]:
    """Return the sort key of a province; offices without a province sort last."""
    return province is None, province.code if province else ""
