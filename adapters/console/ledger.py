"""The console page of the ledger, with its signature age, pending entries and witnesses."""

from __future__ import annotations

from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer
from axis.services.ledger.signing import origin_of
from axis.services.ledger.status import ledger_status


def ledger(visit: Visit) -> Answer:
    """Show the status of the ledger's most recent log."""
    settings = visit.installation.settings
    witnesses = settings.notary.witnesses
    status = ledger_status(visit.installation.engine, settings, witnesses=witnesses)
    return page(
        visit,
        "ledger.html",
        ledger=status,
        origin=origin_of(settings, status.log) if status.log else None,
        quorum=settings.notary.witness_quorum,
        is_late=status.is_late(visit.now),
    )
