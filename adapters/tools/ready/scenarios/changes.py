"""Scenarios with recalls, updates and replacements of documents that were received."""

from __future__ import annotations

from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE
from adapters.tools.ready.recorder import RequestInterruption
from adapters.tools.ready.requirements import MUST_ANSWER_CHANGE, MUST_CONFIRM, MUST_FETCH
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import require, send_change, send_document, stop_interruptions
from adapters.tools.ready.words import BilingualText
from axis.envelope.values import BusinessType

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)
_REQUIRE_ANSWER: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_ANSWER_CHANGE)

CHANGE_SCENARIOS: Final = (
    VendorScenario(
        name="update",
        title=BilingualText(
            "a document that you have is updated", "văn bản bạn đã nhận được cập nhật nội dung"
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            "it has the DocumentId of the first one: do not drop it as a duplicate",
            "bản cập nhật có cùng DocumentId với bản đầu: đừng bỏ đi như bản trùng",
        ),
    ),
    VendorScenario(
        name="update-early",
        title=BilingualText(
            "an update arrives before its document was fetched",
            "bản cập nhật đến trước khi văn bản gốc được lấy về",
        ),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.UPDATE),
            stop_interruptions(),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            "keep the update until its document is there, and take both",
            "giữ bản cập nhật đến khi có văn bản gốc, và nhận cả hai",
        ),
    ),
    VendorScenario(
        name="update-twice",
        title=BilingualText(
            "an updated document is updated again", "văn bản đã cập nhật lại được cập nhật lần nữa"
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
            "each update needs an answer of its own", "mỗi lần cập nhật cần một trả lời riêng"
        ),
    ),
    VendorScenario(
        name="replacement",
        title=BilingualText(
            "a document that you have is replaced by another",
            "văn bản bạn đã nhận bị thay thế bằng văn bản khác",
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.REPLACE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            "ReplacementInfo says which document ends; the new one has its own DocumentId",
            "ReplacementInfo nêu văn bản bị thay thế; bản mới có DocumentId riêng",
        ),
    ),
    VendorScenario(
        name="recall-after-reading",
        title=BilingualText(
            "a document that you have is recalled", "văn bản bạn đã nhận bị thu hồi"
        ),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            "a clerk decides; until then the sender sees no answer",
            "văn thư quyết định; trước đó nơi gửi chưa thấy trả lời",
        ),
    ),
    VendorScenario(
        name="recall-before-reading",
        title=BilingualText(
            "a document is recalled before you could fetch it",
            "văn bản bị thu hồi trước khi bạn kịp lấy về",
        ),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.RECALL),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=BilingualText(
            "the recall may name a document that you never got",
            "lệnh thu hồi có thể nêu văn bản bạn chưa từng nhận",
        ),
    ),
    VendorScenario(
        name="recall-for-one",
        title=BilingualText(
            "a document for two of your offices is recalled from one",
            "văn bản gửi hai đơn vị của bạn chỉ bị thu hồi ở một đơn vị",
        ),
        steps=(
            send_document(PROVINCE, COMMUNE),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL, COMMUNE),
            _REQUIRE_ANSWER,
        ),
        hint=BilingualText(
            "the other office keeps the document, and answers nothing",
            "đơn vị kia vẫn giữ văn bản và không trả lời",
        ),
    ),
)
