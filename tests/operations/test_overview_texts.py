"""The sentences of the overview fit every value that they can contain."""

import pytest

from axis.operations.overview import FlowState, ProvinceTask
from axis.operations.overview_texts import describe_task


@pytest.mark.parametrize("lang", ["en", "vi"])
def test_the_cause_of_failed_deliveries_stands_outside_the_sentence(lang):
    task = ProvinceTask(FlowState.PARTIAL, "failed", facts={"count": 5, "names": "cause"})
    assert describe_task(task, lang).endswith("5 (cause)")
