"""Run the model checker on all scenarios, then on random walks until time runs out."""

from __future__ import annotations

import logging
import random
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from adapters.tools.chaos.model.invariants import ModelViolation
from adapters.tools.chaos.model.permutations import (
    ExplorationResult,
    ModelScenario,
    explore_scenario,
    shrink_counterexample,
)
from adapters.tools.chaos.model.running import QueuedSimulation
from adapters.tools.chaos.model.scenarios import SCENARIOS
from adapters.tools.chaos.model.vxp.province import SimulatedProvince, open_province
from adapters.tools.chaos.model.vxp.walks import replay_link_walk, run_link_walk, shrink_link_walk
from adapters.tools.chaos.model.walks import replay_walk, run_random_walk, shrink_walk
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.invariant_names import DeliveryInvariant

#: Maximum number of events in two combined scenarios. Each extra event multiplies the time.
MAX_EVENTS: Final = 9

#: Time limit in seconds for two combined scenarios.
PAIR_TIMEOUT_S: Final = 60

ProgressCallback = Callable[..., None]


@dataclass(frozen=True, slots=True, kw_only=True)
class ViolationReport:
    """An invariant violation, with the events that reproduce it."""

    promise: str
    what: str
    history: tuple[str, ...]
    seed: int | None = None  #: seed of the random walk

    def to_json(self) -> dict[str, object]:
        """Return the report as JSON, with a delivery invariant written like "Right office"."""
        report = {name: getattr(self, name) for name in self.__slots__}
        if isinstance(self.promise, DeliveryInvariant):
            report["promise"] = self.promise.replace("-", " ").capitalize()
        return report


@dataclass(slots=True)
class ModelCheckResult:
    """The statistics and invariant violations from a model checker run."""

    events: int = 0
    situations: int = 0
    walks: int = 0
    faults: int = 0  #: faults that really happened
    broken: list[ViolationReport] = field(default_factory=list)


def run_model_checker(
    *, minutes: float, seed: int, length: int, say: ProgressCallback
) -> ModelCheckResult:
    """Run the model checker until it reaches the time limit or finds a violation.

    Args:
        minutes: duration. The scenarios are always completed.
        seed: seed of the first random walk; further walks use the following numbers.
        length: number of events of a random walk.
        say: reports progress.
    """
    until = time.monotonic() + minutes * 60
    result = ModelCheckResult()
    with (
        _suppress_logging(),
        ModelSimulation() as world,
        QueuedSimulation() as running,
        open_province() as province,
    ):
        # 1. All scenarios, as in every test run.
        say("checking {count} scenarios in every event order", count=len(SCENARIOS))
        for scenario in SCENARIOS.values():
            _check_scenario(world, scenario, result, lambda _walked: False)
        if result.broken:
            return result
        # 2. Random walks, alternating with combinations of two scenarios.
        say("checking random event sequences, starting with seed {seed}", seed=seed)
        pairs = _generate_scenario_pairs(seed)
        while time.monotonic() < until:
            for _ in range(20):
                if _check_seed(running, province, seed, length, result):
                    return result
                seed += 1
            share = min(until, time.monotonic() + PAIR_TIMEOUT_S)
            if _check_scenario(world, next(pairs), result, partial(_is_past_deadline, share)):
                return result
    return result


def repeat_random_walk(*, seed: int, length: int, count: int = 1) -> ModelCheckResult:
    """Run the random event sequences of ``count`` consecutive seeds, and report each violation."""
    result = ModelCheckResult()
    with _suppress_logging(), QueuedSimulation() as world, open_province() as province:
        for number in range(seed, seed + count):
            _check_seed(world, province, number, length, result)
    return result


@contextmanager
def _suppress_logging() -> Iterator[None]:
    """Disable logging, because the simulation deliberately causes thousands of errors."""
    before = logging.root.manager.disable
    logging.disable(logging.CRITICAL)
    try:
        yield
    finally:
        logging.disable(before)


def _check_scenario(
    world: ModelSimulation,
    scenario: ModelScenario,
    result: ModelCheckResult,
    is_over: Callable[[ExplorationResult], bool],
) -> bool:
    walked = explore_scenario(world, scenario, is_over=is_over)
    result.events += walked.events
    result.situations += walked.situations
    for finding in walked.findings.values():
        shortened = shrink_counterexample(world, finding)
        report = ViolationReport(
            promise=shortened.broken.promise, what=shortened.broken.what, history=shortened.history
        )
        if report not in result.broken:
            result.broken.append(report)
    return bool(result.broken)


def _check_seed(
    world: QueuedSimulation,
    province: SimulatedProvince,
    seed: int,
    length: int,
    result: ModelCheckResult,
) -> bool:
    """Run a seed's sequences for the two linked axes and for the VXP link."""

    def report(promise: str, history: Sequence[object], broken: Sequence[ModelViolation]) -> None:
        what = next((item.what for item in broken if item.promise == promise), "not reproduced")
        result.broken.append(
            ViolationReport(promise=promise, what=what, history=tuple(map(str, history)), seed=seed)
        )

    walked = run_random_walk(world, seed, length=length)
    if walked.broken:
        steps = shrink_walk(world, walked.steps, walked.broken[0].promise)
        report(walked.broken[0].promise, steps, replay_walk(world, steps))
    fault_count = province.injector.fault_count
    link_steps, broken = run_link_walk(province, seed, length=length)
    result.walks += 2
    result.events += len(walked.steps) + len(link_steps)
    result.faults += walked.fault_count + province.injector.fault_count - fault_count
    if broken:
        link_steps = shrink_link_walk(province, link_steps, broken[0].promise)
        report(broken[0].promise, link_steps, replay_link_walk(province, link_steps))
    return bool(result.broken)


def _is_past_deadline(until: float, _walked: ExplorationResult) -> bool:
    return time.monotonic() > until


def _generate_scenario_pairs(seed: int) -> Iterator[ModelScenario]:
    """Yield an endless series of scenarios that each combine two random scenarios."""
    rng = random.Random(seed)  # noqa: S311  must be repeatable
    while True:
        first_name, second_name = rng.sample(sorted(SCENARIOS), 2)
        first, second = SCENARIOS[first_name], SCENARIOS[second_name]
        start = dict.fromkeys((*first.start, *second.start))
        events = dict.fromkeys((*first.events, *second.events))
        left = tuple(name for name in events if name not in start)
        if len(left) <= MAX_EVENTS:
            yield ModelScenario(
                name=f"{first_name} + {second_name}", start=tuple(start), events=left
            )
