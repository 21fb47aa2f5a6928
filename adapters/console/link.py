"""The page of the link to the national axis, with its backlog, problems and remedies."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from adapters.console.naming import get_current_directory, make_office_lookup_by_code
from adapters.console.paging import select_page
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.stuck import build_delivery_rows
from adapters.console.totals import build_stuck_totals
from adapters.peer.check.run import load_last_check
from adapters.web.response import ConsoleResponse, redirect
from axis.delivery.transport.causes import LinkCause
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    compute_late_thresholds,
    list_stuck_deliveries,
)
from axis.services.deliveries.totals import DeliveryGrouping
from axis.services.peers.link_status import LinkStatus, list_link_statuses, list_possible_duplicates
from axis.services.peers.links import count_link_troubles
from axis.services.peers.vxp_held import describe_remedy, list_held_with_packages

_MAX_ROWS: Final = 20


def show_link(request: ConsoleRequest) -> ConsoleResponse:
    """Show the link that the field ``system`` names, or else the first one."""
    engine, wanted = request.installation.engine, request.text("system", most=64)
    links = list_link_statuses(engine, request.now)
    status = next((each for each in links if wanted in ("", each.peer.system_id)), None)
    if wanted and status is None:  # an alert may name a peer that is another axis
        return redirect(request.link(f"/systems/{wanted}"))
    values = _load_details(request, status) if status else {}
    return render_page(request, "link.html", links=links, link_status=status, **values)


def _load_details(request: ConsoleRequest, status: LinkStatus) -> dict[str, Any]:
    engine, settings = request.installation.engine, request.installation.settings
    system_id, now = status.peer.system_id, request.now
    chosen = DeliveryFilter(system_id=system_id, cause=LinkCause.REFUSED.value)
    refused = list_stuck_deliveries(
        engine, chosen, settings, now=now, lang=request.lang, limit=_MAX_ROWS
    )
    chosen = replace(chosen, cause=None, in_need=compute_late_thresholds(settings, now))
    fields = {"system": system_id, "need": "yes"}
    totals = build_stuck_totals(
        request, chosen, DeliveryGrouping.CAUSE, most=_MAX_ROWS, is_brief=True, fields=fields
    )
    others = [line for line in totals.lines if line.group.code != LinkCause.REFUSED]
    found = list_held_with_packages(
        engine, settings, system_id, with_refused=bool(request.text("all"))
    )
    held = select_page(request, [item for item, _ in found], _MAX_ROWS)
    ids = [each.delivery.package_id for each in refused.deliveries]
    request.log_list([*ids, *(item.package_id for item in held.rows)])
    return {
        "refused": build_delivery_rows(request, refused.deliveries, refused.why),
        "totals": replace(totals, lines=others),
        "held": held,
        "packages": {item.doc_id: package for item, package in found},
        "remedy": lambda item: describe_remedy(item, request.lang),
        "name": make_office_lookup_by_code(get_current_directory(request), now),
        "counts": count_link_troubles(engine, system_id, now),
        "duplicates": list_possible_duplicates(engine, system_id, now, limit=_MAX_ROWS),
        "check": load_last_check(engine, status.peer),
        "may_act": request.person.has_kind(ConsoleAccountKind.OPERATOR),
    }
