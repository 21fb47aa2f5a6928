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
from axis.bilingual import BilingualText


@dataclass(frozen=True, slots=True, kw_only=True)
class VendorRequirement:
    """A requirement that the vendor's system must meet in a scenario."""

    code: str  #: failure code if the requirement is not met
    wants: BilingualText
    fix: BilingualText
    is_met: Callable[[ScenarioRecords], bool]


MUST_FETCH: Final = VendorRequirement(
    code="not-fetched",
    wants=BilingualText(en="fetch every delivery", vi="tải về gói tin của mọi lượt chuyển phát"),
    fix=BilingualText(
        en="poll the mailbox regularly (HTTP: GET /v1/mailbox, VXP: getReceivedEdocList for "
        "both edoc and status, AMQP: consume both queues) and fetch every listed delivery; "
        "after an error or HTTP 503, retry the same request",
        vi="truy vấn hộp thư định kỳ (HTTP: GET /v1/mailbox, VXP: getReceivedEdocList cho cả "
        "edoc và status, AMQP: nhận từ cả hai hàng đợi) và tải về từng gói tin trong danh "
        "sách; khi gặp lỗi hoặc HTTP 503 thì gửi lại yêu cầu đó",
    ),
    is_met=has_fetched_all,
)
MUST_REFETCH: Final = VendorRequirement(
    code="not-whole",
    wants=BilingualText(
        en="fetch the package again after an interrupted download",
        vi="tải lại gói tin sau khi việc tải về bị gián đoạn",
    ),
    fix=BilingualText(
        en="check the length or SHA-256 hash before you store a package, and fetch the "
        "package again if it is incomplete; confirm only complete packages",
        vi="kiểm tra độ dài hoặc mã băm SHA-256 trước khi lưu gói tin và tải lại nếu gói tin "
        "không đầy đủ; chỉ xác nhận khi đã nhận đầy đủ",
    ),
    is_met=has_fetched_all_completely,
)
MUST_CONFIRM: Final = VendorRequirement(
    code="not-confirmed",
    wants=BilingualText(
        en="store and confirm every delivery", vi="lưu gói tin và xác nhận mọi lượt chuyển phát"
    ),
    fix=BilingualText(
        en="after storing a package, confirm it with its delivery ID (HTTP: POST "
        "/v1/deliveries/ID/confirm, VXP: updateStatus with the docId and done, AMQP: "
        "request.confirm)",
        vi="sau khi lưu gói tin, xác nhận đã nhận theo mã lượt chuyển phát (HTTP: POST "
        "/v1/deliveries/ID/confirm, VXP: updateStatus với docId và giá trị done, AMQP: "
        "request.confirm)",
    ),
    is_met=has_confirmed_all,
)
MUST_REPORT_STATUS: Final = VendorRequirement(
    code="not-reported",
    wants=BilingualText(
        en="send a status for each recipient office (01 on arrival, 03 on registration)",
        vi="gửi trạng thái xử lý của từng cơ quan nhận (01 khi văn bản đến, 03 khi vào sổ)",
    ),
    fix=BilingualText(
        en="send a status package for each delivery; set From to the receiving office, and "
        "copy the document's OrganId, Code and DocumentId into ResponseFor unchanged",
        vi="gửi một gói tin trạng thái cho mỗi lượt chuyển phát; trường From ghi cơ quan đã "
        "nhận, phần ResponseFor ghi OrganId, Code và DocumentId đúng như trong văn bản",
    ),
    is_met=has_reported_all_statuses,
)
MUST_ANSWER_CHANGE: Final = VendorRequirement(
    code="not-answered",
    wants=BilingualText(
        en="respond to the request with status 15 (agreed) or 16 (refused)",
        vi="phản hồi yêu cầu bằng trạng thái 15 (đồng ý) hoặc 16 (từ chối)",
    ),
    fix=BilingualText(
        en="show the request to the clerk, and send status 15 or 16 for the document that the "
        "request changes",
        vi="hiển thị yêu cầu cho văn thư, sau đó gửi trạng thái 15 hoặc 16 cho văn bản được "
        "yêu cầu thay đổi",
    ),
    is_met=has_answered_all_changes,
)
MUST_SEND: Final = VendorRequirement(
    code="not-sent",
    wants=BilingualText(
        en="send a document to 000.00.00.G22 (do this now in your system)",
        vi="gửi một văn bản đến 000.00.00.G22 (hãy thao tác ngay trên hệ thống)",
    ),
    fix=BilingualText(
        en="create a document addressed to 000.00.00.G22, sign it and submit it (HTTP: POST "
        "/v1/packages, VXP: sendEdoc, AMQP: submit)",
        vi="soạn một văn bản có nơi nhận là 000.00.00.G22, ký số và gửi đi (HTTP: POST "
        "/v1/packages, VXP: sendEdoc, AMQP: submit)",
    ),
    is_met=has_sent_document,
)
MUST_SEND_ANOTHER: Final = VendorRequirement(
    code="not-sent",
    wants=BilingualText(
        en="send another document to 000.00.00.G22 (do this now in your system)",
        vi="gửi thêm một văn bản đến 000.00.00.G22 (hãy thao tác ngay trên hệ thống)",
    ),
    fix=MUST_SEND.fix,
    is_met=has_unanswered_document,
)
MUST_RECALL: Final = VendorRequirement(
    code="not-recalled",
    wants=BilingualText(
        en="recall a document that you sent to 000.00.00.G22 (do this now in your system)",
        vi="thu hồi một văn bản đã gửi đến 000.00.00.G22 (hãy thao tác ngay trên hệ thống)",
    ),
    fix=BilingualText(
        en="send the document again with BussinessDocType set to 1, the original DocumentId "
        "in Bussiness/DocumentId, and a reason for the recall",
        vi="gửi lại văn bản với BussinessDocType bằng 1, ghi DocumentId của văn bản gốc vào "
        "Bussiness/DocumentId và nêu lý do thu hồi",
    ),
    is_met=has_recalled_document,
)
MUST_REPLY: Final = VendorRequirement(
    code="not-replied",
    wants=BilingualText(
        en="reply to the document before its due date (do this now in your system)",
        vi="trả lời văn bản trước hạn xử lý (hãy thao tác ngay trên hệ thống)",
    ),
    fix=BilingualText(
        en="send a reply to 000.00.00.G22 with the original document's OrganId, Code and "
        "DocumentId in ResponseFor",
        vi="gửi văn bản trả lời đến 000.00.00.G22, trong đó phần ResponseFor ghi OrganId, "
        "Code và DocumentId của văn bản được trả lời",
    ),
    is_met=has_replied_to_document,
)
MUST_KEEP_POLLING: Final = VendorRequirement(
    code="not-asked",
    wants=BilingualText(
        en="keep polling for documents while the axis refuses requests",
        vi="tiếp tục truy vấn văn bản đến trong thời gian Trục từ chối yêu cầu",
    ),
    fix=BilingualText(
        en="keep polling the mailbox after any error, and notify an administrator",
        vi="duy trì việc truy vấn hộp thư định kỳ sau mọi lỗi và thông báo cho quản trị viên",
    ),
    is_met=has_polled_while_refused,
)
MUST_RESEND: Final = VendorRequirement(
    code="not-sent-again",
    wants=BilingualText(
        en="resend the identical package after the response was lost",
        vi="gửi lại nguyên vẹn gói tin sau khi không nhận được phản hồi",
    ),
    fix=BilingualText(
        en="store the signed package before sending it, and resend that file until you "
        "receive a response; a regenerated package counts as a new package",
        vi="lưu gói tin đã ký trước khi gửi và gửi lại chính tệp đó cho đến khi nhận được "
        "phản hồi; gói tin được tạo lại sẽ bị coi là gói tin mới",
    ),
    is_met=has_resent_package,
)
MUST_FETCH_ATTACHMENTS: Final = VendorRequirement(
    code="part-not-fetched",
    wants=BilingualText(en="fetch the detached attachment", vi="tải về tệp đính kèm gửi riêng"),
    fix=BilingualText(
        en="after fetching the package, fetch each detached attachment that it refers to "
        "(HTTP: GET /v1/deliveries/ID/parts, AMQP: request.fetch with part), and only then "
        "confirm the delivery",
        vi="sau khi tải gói tin, tải về từng tệp đính kèm gửi riêng được nêu trong gói tin "
        "(HTTP: GET /v1/deliveries/ID/parts, AMQP: request.fetch với part), rồi mới xác "
        "nhận đã nhận",
    ),
    is_met=has_fetched_attachment,
)
#: Checked in every scenario, without being listed in its steps.
MUST_NOT_REFUSE: Final = VendorRequirement(
    code="delivery-refused",
    wants=BilingualText(en="accept every delivery", vi="tiếp nhận mọi lượt chuyển phát"),
    fix=BilingualText(
        en="check your system's log to find out why it reported that it cannot store the "
        "delivery; if a clerk rejects a document, send status 02 instead of refusing the "
        "delivery",
        vi="xem nhật ký để tìm nguyên nhân hệ thống báo không lưu được gói tin; nếu văn thư "
        "từ chối văn bản thì gửi trạng thái 02 thay vì từ chối lượt chuyển phát",
    ),
    is_met=has_refused_none,
)
