"""The map of provinces and the list of disconnected systems, which several pages show."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from adapters.console.naming import get_current_directory, make_system_name_lookup
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import get_recipient_limit
from axis.directory.provinces import PROVINCE_TILES, ProvinceTile
from axis.directory.reach import SystemReachability
from axis.directory.values import ContactFact
from axis.operations.overview import find_own_offices
from axis.services.offices.locations import find_office_contact, get_office_snapshot
from axis.services.systems.reachability import (
    ConnectionSnapshot,
    OfficeReachability,
    ProvinceReachability,
    ReachabilityQuery,
    SilentSystem,
    load_connections,
)

_MAX_LISTED_OFFICES = 10


@dataclass(frozen=True, slots=True)
class ReachabilityTile:
    """A map tile that shows whether a province's offices are reachable.

    ``seen`` is None if the province is not in the directory or the account may not see it.
    """

    tile: ProvinceTile
    seen: ProvinceReachability | None

    @property
    def reach(self) -> SystemReachability:
        """The status that sets the tile's colour.

        It is silent if any office is silent, and otherwise the most common status.
        """
        offices = self.seen.offices if self.seen else {}
        if offices.get(SystemReachability.SILENT):
            return SystemReachability.SILENT
        return max(offices, key=lambda key: offices[key], default=SystemReachability.NO_SYSTEM)


@dataclass(frozen=True, slots=True)
class UnresponsiveSystem:
    """A disconnected system with its name and a contact person."""

    system: SilentSystem
    name: str
    #: contact of one of its offices, or of that office's nearest ancestor
    contact: ContactFact | None


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectionSummary:
    """The offices in each connection state, by province, and the disconnected systems."""

    offices: Counter[SystemReachability]
    provinces: Sequence[ProvinceReachability]
    tiles: Sequence[ReachabilityTile]
    silent: Sequence[UnresponsiveSystem]  #: the most pressing first
    #: lists the connected offices that replace the map; None if they are in several provinces
    list_few: Callable[[], Sequence[OfficeReachability]] | None = None

    @property
    def local(self) -> int:
        """The number of offices that are not reached through the national axis."""
        return self.offices.total() - self.offices[SystemReachability.OUTSIDE]

    @property
    def urgent(self) -> int:
        """The number of urgent deliveries that wait for disconnected systems."""
        return sum(row.system.urgent for row in self.silent)


def find_own_office_ids(visit: ConsoleRequest) -> frozenset[str] | None:
    """Return the offices of the province whose own axis this is, or None for another axis.

    The result is also None for an account that is limited to another province.
    """
    engine, settings = visit.installation.engine, visit.installation.settings
    return find_own_offices(engine, settings, get_current_directory(visit), visit.now, visit.scope)


def load_visible_connections(
    visit: ConsoleRequest, own: frozenset[str] | None = None
) -> ConnectionSnapshot:
    """Return the connection state of the offices in ``own``, or of all that the account may see."""
    query = ReachabilityQuery(
        clock=visit.installation.settings.clock,
        now=visit.now,
        directory=get_current_directory(visit),
        office_ids=get_recipient_limit(visit) if own is None else own,
        has_all_local=own is not None and visit.scope is None,
    )
    return load_connections(visit.installation.engine, query)


def summarize_connections(found: ConnectionSnapshot) -> ConnectionSummary:
    """Prepare the connection states for the map and the list of disconnected systems."""
    directory, provinces = found.directory, found.count_by_province()
    # A province's code is in the format of QĐ 20 or of QCVN 102.
    by_code = {seen.province.code.rpartition(".")[2]: seen for seen in provinces if seen.province}
    first_office = {group.system_id: group.office_ids[0] for group in reversed(found.groups)}
    name = make_system_name_lookup(directory)

    def find_contact(system_id: str) -> ContactFact | None:
        office = get_office_snapshot(directory, first_office[system_id], at=found.now)
        return find_office_contact(directory, office, found.now)

    served = [g for g in found.groups if g.system_id and not directory.is_peer(g.system_id)]
    is_national = len({group.province_id for group in served} - {None, ""}) > 1
    return ConnectionSummary(
        list_few=None
        if is_national
        else lambda: found.list_offices(served, limit=_MAX_LISTED_OFFICES),
        offices=found.count_offices(found.groups),
        provinces=provinces,
        tiles=[ReachabilityTile(tile, by_code.get(tile.code)) for tile in PROVINCE_TILES],
        silent=[
            UnresponsiveSystem(system, name(system.system_id), find_contact(system.system_id))
            for system in found.list_silent_systems()
        ],
    )
