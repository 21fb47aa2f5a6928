"""Scenarios with recalls, updates and replacements of documents that were received."""

from __future__ import annotations

from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE
from adapters.tools.ready.recorder import RequestInterruption
from adapters.tools.ready.requirements import MUST_ANSWER_CHANGE, MUST_CONFIRM, MUST_FETCH
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import require, send_change, send_document, stop_interruptions
from axis.bilingual import BilingualText
from axis.envelope.values import BusinessType

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)
_REQUIRE_ANSWER: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_ANSWER_CHANGE)

CHANGE_SCENARIOS: Final = (
    VendorScenario(
        name="update",
        title=BilingualText(
            en="a document that you have received is updated",
            vi="văn bản đã nhận được nơi gửi cập nhật",
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="an update has the same DocumentId as the original document, so do not discard "
            "it as a duplicate",
            vi="bản cập nhật có cùng DocumentId với văn bản gốc nên không được loại bỏ như "
            "một bản trùng lặp",
        ),
    ),
    VendorScenario(
        name="update-early",
        title=BilingualText(
            en="an update arrives before the original document has been fetched",
            vi="bản cập nhật đến trước khi văn bản gốc được tải về",
        ),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.UPDATE),
            stop_interruptions(),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="keep the update until the original document is available, and accept both",
            vi="lưu bản cập nhật cho đến khi có văn bản gốc và tiếp nhận cả hai",
        ),
    ),
    VendorScenario(
        name="update-twice",
        title=BilingualText(
            en="a document is updated a second time", vi="văn bản được cập nhật lần thứ hai"
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="each update requires a separate response",
            vi="mỗi lần cập nhật phải được phản hồi riêng",
        ),
    ),
    VendorScenario(
        name="replacement",
        title=BilingualText(
            en="a document that you have received is replaced by a new document",
            vi="văn bản đã nhận bị thay thế bằng văn bản mới",
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.REPLACE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="ReplacementInfo identifies the replaced document; the new document has its "
            "own DocumentId",
            vi="ReplacementInfo cho biết văn bản bị thay thế; văn bản mới có DocumentId riêng",
        ),
    ),
    VendorScenario(
        name="recall-after-reading",
        title=BilingualText(
            en="a document that you have received is recalled", vi="văn bản đã nhận bị thu hồi"
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="a clerk must decide on the recall; until then, the sender sees no response",
            vi="văn thư phải quyết định có đồng ý thu hồi hay không; trong thời gian chờ, nơi "
            "gửi chưa nhận được phản hồi",
        ),
    ),
    VendorScenario(
        name="recall-before-reading",
        title=BilingualText(
            en="a document is recalled before your system has fetched it",
            vi="văn bản bị thu hồi trước khi được tải về",
        ),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.RECALL),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            en="a recall can refer to a document that your system never received",
            vi="yêu cầu thu hồi có thể dẫn chiếu văn bản mà hệ thống của bạn chưa từng nhận",
        ),
    ),
    VendorScenario(
        name="recall-for-one",
        title=BilingualText(
            en="a document sent to two of your offices is recalled from only one of them",
            vi="văn bản gửi đến hai cơ quan trên cùng hệ thống chỉ bị thu hồi tại một cơ quan",
        ),
        steps=(
            send_document(PROVINCE, COMMUNE),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL, COMMUNE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            en="the office that is not named in the recall keeps the document and does not respond",
            vi="cơ quan không có tên trong yêu cầu thu hồi vẫn giữ văn bản và không phải phản hồi",
        ),
    ),
)
