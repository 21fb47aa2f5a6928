"""Parts of the model: undo, equal states, simulated time, shortening a history."""

import ast
import asyncio
from pathlib import Path

import pytest

from adapters.tools.chaos.model import diary, intent, oracle
from adapters.tools.chaos.model.country import NATIONAL_AXIS
from adapters.tools.chaos.model.events import EVENTS_BY_NAME, TOWN_SYSTEM
from adapters.tools.chaos.model.loop import SimulatedLoop
from adapters.tools.chaos.model.shrinking import shrink_sequence
from adapters.tools.chaos.model.steps import execute_event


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


def test_the_oracle_imports_no_delivery_rules():
    imported = {
        node.module
        for module in (diary, intent, oracle)
        for node in ast.walk(ast.parse(Path(module.__file__).read_text(encoding="utf-8")))
        if isinstance(node, ast.ImportFrom) and node.module.startswith("axis")
    }
    assert imported == {"axis.envelope.values"}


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
