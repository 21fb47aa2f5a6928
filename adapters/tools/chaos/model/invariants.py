"""Check a simulation against the delivery invariants, its webhooks and its own records."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.diary import Diary
from adapters.tools.chaos.model.oracle import judge_entry, judge_rest
from adapters.tools.chaos.model.readers import read_sender_view
from adapters.tools.chaos.model.world import WEBHOOK_SYSTEM, ModelSimulation
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.transport.states import DeliveryState

NO_CRASH_INVARIANT: Final = DeliveryInvariant.REST
TERMINATION_INVARIANT: Final = DeliveryInvariant.REST
CONSISTENCY_INVARIANT: Final = "the records agree with each other"
WEBHOOK_INVARIANT: Final = "webhook endpoints are notified"


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelViolation:
    """A violation of an invariant."""

    promise: str
    what: str


def check_new_entries(world: ModelSimulation, first: int) -> list[ModelViolation]:
    """Judge the diary's entries from an index on."""
    entries = world.situation.diary.entries
    return [
        ModelViolation(promise=invariant, what=what)
        for index in range(first, len(entries))
        for invariant, what in judge_entry(Diary(entries[:index]), entries[index])
    ]


def check_state_at_rest(world: ModelSimulation) -> list[ModelViolation]:
    """Judge what the senders read. All mailboxes must be empty."""
    findings = judge_rest(world.situation.diary, read_sender_view(world))
    return [ModelViolation(promise=invariant, what=what) for invariant, what in findings]


def check_webhook_notification(world: ModelSimulation) -> Iterator[ModelViolation]:
    """Check that a working webhook endpoint has been notified of every pending delivery."""
    records, directory = world.get_records(), world.get_reference_data().directory
    for delivery in records.deliveries.values():
        is_pending = delivery.state in {DeliveryState.ROUTED, DeliveryState.OFFERED}
        _, is_notified = records.pushes.get(delivery.id, (False, False))
        # A system that no longer serves an office must not learn of its documents.
        serving = directory.get_office_system(delivery.office_id, world.now)
        is_due = serving is not None and serving.system_id == delivery.system_id == WEBHOOK_SYSTEM
        if is_due and is_pending and not is_notified:
            yield ModelViolation(
                promise=WEBHOOK_INVARIANT,
                what=f"the endpoint of {delivery.address} was not notified of a pending delivery",
            )


def audit_consistency(world: ModelSimulation) -> list[ModelViolation]:
    """Run the built-in consistency check and return its findings as violations."""
    return [
        ModelViolation(promise=CONSISTENCY_INVARIANT, what=what)
        for axis in world.axes.values()
        for what in product.list_inconsistencies(axis)
    ]
