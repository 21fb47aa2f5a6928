"""Check whether an office may send a message type, and whether each receiver accepts it."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

from axis.directory.snapshot import Directory
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import CustomMessage, Envelope
from axis.errors import AxisError


def enforce_type_rules(
    registry: TypeRegistry,
    envelope: Envelope,
    sender_office: str,
    receivers: Iterable[tuple[str, str, str | None]],
    *,
    directory: Directory,
    at: datetime,
) -> None:
    """Raise an error unless the message type's rules allow the sender and all receivers.

    Args:
        registry: the registry of message types.
        envelope: the envelope of the package.
        sender_office: the sending office.
        receivers: (address as written, receiving office, its system).
        directory: the offices.
        at: the time of acceptance.

    Raises:
        AxisError: the rules do not allow it.
    """
    rules = registry.rules_of(envelope)
    step = envelope.step if isinstance(envelope, CustomMessage) else None
    may_send = rules.send.steps.get(step or "", rules.send.levels)
    if may_send:
        office = directory.get_office(sender_office, at)
        if office is None or office.level not in may_send:
            raise AxisError(
                "type.sender-level",
                office=envelope.sender.organ_id,
                level=office.level.value if office else "–",
                type=f"{rules.id} {step}" if step else rules.id,
                expected=", ".join(may_send),
            )
    if not rules.receive.levels and not rules.receive.declared:
        return
    for address, office_id, system_id in receivers:
        if not registry.is_accepted(rules, office_id, system_id):
            raise AxisError(
                "type.not-accepted",
                recipient=address,
                type=rules.id,
                accepts=", ".join(registry.accepts(office_id, system_id)),
            )
        office = directory.get_office(office_id, at)
        if rules.receive.levels and (office is None or office.level not in rules.receive.levels):
            raise AxisError(
                "type.receiver-level",
                office=address,
                level=office.level.value if office else "–",
                type=rules.id,
                expected=", ".join(rules.receive.levels),
            )


def require_status_used(types: TypeRegistry, type_name: str, status_code: str) -> None:
    """Check that a status code is valid for a message type.

    Raises:
        AxisError: ``type.status-not-used``: the type does not use this status.
    """
    used = sorted({code for rule in types.named(type_name) for code in rule.statuses})
    if status_code not in used:
        expected = ", ".join(used) or "–"
        raise AxisError("type.status-not-used", got=status_code, type=type_name, expected=expected)
