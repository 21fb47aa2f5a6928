"""Scenarios with many documents at once.

They run last, because a slow system takes a long time to process them.
"""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.recorder import ALL_REQUESTS, RequestInterruption
from adapters.tools.ready.requirements import MUST_CONFIRM, MUST_FETCH
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import (
    require,
    send_many_documents,
    start_interruption,
    stop_interruptions,
)
from axis.bilingual import localize

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

VOLUME_SCENARIOS: Final = (
    VendorScenario(
        name="rush",
        title=localize("many documents arrive during the peak before 17:00"),
        steps=(send_many_documents(lambda sizes: sizes.rush), _REQUIRE_CONFIRMATION),
        hint=localize(
            "fetch the next document immediately instead of waiting for the next polling cycle"
        ),
    ),
    VendorScenario(
        name="backlog",
        title=localize("the pending documents do not fit on one page of the mailbox"),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.BUSY),
            send_many_documents(lambda sizes: sizes.backlog),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=localize(
            "request the list repeatedly until it is empty, because each response contains at most "
            "one page"
        ),
    ),
)
