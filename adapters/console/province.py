"""The figures about a province's own offices, for its overview and wall display."""

from __future__ import annotations

from typing import Any, Final

from adapters.console.request import ConsoleRequest
from axis.directory.placement import select_commune_ids
from axis.directory.reach import SystemReachability
from axis.operations.overview import Overview
from axis.services.deliveries.backlog import list_largest_backlogs

_MAX_OFFICES: Final = 8


def load_province_summary(request: ConsoleRequest, overview: Overview) -> dict[str, Any]:
    """Return the counts by level, and the connected offices with the largest backlog."""
    engine, found = request.installation.engine, overview.connections
    own = frozenset(key for group in found.groups for key in group.office_ids)
    waiting = dict(list_largest_backlogs(engine, within=own, limit=None)) if own else {}
    communes = select_commune_ids(found.directory, own, request.now)
    by_state = {
        state: {key for group in found.select_groups(reach=state) for key in group.office_ids}
        for state in SystemReachability
    }
    levels = [
        {state.value: len(ids & members) for state, ids in by_state.items()}
        | {"all": len(members), "waiting": sum(waiting[key] for key in waiting.keys() & members)}
        for members in (own - communes, communes)
    ]
    # The disconnected offices have a panel of their own.
    first = [key for key in waiting if key not in by_state[SystemReachability.SILENT]][
        :_MAX_OFFICES
    ]
    groups = [
        g._replace(office_ids=list({*first}.intersection(g.office_ids))) for g in found.groups
    ]
    offices = found.list_offices([group for group in groups if group.office_ids])
    offices.sort(key=lambda each: first.index(each.office.office_id))
    return {"links": overview.links, "levels": levels, "offices": offices, "waiting": waiting}
