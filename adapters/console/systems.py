"""The console page of eOffice systems, with their status, backlog and credentials."""

from __future__ import annotations

from adapters.console.naming import directory_of
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer
from axis.delivery.reach import Reach
from axis.services.systems.reachability import reach_of_system
from axis.services.systems.registry import SystemStatus, list_systems


def systems(visit: Visit) -> Answer:
    """List the eOffice systems, with failing and unresponsive systems first."""
    installation = visit.installation
    statuses = list_systems(installation.engine, visit.now, directory=directory_of(visit))

    def reach(status: SystemStatus) -> Reach:
        return reach_of_system(status.called, installation.settings.clock, now=visit.now)

    statuses.sort(
        key=lambda status: (
            status.health is None,
            reach(status) is not Reach.SILENT,
            -status.waiting,
            status.system.system_id,
        )
    )
    return page(visit, "systems.html", rows=statuses, reach=reach)
