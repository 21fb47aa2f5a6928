"""Scenarios in which the vendor's system sends documents and receives their statuses."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.requirements import CONFIRMED, FETCHED, RECALLED, SENT, SENT_ANOTHER
from adapters.tools.ready.scenario import Situation
from adapters.tools.ready.steps import collect, must, statuses
from adapters.tools.ready.words import Words
from axis.envelope.values import BusinessType, StatusCode

_KEPT: Final = must(FETCHED, CONFIRMED)

SENDING: Final = (
    Situation(
        name="sending",
        title=Words("your system sends a document", "hệ thống của bạn gửi văn bản"),
        steps=(must(SENT),),
        hint=Words(
            "From must be an office of your system, and the certificate must be its own",
            "From phải là đơn vị của hệ thống bạn, ký bằng chứng thư của đơn vị đó",
        ),
    ),
    Situation(
        name="status-order",
        title=Words(
            "statuses about your document arrive out of order (03, then 01)",
            "trạng thái về văn bản của bạn đến sai thứ tự (03 rồi mới 01)",
        ),
        steps=(must(SENT), statuses(StatusCode.REGISTERED, StatusCode.ARRIVED), _KEPT),
        hint=Words(
            "confirm a late status; it does not take the document back to 01",
            "vẫn xác nhận trạng thái đến muộn; văn bản không quay về 01",
        ),
    ),
    Situation(
        name="recalling",
        title=Words(
            "your system recalls a document; a late status still comes before the answer",
            "hệ thống của bạn thu hồi văn bản; một trạng thái muộn vẫn đến trước trả lời",
        ),
        steps=(
            must(SENT),
            collect(),
            statuses(StatusCode.ARRIVED),
            must(RECALLED),
            statuses(StatusCode.REGISTERED, StatusCode.CHANGE_AGREED, about=BusinessType.RECALL),
            _KEPT,
        ),
        hint=Words(
            "confirm statuses of a recalled document too; only 15 or 16 answers the recall",
            "vẫn xác nhận trạng thái của văn bản đã thu hồi; chỉ 15 hoặc 16 trả lời việc thu hồi",
        ),
    ),
    Situation(
        name="refused",
        title=Words(
            "the receiver refuses your document (02)", "nơi nhận từ chối văn bản của bạn (02)"
        ),
        steps=(must(SENT_ANOTHER), statuses(StatusCode.REFUSED), _KEPT),
        hint=Words(
            "show the reason in Description to who sent the document",
            "hiện lý do trong Description cho người đã gửi văn bản",
        ),
    ),
)
