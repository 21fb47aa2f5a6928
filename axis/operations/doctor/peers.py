"""The check of the links to other axes."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.peers.link_status import (
    LinkFinding,
    iter_link_findings,
    list_link_statuses,
)
from axis.store.delivery_search import select_deliveries
from axis.store.engine import transaction

_NEW_FAILURE_PERIOD: Final = timedelta(hours=2)
_MAX_EXAMINED: Final = 20_000


def check_peers(context: CheckContext, findings: CheckFindings) -> None:
    """Check that each link works, and that a VXP link accepts and sends its packages."""
    now = context.now()
    links = list_link_statuses(context.engine, now, vxp_only=False)
    findings.note(peers=len(links), held=sum(len(link.held) for link in links))
    recent = []
    for link in links:
        system, times = link.peer.system_id, dict[str, datetime]()
        for finding in iter_link_findings(link):
            findings.troubles += finding.alerts
            times |= _load_failure_times(context, finding)
            if not finding.alerts:
                recent.append(f"{system}: {finding.name}")
        # An acknowledged alert sends no notifications, so the latest failure gets its own alert.
        latest = max(times, key=times.__getitem__, default="")
        if len(times) > 1 and now - times[latest] < _NEW_FAILURE_PERIOD:
            findings.add(AxisError("doctor.peer-further-failure", system=system, name=latest))
    if recent:
        findings.note(pending=", ".join(recent))


def _load_failure_times(context: CheckContext, finding: LinkFinding) -> dict[str, datetime]:
    """Return when each package of a finding has failed, by its id."""
    if finding.deliveries is None:
        return {item.doc_id: item.since for item in finding.held}
    with transaction(context.engine) as connection:
        found = select_deliveries(connection, finding.deliveries, limit=_MAX_EXAMINED)
    deliveries = (match.delivery for match in found)
    return {str(each.package_id): each.ended_at or each.routed_at for each in deliveries}
