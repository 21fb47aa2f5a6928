"""Execute one event or bring a history to rest, and check the result."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

from adapters.tools.chaos.model.diary import DiaryAct
from adapters.tools.chaos.model.event import ModelEvent
from adapters.tools.chaos.model.events import EVENTS_BY_NAME
from adapters.tools.chaos.model.fault_injection import CLOCK_ERRORS, InjectedFault, SimulatedCrash
from adapters.tools.chaos.model.invariants import (
    NO_CRASH_INVARIANT,
    TERMINATION_INVARIANT,
    ModelViolation,
    check_new_entries,
    check_state_at_rest,
    check_webhook_notification,
)
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.errors import AxisError, FaultCategory

#: Events at the end of each history, after which every delivery must have ended.
FINAL_EVENTS: Final = (
    "the link works",
    "61 days pass",
    "61 days pass",
    "the link works",
    "61 days pass",
)
#: Events that are repeated until they change nothing, before the senders' view is judged.
_SETTLING_EVENTS: Final = (
    "the relay judges what waits",
    "the clock does what is due",
    "the link works",
    "all systems empty their mailboxes",
)
_MAX_SETTLING_ROUNDS: Final = 8


def execute_event(
    world: ModelSimulation, event: ModelEvent, injected: InjectedFault | None = None
) -> Sequence[ModelViolation]:
    """Execute a model event and return the invariant violations that it causes.

    Args:
        world: the model.
        event: the event.
        injected: a fault to inject during the event.
    """
    if injected and injected.fault in CLOCK_ERRORS:
        world.skew = CLOCK_ERRORS[injected.fault]
    try:
        return _execute_and_check(world, event, injected)
    finally:
        world.skew = timedelta(0)


def _execute_and_check(
    world: ModelSimulation, event: ModelEvent, injected: InjectedFault | None
) -> Sequence[ModelViolation]:
    world.advance_time()
    first, fault_count = len(world.situation.diary.entries), world.injector.fault_count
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
        world.note(DiaryAct.MISDATED)
    has_failed = world.injector.fault_count > fault_count
    if world.skew or has_failed:
        world.update_state(is_fault_free=False)
    world.note_verdicts(has_failed=has_failed)
    violations = check_new_entries(world, first)
    if event.notifies_webhooks and world.situation.is_clock_right and not has_failed:
        violations += check_webhook_notification(world)
    return violations


def check_settled(world: ModelSimulation) -> Sequence[ModelViolation]:
    """Let all processes and systems finish their work, and judge the result."""
    world.update_state(is_lost=False)
    for _ in range(_MAX_SETTLING_ROUNDS):
        before = [world.get_records(axis).deliveries for axis in world.axes]
        for event in map(EVENTS_BY_NAME.__getitem__, _SETTLING_EVENTS):
            if event.is_possible(world) and (broken := execute_event(world, event)):
                return broken
        is_done = not (world.situation.directory_changes or _list_unfinished(world))
        if is_done or before == [world.get_records(axis).deliveries for axis in world.axes]:
            break
    return check_state_at_rest(world)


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
