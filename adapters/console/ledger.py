"""The console page of the ledger, with its signature age, pending entries and witnesses."""

from __future__ import annotations

from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.errors import AxisError
from axis.services.ledger.signing import get_log_origin, load_ledger_key
from axis.services.ledger.status import get_ledger_status


def show_ledger_status(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the status of the most recent ledger log."""
    settings = visit.installation.settings
    witnesses = settings.notary.witnesses
    status = get_ledger_status(visit.installation.engine, settings, witnesses=witnesses)
    return render_page(
        visit,
        "ledger.html",
        ledger=status,
        origin=get_log_origin(settings, status.log) if status.log else None,
        fingerprint=_find_key_fingerprint(visit, status.log) if status.log else None,
        quorum=settings.notary.witness_quorum,
        is_late=status.is_late(visit.now),
    )


def _find_key_fingerprint(request: ConsoleRequest, log: int) -> str | None:
    """Return the fingerprint of the ledger key, or None while the key cannot be read."""
    try:
        return load_ledger_key(
            request.installation.engine, request.installation.settings, log
        ).fingerprint
    except AxisError:
        return None
