"""Define the requirements for a vendor's system, each with advice for fixing a failure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.records import (
    ScenarioRecords,
    has_answered_all_changes,
    has_confirmed_all,
    has_fetched_all,
    has_fetched_all_completely,
    has_fetched_attachment,
    has_polled_while_refused,
    has_recalled_document,
    has_refused_none,
    has_replied_to_document,
    has_reported_all_statuses,
    has_resent_package,
    has_sent_document,
    has_unanswered_document,
)
from adapters.tools.ready.words import BilingualText


@dataclass(frozen=True, slots=True, kw_only=True)
class VendorRequirement:
    """A requirement that the vendor's system must meet in a scenario."""

    code: str  #: failure code if the requirement is not met
    wants: BilingualText
    fix: BilingualText
    is_met: Callable[[ScenarioRecords], bool]


MUST_FETCH: Final = VendorRequirement(
    code="not-fetched",
    wants=BilingualText("fetch every delivery", "lấy về mọi lượt giao"),
    fix=BilingualText(
        "ask for the mailbox regularly (HTTP: GET /v1/mailbox, VXP: getReceivedEdocList for edoc "
        "and for status, AMQP: consume both queues) and fetch each row; after an error or 503, try "
        "the same call again",
        "hỏi hộp thư đều đặn (HTTP: GET /v1/mailbox, VXP: getReceivedEdocList với cả edoc và "
        "status, AMQP: nhận từ cả hai hàng đợi) và lấy về từng dòng; khi gặp lỗi hoặc 503 thì gọi "
        "lại đúng lệnh đó",
    ),
    is_met=has_fetched_all,
)
MUST_REFETCH: Final = VendorRequirement(
    code="not-whole",
    wants=BilingualText("fetch again what broke off", "lấy lại phần bị đứt giữa chừng"),
    fix=BilingualText(
        "check the length or the SHA-256 before you keep a package, and fetch it again if it is "
        "not whole; confirm only then",
        "kiểm tra độ dài hoặc SHA-256 trước khi lưu gói tin, nếu thiếu thì lấy lại; "
        "chỉ xác nhận sau đó",
    ),
    is_met=has_fetched_all_completely,
)
MUST_CONFIRM: Final = VendorRequirement(
    code="not-confirmed",
    wants=BilingualText("store and confirm every delivery", "lưu và xác nhận mọi lượt giao"),
    fix=BilingualText(
        "confirm each delivery by its own id once it is stored (HTTP: POST "
        "/v1/deliveries/ID/confirm, VXP: updateStatus with its docId and done, AMQP: "
        "request.confirm)",
        "xác nhận từng lượt giao theo mã riêng của nó sau khi đã lưu (HTTP: POST "
        "/v1/deliveries/ID/confirm, VXP: updateStatus với docId của nó và done, AMQP: "
        "request.confirm)",
    ),
    is_met=has_confirmed_all,
)
MUST_REPORT_STATUS: Final = VendorRequirement(
    code="not-reported",
    wants=BilingualText(
        "report a status for every office addressed (01 on arrival, 03 when registered)",
        "báo trạng thái cho từng đơn vị nhận (01 khi đến, 03 khi vào sổ)",
    ),
    fix=BilingualText(
        "send a status package for each delivery; From is the office that received it, "
        "ResponseFor has OrganId, Code and DocumentId exactly as in the document",
        "gửi một gói trạng thái cho mỗi lượt giao; From là đơn vị đã nhận, ResponseFor ghi "
        "OrganId, Code và DocumentId đúng như trong văn bản",
    ),
    is_met=has_reported_all_statuses,
)
MUST_ANSWER_CHANGE: Final = VendorRequirement(
    code="not-answered",
    wants=BilingualText(
        "answer the request: 15 agreed or 16 refused",
        "trả lời yêu cầu: 15 đồng ý hoặc 16 từ chối",
    ),
    fix=BilingualText(
        "show the request to the clerk, and send a status package with 15 or 16 about the document "
        "that it changes",
        "hiện yêu cầu cho văn thư, rồi gửi gói trạng thái 15 hoặc 16 về chính văn bản bị thay đổi",
    ),
    is_met=has_answered_all_changes,
)
MUST_SEND: Final = VendorRequirement(
    code="not-sent",
    wants=BilingualText(
        "send a document to 000.00.00.G22 (now, in your system)",
        "gửi một văn bản tới 000.00.00.G22 (ngay bây giờ, trên hệ thống của bạn)",
    ),
    fix=BilingualText(
        "write a document to 000.00.00.G22, sign it and send it (HTTP: POST /v1/packages, "
        "VXP: sendEdoc, AMQP: submit)",
        "soạn văn bản gửi 000.00.00.G22, ký và gửi đi (HTTP: POST /v1/packages, VXP: sendEdoc, "
        "AMQP: submit)",
    ),
    is_met=has_sent_document,
)
MUST_SEND_ANOTHER: Final = VendorRequirement(
    code="not-sent",
    wants=BilingualText(
        "send one more document to 000.00.00.G22 (now, in your system)",
        "gửi thêm một văn bản tới 000.00.00.G22 (ngay bây giờ, trên hệ thống của bạn)",
    ),
    fix=MUST_SEND.fix,
    is_met=has_unanswered_document,
)
MUST_RECALL: Final = VendorRequirement(
    code="not-recalled",
    wants=BilingualText(
        "recall a document that you sent to 000.00.00.G22 (now, in your system)",
        "thu hồi một văn bản đã gửi tới 000.00.00.G22 (ngay bây giờ, trên hệ thống của bạn)",
    ),
    fix=BilingualText(
        "send the document again with BussinessDocType 1, its DocumentId in Bussiness/DocumentId "
        "and a reason",
        "gửi lại văn bản với BussinessDocType 1, ghi DocumentId của nó trong Bussiness/DocumentId "
        "và lý do",
    ),
    is_met=has_recalled_document,
)
MUST_REPLY: Final = VendorRequirement(
    code="not-replied",
    wants=BilingualText(
        "reply to the document before it is due (now, in your system)",
        "trả lời văn bản trước hạn (ngay bây giờ, trên hệ thống của bạn)",
    ),
    fix=BilingualText(
        "send a document to 000.00.00.G22 whose ResponseFor has the OrganId, Code and DocumentId "
        "of the document that it answers",
        "gửi văn bản tới 000.00.00.G22, phần ResponseFor ghi OrganId, Code và DocumentId của "
        "văn bản được trả lời",
    ),
    is_met=has_replied_to_document,
)
MUST_KEEP_POLLING: Final = VendorRequirement(
    code="not-asked",
    wants=BilingualText(
        "go on asking for documents while the axis refuses",
        "tiếp tục hỏi văn bản trong lúc trục từ chối",
    ),
    fix=BilingualText(
        "keep the timer that asks for the mailbox running after any error, and tell a person",
        "sau mọi lỗi vẫn giữ bộ hẹn giờ hỏi hộp thư chạy tiếp, và báo cho người phụ trách",
    ),
    is_met=has_polled_while_refused,
)
MUST_RESEND: Final = VendorRequirement(
    code="not-sent-again",
    wants=BilingualText(
        "send the same bytes again after the answer was lost",
        "gửi lại đúng các byte cũ sau khi mất trả lời",
    ),
    fix=BilingualText(
        "store the signed package before you send it, and send that file until there is an answer; "
        "a package that is built anew is a second one",
        "lưu gói tin đã ký trước khi gửi, rồi gửi lại đúng tệp đó cho đến khi có trả lời; "
        "gói tin tạo lại là một gói tin khác",
    ),
    is_met=has_resent_package,
)
MUST_FETCH_ATTACHMENTS: Final = VendorRequirement(
    code="part-not-fetched",
    wants=BilingualText(
        "fetch the attachment that travels apart", "lấy cả tệp đính kèm được gửi riêng"
    ),
    fix=BilingualText(
        "after the package, fetch each attachment that it names but does not contain (HTTP: GET "
        "/v1/deliveries/ID/parts, AMQP: request.fetch with part), and confirm only then",
        "sau gói tin, lấy từng tệp mà nó nêu tên nhưng không chứa (HTTP: GET "
        "/v1/deliveries/ID/parts, AMQP: request.fetch với part), rồi mới xác nhận",
    ),
    is_met=has_fetched_attachment,
)
#: Checked in every scenario, without being listed in its steps.
MUST_NOT_REFUSE: Final = VendorRequirement(
    code="delivery-refused",
    wants=BilingualText("take every delivery", "tiếp nhận mọi lượt giao"),
    fix=BilingualText(
        "your system said that it cannot store the delivery; find out why in its log. "
        "If a clerk rejects a document, send status 02 instead",
        "hệ thống của bạn báo không lưu được lượt giao; xem nguyên nhân trong nhật ký của nó. "
        "Nếu văn thư từ chối văn bản thì gửi trạng thái 02",
    ),
    is_met=has_refused_none,
)
