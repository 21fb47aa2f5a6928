"""Scenarios in which the vendor's system sends documents and receives their statuses."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_RECALL,
    MUST_SEND,
    MUST_SEND_ANOTHER,
)
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import fetch_vendor_document, require, send_statuses
from axis.bilingual import BilingualText
from axis.envelope.values import BusinessType, StatusCode

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

SENDING_SCENARIOS: Final = (
    VendorScenario(
        name="sending",
        title=BilingualText(en="your system sends a document", vi="hệ thống của bạn gửi văn bản"),
        steps=(require(MUST_SEND),),
        hint=BilingualText(
            en="From must name an office that your system serves, and the package must be "
            "signed with that office's certificate",
            vi="trường From phải ghi một cơ quan dùng hệ thống của bạn và gói tin phải được "
            "ký bằng chứng thư số của cơ quan đó",
        ),
    ),
    VendorScenario(
        name="status-order",
        title=BilingualText(
            en="statuses for your document arrive out of order (03 before 01)",
            vi="trạng thái xử lý của văn bản đi được phản hồi sai thứ tự (03 đến trước 01)",
        ),
        steps=(
            require(MUST_SEND),
            send_statuses(StatusCode.REGISTERED, StatusCode.ARRIVED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            en="confirm the late status, but do not reset the document's status to 01",
            vi="vẫn xác nhận gói tin trạng thái đến muộn nhưng không đưa văn bản trở về trạng "
            "thái 01",
        ),
    ),
    VendorScenario(
        name="recalling",
        title=BilingualText(
            en="your system recalls a document, and a late status arrives before the response "
            "to the recall",
            vi="hệ thống của bạn thu hồi văn bản và nhận được một trạng thái đến muộn trước "
            "khi có phản hồi về việc thu hồi",
        ),
        steps=(
            require(MUST_SEND),
            fetch_vendor_document(),
            send_statuses(StatusCode.ARRIVED),
            require(MUST_RECALL),
            send_statuses(
                StatusCode.REGISTERED, StatusCode.CHANGE_AGREED, about=BusinessType.RECALL
            ),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            en="continue to confirm statuses for a recalled document; only status 15 or 16 is "
            "a response to the recall",
            vi="vẫn xác nhận các gói tin trạng thái của văn bản đã thu hồi; chỉ trạng thái 15 "
            "hoặc 16 mới là phản hồi cho yêu cầu thu hồi",
        ),
    ),
    VendorScenario(
        name="refused",
        title=BilingualText(
            en="the recipient refuses your document (status 02)",
            vi="nơi nhận từ chối văn bản của bạn (trạng thái 02)",
        ),
        steps=(
            require(MUST_SEND_ANOTHER),
            send_statuses(StatusCode.REFUSED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            en="show the reason given in Description to the user who sent the document",
            vi="hiển thị lý do ghi trong trường Description cho người gửi văn bản",
        ),
    ),
)
