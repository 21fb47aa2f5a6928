"""Execute one event on the product and on the reference, and check the result."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from adapters.tools.chaos.model.event import ModelEvent
from adapters.tools.chaos.model.events import EVENTS_BY_NAME
from adapters.tools.chaos.model.fault_injection import InjectedFault, SimulatedCrash
from adapters.tools.chaos.model.invariants import (
    NO_CRASH_INVARIANT,
    TERMINATION_INVARIANT,
    ModelViolation,
    check_webhook_notification,
    compare_readers,
    compare_with_reference,
)
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.states import OPEN_STATES, DeliveryState
from axis.delivery.values import Delivery
from axis.errors import AxisError, FaultCategory

#: Events at the end of each history, after which every delivery must have ended.
FINAL_EVENTS: Final = (
    "the link works",
    "61 days pass",
    "61 days pass",
    "the link works",
    "61 days pass",
)


def execute_event(
    world: ModelSimulation, event: ModelEvent, injected: InjectedFault | None = None
) -> Sequence[ModelViolation]:
    """Execute a model event and return the invariant violations that it causes.

    The reference knows no faults, so the comparison ends at the first fault of a history.

    Args:
        world: the model.
        event: the event.
        injected: a fault to inject during the event.
    """
    world.advance_time()
    began, fault_count = world.now, world.injector.fault_count
    try:
        with world.injector.plan_fault(injected):
            event.do(world)
    except SimulatedCrash:
        world.recover_from_crash()
    except AxisError as error:
        if error.fault is FaultCategory.AXIS:
            return [ModelViolation(promise=NO_CRASH_INVARIANT, what=f"{event.name}: {error.code}")]
    except Exception as error:  # it would crash a process, so it is a violation
        what = f"{event.name}: {type(error).__name__}: {str(error).partition(chr(10))[0]}"
        return [ModelViolation(promise=NO_CRASH_INVARIANT, what=what)]
    if world.skew:
        world.update_state(is_clock_right=False)
    if world.skew or world.injector.fault_count > fault_count:
        world.update_state(is_fault_free=False)
        return []
    violations: list[ModelViolation] = []
    if world.situation.is_fault_free:
        world.reference.set_time(world.now, began)
        event.expect(world.reference)
        violations += list(compare_with_reference(world)) or compare_readers(world)
    if event.notifies_webhooks and world.situation.is_clock_right:
        violations += check_webhook_notification(world)
    return violations


def check_termination(world: ModelSimulation) -> Sequence[ModelViolation]:
    """Advance the clock, check that every delivery ends, and return any violations."""
    follow_directory = ("the clock does what is due",) if world.situation.directory_changes else ()
    for name in (*follow_directory, *FINAL_EVENTS):
        event = EVENTS_BY_NAME[name]
        is_needed = _list_unfinished(world) and event.is_possible(world)
        if is_needed and (broken := execute_event(world, event)):
            return broken
    return [
        ModelViolation(
            promise=TERMINATION_INVARIANT,
            what=f"the delivery to {delivery.address} stays in state {delivery.state.value} "
            "indefinitely",
        )
        for delivery in _list_unfinished(world)
    ]


def _list_unfinished(world: ModelSimulation) -> list[Delivery]:
    return [
        delivery
        for axis in world.axes
        for delivery in world.get_records(axis).deliveries.values()
        if delivery.state in {*OPEN_STATES, DeliveryState.HELD, DeliveryState.PARKED}
    ]
