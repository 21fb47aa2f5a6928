"""Parts of the model: undo, equal states, simulated time, shortening a history."""

import ast
import asyncio
from pathlib import Path

import pytest

from adapters.tools.chaos.model import diary, intent, oracle
from adapters.tools.chaos.model.country import NATIONAL_AXIS
from adapters.tools.chaos.model.events import EVENTS_BY_NAME, TOWN_SYSTEM
from adapters.tools.chaos.model.invariants import WEBHOOK_INVARIANT
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.run import ViolationReport
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.steps import execute_event
from adapters.tools.chaos.search import diary as search_diary
from adapters.tools.chaos.search import intent as search_intent
from adapters.tools.chaos.search import oracle as search_oracle
from axis.delivery import invariant_names
from axis.delivery.invariant_names import DeliveryInvariant


def test_what_happened_after_a_mark_is_undone(world):
    before = world.get_state_key()
    world.create_savepoint()
    assert not execute_event(world, EVENTS_BY_NAME["send the circular"])
    world.create_savepoint()
    assert not execute_event(world, EVENTS_BY_NAME["the town's system fetches"])
    assert len(world.list_unconfirmed(NATIONAL_AXIS, TOWN_SYSTEM)) == 1
    world.undo()
    assert not world.list_unconfirmed(NATIONAL_AXIS, TOWN_SYSTEM)
    assert not world.situation.diary.select(diary.DiaryAct.FETCHED)
    assert len(world.get_records(NATIONAL_AXIS).deliveries) == 2
    world.undo()
    assert world.get_state_key() == before
    assert not world.get_records(NATIONAL_AXIS).packages


def test_orders_with_the_same_result_are_one_state(world):
    states = []
    takes = ["the town's system fetches", "the city's system fetches"]
    for order in (takes, takes[::-1]):
        world.create_savepoint()
        for name in ["send the circular", *order]:
            execute_event(world, EVENTS_BY_NAME[name])
        states.append(world.get_state_key())
        world.undo()
    assert states[0] == states[1]


def list_axis_imports(*modules):
    return {
        node.module
        for module in modules
        for node in ast.walk(ast.parse(Path(module.__file__).read_text(encoding="utf-8")))
        if isinstance(node, ast.ImportFrom) and node.module.startswith("axis")
    }


def test_the_oracles_import_no_delivery_rules():
    names = invariant_names.__name__
    assert list_axis_imports(diary, intent, oracle) == {"axis.envelope.values", names}
    assert list_axis_imports(search_diary, search_intent, search_oracle) == {names}
    assert list_axis_imports(invariant_names) == set()


@pytest.mark.parametrize(
    ("promise", "shown"),
    [(DeliveryInvariant.ABLE_TO_ACT, "Able to act"), (WEBHOOK_INVARIANT, WEBHOOK_INVARIANT)],
)
def test_a_report_keeps_the_released_name_of_an_invariant(promise, shown):
    assert ViolationReport(promise=promise, what="", history=()).to_json()["promise"] == shown


def test_sleeping_on_a_simulated_loop_takes_no_time():
    loop = SimulatedLoop()

    async def sleep() -> float:
        await asyncio.sleep(3600)
        await asyncio.to_thread(lambda: None)
        return loop.time()

    try:
        assert loop.run_until_complete(sleep()) == pytest.approx(3600, abs=1)
    finally:
        loop.close()


def test_a_history_is_shortened_to_the_events_that_cause_the_failure():
    history = list(range(40))
    assert shrink_sequence(history, lambda part: {3, 17, 31} <= set(part)) == [3, 17, 31]
