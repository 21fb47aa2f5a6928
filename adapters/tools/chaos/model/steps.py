"""Execute one event of the model and check the invariants afterwards."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import NATIONAL_AXIS
from adapters.tools.chaos.model.event import EventEffects, ModelEvent
from adapters.tools.chaos.model.events import EVENTS_BY_NAME
from adapters.tools.chaos.model.fault_injection import InjectedFault, SimulatedCrash
from adapters.tools.chaos.model.invariants import INVARIANTS
from adapters.tools.chaos.model.moment import UNFINISHED_STATES, EventSnapshot
from adapters.tools.chaos.model.records import DatabaseSnapshot
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.states import OPEN_STATES
from axis.errors import AxisError, FaultCategory

#: Events at the end of each history, after which every delivery must have ended.
FINAL_EVENTS: Final = (
    "the link works",
    "1 day passes",
    "61 days pass",
    "61 days pass",
    "the link works",
)

NO_CRASH_INVARIANT: Final = "no event stops a process"
TERMINATION_INVARIANT: Final = "nothing waits for ever"
CONSISTENCY_INVARIANT: Final = "the records agree with each other"


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelViolation:
    """A violation of an invariant."""

    promise: str
    what: str


def execute_event(
    world: ModelSimulation, event: ModelEvent, injected: InjectedFault | None = None
) -> Sequence[ModelViolation]:
    """Execute a model event and return the invariant violations that it causes.

    Args:
        world: the model.
        event: the event.
        injected: a fault to inject during the event.
    """
    world.advance_time()
    if world.skew:
        world.update_state(is_clock_right=False)
    before = {name: world.get_records(name) for name in world.axes}
    fault_count = world.injector.fault_count
    try:
        with world.injector.plan_fault(injected):
            effects = event.do(world)
    except SimulatedCrash:
        for axis in world.axes.values():
            axis.database.rollback_open_transaction()
        effects = event.cut_short
    except AxisError as error:
        if error.fault is FaultCategory.AXIS:
            return [ModelViolation(promise=NO_CRASH_INVARIANT, what=f"{event.name}: {error.code}")]
        effects = event.cut_short
    except Exception as error:  # it would crash a process, so it is a violation
        what = f"{event.name}: {type(error).__name__}: {str(error).partition(chr(10))[0]}"
        return [ModelViolation(promise=NO_CRASH_INVARIANT, what=what)]
    if world.injector.fault_count > fault_count or world.skew:  # its work may be incomplete
        effects = replace(effects, clock_worked=False, pushed=False, link_worked=False)
    moment = _build_event_snapshot(world, before, effects)
    due_again = moment.find_reopened()
    kept = frozenset(given for given in world.situation.given if given[:2] not in due_again)
    world.update_state(available=moment.available, given=kept)
    return [
        ModelViolation(promise=name, what=what)
        for name, invariant in INVARIANTS.items()
        for what in invariant(moment)
    ]


def _build_event_snapshot(
    world: ModelSimulation, before: dict[str, DatabaseSnapshot], effects: EventEffects
) -> EventSnapshot:
    after = {name: world.get_records(name) for name in world.axes}
    now = world.situation.now
    available = dict(world.situation.available)
    for name, records in after.items():
        for key, delivery in records.deliveries.items():
            known = before[name].deliveries.get(key)
            if known is None or (delivery.state in OPEN_STATES and known.state not in OPEN_STATES):
                available[key] = now
    return EventSnapshot(
        before=before,
        after=after,
        effects=effects,
        now=now,
        packages=world.packages.by_digest,
        successors=world.situation.successors,
        divided=world.situation.divided,
        offices={key: code for axis in world.axes.values() for key, code in axis.offices.items()},
        available=available,
        directory=world.get_reference_data().directory,
        package_bytes=world.situation.package_bytes,
        is_clock_right=world.situation.is_clock_right,
    )


def check_termination(world: ModelSimulation) -> Sequence[ModelViolation]:
    """Advance the clock and check that every delivery eventually ends.

    Return any invariant violations.
    """
    for name in FINAL_EVENTS:
        event = EVENTS_BY_NAME[name]
        if not any(
            delivery.state in UNFINISHED_STATES
            for axis in world.axes
            for delivery in world.get_records(axis).deliveries.values()
        ):
            break
        broken = execute_event(world, event) if event.is_possible(world) else ()
        if broken:
            return broken
    return [
        ModelViolation(
            promise=TERMINATION_INVARIANT,
            what=f"the delivery to {delivery.address} stays in state {delivery.state.value} "
            "indefinitely",
        )
        for delivery in world.get_records(NATIONAL_AXIS).deliveries.values()
        if delivery.state in UNFINISHED_STATES
    ]


def audit_consistency(world: ModelSimulation) -> Sequence[ModelViolation]:
    """Run the built-in consistency check and return its findings as violations."""
    return [
        ModelViolation(promise=CONSISTENCY_INVARIANT, what=what)
        for axis in world.axes.values()
        for what in product.list_inconsistencies(axis)
    ]
