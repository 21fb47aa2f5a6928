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
from adapters.tools.ready.words import BilingualText

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

VOLUME_SCENARIOS: Final = (
    VendorScenario(
        name="rush",
        title=BilingualText("the rush before 17:00", "cao điểm trước 17 giờ"),
        steps=(send_many_documents(lambda sizes: sizes.rush), _REQUIRE_CONFIRMATION),
        hint=BilingualText(
            "take the next document without waiting for the next round of your timer",
            "lấy ngay văn bản tiếp theo, không đợi đến lượt hẹn giờ sau",
        ),
    ),
    VendorScenario(
        name="backlog",
        title=BilingualText(
            "more documents wait than one list shows", "số văn bản chờ nhiều hơn một danh sách"
        ),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.BUSY),
            send_many_documents(lambda sizes: sizes.backlog),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            "ask for the list again until it is empty; one answer has at most a page",
            "hỏi lại danh sách đến khi rỗng; mỗi trả lời chỉ có tối đa một trang",
        ),
    ),
)
