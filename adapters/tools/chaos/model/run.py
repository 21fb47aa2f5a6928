"""Runs the model: all scenes in every order, then random walks with faults until time is up."""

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

#: Maximum number of events of two combined scenes; each further one multiplies the time.
MOST_EVENTS: Final = 9

#: Time limit in seconds for two combined scenes.
PAIR_S: Final = 60

Say = Callable[..., None]


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """A broken invariant, and how to reproduce it."""

    promise: str
    what: str
    history: tuple[str, ...]
    seed: int | None = None  #: seed of the random walk

    def to_json(self) -> dict[str, object]:
        """Return the report as JSON."""
        return {name: getattr(self, name) for name in self.__slots__}


@dataclass(slots=True)
class Tried:
    """The results of a run."""

    events: int = 0
    situations: int = 0
    walks: int = 0
    faults: int = 0  #: faults that really happened
    broken: list[Report] = field(default_factory=list)


def run(*, minutes: float, seed: int, length: int, say: Say) -> Tried:
    """Run the model until the time is up or an invariant is broken.

    Args:
        minutes: duration; the scenes are always completed.
        seed: seed of the first random walk; further walks use the following numbers.
        length: number of events of a random walk.
        say: reports progress.
    """
    until = time.monotonic() + minutes * 60
    tried = Tried()
    with _without_logs(), World() as world, RunningWorld() as running:
        # 1. All scenes, as in every test run.
        say("every order of the events of {count} scenes", count=len(SCENES))
        for scene in SCENES.values():
            _walk(world, scene, tried, lambda _walked: False)
        if tried.broken:
            return tried
        # 2. Random walks, alternating with combinations of two scenes.
        say("random walks from seed {seed}", seed=seed)
        pairs = _pairs(seed)
        while time.monotonic() < until:
            for _ in range(20):
                if _walk_at_random(running, seed, length, tried):
                    return tried
                seed += 1
            share = min(until, time.monotonic() + PAIR_S)
            if _walk(world, next(pairs), tried, partial(_is_later, share)):
                return tried
    return tried


def repeat(*, seed: int, length: int) -> Tried:
    """Repeat one random walk."""
    tried = Tried()
    with _without_logs(), RunningWorld() as world:
        _walk_at_random(world, seed, length, tried)
    return tried


@contextmanager
def _without_logs() -> Iterator[None]:
    """Disable logging: the model causes thousands of errors on purpose."""
    before = logging.root.manager.disable
    logging.disable(logging.CRITICAL)
    try:
        yield
    finally:
        logging.disable(before)


def _walk(world: World, scene: Scene, tried: Tried, is_over: Callable[[Walked], bool]) -> bool:
    walked = walk(world, scene, is_over=is_over)
    tried.events += walked.events
    tried.situations += walked.situations
    for finding in walked.findings.values():
        shortened = shortest(world, finding)
        report = Report(
            promise=shortened.broken.promise, what=shortened.broken.what, history=shortened.history
        )
        if report not in tried.broken:
            tried.broken.append(report)
    return bool(tried.broken)


def _walk_at_random(world: RunningWorld, seed: int, length: int, tried: Tried) -> bool:
    walked = walk_at_random(world, seed, length=length)
    tried.walks += 1
    tried.events += len(walked.steps)
    tried.faults += walked.fault_count
    if walked.broken:
        broken = walked.broken[0]
        steps = shortest_walk(world, walked.steps, broken.promise)
        tried.broken.append(
            Report(
                promise=broken.promise, what=broken.what, history=tuple(map(str, steps)), seed=seed
            )
        )
    return bool(tried.broken)


def _is_later(until: float, _walked: Walked) -> bool:
    return time.monotonic() > until


def _pairs(seed: int) -> Iterator[Scene]:
    """Yield random combinations of two scenes, without end."""
    chance = random.Random(seed)  # noqa: S311  must be repeatable
    while True:
        first_name, second_name = chance.sample(sorted(SCENES), 2)
        first, second = SCENES[first_name], SCENES[second_name]
        start = dict.fromkeys((*first.start, *second.start))
        events = dict.fromkeys((*first.events, *second.events))
        left = tuple(name for name in events if name not in start)
        if len(left) <= MOST_EVENTS:
            yield Scene(name=f"{first_name} + {second_name}", start=tuple(start), events=left)
