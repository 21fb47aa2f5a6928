"""Run long random sequences of events with faults, reproducibly for each seed."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import NATION, PROVINCE
from adapters.tools.chaos.model.event import Effects, Event
from adapters.tools.chaos.model.events import (
    CITY_SYSTEM,
    EVENTS,
    FAR_SYSTEM,
    NEW_SYSTEM,
    TOWN_SYSTEM,
)
from adapters.tools.chaos.model.fault_injection import Fault, InjectedFault
from adapters.tools.chaos.model.running import RunningWorld
from adapters.tools.chaos.model.shrinking import shorten
from adapters.tools.chaos.model.steps import Broken, audit, end, happen
from adapters.tools.chaos.model.world import World
from axis.delivery.states import OPEN

ALL_ARRIVES: Final = "what is accepted arrives when all is well again"

ALL_ANSWERED: Final = "whoever hands something over gets a verdict"

#: Clock error during each clock fault.
_SKEWS: Final = {Fault.AHEAD: timedelta(days=1), Fault.BEHIND: timedelta(days=-1)}
#: A fault happens at one of the first steps of an event, up to this number.
_MOST_STEPS: Final = 12


@dataclass(frozen=True, slots=True)
class Step:
    """One event of a random walk, with the fault that is injected during it."""

    event: str
    injected: InjectedFault | None = None

    def __str__(self) -> str:
        return self.event if self.injected is None else f"{self.event} — {self.injected}"


@dataclass(slots=True)
class Walk:
    """The steps, fault count and invariant violations of a random walk."""

    seed: int
    steps: list[Step] = field(default_factory=list)
    broken: Sequence[Broken] = ()
    fault_count: int = 0  #: number of faults that really happened


def _on_queues(work: Callable[[RunningWorld], None]) -> Callable[[World], Effects]:
    def do(world: World) -> Effects:
        assert isinstance(world, RunningWorld)  # noqa: S101  only walks have queues
        work(world)
        return Effects()

    return do


def _work_of_the_clock(world: RunningWorld) -> None:
    product.schedule(world.home, world.reference().directory, now=world.now)
    world.tell()


def _place(world: RunningWorld) -> None:
    for axis in world.axes.values():
        product.place_entries(axis, now=world.now)


_TAKE: Final = "the city's system works off its queue"
_CLOCK: Final = "the clock works"
_RELAY: Final = "the relay works"

#: Events that need message queues.
_QUEUED: Final = (
    Event(name=_TAKE, do=_on_queues(RunningWorld.take_notices)),
    Event(name=_CLOCK, do=_on_queues(_work_of_the_clock)),
    Event(name="the notary gives entries their places", do=_on_queues(_place)),
    Event(name="RabbitMQ loses all its queues", do=_on_queues(RunningWorld.lose_queues)),
    Event(
        name=_RELAY,
        do=lambda world: Effects(judged=tuple(world.relay())),
        is_possible=lambda world: bool(world.situation.intake),
    ),
)
ALL_EVENTS: Final[Mapping[str, Event]] = {
    **EVENTS,
    **{event.name: event for event in _QUEUED},
}

#: Events of the days without faults, after which everything must have arrived.
_QUIET: Final = (
    _RELAY,
    _CLOCK,
    _TAKE,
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


def walk_at_random(world: RunningWorld, seed: int, *, length: int) -> Walk:
    """Run random events with faults, then fault-free days, checking the invariants."""
    rng = random.Random(seed)  # noqa: S311  must be repeatable
    names = rng.sample(sorted(ALL_EVENTS), rng.randint(10, 30))
    names += ["send the circular", _RELAY, _TAKE, _CLOCK]
    walk = Walk(seed)

    def choose() -> Step | None:
        possible = [name for name in names if ALL_EVENTS[name].is_possible(world)]
        if len(walk.steps) == length or not possible:
            return None
        name = rng.choice(possible)
        fails = rng.random() < 0.3 and ALL_EVENTS[name].can_fail
        fault = InjectedFault(rng.choice(list(Fault)), rng.randint(1, _MOST_STEPS))
        return Step(name, fault if fails else None)

    fault_count = world.injector.fault_count
    walk.broken = _go(world, choose, walk.steps)
    walk.fault_count = world.injector.fault_count - fault_count
    return walk


def replay(world: RunningWorld, steps: Sequence[Step]) -> Sequence[Broken]:
    """Replay the steps of a random walk and return the invariant violations.

    Steps that are not possible are skipped.
    """
    left = list(steps)

    def choose() -> Step | None:
        while left:
            step = left.pop(0)
            if ALL_EVENTS[step.event].is_possible(world):
                return step
        return None

    return _go(world, choose, [])


def _go(
    world: RunningWorld, choose: Callable[[], Step | None], taken: list[Step]
) -> Sequence[Broken]:
    world.mark()
    world.begin()
    try:
        while (step := choose()) is not None:
            taken.append(step)
            world.skew = (
                _SKEWS.get(step.injected.fault, timedelta(0)) if step.injected else timedelta(0)
            )
            broken = happen(world, ALL_EVENTS[step.event], step.injected)
            world.skew = timedelta(0)
            if broken:
                return broken
        return _settle(world) or audit(world) or end(world)
    finally:
        world.undo()


def _settle(world: RunningWorld) -> Sequence[Broken]:
    """Simulate fault-free days and report packages that lack a verdict or did not arrive."""
    if world.situation.is_lost:
        world.change(is_lost=False)
    for _ in range(4):
        world.pass_time(timedelta(hours=7))
        for name, _ in world.situation.intake:
            world.pass_time()
            world.send_missing(name)
        for name in _QUIET:
            event = ALL_EVENTS[name]
            broken = happen(world, event) if event.is_possible(world) else ()
            if broken:
                return broken
    served = {CITY_SYSTEM, TOWN_SYSTEM, FAR_SYSTEM, NEW_SYSTEM}
    return [
        *(
            Broken(promise=ALL_ANSWERED, what=f"{name} has no verdict")
            for name, _ in world.situation.intake
        ),
        *(
            Broken(promise=ALL_ARRIVES, what=f"{delivery.address} still has to take something")
            for name in (NATION, PROVINCE)
            for delivery in world.records(name).deliveries.values()
            if delivery.system_id in served and delivery.state in OPEN
        ),
    ]


def shortest(world: RunningWorld, steps: Sequence[Step], promise: str) -> list[Step]:
    """Return a minimal list of steps that still breaks the invariant."""

    def breaks(steps_left: Sequence[Step]) -> bool:
        return any(failure.promise == promise for failure in replay(world, steps_left))

    left = shorten(steps, breaks)
    for place, step in enumerate(left):
        plain = [*left[:place], Step(step.event), *left[place + 1 :]]
        if step.injected is not None and breaks(plain):
            left = plain
    return left
