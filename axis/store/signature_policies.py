"""Store the temporary permissions of systems to send weakly signed packages."""

from __future__ import annotations

from datetime import datetime

import sqlalchemy as sa

from axis.store.tables.trust import SIGNATURE_POLICY
from axis.store.trust_version import increment_registry_version
from axis.trust.values import SignaturePolicy
from axis.trust.weaknesses import SystemSignaturePolicy


def select_weak_system_ids(connection: sa.Connection, now: datetime) -> set[str]:
    """Return the systems that may now send weakly signed packages."""
    current = (each for each in select_signature_policies(connection) if each.until > now)
    return {each.system_id for each in current if each.policy != SignaturePolicy.STRICT}


def save_signature_policy(
    connection: sa.Connection,
    system_id: str,
    policy: SignaturePolicy,
    *,
    until: datetime,
    reason: str,
    at: datetime,
) -> None:
    """Allow a system to send weakly signed packages until the given time."""
    increment_registry_version(connection)
    connection.execute(sa.delete(SIGNATURE_POLICY).where(SIGNATURE_POLICY.c.system_id == system_id))
    connection.execute(
        sa.insert(SIGNATURE_POLICY).values(
            system_id=system_id, policy=policy.value, until=until, reason=reason, set_at=at
        )
    )


def select_signature_policies(connection: sa.Connection) -> list[SystemSignaturePolicy]:
    """Return the signature policies of all systems, including expired policies."""
    rows = connection.execute(sa.select(SIGNATURE_POLICY).order_by(SIGNATURE_POLICY.c.system_id))
    return [
        SystemSignaturePolicy(
            system_id=row.system_id,
            policy=SignaturePolicy(row.policy),
            until=row.until,
            reason=row.reason,
        )
        for row in rows
    ]
