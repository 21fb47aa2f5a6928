"""All invariants hold in every order of the events of each scene."""

import pytest

from adapters.tools.chaos.model.permutations import walk
from adapters.tools.chaos.model.scenarios import SCENES


@pytest.mark.parametrize("name", SCENES)
def test_every_order_keeps_every_promise(world, name):
    walked = walk(world, SCENES[name])
    assert walked.events
    assert [(finding.broken, finding.history) for finding in walked.findings.values()] == []
