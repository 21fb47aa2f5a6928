"""Determine which systems and offices are connected.

``axis doctor``, ``axis reach``, the metrics and the console all get their answer from this module.
The functions raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import groupby
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.directory.placement import OfficeGroup, find_province_id, group_active_offices
from axis.directory.reach import SystemReachability, compute_reachability
from axis.directory.snapshot import Directory
from axis.directory.values import Office, SystemState
from axis.settings import SchedulerSettings
from axis.store.backlog import SystemBacklog, count_backlog_by_system
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.peers import select_vxp_link_ids
from axis.store.systems import count_system_offices, list_last_requests

#: Timeout for answering a connection check when the scheduler sends no periodic checks.
_DEFAULT_CHECK_TIMEOUT: Final = timedelta(minutes=15)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReachabilityQuery:
    """The time, settings and directory used to determine which offices are reachable."""

    clock: SchedulerSettings  #: the settings of the scheduler
    now: datetime
    directory: Directory | None = None  #: loaded if the caller has none
    office_ids: frozenset[str] | None = None  #: limits the answer to these offices
    has_all_local: bool = False  #: they include every office of the local systems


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


class SilentSystem(NamedTuple):
    """A disconnected system, with its active offices and its pending deliveries."""

    system_id: str
    offices: int
    since: datetime
    heard_at: datetime | None = None  #: None if it has never received anything
    waiting: int = 0
    urgent: int = 0  #: pending deliveries of urgent documents


class SystemConnection(NamedTuple):
    """The connection state of a system."""

    reach: SystemReachability
    heard_at: datetime | None = None
    silent_since: datetime | None = None  #: set if the system is disconnected


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectionSnapshot:
    """The connection state of all active offices at one moment."""

    directory: Directory
    now: datetime
    groups: Sequence[OfficeGroup]
    systems: Mapping[str, SystemConnection]  #: of the active, connected systems
    backlog: Mapping[str, SystemBacklog]
    link_ids: frozenset[str] = frozenset()  #: the VXP links, whose offices are outside

    def count_offices(self, groups: Sequence[OfficeGroup]) -> Counter[SystemReachability]:
        """Count the offices of some groups in each state."""
        total: Counter[SystemReachability] = Counter()
        for group in groups:
            total[self._get_connection(group).reach] += len(group.office_ids)
        return total

    def count_by_province(self) -> list[ProvinceReachability]:
        """Count the offices of each province by state, ordered by province code."""
        counts: dict[str, Counter[SystemReachability]] = {}
        for group in self.groups:
            reach = self._get_connection(group).reach
            counts.setdefault(group.province_id, Counter())[reach] += len(group.office_ids)
        provinces = [
            ProvinceReachability(province=self.directory.get_office(key, self.now), offices=offices)
            for key, offices in counts.items()
        ]
        return sorted(provinces, key=lambda item: _get_province_sort_key(item.province))

    def list_silent_systems(self) -> list[SilentSystem]:
        """List the disconnected systems, the most pressing first."""
        offices: Counter[str] = Counter()
        for group in self.groups:
            if group.system_id not in self.link_ids:
                offices[group.system_id or ""] += len(group.office_ids)
        return _build_silent_systems(self.systems, offices, self.backlog)

    def select_groups(
        self,
        *,
        province: str | None = None,
        system_id: str | None = None,
        reach: SystemReachability | None = None,
    ) -> list[OfficeGroup]:
        """Return the groups of offices that match all given criteria.

        Args:
            province: an office code; only the offices in the same province are returned.
            system_id: only the offices that this system acts for.
            reach: only the offices in this state.

        Raises:
            OfficeUnknownError: no office has the code of the province.
        """
        chosen = None if province is None else find_province_id(self.directory, province, self.now)
        return [
            group
            for group in self.groups
            if chosen in (None, group.province_id)
            and system_id in (None, group.system_id)
            and reach in (None, self._get_connection(group).reach)
        ]

    def list_offices(
        self, groups: Sequence[OfficeGroup], *, offset: int = 0, limit: int | None = None
    ) -> list[OfficeReachability]:
        """List the offices of some groups by state (disconnected first), province and code."""
        found: list[OfficeReachability] = []
        # Only the provinces on the requested page are looked up and sorted.
        for _, same in groupby(sorted(groups, key=self._get_sort_key), self._get_sort_key):
            block = list(same)
            size = sum(len(group.office_ids) for group in block)
            if offset < size and (limit is None or len(found) < limit):
                offices = [office for group in block for office in self._expand_group(group)]
                found += sorted(offices, key=lambda item: item.office.code)[offset:]
            offset = max(0, offset - size)
        return found[:limit]

    def _get_connection(self, group: OfficeGroup) -> SystemConnection:
        if group.system_id in self.link_ids:
            return SystemConnection(SystemReachability.OUTSIDE)
        absent = SystemConnection(SystemReachability.NO_SYSTEM)
        return self.systems.get(group.system_id or "", absent)

    def _get_sort_key(self, group: OfficeGroup) -> tuple[int, bool, str]:
        rank = list(SystemReachability).index(self._get_connection(group).reach)
        province = self.directory.get_office(group.province_id, self.now)
        return rank, *_get_province_sort_key(province)

    def _expand_group(self, group: OfficeGroup) -> list[OfficeReachability]:
        province = self.directory.get_office(group.province_id, self.now)
        state = self._get_connection(group)
        return [
            OfficeReachability(
                office=office,
                province=province,
                system_id=group.system_id,
                reach=state.reach,
                heard_at=state.heard_at,
            )
            for office_id in group.office_ids
            if (office := self.directory.get_office(office_id, self.now)) is not None
        ]


def load_connections(engine: sa.Engine, query: ReachabilityQuery) -> ConnectionSnapshot:
    """Return the connection state of the active offices."""
    chosen = query.office_ids
    with transaction(engine) as connection:
        directory = query.directory or load_directory(connection)
        states, backlog = load_system_connections(connection, query.clock, query.now)
        link_ids = select_vxp_link_ids(connection)
        # A system's state depends on all its deliveries, but its figures do not.
        if chosen is not None and not query.has_all_local:
            backlog = count_backlog_by_system(connection, chosen)
    groups = group_active_offices(directory, query.now)
    # A system without active offices cuts nobody off, so it is never reported as disconnected.
    serving = {group.system_id for group in groups}
    states = {
        key: state for key, state in states.items() if key in serving or not state.silent_since
    }
    if chosen is not None:
        groups = [
            group._replace(office_ids=[key for key in group.office_ids if key in chosen])
            for group in groups
            if not chosen.isdisjoint(group.office_ids)
        ]
    systems = {
        system_id: states.get(system_id, SystemConnection(SystemReachability.UNKNOWN))
        for system_id, system in directory.get_systems().items()
        if system.connected and system.state == SystemState.ACTIVE
    }
    return ConnectionSnapshot(
        directory=directory,
        now=query.now,
        groups=groups,
        systems=systems,
        backlog=backlog,
        link_ids=link_ids,
    )


def count_offices_by_reachability(
    engine: sa.Engine, query: ReachabilityQuery
) -> list[ProvinceReachability]:
    """Count the offices of each province by reachability, ordered by province code."""
    return load_connections(engine, query).count_by_province()


def list_office_reachability(
    engine: sa.Engine,
    query: ReachabilityQuery,
    *,
    province: str | None = None,
    system_id: str | None = None,
    reach: SystemReachability | None = None,
) -> list[OfficeReachability]:
    """List the offices that :meth:`ConnectionSnapshot.select_groups` selects.

    Raises:
        OfficeUnknownError: no office has the code of the province.
    """
    found = load_connections(engine, query)
    return found.list_offices(
        found.select_groups(province=province, system_id=system_id, reach=reach)
    )


def list_silent_systems(
    connection: sa.Connection, clock: SchedulerSettings, *, now: datetime
) -> list[SilentSystem]:
    """List the disconnected systems, the most pressing first, without loading the directory."""
    states, backlog = load_system_connections(connection, clock, now)
    links = select_vxp_link_ids(connection)  # they have alerts of their own
    silent = [key for key, state in states.items() if state.silent_since and key not in links]
    return _build_silent_systems(states, count_system_offices(connection, now, silent), backlog)


def load_system_connections(
    connection: sa.Connection, clock: SchedulerSettings, now: datetime, *, with_backlog: bool = True
) -> tuple[Mapping[str, SystemConnection], Mapping[str, SystemBacklog]]:
    """Return the state of each system that has made a request or has a backlog, and the backlog.

    Without the backlog, which takes long to count, some silent systems appear as unknown.
    """
    calls = list_last_requests(connection)
    backlog = count_backlog_by_system(connection) if with_backlog else {}
    patience, states = _get_check_timeout(clock), {}
    for system_id in calls.keys() | backlog.keys():
        call, waiting_since = calls.get(system_id), backlog.get(system_id, SystemBacklog()).oldest
        reach, heard_at = compute_reachability(
            call, now=now, patience=patience, waiting_since=waiting_since
        )
        since = heard_at or (call.checked_at if call else waiting_since)
        is_silent = reach is SystemReachability.SILENT
        states[system_id] = SystemConnection(reach, heard_at, since if is_silent else None)
    return states, backlog


def _build_silent_systems(
    states: Mapping[str, SystemConnection],
    offices: Mapping[str, int],
    backlog: Mapping[str, SystemBacklog],
) -> list[SilentSystem]:
    systems = []
    for key, (_, heard_at, since) in states.items():
        if since is not None and offices.get(key):
            waiting, urgent, _ = backlog.get(key, SystemBacklog())
            systems.append(SilentSystem(key, offices[key], since, heard_at, waiting, urgent))
    return sorted(systems, key=lambda s: (-s.urgent, -s.waiting, -s.offices, s.system_id))


def _get_check_timeout(clock: SchedulerSettings) -> timedelta:
    """Return the timeout for answering a connection check, normally the check interval."""
    return (
        timedelta(seconds=clock.check_every_s)
        if clock.check_every_s > 0
        else _DEFAULT_CHECK_TIMEOUT
    )


def _get_province_sort_key(province: Office | None) -> tuple[bool, str]:
    """Return the sort key of a province; offices without a province sort last."""
    return province is None, province.code if province else ""
