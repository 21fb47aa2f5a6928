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
from axis.bilingual import BilingualText

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

INTERRUPTION_SCENARIOS: Final = (
    VendorScenario(
        name="later",
        title=BilingualText(
            en="the axis is busy and asks your system to retry later",
            vi="Trục đang bận và yêu cầu thử lại sau",
        ),
        steps=(
            send_document(interrupted=RequestInterruption.LATER),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            en="HTTP 429 and 503 are temporary errors, not refusals; the Retry-After header "
            "says when to retry",
            vi="HTTP 429 và 503 là lỗi tạm thời, không có nghĩa là bị từ chối; header "
            "Retry-After cho biết thời điểm thử lại",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="cut-line",
        title=BilingualText(
            en="the connection drops during a download", vi="mất kết nối khi đang tải văn bản về"
        ),
        steps=(
            send_document(interrupted=RequestInterruption.CUT),
            require(MUST_REFETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            en="a truncated file can be mistaken for a complete file",
            vi="tệp tải về chưa đầy đủ có thể bị nhầm là tệp nguyên vẹn",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="away",
        title=BilingualText(
            en="the axis is temporarily unreachable", vi="tạm thời không kết nối được với Trục"
        ),
        steps=(stop_apis(), send_document(), restart_apis(), _REQUIRE_STATUS),
        hint=BilingualText(
            en="your system must reconnect automatically, without being restarted",
            vi="hệ thống phải tự động kết nối lại mà không cần khởi động lại",
        ),
    ),
    VendorScenario(
        name="credentials",
        title=BilingualText(
            en="your credentials expire, and the operator renews them shortly afterwards",
            vi="thông tin xác thực hết hạn và được đơn vị vận hành Trục gia hạn ngay sau đó",
        ),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.DENIED),
            send_document(),
            require(MUST_KEEP_POLLING),
            stop_interruptions(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            en="a common mistake is to stop polling after HTTP 401 (VXP: ErrorCode 15) until "
            "the system is restarted",
            vi="lỗi thường gặp là hệ thống ngừng truy vấn sau khi nhận HTTP 401 (VXP: "
            "ErrorCode 15) cho đến khi được khởi động lại",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-later",
        title=BilingualText(
            en="the axis is busy when your system submits a package",
            vi="Trục đang bận khi hệ thống của bạn gửi gói tin",
        ),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.LATER),
            send_document(),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="keep every outgoing package, including statuses, until you receive its "
            "validation result",
            vi="lưu mọi gói tin gửi đi, kể cả gói tin trạng thái, cho đến khi nhận được kết "
            "quả kiểm tra",
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-lost",
        title=BilingualText(
            en="the response to a submission is lost",
            vi="hệ thống gửi gói tin nhưng không nhận được phản hồi",
        ),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.CUT),
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS, MUST_RESEND),
        ),
        hint=BilingualText(
            en="the axis has already received the package; resending the identical file does "
            "not create a duplicate",
            vi="Trục đã nhận được gói tin; việc gửi lại chính tệp đó không tạo ra gói tin trùng "
            "lặp",
        ),
        apis=HTTP_BASED_APIS,
    ),
)
