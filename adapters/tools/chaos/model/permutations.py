"""Tries every order in which the events of a scene can happen (depth-first search)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from adapters.tools.chaos.model.events import EVENTS
from adapters.tools.chaos.model.shrinking import shorten
from adapters.tools.chaos.model.steps import Broken, end, happen
from adapters.tools.chaos.model.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class Scene:
    """A set of events that are tried in every order; each happens at most once."""

    name: str
    events: tuple[str, ...]
    start: tuple[str, ...] = ()  #: events that happen before, in this order


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """A history of events that breaks an invariant."""

    broken: Broken
    history: tuple[str, ...]


@dataclass(slots=True)
class Walked:
    """The results of a search."""

    is_over: Callable[[Walked], bool]
    events: int = 0  #: events that happened
    situations: int = 0  #: distinct states
    histories: int = 0  #: complete histories
    findings: dict[tuple[str, str], Finding] = field(default_factory=dict)

    def add(self, broken: Sequence[Broken], history: Sequence[str]) -> None:
        """Keep the shortest history of each distinct finding."""
        for failure in broken:
            key = failure.promise, failure.what
            known = self.findings.get(key)
            if known is None or len(history) < len(known.history):
                self.findings[key] = Finding(broken=failure, history=tuple(history))


def walk(
    world: World, scene: Scene, *, is_over: Callable[[Walked], bool] = lambda _walked: False
) -> Walked:
    """Try all orders of a scene; states that were reached before are not continued again.

    The search stops early when ``is_over`` returns True.
    """
    walked = Walked(is_over=is_over)
    world.mark()
    try:
        history = list(scene.start)
        for name in scene.start:
            walked.add(happen(world, EVENTS[name]), history)
        _go_on(world, frozenset(scene.events), history, set(), walked)
    finally:
        world.undo()
    return walked


def replay(world: World, history: Sequence[str]) -> Sequence[Broken]:
    """Repeat a history and let all deliveries end; return the first broken invariants.

    Events that are not possible are skipped.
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
    """Return a finding with only those events that are needed to reproduce it."""
    promise = finding.broken.promise

    def breaks(history: Sequence[str]) -> bool:
        return any(failure.promise == promise for failure in replay(world, history))

    history = tuple(shorten(finding.history, breaks))
    broken = next(
        (failure for failure in replay(world, history) if failure.promise == promise), None
    )
    return Finding(broken=broken or finding.broken, history=history)


def _go_on(
    world: World, left: frozenset[str], history: list[str], seen: set[object], walked: Walked
) -> None:
    key = hash((left, world.state()))
    if key in seen or walked.is_over(walked):
        return
    seen.add(key)
    walked.situations += 1
    possible = [name for name in sorted(left) if EVENTS[name].is_possible(world)]
    for name in possible:
        world.mark()
        history.append(name)
        broken = happen(world, EVENTS[name])
        walked.events += 1
        walked.add(broken, history)
        if not broken:
            _go_on(world, left - {name}, history, seen, walked)
        history.pop()
        world.undo()
    if not possible:
        walked.histories += 1
        world.mark()
        walked.add(end(world), history)
        world.undo()
