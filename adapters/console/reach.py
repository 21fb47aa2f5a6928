"""The console page that shows which offices are reachable, on a map and in lists."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.console.naming import directory_of, system_names
from adapters.console.provinces import TILES, Tile
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer
from axis.delivery.reach import Reach
from axis.directory.values import ContactFact
from axis.errors import AxisError
from axis.services.deliveries.contacts import contact_for
from axis.services.reports.locations import place_of
from axis.services.systems.reachability import (
    OfficeReach,
    ProvinceReach,
    Question,
    count_reach,
    list_reach,
)

#: Maximum number of offices on a page.
SHOWN: Final = 500


@dataclass(frozen=True, slots=True)
class Place:
    """A map tile with the reachability of its province's offices.

    ``seen`` is None if the province is not in the directory.
    """

    tile: Tile
    seen: ProvinceReach | None

    @property
    def reach(self) -> Reach:
        """The status that sets the tile's colour.

        It is silent if any office is silent, and otherwise the most common status.
        """
        offices = self.seen.offices if self.seen else {}
        if offices.get(Reach.SILENT):
            return Reach.SILENT
        return max(offices, key=lambda key: offices[key], default=Reach.NO_SYSTEM)


@dataclass(frozen=True, slots=True)
class SilentSystem:
    """An unresponsive system with its offices and a contact to call."""

    system_id: str
    offices: Sequence[OfficeReach]
    #: contact of one of its offices, or of that office's nearest ancestor
    contact: ContactFact | None


def reach(visit: Visit) -> Answer:
    """Show the reachability map and unreachable offices, or a filtered list of offices."""
    installation = visit.installation
    query = Question(
        clock=installation.settings.clock, now=visit.now, directory=directory_of(visit)
    )
    code, system_id = visit.text("province", most=64), visit.text("system", most=64)
    chosen = visit.choice("state", [key.value for key in Reach])
    is_map = not (code or system_id or chosen)
    state = Reach.SILENT if is_map else Reach(chosen) if chosen else None
    provinces = count_reach(installation.engine, query)
    systems = directory_of(visit).systems()
    if system_id and system_id not in systems:
        raise AxisError("system.unknown", system_id=system_id)
    offices = list_reach(
        installation.engine,
        query,
        province=code or None,
        system_id=system_id or None,
        reach=state,
    )
    total: Counter[Reach] = Counter()
    for seen in provinces:
        total.update(seen.offices)
    return page(
        visit,
        "reach.html",
        states=list(Reach),
        total=total,
        provinces=provinces,
        places=list(_places(provinces)),
        is_map=is_map,
        province=directory_of(visit).find(code, visit.now) if code else None,
        system=systems.get(system_id),
        system_name=system_names(directory_of(visit)),
        state=state,
        silent=_by_system(visit, offices) if is_map else [],
        offices=offices[:SHOWN],
        count=len(offices),
    )


def _by_system(request: Visit, offices: Iterable[OfficeReach]) -> list[SilentSystem]:
    """Group unreachable offices by system, largest group first."""
    found: dict[str, list[OfficeReach]] = {}
    for seen in offices:
        found.setdefault(seen.system_id or "", []).append(seen)
    directory, now = directory_of(request), request.now
    systems = [
        SilentSystem(
            system_id,
            cut_off,
            contact_for(directory, place_of(directory, cut_off[0].office.office_id, at=now), now),
        )
        for system_id, cut_off in found.items()
    ]
    return sorted(systems, key=lambda system: -len(system.offices))


def _places(provinces: Sequence[ProvinceReach]) -> Iterator[Place]:
    """Match each map tile to its province by a code in QĐ 20 or QCVN 102 format."""
    by_code = {
        seen.province.code.rpartition(".")[2]: seen
        for seen in provinces
        if seen.province is not None
    }
    for tile in TILES:
        yield Place(tile, by_code.get(tile.code))
