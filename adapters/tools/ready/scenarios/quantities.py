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
from axis.bilingual import BilingualText

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

VOLUME_SCENARIOS: Final = (
    VendorScenario(
        name="rush",
        title=BilingualText(
            en="many documents arrive during the peak before 17:00",
            vi="nhiều văn bản đến dồn dập vào giờ cao điểm trước 17:00",
        ),
        steps=(send_many_documents(lambda sizes: sizes.rush), _REQUIRE_CONFIRMATION),
        hint=BilingualText(
            en="fetch the next document immediately instead of waiting for the next polling cycle",
            vi="tải ngay văn bản tiếp theo, không chờ đến chu kỳ truy vấn sau",
        ),
    ),
    VendorScenario(
        name="backlog",
        title=BilingualText(
            en="the pending documents do not fit on one page of the mailbox",
            vi="số văn bản đang chờ vượt quá một trang danh sách",
        ),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.BUSY),
            send_many_documents(lambda sizes: sizes.backlog),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            en="request the list repeatedly until it is empty, because each response contains "
            "at most one page",
            vi="truy vấn lại cho đến khi danh sách rỗng vì mỗi phản hồi chỉ chứa tối đa một trang",
        ),
    ),
)
