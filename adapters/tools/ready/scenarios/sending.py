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
from adapters.tools.ready.words import BilingualText
from axis.envelope.values import BusinessType, StatusCode

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

SENDING_SCENARIOS: Final = (
    VendorScenario(
        name="sending",
        title=BilingualText("your system sends a document", "hệ thống của bạn gửi văn bản"),
        steps=(require(MUST_SEND),),
        hint=BilingualText(
            "From must be an office of your system, and the certificate must be its own",
            "From phải là đơn vị của hệ thống bạn, ký bằng chứng thư của đơn vị đó",
        ),
    ),
    VendorScenario(
        name="status-order",
        title=BilingualText(
            "statuses about your document arrive out of order (03, then 01)",
            "trạng thái về văn bản của bạn đến sai thứ tự (03 rồi mới 01)",
        ),
        steps=(
            require(MUST_SEND),
            send_statuses(StatusCode.REGISTERED, StatusCode.ARRIVED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            "confirm a late status; it does not take the document back to 01",
            "vẫn xác nhận trạng thái đến muộn; văn bản không quay về 01",
        ),
    ),
    VendorScenario(
        name="recalling",
        title=BilingualText(
            "your system recalls a document; a late status still comes before the answer",
            "hệ thống của bạn thu hồi văn bản; một trạng thái muộn vẫn đến trước trả lời",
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
            "confirm statuses of a recalled document too; only 15 or 16 answers the recall",
            "vẫn xác nhận trạng thái của văn bản đã thu hồi; chỉ 15 hoặc 16 trả lời việc thu hồi",
        ),
    ),
    VendorScenario(
        name="refused",
        title=BilingualText(
            "the receiver refuses your document (02)", "nơi nhận từ chối văn bản của bạn (02)"
        ),
        steps=(
            require(MUST_SEND_ANOTHER),
            send_statuses(StatusCode.REFUSED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            "show the reason in Description to who sent the document",
            "hiện lý do trong Description cho người đã gửi văn bản",
        ),
    ),
)
