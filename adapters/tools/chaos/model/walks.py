"""Run long random sequences of events with faults, reproducibly for each seed."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import NATIONAL_AXIS, PROVINCIAL_AXIS
from adapters.tools.chaos.model.event import ModelEvent
from adapters.tools.chaos.model.events import (
    CITY_SYSTEM,
    EVENTS_BY_NAME,
    NEW_SYSTEM,
    REMOTE_SYSTEM,
    TOWN_SYSTEM,
)
from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.invariants import ModelViolation, audit_consistency
from adapters.tools.chaos.model.running import QueuedSimulation
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.steps import (
    check_settled,
    check_termination,
    execute_event,
)
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.transport.states import OPEN_STATES

DELIVERY_INVARIANT: Final = DeliveryInvariant.ARRIVAL
VERDICT_INVARIANT: Final = DeliveryInvariant.REST

#: A fault happens at one of the first steps of an event, up to this number.
_MAX_FAULT_STEP: Final = 12


@dataclass(frozen=True, slots=True)
class RandomWalkStep:
    """One event in a random event sequence, with an optional injected fault."""

    event: str
    injected: InjectedFault | None = None

    def __str__(self) -> str:
        return self.event if self.injected is None else f"{self.event} — {self.injected}"


@dataclass(slots=True)
class RandomWalkResult:
    """The steps, fault count and invariant violations from a random event sequence."""

    seed: int
    steps: list[RandomWalkStep] = field(default_factory=list)
    broken: Sequence[ModelViolation] = ()
    fault_count: int = 0  #: number of faults that really happened


def _as_queued_action(
    work: Callable[[QueuedSimulation], None],
) -> Callable[[ModelSimulation], None]:
    def do(world: ModelSimulation) -> None:
        assert isinstance(world, QueuedSimulation)  # noqa: S101  only walks have queues
        work(world)

    return do


def _run_scheduler(world: QueuedSimulation) -> None:
    world.run_schedulers()
    world.republish_notices()


def _sequence_entries(world: QueuedSimulation) -> None:
    for axis in world.axes.values():
        product.sequence_ledger_entries(axis, now=world.now)


_CONSUME_EVENT: Final = "the city's system works off its queue"
_SCHEDULER_EVENT: Final = "the clock works"
_RELAY_EVENT: Final = "the relay works"

#: Events that need message queues.
_QUEUE_EVENTS: Final = (
    ModelEvent(
        name=_CONSUME_EVENT,
        do=_as_queued_action(QueuedSimulation.process_city_queue),
    ),
    ModelEvent(
        name=_SCHEDULER_EVENT,
        do=_as_queued_action(_run_scheduler),
    ),
    ModelEvent(
        name="the notary gives entries their places", do=_as_queued_action(_sequence_entries)
    ),
    ModelEvent(
        name="RabbitMQ loses all its queues",
        do=_as_queued_action(QueuedSimulation.drop_all_messages),
    ),
    ModelEvent(
        name=_RELAY_EVENT,
        do=lambda world: world.run_relay(),
        is_possible=lambda world: world.is_relay_busy(),
    ),
)
ALL_EVENTS: Final[Mapping[str, ModelEvent]] = {
    **EVENTS_BY_NAME,
    **{event.name: event for event in _QUEUE_EVENTS},
}

_MIN_RECOVERY_ROUNDS: Final = 4
_MAX_RECOVERY_ROUNDS: Final = 5
_LONGEST_DEADLINE: Final = timedelta(days=7)  #: the next working day may follow several holidays

#: Events of the days without faults, after which everything must have arrived.
_RECOVERY_EVENTS: Final = (
    _RELAY_EVENT,
    _SCHEDULER_EVENT,
    _CONSUME_EVENT,
    "endpoints take notices",
    "the town's system fetches",
    "the town's system confirms",
    "the city's system confirms",
    "the new eOffice fetches",
    "the new eOffice confirms",
    "the link works",
    "the far office's system fetches",
    "the far office's system confirms",
    "the notary gives entries their places",
)


def run_random_walk(world: QueuedSimulation, seed: int, *, length: int) -> RandomWalkResult:
    """Run a random sequence of events and faults while checking the invariants.

    The sequence is followed by a fault-free recovery period. Only odd seeds inject faults.
    """
    rng = random.Random(seed)  # noqa: S311  must be repeatable
    names = rng.sample(sorted(ALL_EVENTS), rng.randint(10, 30))
    names += ["send the circular", _RELAY_EVENT, _CONSUME_EVENT, _SCHEDULER_EVENT]
    walk = RandomWalkResult(seed)

    def choose() -> RandomWalkStep | None:
        possible = [name for name in names if ALL_EVENTS[name].is_possible(world)]
        if len(walk.steps) == length or not possible:
            return None
        name = rng.choice(possible)
        fails = seed % 2 and rng.random() < 0.3 and ALL_EVENTS[name].can_fail
        fault = InjectedFault(rng.choice(list(ModelFaultKind)), rng.randint(1, _MAX_FAULT_STEP))
        return RandomWalkStep(name, fault if fails else None)

    fault_count = world.injector.fault_count
    walk.broken = _run_steps(world, choose, walk.steps)
    walk.fault_count = world.injector.fault_count - fault_count
    return walk


def replay_walk(
    world: QueuedSimulation, steps: Sequence[RandomWalkStep]
) -> Sequence[ModelViolation]:
    """Replay a random event sequence and return the invariant violations.

    Steps that are not possible are skipped.
    """
    left = list(steps)

    def choose() -> RandomWalkStep | None:
        while left:
            step = left.pop(0)
            if ALL_EVENTS[step.event].is_possible(world):
                return step
        return None

    return _run_steps(world, choose, [])


def _run_steps(
    world: QueuedSimulation,
    choose: Callable[[], RandomWalkStep | None],
    taken: list[RandomWalkStep],
) -> Sequence[ModelViolation]:
    world.create_savepoint()
    world.reset()
    try:
        while (step := choose()) is not None:
            taken.append(step)
            if broken := execute_event(world, ALL_EVENTS[step.event], step.injected):
                return broken
        return (
            _run_recovery_period(world)
            or check_settled(world)
            or audit_consistency(world)
            or check_termination(world)
        )
    finally:
        world.undo()


def _run_recovery_period(world: QueuedSimulation) -> Sequence[ModelViolation]:
    """Simulate a fault-free recovery period and return any invariant violations.

    Afterwards, a package that has no verdict or has not arrived counts as a violation.
    """
    world.update_state(is_lost=False)
    for number in range(_MAX_RECOVERY_ROUNDS):
        # A package that expires in the last round can release another one.
        if number >= _MIN_RECOVERY_ROUNDS and not _list_pending_addresses(world):
            break
        world.advance_time(timedelta(hours=7))
        for name, _ in () if world.situation.is_fault_free else world.situation.intake:
            world.advance_time()
            world.resubmit(name)
        for name in _RECOVERY_EVENTS:
            event = ALL_EVENTS[name]
            broken = execute_event(world, event) if event.is_possible(world) else ()
            if broken:
                return broken
    if world.list_deliveries(NATIONAL_AXIS, PROVINCIAL_AXIS, OPEN_STATES):
        world.advance_time(_LONGEST_DEADLINE)  # a package that the peer refuses becomes overdue
    return [
        *(
            ModelViolation(promise=VERDICT_INVARIANT, what=f"{name} has no validation result")
            for name, _ in world.situation.intake
        ),
        *(
            ModelViolation(
                promise=DELIVERY_INVARIANT,
                what=f"{address} still has a pending delivery after recovery",
            )
            for address in _list_pending_addresses(world)
        ),
    ]


def _list_pending_addresses(world: QueuedSimulation) -> list[str]:
    served = {CITY_SYSTEM, TOWN_SYSTEM, REMOTE_SYSTEM, NEW_SYSTEM}
    return [
        delivery.address
        for name in (NATIONAL_AXIS, PROVINCIAL_AXIS)
        for delivery in world.get_records(name).deliveries.values()
        if delivery.system_id in served and delivery.state in OPEN_STATES
    ]


def shrink_walk(
    world: QueuedSimulation, steps: Sequence[RandomWalkStep], promise: str
) -> list[RandomWalkStep]:
    """Reduce an event sequence to a minimal one that still violates the invariant."""

    def breaks(steps_left: Sequence[RandomWalkStep]) -> bool:
        return any(failure.promise == promise for failure in replay_walk(world, steps_left))

    left = shrink_sequence(steps, breaks)
    for place, step in enumerate(left):
        plain = [*left[:place], RandomWalkStep(step.event), *left[place + 1 :]]
        if step.injected is not None and breaks(plain):
            left = plain
    return left
