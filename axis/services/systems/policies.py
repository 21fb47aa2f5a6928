"""Check the sending policy between offices, and manage exceptions for weak signatures."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.admission.policy import (
    PolicyAction,
    PolicyDecision,
    evaluate_policy,
    parse_policy,
)
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.review import review_change
from axis.store.signature_policies import save_signature_policy, select_signature_policies
from axis.store.systems import has_system
from axis.trust.effects import describe_signature_policy
from axis.trust.registry import SignaturePolicy
from axis.trust.weaknesses import SystemSignaturePolicy


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyCheckResult:
    """The result of checking whether an office may send a message to another office."""

    decision: PolicyDecision
    sender: str  #: code, name and level
    recipient: str  #: code, name and level of the office that receives the message


def check_sending_policy(
    engine: sa.Engine,
    rules: Sequence[str],
    sender: str,
    recipient: str,
    message: PolicyAction,
    *,
    at: datetime,
) -> PolicyCheckResult:
    """Check whether the policy rules allow one office to send a message type to another.

    Raises:
        OfficeUnknownError: one of the codes belongs to no office at that time.
        AxisError: ``policy.syntax``: a rule is invalid.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)
    policy = parse_policy(rules)
    office = directory.require_office(sender, at)
    # If messages for the recipient are held, this is the addressed office.
    served = directory.resolve(recipient, at).office_id
    return PolicyCheckResult(
        decision=evaluate_policy(
            policy, office.office_id, served, message, directory=directory, at=at
        ),
        sender=_describe_office(directory, office.office_id, at),
        recipient=_describe_office(directory, served, at),
    )


def set_signature_policy(
    engine: sa.Engine,
    system_id: str,
    policy: SignaturePolicy,
    *,
    until: datetime,
    reason: str,
    now: datetime,
) -> None:
    """Grant or withdraw a system's temporary permission to send weakly signed packages.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if not has_system(connection, system_id):
            raise AxisError("system.unknown", system_id=system_id)
        review_change(connection, describe_signature_policy(system_id, policy))
        save_signature_policy(connection, system_id, policy, until=until, reason=reason, at=now)


def list_signature_policies(engine: sa.Engine) -> list[SystemSignaturePolicy]:
    """Return the signature policies of all systems, including expired policies.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return select_signature_policies(connection)


def _describe_office(directory: Directory, office_id: str, at: datetime) -> str:
    office = directory.get_office(office_id, at)
    return f"{office.code} {office.name} ({office.level.value})" if office else office_id
