"""The sentences of the overview fit every value that they can contain."""

import pytest

from axis.operations.health import AxisHealth, ComponentState
from axis.operations.overview import FlowState, ProvinceTask
from axis.operations.overview_texts import FLOW_HEADLINES, choose_headline, describe_task


@pytest.mark.parametrize("lang", ["en", "vi"])
def test_the_cause_of_failed_deliveries_stands_outside_the_sentence(lang):
    task = ProvinceTask(FlowState.PARTIAL, "failed", facts={"count": 5, "names": "cause"})
    assert describe_task(task, lang).endswith("5 (cause)")


@pytest.mark.parametrize(
    ("component", "state", "is_flowing"),
    [
        ("notary", "wrong", True),
        ("relay", "warning", True),
        ("scheduler", "wrong", False),
        ("relay", "unknown", False),
        ("broker", "unknown", False),
    ],
)
def test_documents_are_said_to_flow_only_while_the_relay_is_observed(component, state, is_flowing):
    states = dict.fromkeys(("relay", "broker", "scheduler"), ComponentState.GOOD)
    health = AxisHealth(components=states | {component: ComponentState(state)}, signed_at=None)
    headline = choose_headline(FlowState.PARTIAL, health)
    assert (headline == FLOW_HEADLINES[FlowState.PARTIAL]) is is_flowing
