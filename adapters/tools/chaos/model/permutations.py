"""Explore every order of a scenario's events by depth-first search."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from adapters.tools.chaos.model.events import EVENTS
from adapters.tools.chaos.model.shrinking import shorten
from adapters.tools.chaos.model.steps import Broken, end, happen
from adapters.tools.chaos.model.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class Scene:
    """A set of events that are tried in every order, each at most once."""

    name: str
    events: tuple[str, ...]
    start: tuple[str, ...] = ()  #: events that happen before, in this order


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """A sequence of events that violates an invariant."""

    broken: Broken
    history: tuple[str, ...]


@dataclass(slots=True)
class Walked:
    """The counters and invariant violations of an exhaustive search."""

    is_over: Callable[[Walked], bool]
    events: int = 0  #: events that happened
    situations: int = 0  #: distinct states
    histories: int = 0  #: complete histories
    findings: dict[tuple[str, str], Finding] = field(default_factory=dict)

    def add(self, broken: Sequence[Broken], history: Sequence[str]) -> None:
        """Record invariant violations, keeping the shortest event sequence for each."""
        for failure in broken:
            key = failure.promise, failure.what
            known = self.findings.get(key)
            if known is None or len(history) < len(known.history):
                self.findings[key] = Finding(broken=failure, history=tuple(history))


def walk(
    world: World, scenario: Scene, *, is_over: Callable[[Walked], bool] = lambda _walked: False
) -> Walked:
    """Try every order of a scenario's events, skipping states that were already visited.

    The search stops early when ``is_over`` returns True.
    """
    result = Walked(is_over=is_over)
    world.mark()
    try:
        history = list(scenario.start)
        for name in scenario.start:
            result.add(happen(world, EVENTS[name]), history)
        _go_on(world, frozenset(scenario.events), history, set(), result)
    finally:
        world.undo()
    return result


def replay(world: World, history: Sequence[str]) -> Sequence[Broken]:
    """Replay a sequence of events to completion and return the first violations.

    Events that are not possible are skipped. At the end, time passes until all deliveries have
    ended.
    """
    world.mark()
    try:
        for name in history:
            event = EVENTS[name]
            broken = happen(world, event) if event.is_possible(world) else ()
            if broken:
                return broken
        return end(world)
    finally:
        world.undo()


def shortest(world: World, finding: Finding) -> Finding:
    """Reduce a counterexample to the events that are needed to reproduce it."""
    invariant = finding.broken.promise

    def breaks(history: Sequence[str]) -> bool:
        return any(failure.promise == invariant for failure in replay(world, history))

    history = tuple(shorten(finding.history, breaks))
    broken = next(
        (failure for failure in replay(world, history) if failure.promise == invariant), None
    )
    return Finding(broken=broken or finding.broken, history=history)


def _go_on(
    world: World, left: frozenset[str], history: list[str], seen: set[object], result: Walked
) -> None:
    key = hash((left, world.state()))
    if key in seen or result.is_over(result):
        return
    seen.add(key)
    result.situations += 1
    possible = [name for name in sorted(left) if EVENTS[name].is_possible(world)]
    for name in possible:
        world.mark()
        history.append(name)
        broken = happen(world, EVENTS[name])
        result.events += 1
        result.add(broken, history)
        if not broken:
            _go_on(world, left - {name}, history, seen, result)
        history.pop()
        world.undo()
    if not possible:
        result.histories += 1
        world.mark()
        result.add(end(world), history)
        world.undo()
