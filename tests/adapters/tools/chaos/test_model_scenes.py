"""The product keeps the invariants in every order of the events of each scene."""

import pytest

from adapters.tools.chaos.model.permutations import explore_scenario
from adapters.tools.chaos.model.scenarios import SCENARIOS


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
def test_every_order_keeps_the_invariants(world, name):
    walked = explore_scenario(world, SCENARIOS[name])
    assert walked.events
    assert [(finding.broken, finding.history) for finding in walked.findings.values()] == []
