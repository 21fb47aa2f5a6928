"""The page with the checklist of a new installation."""

from __future__ import annotations

from adapters.console.connections import find_own_office_ids
from adapters.console.naming import get_current_directory
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.operations.checklist import load_checklist
from axis.services.installation.resources import get_console_url
from axis.services.peers.link_status import list_link_statuses


def show_checklist(request: ConsoleRequest) -> ConsoleResponse:
    """Show the checklist."""
    engine, settings, now = request.installation.engine, request.installation.settings, request.now
    directory, own = get_current_directory(request), find_own_office_ids(request)
    steps = load_checklist(
        engine, settings, directory, own, list_link_statuses(engine, now), now=now
    )
    address = get_console_url(settings).removesuffix("/console")
    return render_page(request, "checklist.html", steps=steps, address=address)
