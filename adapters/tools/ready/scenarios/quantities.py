"""Scenarios with many documents at once.

They run last, because a slow system takes a long time to process them.
"""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.recorder import ALL, Interruption
from adapters.tools.ready.requirements import CONFIRMED, FETCHED
from adapters.tools.ready.scenario import Situation
from adapters.tools.ready.steps import interrupt, let_fetch, many_documents, must
from adapters.tools.ready.words import Words

_KEPT: Final = must(FETCHED, CONFIRMED)

QUANTITIES: Final = (
    Situation(
        name="rush",
        title=Words("the rush before 17:00", "cao điểm trước 17 giờ"),
        steps=(many_documents(lambda sizes: sizes.rush), _KEPT),
        hint=Words(
            "take the next document without waiting for the next round of your timer",
            "lấy ngay văn bản tiếp theo, không đợi đến lượt hẹn giờ sau",
        ),
    ),
    Situation(
        name="backlog",
        title=Words(
            "more documents wait than one list shows", "số văn bản chờ nhiều hơn một danh sách"
        ),
        steps=(
            interrupt(ALL, Interruption.BUSY),
            many_documents(lambda sizes: sizes.backlog),
            let_fetch(),
            _KEPT,
        ),
        hint=Words(
            "ask for the list again until it is empty; one answer has at most a page",
            "hỏi lại danh sách đến khi rỗng; mỗi trả lời chỉ có tối đa một trang",
        ),
    ),
)
