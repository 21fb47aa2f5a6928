"""The console page that shows which offices are reachable, on a map and in lists."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.console.naming import get_current_directory, make_system_name_lookup
from adapters.console.provinces import PROVINCE_TILES, ProvinceTile
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from axis.delivery.reach import SystemReachability
from axis.directory.values import ContactFact
from axis.errors import AxisError
from axis.services.deliveries.contacts import find_office_contact
from axis.services.reports.locations import get_office_snapshot
from axis.services.systems.reachability import (
    OfficeReachability,
    ProvinceReachability,
    ReachabilityQuery,
    count_offices_by_reachability,
    list_office_reachability,
)

#: Maximum number of offices on a page.
MAX_OFFICES_SHOWN: Final = 500


@dataclass(frozen=True, slots=True)
class ReachabilityTile:
    """A map tile that shows whether a province's offices are reachable.

    ``seen`` is None if the province is not in the directory.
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
    """An unresponsive system, the offices that it serves, and a contact person."""

    system_id: str
    offices: Sequence[OfficeReachability]
    #: contact of one of its offices, or of that office's nearest ancestor
    contact: ContactFact | None


def show_reachability(visit: ConsoleRequest) -> ConsoleResponse:
    """Show which offices are reachable, as a map or as a filtered list.

    The map is followed by the unreachable offices.
    """
    installation = visit.installation
    query = ReachabilityQuery(
        clock=installation.settings.clock, now=visit.now, directory=get_current_directory(visit)
    )
    code, system_id = visit.text("province", most=64), visit.text("system", most=64)
    chosen = visit.get_choice("state", [key.value for key in SystemReachability])
    is_map = not (code or system_id or chosen)
    state = SystemReachability.SILENT if is_map else SystemReachability(chosen) if chosen else None
    provinces = count_offices_by_reachability(installation.engine, query)
    systems = get_current_directory(visit).get_systems()
    if system_id and system_id not in systems:
        raise AxisError("system.unknown", system_id=system_id)
    offices = list_office_reachability(
        installation.engine,
        query,
        province=code or None,
        system_id=system_id or None,
        reach=state,
    )
    total: Counter[SystemReachability] = Counter()
    for seen in provinces:
        total.update(seen.offices)
    return render_page(
        visit,
        "reach.html",
        states=list(SystemReachability),
        total=total,
        provinces=provinces,
        places=list(_build_map_tiles(provinces)),
        is_map=is_map,
        province=get_current_directory(visit).find(code, visit.now) if code else None,
        system=systems.get(system_id),
        system_name=make_system_name_lookup(get_current_directory(visit)),
        state=state,
        silent=_group_by_system(visit, offices) if is_map else [],
        offices=offices[:MAX_OFFICES_SHOWN],
        count=len(offices),
    )


def _group_by_system(
    request: ConsoleRequest, offices: Iterable[OfficeReachability]
) -> list[UnresponsiveSystem]:
    """Group unreachable offices by system, largest group first."""
    found: dict[str, list[OfficeReachability]] = {}
    for seen in offices:
        found.setdefault(seen.system_id or "", []).append(seen)
    directory, now = get_current_directory(request), request.now
    systems = [
        UnresponsiveSystem(
            system_id,
            cut_off,
            find_office_contact(
                directory, get_office_snapshot(directory, cut_off[0].office.office_id, at=now), now
            ),
        )
        for system_id, cut_off in found.items()
    ]
    return sorted(systems, key=lambda system: -len(system.offices))


def _build_map_tiles(provinces: Sequence[ProvinceReachability]) -> Iterator[ReachabilityTile]:
    """Pair each map tile with its province's reachability data.

    Provinces are matched by their code in QĐ 20 or QCVN 102 format.
    """
    by_code = {
        seen.province.code.rpartition(".")[2]: seen
        for seen in provinces
        if seen.province is not None
    }
    for tile in PROVINCE_TILES:
        yield ReachabilityTile(tile, by_code.get(tile.code))
