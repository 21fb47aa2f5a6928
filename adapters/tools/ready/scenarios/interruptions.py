"""Scenarios in which the axis, the connection or the credentials fail temporarily."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.recorder import ALL_REQUESTS, SUBMIT_REQUESTS, RequestInterruption
from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_KEEP_POLLING,
    MUST_REFETCH,
    MUST_REPORT_STATUS,
    MUST_RESEND,
)
from adapters.tools.ready.scenario import HTTP_BASED_APIS, VendorScenario
from adapters.tools.ready.steps import (
    require,
    restart_apis,
    send_document,
    start_interruption,
    stop_apis,
    stop_interruptions,
)
from adapters.tools.ready.words import BilingualText

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

INTERRUPTION_SCENARIOS: Final = (
    VendorScenario(
        name="later",
        title=BilingualText(
            "the axis is busy and says: come again later", "trục đang bận và báo: hãy quay lại sau"
        ),
        steps=(
            send_document(interrupted=RequestInterruption.LATER),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            "429 and 503 are no refusal; Retry-After says when to come again",
            "429 và 503 không phải là từ chối; Retry-After cho biết khi nào gọi lại",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="cut-line",
        title=BilingualText(
            "the line breaks in the middle of a document", "đứt đường truyền giữa chừng văn bản"
        ),
        steps=(
            send_document(interrupted=RequestInterruption.CUT),
            require(MUST_REFETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            "half a file can look like a whole one", "nửa tệp có thể trông như tệp nguyên vẹn"
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="away",
        title=BilingualText(
            "the axis cannot be reached for a while", "không kết nối được với trục trong một lúc"
        ),
        steps=(stop_apis(), send_document(), restart_apis(), _REQUIRE_STATUS),
        hint=BilingualText(
            "connect again by yourself, without a restart of your system",
            "tự kết nối lại, không cần khởi động lại hệ thống",
        ),
    ),
    VendorScenario(
        name="credentials",
        title=BilingualText(
            "your credentials end, and an operator renews them a little later",
            "thông tin truy cập của bạn hết hạn, lát sau được gia hạn",
        ),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.DENIED),
            send_document(),
            require(MUST_KEEP_POLLING),
            stop_interruptions(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            "after 401 (VXP: ErrorCode 15) a system often stops asking until it is restarted",
            "sau 401 (VXP: ErrorCode 15) hệ thống thường ngừng hỏi cho đến khi khởi động lại",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-later",
        title=BilingualText(
            "the axis is busy when your system sends", "trục đang bận đúng lúc hệ thống của bạn gửi"
        ),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.LATER),
            send_document(),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "keep what you send until there is a verdict, also a status",
            "giữ lại gói tin đã gửi, kể cả trạng thái, đến khi có kết quả",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-lost",
        title=BilingualText(
            "the answer to what your system sent gets lost",
            "mất trả lời cho gói tin hệ thống của bạn đã gửi",
        ),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.CUT),
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS, MUST_RESEND),
        ),
        hint=BilingualText(
            "the axis has it already: the same bytes again stay one package",
            "trục đã có gói tin: gửi lại đúng các byte cũ vẫn là một gói tin",
        ),
        apis=HTTP_BASED_APIS,
    ),
)
