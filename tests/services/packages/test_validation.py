"""The relay and the client library inspect a package in the same steps."""

from __future__ import annotations

from axis.errors import AxisError
from axis.services.packages.validation import validate_submission
from axis.trust.inspection.inspect import ALL_STEPS


def test_every_step_that_reads_the_bytes_runs_isolated_and_a_refusal_ends_the_validation() -> None:
    isolated, refusal = [], AxisError("envelope.empty").refusal

    def run_isolated(*steps):
        isolated.extend(steps)
        return refusal

    verdict = validate_submission(None, run_isolated, None, None, None)
    assert tuple(isolated) == ALL_STEPS
    assert (verdict.admission, verdict.refusal) == (None, refusal)
