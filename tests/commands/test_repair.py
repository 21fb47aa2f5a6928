"""The commands repair a recalled document, and do not claim that it never arrived."""

import json
from datetime import UTC, datetime

import pytest

from axis.delivery.labels import REQUEST_OUTCOME_LABELS
from axis.delivery.transport.causes import describe_reason
from axis.envelope.values import BusinessType
from tests.adapters.agent.exchanges import build_change, sign, submit
from tests.support.commands import axis_command
from tests.support.documents import document
from tests.support.restorable_axis import state_gap, world

__all__ = ["world"]


@pytest.mark.slow
@pytest.mark.parametrize("is_noticed", [True, False])
def test_a_recall_after_a_restore_has_an_unknown_outcome(world, tmp_path, is_noticed):
    since, file = datetime.now(UTC), tmp_path / "letter.edxml"
    file.write_bytes(sign(world, document()))
    name = str(submit(world, file.read_bytes()).package_id)
    recall = sign(world, build_change(BusinessType.RECALL))
    if not is_noticed:
        submit(world, recall)
    world.processes.close()
    state_gap(world.axis, since=since)
    world.start()
    submit(world, recall)
    assert axis_command(world.axis, "send", "--repair", str(file)).returncode == 0
    submit(world, sign(world, document(2)))  # the relay has then processed the repair

    def run(*words):
        return axis_command(world.axis, "--lang", "en", *words).stdout

    for command in "trace", "status":
        assert '"reception":"unknown"' in run(command, name, "--json").replace(" ", "")
    assert json.loads(run("stuck", "--requests", "--json"))["kind"] == "recall"
    trace = " ".join(run("trace", name).split())
    assert describe_reason("reception-unknown", "en") in trace
    assert REQUEST_OUTCOME_LABELS["stopped"].en not in trace
