"""The check of the links to other axes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from axis.delivery.causes import FAILED_LINK_CAUSES, LinkCause
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.peers.link_status import LINK_PATIENCE, POLICY_NOTICE
from axis.services.peers.office_list import get_office_list_state
from axis.store.delivery_search import (
    DeliveryFilter,
    FailureScope,
    count_by_cause,
    select_deliveries,
)
from axis.store.engine import transaction
from axis.store.peers import select_peers
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import HeldItem, HeldState, select_held_items
from axis.trust.registry import SignaturePolicy

_PASSING_CODES: Final = frozenset({"peer.no-answer", "peer.not-validated", "peer.awaits-earlier"})
#: An ended delivery is reported for this long only, because its sender has been notified.
_FAILURE_NOTICE: Final = timedelta(days=1)
_NEW_FAILURE_PERIOD: Final = timedelta(hours=2)
_MAX_EXAMINED: Final = 20_000


def check_peers(context: CheckContext, findings: CheckFindings) -> None:
    """Check that each link works, and that a VXP link accepts and sends its packages."""
    now = context.now()
    with transaction(context.engine) as connection:
        peers, held = select_peers(connection), select_held_items(connection)
        policies = select_signature_policies(connection)
    lenient = {
        p.system_id: p.until for p in policies if p.policy is SignaturePolicy.LEGACY_UNSIGNED
    }
    findings.note(peers=len(peers), held=len(held))
    for peer in peers:
        system, offices = peer.system_id, get_office_list_state(peer)
        since = peer.failed_at or peer.answered_at or peer.added_at
        if now - since > LINK_PATIENCE:
            minutes, reason = (now - since) // timedelta(minutes=1), peer.failure or "–"
            findings.add(
                AxisError("doctor.peer-down", system=system, minutes=minutes, reason=reason)
            )
        if peer.vxp_system_id is None:
            continue
        own = [item for item in held if item.system_id == system]
        # An outage has its own alert, so a package does not become overdue during it.
        overdue_before = (peer.failed_at or now) - LINK_PATIENCE
        times = _check_held_items(own, overdue_before, findings)
        times |= _check_outcomes(context, system, overdue_before, findings)
        # An acknowledged alert sends no notifications, so the latest failure gets its own alert.
        latest = max(times, key=times.__getitem__, default="")
        if len(times) > 1 and now - times[latest] < _NEW_FAILURE_PERIOD:
            findings.add(AxisError("doctor.peer-further-failure", system=system, name=latest))
        if lenient.get(system, now) < now + POLICY_NOTICE:
            findings.add(AxisError("doctor.peer-policy", system=system, days=POLICY_NOTICE.days))
        if offices.failure:
            findings.add(AxisError("doctor.peer-offices", system=system, reason=offices.failure))
        if unknown := offices.unknown:
            codes, count = ", ".join(unknown[:5]), len(unknown)
            findings.add(AxisError("doctor.peer-unlisted", system=system, count=count, codes=codes))


def _check_held_items(
    items: Sequence[HeldItem], overdue_before: datetime, findings: CheckFindings
) -> dict[str, datetime]:
    """Report held packages, and return since when each has been held."""
    undelivered = [item for item in items if item.state is HeldState.UNDELIVERED]
    late = [
        item
        for item in items
        if item.state is HeldState.HELD
        if item.refusal.code not in _PASSING_CODES or item.since < overdue_before
    ]
    if late:
        ((reason, _),) = Counter(item.refusal.code for item in late).most_common(1)
        system = late[0].system_id
        findings.add(AxisError("doctor.peer-held", system=system, count=len(late), reason=reason))
    if undelivered:
        system, count = undelivered[0].system_id, len(undelivered)
        findings.add(AxisError("doctor.peer-undelivered", system=system, count=count))
    return {item.doc_id: item.since for item in (*late, *undelivered)}


def _check_outcomes(
    context: CheckContext, system: str, overdue_before: datetime, findings: CheckFindings
) -> dict[str, datetime]:
    """Report refusals and overdue unknown outcomes, and return the failure time of each package."""
    now = context.now()
    chosen = DeliveryFilter(
        system_id=system, failures=FailureScope(ended_after=now - _FAILURE_NOTICE)
    )
    times = {}
    with transaction(context.engine) as connection:
        for group in count_by_cause(connection, chosen):
            count, cause = group.deliveries, group.key
            is_late = cause == LinkCause.UNKNOWN and (group.oldest or now) < overdue_before
            if not (is_late or cause in {LinkCause.REFUSED, *FAILED_LINK_CAUSES}):
                continue
            findings.add(AxisError("doctor.peer-refused", system=system, count=count, cause=cause))
            found = select_deliveries(connection, replace(chosen, cause=cause), limit=_MAX_EXAMINED)
            for delivery in (match.delivery for match in found):
                times[str(delivery.package_id)] = delivery.ended_at or delivery.routed_at
    return times
