"""Compare the product with the reference, and check what the reference cannot express."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.readers import ReaderComparison
from adapters.tools.chaos.model.views import describe_product, describe_reference, list_differences
from adapters.tools.chaos.model.world import WEBHOOK_SYSTEM, ModelSimulation
from axis.delivery.states import DeliveryState

NO_CRASH_INVARIANT: Final = "no event stops a process"
TERMINATION_INVARIANT: Final = "every delivery ends"
CONSISTENCY_INVARIANT: Final = "the records agree with each other"
WEBHOOK_INVARIANT: Final = "webhook endpoints are notified"


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelViolation:
    """A violation of an invariant."""

    promise: str
    what: str


def compare_with_reference(world: ModelSimulation) -> Iterator[ModelViolation]:
    """Yield each visible difference between the product and the reference."""
    for name, expected in world.reference.axes.items():
        actual = describe_product(world, name)
        for aspect, difference in list_differences(actual, describe_reference(expected)):
            yield ModelViolation(promise=aspect, what=f"{name}: {difference}")


def compare_readers(world: ModelSimulation) -> Iterator[ModelViolation]:
    """Yield each difference between what the product's readers show and what they should show."""
    for name in world.axes:
        for aspect, difference in ReaderComparison(world, name).list_differences():
            yield ModelViolation(promise=aspect, what=f"{name}: {difference}")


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
