"""The console page of eOffice systems, with their status, backlog and credentials."""

from __future__ import annotations

from adapters.console.naming import get_current_directory
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from axis.delivery.reach import SystemReachability
from axis.services.systems.reachability import get_system_reachability
from axis.services.systems.registry import SystemStatus, list_systems


def show_systems(visit: ConsoleRequest) -> ConsoleResponse:
    """List the eOffice systems, with failing and unresponsive systems first."""
    installation = visit.installation
    statuses = list_systems(installation.engine, visit.now, directory=get_current_directory(visit))

    def reach(status: SystemStatus) -> SystemReachability:
        return get_system_reachability(status.called, installation.settings.clock, now=visit.now)

    statuses.sort(
        key=lambda status: (
            status.health is None,
            reach(status) is not SystemReachability.SILENT,
            -status.waiting,
            status.system.system_id,
        )
    )
    return render_page(visit, "systems.html", rows=statuses, reach=reach)
