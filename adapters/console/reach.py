"""The console page that shows which offices are reachable, on a map and in lists."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from adapters.console.connections import (
    find_own_office_ids,
    load_visible_connections,
    summarize_connections,
)
from adapters.console.naming import make_system_name_lookup
from adapters.console.paging import select_page, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.directory.reach import SystemReachability
from axis.errors import AxisError
from axis.services.deliveries.backlog import list_largest_backlogs
from axis.services.systems.reachability import ConnectionSnapshot

#: Maximum number of offices on a page.
MAX_OFFICES_SHOWN: Final = 50


def show_reachability(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the map with the disconnected systems, or the offices that match a filter."""
    code, system_id = visit.text("province", most=64), visit.text("system", most=64)
    chosen = visit.get_choice("state", [key.value for key in SystemReachability])
    own = None if code or system_id else find_own_office_ids(visit)
    found = load_visible_connections(visit, own)
    states = [
        s for s in SystemReachability if found.link_ids or s is not SystemReachability.OUTSIDE
    ]
    if own is None and not (code or system_id or chosen):
        summary = summarize_connections(found)
        provinces = sort_rows(
            visit,
            summary.provinces,
            lambda p: (
                p.province and p.province.name,
                p.total,
                *(p.offices.get(s, 0) for s in states),
            ),
        )
        summary = replace(summary, provinces=provinces)
        return render_page(visit, "reach.html", states=states, connections=summary)
    _require_visible(visit, found, code, system_id)
    state = SystemReachability(chosen) if chosen else None
    place = {"province": code or None, "system_id": system_id or None}
    total = found.count_offices(found.select_groups(**place, reach=None))
    count = total[state] if state else total.total()
    page = select_page(visit, range(count), MAX_OFFICES_SHOWN)
    offices = found.list_offices(
        found.select_groups(**place, reach=state),
        offset=(page.number - 1) * MAX_OFFICES_SHOWN,
        limit=MAX_OFFICES_SHOWN,
    )
    shown = frozenset(each.office.office_id for each in offices)
    engine = visit.installation.engine
    return render_page(
        visit,
        "reach_offices.html",
        states=states,
        is_own=own is not None,
        waiting=dict(list_largest_backlogs(engine, within=shown, limit=MAX_OFFICES_SHOWN)),
        total=total,
        province=found.directory.find(code, visit.now) if code else None,
        system_id=system_id,
        system_name=make_system_name_lookup(found.directory),
        state=state,
        offices=offices,
        page=page,
    )


def _require_visible(
    visit: ConsoleRequest, found: ConnectionSnapshot, code: str, system_id: str
) -> None:
    """Check that the requested province and system exist, and that the account may see them."""
    if code and visit.scope:
        visit.scope.require_offices([found.directory.require_office(code, visit.now).office_id])
    if not system_id:
        return
    if visit.scope and not found.select_groups(system_id=system_id):
        raise AxisError("signin.other-province", province=visit.scope.province.name)
    if found.directory.get_system(system_id) is None:
        raise AxisError("system.unknown", system_id=system_id)
