"""The check of the links to other axes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from axis.delivery.causes import FAILED_LINK_CAUSES, LinkCause
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.peers.office_list import get_office_list_state
from axis.store.delivery_search import DeliveryFilter, FailureScope, count_by_cause
from axis.store.engine import transaction
from axis.store.peers import select_peers
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import HeldItem, HeldState, select_held_items
from axis.trust.registry import SignaturePolicy

#: Trouble that has lasted less long may still pass by itself.
_PATIENCE: Final = timedelta(minutes=5)
_PASSING_CODES: Final = frozenset({"peer.no-answer", "peer.not-validated", "peer.awaits-earlier"})
#: The sender has been told of a delivery that has ended, so the operator is told only briefly.
_FAILURE_NOTICE: Final = timedelta(days=1)
_POLICY_NOTICE: Final = timedelta(days=30)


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
        if now - since > _PATIENCE:
            minutes, reason = (now - since) // timedelta(minutes=1), peer.failure or "–"
            findings.add(
                AxisError("doctor.peer-down", system=system, minutes=minutes, reason=reason)
            )
        if peer.vxp_system_id is None:
            continue
        _check_held_items([item for item in held if item.system_id == system], now, findings)
        _check_outcomes(context, system, findings)
        if lenient.get(system, now) < now + _POLICY_NOTICE:
            findings.add(AxisError("doctor.peer-policy", system=system, days=_POLICY_NOTICE.days))
        if offices.failure:
            findings.add(AxisError("doctor.peer-offices", system=system, reason=offices.failure))
        if unknown := offices.unknown:
            codes, count = ", ".join(unknown[:5]), len(unknown)
            findings.add(AxisError("doctor.peer-unlisted", system=system, count=count, codes=codes))


def _check_held_items(items: Sequence[HeldItem], now: datetime, findings: CheckFindings) -> None:
    undelivered = [item for item in items if item.state is HeldState.UNDELIVERED]
    late = [
        item
        for item in items
        if item.state is HeldState.HELD
        if item.refusal.code not in _PASSING_CODES or now - item.since > _PATIENCE
    ]
    if late:
        ((reason, _),) = Counter(item.refusal.code for item in late).most_common(1)
        system = late[0].system_id
        findings.add(AxisError("doctor.peer-held", system=system, count=len(late), reason=reason))
    if undelivered:
        system, count = undelivered[0].system_id, len(undelivered)
        findings.add(AxisError("doctor.peer-undelivered", system=system, count=count))


def _check_outcomes(context: CheckContext, system: str, findings: CheckFindings) -> None:
    """Report refusals at once, and lost answers that the link could not clear up."""
    now = context.now()
    chosen = DeliveryFilter(
        system_id=system, failures=FailureScope(ended_after=now - _FAILURE_NOTICE)
    )
    with transaction(context.engine) as connection:
        groups = count_by_cause(connection, chosen)
    for group in groups:
        is_late = group.key == LinkCause.UNKNOWN and now - (group.oldest or now) > _PATIENCE
        if is_late or group.key in {LinkCause.REFUSED, *FAILED_LINK_CAUSES}:
            count, cause = group.deliveries, group.key
            findings.add(AxisError("doctor.peer-refused", system=system, count=count, cause=cause))
