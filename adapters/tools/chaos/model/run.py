"""Run the model checker on all scenarios, then on random walks until time runs out."""

from __future__ import annotations

import logging
import random
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from adapters.tools.chaos.model.permutations import Scene, Walked, shortest, walk
from adapters.tools.chaos.model.running import RunningWorld
from adapters.tools.chaos.model.scenarios import SCENES
from adapters.tools.chaos.model.walks import shortest as shortest_walk
from adapters.tools.chaos.model.walks import walk_at_random
from adapters.tools.chaos.model.world import World

#: Maximum number of events in two combined scenarios. Each extra event multiplies the time.
MOST_EVENTS: Final = 9

#: Time limit in seconds for two combined scenarios.
PAIR_S: Final = 60

Say = Callable[..., None]


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """An invariant violation, with the events that reproduce it."""

    promise: str
    what: str
    history: tuple[str, ...]
    seed: int | None = None  #: seed of the random walk

    def to_json(self) -> dict[str, object]:
        """Return the report as JSON."""
        return {name: getattr(self, name) for name in self.__slots__}


@dataclass(slots=True)
class Tried:
    """The counters and invariant violations of a model checker run."""

    events: int = 0
    situations: int = 0
    walks: int = 0
    faults: int = 0  #: faults that really happened
    broken: list[Report] = field(default_factory=list)


def run(*, minutes: float, seed: int, length: int, say: Say) -> Tried:
    """Run the model until the time is up or an invariant is broken.

    Args:
        minutes: duration. The scenarios are always completed.
        seed: seed of the first random walk; further walks use the following numbers.
        length: number of events of a random walk.
        say: reports progress.
    """
    until = time.monotonic() + minutes * 60
    result = Tried()
    with _without_logs(), World() as world, RunningWorld() as running:
        # 1. All scenarios, as in every test run.
        say("every order of the events of {count} scenes", count=len(SCENES))
        for scenario in SCENES.values():
            _walk(world, scenario, result, lambda _walked: False)
        if result.broken:
            return result
        # 2. Random walks, alternating with combinations of two scenarios.
        say("random walks from seed {seed}", seed=seed)
        pairs = _pairs(seed)
        while time.monotonic() < until:
            for _ in range(20):
                if _walk_at_random(running, seed, length, result):
                    return result
                seed += 1
            share = min(until, time.monotonic() + PAIR_S)
            if _walk(world, next(pairs), result, partial(_is_later, share)):
                return result
    return result


def repeat(*, seed: int, length: int) -> Tried:
    """Repeat the random walk with the given seed."""
    result = Tried()
    with _without_logs(), RunningWorld() as world:
        _walk_at_random(world, seed, length, result)
    return result


@contextmanager
def _without_logs() -> Iterator[None]:
    """Disable logging, because the model causes thousands of errors on purpose."""
    before = logging.root.manager.disable
    logging.disable(logging.CRITICAL)
    try:
        yield
    finally:
        logging.disable(before)


def _walk(world: World, scenario: Scene, result: Tried, is_over: Callable[[Walked], bool]) -> bool:
    walked = walk(world, scenario, is_over=is_over)
    result.events += walked.events
    result.situations += walked.situations
    for finding in walked.findings.values():
        shortened = shortest(world, finding)
        report = Report(
            promise=shortened.broken.promise, what=shortened.broken.what, history=shortened.history
        )
        if report not in result.broken:
            result.broken.append(report)
    return bool(result.broken)


def _walk_at_random(world: RunningWorld, seed: int, length: int, result: Tried) -> bool:
    walked = walk_at_random(world, seed, length=length)
    result.walks += 1
    result.events += len(walked.steps)
    result.faults += walked.fault_count
    if walked.broken:
        broken = walked.broken[0]
        steps = shortest_walk(world, walked.steps, broken.promise)
        result.broken.append(
            Report(
                promise=broken.promise, what=broken.what, history=tuple(map(str, steps)), seed=seed
            )
        )
    return bool(result.broken)


def _is_later(until: float, _walked: Walked) -> bool:
    return time.monotonic() > until


def _pairs(seed: int) -> Iterator[Scene]:
    """Yield random combinations of two scenarios indefinitely."""
    rng = random.Random(seed)  # noqa: S311  must be repeatable
    while True:
        first_name, second_name = rng.sample(sorted(SCENES), 2)
        first, second = SCENES[first_name], SCENES[second_name]
        start = dict.fromkeys((*first.start, *second.start))
        events = dict.fromkeys((*first.events, *second.events))
        left = tuple(name for name in events if name not in start)
        if len(left) <= MOST_EVENTS:
            yield Scene(name=f"{first_name} + {second_name}", start=tuple(start), events=left)
