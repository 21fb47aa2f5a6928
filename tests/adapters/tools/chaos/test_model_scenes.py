"""The product keeps the invariants in every order of the events of each scene."""

import pytest

from adapters.tools.chaos.model.events import EVENTS_BY_NAME
from adapters.tools.chaos.model.permutations import explore_scenario
from adapters.tools.chaos.model.scenarios import SCENARIOS


def test_the_scenarios_name_only_known_events():
    named = {name for each in SCENARIOS.values() for name in (*each.start, *each.events)}
    assert named
    assert named - EVENTS_BY_NAME.keys() == set()


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
def test_every_order_keeps_the_invariants(world, name):
    walked = explore_scenario(world, SCENARIOS[name])
    assert walked.events
    assert [(finding.broken, finding.history) for finding in walked.findings.values()] == []
