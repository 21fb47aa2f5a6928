"""The crash points, and the tests that cover them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from tests.services.retention import crashing as retention
from tests.system.faults import crashing
from tests.workers.relay import crashing as relay

#: Test file → crash points that it covers.
BY_TESTS: Mapping[str, Sequence[str]] = {
    "tests/workers/relay/test_crash.py": relay.POINTS,
    "tests/services/retention/test_purge.py": retention.POINTS,
    "tests/system/faults/test_crash_points.py": [
        point for point, (job, *_) in crashing.POINTS.items() if job != "gateway"
    ],
    "tests/system/faults/test_gateway_killed.py": [
        point for point, (job, *_) in crashing.POINTS.items() if job == "gateway"
    ],
}
