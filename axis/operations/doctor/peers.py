"""The check of the links to other axes."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta
from typing import Final

from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.peers.office_list import get_office_list_state
from axis.store.engine import transaction
from axis.store.peers import select_peers
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import select_held_items
from axis.trust.registry import SignaturePolicy

#: Trouble that has lasted less long may still pass by itself.
_PATIENCE: Final = timedelta(minutes=5)
_POLICY_NOTICE: Final = timedelta(days=30)


def check_peers(context: CheckContext, findings: CheckFindings) -> None:
    """Check that each link works, and that a VXP link can accept what arrives."""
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
        late = [item for item in held if item.system_id == system and now - item.since > _PATIENCE]
        if late:
            ((reason, _),) = Counter(item.refusal.code for item in late).most_common(1)
            findings.add(
                AxisError("doctor.peer-held", system=system, count=len(late), reason=reason)
            )
        if lenient.get(system, now) < now + _POLICY_NOTICE:
            findings.add(AxisError("doctor.peer-policy", system=system, days=_POLICY_NOTICE.days))
        if offices.failure:
            findings.add(AxisError("doctor.peer-offices", system=system, reason=offices.failure))
        if unknown := offices.unknown:
            codes, count = ", ".join(unknown[:5]), len(unknown)
            findings.add(AxisError("doctor.peer-unlisted", system=system, count=count, codes=codes))
