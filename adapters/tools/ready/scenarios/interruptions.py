"""Scenarios in which the axis, the connection or the credentials fail temporarily."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.recorder import ALL, SENDING, Interruption
from adapters.tools.ready.requirements import ASKED, CONFIRMED, FETCHED, REPORTED, SENT_AGAIN, WHOLE
from adapters.tools.ready.scenario import BY_HTTP, Situation
from adapters.tools.ready.steps import come_back, document, go_away, interrupt, let_fetch, must
from adapters.tools.ready.words import Words

_TAKEN: Final = must(FETCHED, CONFIRMED, REPORTED)

INTERRUPTIONS: Final = (
    Situation(
        name="later",
        title=Words(
            "the axis is busy and says: come again later", "trục đang bận và báo: hãy quay lại sau"
        ),
        steps=(document(interrupted=Interruption.LATER), must(FETCHED, CONFIRMED)),
        hint=Words(
            "429 and 503 are no refusal; Retry-After says when to come again",
            "429 và 503 không phải là từ chối; Retry-After cho biết khi nào gọi lại",
        ),
        apis=BY_HTTP,
    ),
    Situation(
        name="cut-line",
        title=Words(
            "the line breaks in the middle of a document", "đứt đường truyền giữa chừng văn bản"
        ),
        steps=(document(interrupted=Interruption.CUT), must(WHOLE, CONFIRMED)),
        hint=Words(
            "half a file can look like a whole one", "nửa tệp có thể trông như tệp nguyên vẹn"
        ),
        apis=BY_HTTP,
    ),
    Situation(
        name="away",
        title=Words(
            "the axis cannot be reached for a while", "không kết nối được với trục trong một lúc"
        ),
        steps=(go_away(), document(), come_back(), _TAKEN),
        hint=Words(
            "connect again by yourself, without a restart of your system",
            "tự kết nối lại, không cần khởi động lại hệ thống",
        ),
    ),
    Situation(
        name="credentials",
        title=Words(
            "your credentials end, and an operator renews them a little later",
            "thông tin truy cập của bạn hết hạn, lát sau được gia hạn",
        ),
        steps=(
            interrupt(ALL, Interruption.DENIED),
            document(),
            must(ASKED),
            let_fetch(),
            must(FETCHED, CONFIRMED),
        ),
        hint=Words(
            "after 401 (VXP: ErrorCode 15) a system often stops asking until it is restarted",
            "sau 401 (VXP: ErrorCode 15) hệ thống thường ngừng hỏi cho đến khi khởi động lại",
        ),
        apis=BY_HTTP,
    ),
    Situation(
        name="send-later",
        title=Words(
            "the axis is busy when your system sends", "trục đang bận đúng lúc hệ thống của bạn gửi"
        ),
        steps=(interrupt(SENDING, Interruption.LATER), document(), _TAKEN),
        hint=Words(
            "keep what you send until there is a verdict, also a status",
            "giữ lại gói tin đã gửi, kể cả trạng thái, đến khi có kết quả",
        ),
        apis=BY_HTTP,
    ),
    Situation(
        name="send-lost",
        title=Words(
            "the answer to what your system sent gets lost",
            "mất trả lời cho gói tin hệ thống của bạn đã gửi",
        ),
        steps=(
            interrupt(SENDING, Interruption.CUT),
            document(),
            must(FETCHED, CONFIRMED, REPORTED, SENT_AGAIN),
        ),
        hint=Words(
            "the axis has it already: the same bytes again stay one package",
            "trục đã có gói tin: gửi lại đúng các byte cũ vẫn là một gói tin",
        ),
        apis=BY_HTTP,
    ),
)
