"""Health checks of RabbitMQ: its version, resource alarms and queue safety."""

from __future__ import annotations

from typing import Any, Final

from axis.broker.topology import PARKED_QUEUE, UNROUTED_QUEUE, get_intake_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings

_MIN_RABBITMQ_VERSION: Final = (3, 10)
_MIN_DISK_FREE_LIMIT: Final = 1_000_000_000
_PARKING_REASONS: Final = {
    PARKED_QUEUE: "the relay could not start processing these notifications",
    UNROUTED_QUEUE: "the recipient systems had no queue",
}
#: Keys of a policy that make a queue drop messages.
_EXPIRY_POLICY_KEYS: Final = ("message-ttl", "expires")
_LENGTH_POLICY_KEYS: Final = ("max-length", "max-length-bytes")


def check_broker(context: CheckContext, findings: CheckFindings) -> None:
    """Check that RabbitMQ responds and that its version is supported."""
    broker_state = context.broker
    findings.note(version=broker_state.version, cluster=broker_state.cluster)
    if _parse_version(broker_state.version) < _MIN_RABBITMQ_VERSION:
        expected = ".".join(map(str, _MIN_RABBITMQ_VERSION))
        findings.add(
            AxisError(
                "doctor.broker-old", got=broker_state.version, expected=f"{expected} or newer"
            )
        )
    if not broker_state.managed:
        findings.add(
            AxisError(
                "doctor.broker-unseen", url=broker_state.management, reason=broker_state.unseen
            )
        )


def check_broker_alarms(context: CheckContext, findings: CheckFindings) -> None:
    """Check that RabbitMQ is accepting messages and has a safe free disk space limit."""
    broker_state = context.broker
    findings.note(takes="yes" if broker_state.takes else "no")
    if broker_state.alarms or not broker_state.takes:
        findings.add(
            AxisError(
                "doctor.broker-alarm",
                reason=", ".join(broker_state.alarms) or "a published message was not confirmed",
            )
        )
    for node in broker_state.nodes:
        limit = node.get("disk_free_limit")
        if isinstance(limit, int) and limit < _MIN_DISK_FREE_LIMIT:
            name = str(node.get("name"))
            findings.add(
                AxisError("doctor.broker-disk-limit", node=name, got_mb=limit // 1_000_000)
            )


def check_queue_safety(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every queue is configured so that it cannot lose messages.

    Each must be a fully replicated quorum queue that rejects new messages when it is full.
    """
    broker_state = context.broker
    findings.note(queues=len(broker_state.queues), wanted=len(broker_state.wanted))
    for error in broker_state.unsafe:
        findings.add(error)
    for queue in broker_state.wanted:
        if queue not in broker_state.queues:
            findings.add(AxisError("doctor.queue-absent", queue=queue))
    for detail in broker_state.details:
        members, online = detail.get("members") or (), detail.get("online") or ()
        if detail["name"] not in broker_state.wanted:
            continue
        if detail["name"] in broker_state.leaderless or (
            members and detail.get("leader") not in online
        ):
            # Seen after a kill on a busy machine: RabbitMQ reports "live" but answers no client.
            findings.add(AxisError("doctor.no-leader", queue=detail["name"]))
        elif len(online) < len(members):
            findings.add(
                AxisError(
                    "doctor.replicas",
                    queue=detail["name"],
                    online=len(online),
                    members=len(members),
                )
            )


def check_policies(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no RabbitMQ policy makes a queue drop messages."""
    broker_state = context.broker
    findings.note(policies=len(broker_state.policies))
    for queue, arguments in broker_state.wanted.items():
        for policy in broker_state.find_policies(queue):
            rules: dict[str, Any] = policy["definition"]
            refuses = "x-overflow" in arguments or "reject-publish" in str(rules.get("overflow"))
            for setting in (*_EXPIRY_POLICY_KEYS, *(() if refuses else _LENGTH_POLICY_KEYS)):
                if setting in rules:
                    findings.add(
                        AxisError(
                            "doctor.queue-policy",
                            policy=policy["name"],
                            queue=queue,
                            setting=setting,
                            got=str(rules[setting]),
                        )
                    )


def check_consumers(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the intake queues have consumers and no backlog."""
    broker_state, limit = context.broker, context.settings.intake.waiting
    for lane in PriorityLane:
        queue = get_intake_queue(lane)
        if queue not in broker_state.queues:
            continue
        state = broker_state.queues[queue]
        findings.note(
            **{f"{lane.value}_waiting": state.messages, f"{lane.value}_by": state.consumers}
        )
        if state.consumers == 0:
            findings.add(
                AxisError(
                    "doctor.no-consumer", queue=queue, count=state.messages, process="axis relay"
                )
            )
        elif state.messages > limit // 2:
            findings.add(
                AxisError("doctor.backlog", queue=queue, count=state.messages, limit=limit)
            )


def check_parking_queues(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the queues for failed and unroutable notifications are empty."""
    for queue, meaning in _PARKING_REASONS.items():
        state = context.broker.queues.get(queue)
        count = state.messages if state else 0
        findings.note(**{queue.replace("axis.", ""): count})
        if count:
            findings.add(
                AxisError("doctor.parked-notices", queue=queue, count=count, meaning=meaning)
            )


def _parse_version(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".")[:2] if part.isdigit())
