"""Explore every order of a scenario's events by depth-first search."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Final

from adapters.tools.chaos.model.events import EVENTS_BY_NAME
from adapters.tools.chaos.model.fault_injection import CLOCK_ERRORS, InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.invariants import ModelViolation
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.steps import check_settled, check_termination, execute_event
from adapters.tools.chaos.model.world import ModelSimulation

_FAULT_SEPARATOR: Final = " — "  #: in a history, between an event and its clock fault


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelScenario:
    """A set of events that the model checker tries in every order.

    Each event occurs at most once in a sequence.
    """

    name: str
    events: tuple[str, ...]
    start: tuple[str, ...] = ()  #: events that happen before, in this order
    has_clock_fault: bool = False  #: any one event may happen while the clock is wrong


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelCounterexample:
    """A sequence of events that violates an invariant."""

    broken: ModelViolation
    history: tuple[str, ...]


@dataclass(slots=True)
class ExplorationResult:
    """The statistics and invariant violations from an exhaustive search."""

    is_over: Callable[[ExplorationResult], bool]
    events: int = 0  #: events that happened
    situations: int = 0  #: distinct states
    histories: int = 0  #: complete histories
    findings: dict[tuple[str, str], ModelCounterexample] = field(default_factory=dict)

    def add(self, broken: Sequence[ModelViolation], history: Sequence[str]) -> None:
        """Record invariant violations, keeping the shortest event sequence for each."""
        for failure in broken:
            key = failure.promise, failure.what
            known = self.findings.get(key)
            if known is None or len(history) < len(known.history):
                self.findings[key] = ModelCounterexample(broken=failure, history=tuple(history))


def explore_scenario(
    world: ModelSimulation,
    scenario: ModelScenario,
    *,
    is_over: Callable[[ExplorationResult], bool] = lambda _walked: False,
) -> ExplorationResult:
    """Run a scenario's events in every order, skipping states that were already visited.

    The search stops early when ``is_over`` returns True.
    """
    result = ExplorationResult(is_over=is_over)
    world.create_savepoint()
    try:
        history = list(scenario.start)
        for name in scenario.start:
            result.add(execute_event(world, EVENTS_BY_NAME[name]), history)
        faults = tuple(CLOCK_ERRORS) if scenario.has_clock_fault else ()
        _explore_from_state(
            world, frozenset(scenario.events), history, set(), result, faults=faults
        )
    finally:
        world.undo()
    return result


def replay_events(world: ModelSimulation, history: Sequence[str]) -> Sequence[ModelViolation]:
    """Replay a sequence of events and return the first invariant violations found.

    Events that are not possible are skipped. The end of the history is checked twice: with systems
    that empty their mailboxes, and with systems that do nothing until all deliveries have ended.
    """
    world.create_savepoint()
    try:
        for step in history:
            name, _, fault = step.partition(_FAULT_SEPARATOR)
            event = EVENTS_BY_NAME[name]
            injected = InjectedFault(ModelFaultKind(fault), 1) if fault else None
            broken = execute_event(world, event, injected) if event.is_possible(world) else ()
            if broken:
                return broken
        return _check_settled_copy(world) or check_termination(world)
    finally:
        world.undo()


def _check_settled_copy(world: ModelSimulation) -> Sequence[ModelViolation]:
    world.create_savepoint()
    try:
        if not world.situation.is_clock_right:  # reports leave out records that are dated ahead
            world.advance_time(max(CLOCK_ERRORS.values()))
        return check_settled(world)
    finally:
        world.undo()


def shrink_counterexample(
    world: ModelSimulation, finding: ModelCounterexample
) -> ModelCounterexample:
    """Reduce a counterexample to the events that are needed to reproduce it."""
    invariant = finding.broken.promise

    def breaks(history: Sequence[str]) -> bool:
        return any(failure.promise == invariant for failure in replay_events(world, history))

    history = tuple(shrink_sequence(finding.history, breaks))
    broken = next(
        (failure for failure in replay_events(world, history) if failure.promise == invariant), None
    )
    return ModelCounterexample(broken=broken or finding.broken, history=history)


def _explore_from_state(
    world: ModelSimulation,
    left: frozenset[str],
    history: list[str],
    seen: set[object],
    result: ExplorationResult,
    *,
    faults: Sequence[ModelFaultKind],
) -> None:
    # The state's key has no times, so it does not show what a wrong clock has changed.
    key = hash((left, world.get_state_key() if world.situation.is_clock_right else tuple(history)))
    if key in seen or result.is_over(result):
        return
    seen.add(key)
    result.situations += 1
    result.add(_check_settled_copy(world), history)
    possible = [name for name in sorted(left) if EVENTS_BY_NAME[name].is_possible(world)]
    for name, fault in product(possible, (None, *faults)):
        world.create_savepoint()
        history.append(f"{name}{_FAULT_SEPARATOR}{fault}" if fault else name)
        broken = execute_event(
            world, EVENTS_BY_NAME[name], InjectedFault(fault, 1) if fault else None
        )
        result.events += 1
        result.add(broken, history)
        if not broken:
            _explore_from_state(
                world, left - {name}, history, seen, result, faults=() if fault else faults
            )
        history.pop()
        world.undo()
    if not possible:
        result.histories += 1
        world.create_savepoint()
        result.add(check_termination(world), history)
        world.undo()
