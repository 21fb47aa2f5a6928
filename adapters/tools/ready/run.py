"""Run the scenarios one after the other and collect their results."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from adapters.tools.demo.sending import DemoOffices
from adapters.tools.ready.connecting import wait_for_system
from adapters.tools.ready.mistakes import IntegrationMistake, collect_evidence, find_mistake
from adapters.tools.ready.practice import PracticeAxis
from adapters.tools.ready.requirements import MUST_FETCH, VendorRequirement
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.sizes import DEFAULT_SIZES, ScenarioSizes
from adapters.tools.ready.stage import (
    ScenarioContext,
    ScenarioFailedError,
    ScenarioFailure,
    TimeoutPredicate,
)

#: Time that the user has to connect the system.
CONNECT_TIMEOUT_S: Final = 900.0


@dataclass(frozen=True, slots=True, kw_only=True)
class VendorScenarioResult:
    """The result of running one scenario against a vendor's system."""

    situation: VendorScenario
    seconds: float = 0.0
    fault: ScenarioFailure | None = None
    mistake: IntegrationMistake | None = None  #: cause of the failure, if the requests show it
    is_played: bool = True

    @property
    def has_passed(self) -> bool:
        """Whether the scenario ran and the system met all its requirements."""
        return self.is_played and self.fault is None


async def run_scenarios(
    axis: PracticeAxis,
    situations: Sequence[VendorScenario],
    *,
    is_over: TimeoutPredicate,
    tell: Callable[[VendorScenarioResult], None],
    ask: Callable[[VendorRequirement], None],
    connect_s: float = CONNECT_TIMEOUT_S,
    sizes: ScenarioSizes = DEFAULT_SIZES,
) -> list[VendorScenarioResult]:
    """Run test scenarios against the vendor's system on a running trial installation.

    If the system does not even fetch the first document, the other scenarios are skipped.

    Args:
        axis: the practice axis.
        situations: the scenarios to run.
        is_over: decides when a scenario has timed out.
        tell: called with each result.
        ask: called with the pending requirement if the system takes long to meet it.
        connect_s: how long to wait for the system.
        sizes: the sizes for the large scenarios.

    Raises:
        AxisError: see :func:`adapters.tools.ready.connecting.wait_for_system`.
    """
    began = datetime.now(UTC)
    await wait_for_system(axis, began.timestamp(), connect_s)
    results: list[VendorScenarioResult] = []
    async with DemoOffices(axis) as offices:
        for number, situation in enumerate(situations):
            first = results[0].fault if results else None
            if first is not None and first.code == MUST_FETCH.code:
                result = VendorScenarioResult(situation=situation, is_played=False)
            else:
                stage = ScenarioContext(
                    axis=axis,
                    offices=offices,
                    number=f"{began:%H%M%S}{began.microsecond // 10_000:02}{number:02}",
                    is_over=is_over,
                    sizes=sizes,
                    run_began=began,
                    began=datetime.now(UTC),
                    ask=ask,
                )
                result = await _run_scenario(situation, stage)
            results.append(result)
            tell(result)
    return results


async def _run_scenario(situation: VendorScenario, stage: ScenarioContext) -> VendorScenarioResult:
    began = time.monotonic()
    fault = None
    try:
        for step in situation.steps:
            await step(stage)
    except ScenarioFailedError as error:
        fault = error.fault
    finally:
        await stage.end_interruptions()
    seconds = time.monotonic() - began
    evidence = await asyncio.to_thread(
        collect_evidence, stage, situation.title, fault.code if fault else ""
    )
    mistake = find_mistake(evidence)
    if mistake is not None:
        fault = mistake.explain(fault)
    return VendorScenarioResult(situation=situation, seconds=seconds, fault=fault, mistake=mistake)
