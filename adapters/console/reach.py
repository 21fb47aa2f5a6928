"""The page that tells which offices can be reached now: a map, provinces, and single offices."""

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

#: Offices on a page.
SHOWN: Final = 500


@dataclass(frozen=True, slots=True)
class Place:
    """A tile of the map, with the province that it shows; None: the directory has none."""

    tile: Tile
    seen: ProvinceReach | None

    @property
    def reach(self) -> Reach:
        """What the colour says: silent offices first, else what most offices are."""
        offices = self.seen.offices if self.seen else {}
        if offices.get(Reach.SILENT):
            return Reach.SILENT
        return max(offices, key=lambda key: offices[key], default=Reach.NO_SYSTEM)


@dataclass(frozen=True, slots=True)
class SilentSystem:
    """A silent system, and whom to call about it."""

    system_id: str
    offices: Sequence[OfficeReach]
    contact: ContactFact | None  #: of one of its offices, or of the nearest above it


def reach(visit: Visit) -> Answer:
    """Show the map and the silent offices, or the offices of a province or in a state."""
    installation = visit.installation
    question = Question(
        clock=installation.settings.clock, now=visit.now, directory=directory_of(visit)
    )
    code, system_id = visit.text("province", most=64), visit.text("system", most=64)
    chosen = visit.choice("state", [key.value for key in Reach])
    is_map = not (code or system_id or chosen)
    state = Reach.SILENT if is_map else Reach(chosen) if chosen else None
    provinces = count_reach(installation.engine, question)
    systems = directory_of(visit).systems()
    if system_id and system_id not in systems:
        raise AxisError("system.unknown", system_id=system_id)
    offices = list_reach(
        installation.engine,
        question,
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


def _by_system(visit: Visit, offices: Iterable[OfficeReach]) -> list[SilentSystem]:
    """Return the silent systems with their offices, the one with the most offices first."""
    found: dict[str, list[OfficeReach]] = {}
    for seen in offices:
        found.setdefault(seen.system_id or "", []).append(seen)
    directory, now = directory_of(visit), visit.now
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
    """Find the province of each tile by its code, in the form of QĐ 20 or QCVN 102."""
    by_code = {
        seen.province.code.rpartition(".")[2]: seen
        for seen in provinces
        if seen.province is not None
    }
    for tile in TILES:
        yield Place(tile, by_code.get(tile.code))
