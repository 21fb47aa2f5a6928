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

from axis.delivery.reach import LastSystemActivity, SystemReachability, compute_reachability
from axis.directory.records import OfficeRecord, find_valid_fact, get_office_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeLevel, OfficeState, SystemState, to_micros
from axis.settings import SchedulerSettings
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.systems import count_system_offices, list_last_requests

#: Timeout for answering a connection check when the scheduler sends no periodic checks.
_DEFAULT_CHECK_TIMEOUT: Final = timedelta(minutes=15)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReachabilityQuery:
    """The time, settings and directory used to determine which offices are reachable."""

    clock: SchedulerSettings  #: the settings of the scheduler
    now: datetime
    directory: Directory | None = None  #: loaded if the caller has none
    #: timeout for answering a connection check; by default the interval between checks
    patience: timedelta | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeReachability:
    """An active office, and whether documents can reach it now."""

    office: Office
    province: Office | None  #: None if the office belongs to no province
    system_id: str | None
    reach: SystemReachability
    heard_at: datetime | None  #: the last contact from its system


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvinceReachability:
    """The number of active offices in a province in each reachability state."""

    province: Office | None  #: None for the offices that belong to no province
    offices: Mapping[SystemReachability, int]

    @property
    def total(self) -> int:
        """The number of active offices."""
        return sum(self.offices.values())


def count_offices_by_reachability(
    engine: sa.Engine, query: ReachabilityQuery
) -> list[ProvinceReachability]:
    """Count the offices of each province by reachability, ordered by province code."""
    directory, found = _load_reachability(engine, query)
    counts: dict[str, Counter[SystemReachability]] = {}
    for entry in found:
        counts.setdefault(entry.province_id, Counter())[entry.reach] += 1
    provinces = [
        ProvinceReachability(province=directory.get_office(province_id, query.now), offices=offices)
        for province_id, offices in counts.items()
    ]
    return sorted(provinces, key=lambda item: _get_province_sort_key(item.province))


def list_office_reachability(
    engine: sa.Engine,
    query: ReachabilityQuery,
    *,
    province: str | None = None,
    system_id: str | None = None,
    reach: SystemReachability | None = None,
) -> list[OfficeReachability]:
    """List the active offices with their reachability, unresponsive offices first.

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
    directory, found = _load_reachability(engine, query)
    now = query.now
    chosen = None if province is None else _find_province_id(directory, province, now)
    offices = [
        OfficeReachability(
            office=get_office_at(entry.record, to_micros(now)),
            province=directory.get_office(entry.province_id, now),
            system_id=entry.system_id,
            reach=entry.reach,
            heard_at=entry.heard_at,
        )
        for entry in found
        if chosen in (None, entry.province_id)
        and system_id in (None, entry.system_id)
        and reach in (None, entry.reach)
    ]
    order = list(SystemReachability)
    return sorted(
        offices,
        key=lambda item: (
            order.index(item.reach),
            _get_province_sort_key(item.province),
            item.office.code,
        ),
    )


def get_system_reachability(
    call: LastSystemActivity | None, clock: SchedulerSettings, *, now: datetime
) -> SystemReachability:
    """Return the reachability of a connected system, based on its last request."""
    return compute_reachability(call, now=now, patience=_get_check_timeout(clock))[0]


class SilentSystem(NamedTuple):
    """A system that has stopped responding, with the number of offices that it acts for."""

    system_id: str
    offices: int
    since: datetime


def list_silent_systems(
    connection: sa.Connection, clock: SchedulerSettings, *, now: datetime
) -> list[SilentSystem]:
    """Return the connected systems that act for offices and have stopped responding."""
    since = {}
    for system_id, call in list_last_requests(connection).items():
        reach, heard_at = compute_reachability(call, now=now, patience=_get_check_timeout(clock))
        if reach is SystemReachability.SILENT:
            since[system_id] = heard_at or call.checked_at or call.at
    offices = count_system_offices(connection, since, now)
    return [SilentSystem(key, count, since[key]) for key, count in offices.items()]


def _get_check_timeout(clock: SchedulerSettings) -> timedelta:
    """Return the timeout for answering a connection check, normally the check interval."""
    return (
        timedelta(seconds=clock.check_every_s)
        if clock.check_every_s > 0
        else _DEFAULT_CHECK_TIMEOUT
    )


class _ReachabilityRecord(NamedTuple):
    record: OfficeRecord
    province_id: str
    system_id: str | None
    reach: SystemReachability
    heard_at: datetime | None


def _load_reachability(
    engine: sa.Engine, query: ReachabilityQuery
) -> tuple[Directory, Iterator[_ReachabilityRecord]]:
    """Return the directory and the province and reachability of every active office."""
    now, patience = query.now, query.patience
    patience = _get_check_timeout(query.clock) if patience is None else patience
    with transaction(engine) as connection:
        directory = query.directory or load_directory(connection)
        calls = list_last_requests(connection)
    systems = {
        system_id: compute_reachability(calls.get(system_id), now=now, patience=patience)
        for system_id, system in directory.get_systems().items()
        if system.connected and system.state == SystemState.ACTIVE
    }
    return directory, _iter_active_offices(directory, systems, to_micros(now))


def _iter_active_offices(
    directory: Directory, systems: Mapping[str, tuple[SystemReachability, datetime | None]], t: int
) -> Iterator[_ReachabilityRecord]:
    province_of = _make_province_lookup(directory, t)
    for record in directory.iter_records():
        status = get_status_at(record, t)
        if status is None or status.state != OfficeState.ACTIVE:
            continue
        acting = find_valid_fact(record.actings, t)
        system_id = acting.system_id if acting else None
        reach, heard_at = systems.get(system_id or "", (SystemReachability.NO_SYSTEM, None))
        yield _ReachabilityRecord(record, province_of(record.office_id), system_id, reach, heard_at)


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


def _find_province_id(directory: Directory, code: str, now: datetime) -> str:
    """Return the id of the province to which the office with the given code belongs."""
    office = directory.require_office(code, now)
    return _make_province_lookup(directory, to_micros(now))(office.office_id)


def _get_province_sort_key(province: Office | None) -> tuple[bool, str]:
    """Return the sort key of a province; offices without a province sort last."""
    return province is None, province.code if province else ""
