"""Who may send what to whom, and which systems may send weakly signed packages."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.admission.policy import Decision, MessageType, decide, parse_policy
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.store import trust
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.systems import has_system
from axis.trust.registry import SignaturePolicy, SystemPolicy


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyCheck:
    """Whether an office may send a message to another."""

    decision: Decision
    sender: str  #: code, name and level
    recipient: str  #: likewise, of the office that receives the message


def check_policy(
    engine: sa.Engine,
    rules: Sequence[str],
    sender: str,
    recipient: str,
    message: MessageType,
    *,
    at: datetime,
) -> PolicyCheck:
    """Return whether the rules allow the office with one code to send to that with another.

    Raises:
        OfficeUnknownError: no office has a code at that time.
        AxisError: ``policy.syntax``: a rule is invalid.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
    policy = parse_policy(rules)
    office = directory.office_with(sender, at)
    # If messages for the recipient are held, this is the addressed office.
    served = directory.resolve(recipient, at).office_id
    return PolicyCheck(
        decision=decide(policy, office.office_id, served, message, directory=directory, at=at),
        sender=_describe(directory, office.office_id, at),
        recipient=_describe(directory, served, at),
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
    """Let a system send weakly signed packages until an instant, or end that.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if not has_system(connection, system_id):
            raise AxisError("system.unknown", system_id=system_id)
        trust.set_signature_policy(
            connection, system_id, policy, until=until, reason=reason, at=now
        )


def list_signature_policies(engine: sa.Engine) -> list[SystemPolicy]:
    """Return the signature policies of all systems, expired ones too.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return trust.list_signature_policies(connection)


def _describe(directory: Directory, office_id: str, at: datetime) -> str:
    office = directory.office(office_id, at)
    return f"{office.code} {office.name} ({office.level.value})" if office else office_id
