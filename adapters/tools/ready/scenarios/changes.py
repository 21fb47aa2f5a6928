"""Scenarios with recalls, updates and replacements of documents that were received."""

from __future__ import annotations

from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE
from adapters.tools.ready.recorder import Interruption
from adapters.tools.ready.requirements import ANSWERED, CONFIRMED, FETCHED
from adapters.tools.ready.scenario import Situation
from adapters.tools.ready.steps import change, document, let_fetch, must
from adapters.tools.ready.words import Words
from axis.envelope.values import BusinessType

_KEPT: Final = must(FETCHED, CONFIRMED)
_ANSWERED: Final = must(FETCHED, CONFIRMED, ANSWERED)

CHANGES: Final = (
    Situation(
        name="update",
        title=Words(
            "a document that you have is updated", "văn bản bạn đã nhận được cập nhật nội dung"
        ),
        steps=(document(), _KEPT, change(BusinessType.UPDATE), _ANSWERED),
        hint=Words(
            "it has the DocumentId of the first one: do not drop it as a duplicate",
            "bản cập nhật có cùng DocumentId với bản đầu: đừng bỏ đi như bản trùng",
        ),
    ),
    Situation(
        name="update-early",
        title=Words(
            "an update arrives before its document was fetched",
            "bản cập nhật đến trước khi văn bản gốc được lấy về",
        ),
        steps=(
            document(interrupted=Interruption.BUSY),
            change(BusinessType.UPDATE),
            let_fetch(),
            _ANSWERED,
        ),
        hint=Words(
            "keep the update until its document is there, and take both",
            "giữ bản cập nhật đến khi có văn bản gốc, và nhận cả hai",
        ),
    ),
    Situation(
        name="update-twice",
        title=Words(
            "an updated document is updated again", "văn bản đã cập nhật lại được cập nhật lần nữa"
        ),
        steps=(
            document(),
            _KEPT,
            change(BusinessType.UPDATE),
            _ANSWERED,
            change(BusinessType.UPDATE),
            _ANSWERED,
        ),
        hint=Words(
            "each update needs an answer of its own", "mỗi lần cập nhật cần một trả lời riêng"
        ),
    ),
    Situation(
        name="replacement",
        title=Words(
            "a document that you have is replaced by another",
            "văn bản bạn đã nhận bị thay thế bằng văn bản khác",
        ),
        steps=(document(), _KEPT, change(BusinessType.REPLACE), _ANSWERED),
        hint=Words(
            "ReplacementInfo says which document ends; the new one has its own DocumentId",
            "ReplacementInfo nêu văn bản bị thay thế; bản mới có DocumentId riêng",
        ),
    ),
    Situation(
        name="recall-after-reading",
        title=Words("a document that you have is recalled", "văn bản bạn đã nhận bị thu hồi"),
        steps=(document(), _KEPT, change(BusinessType.RECALL), _ANSWERED),
        hint=Words(
            "a clerk decides; until then the sender sees no answer",
            "văn thư quyết định; trước đó nơi gửi chưa thấy trả lời",
        ),
    ),
    Situation(
        name="recall-before-reading",
        title=Words(
            "a document is recalled before you could fetch it",
            "văn bản bị thu hồi trước khi bạn kịp lấy về",
        ),
        steps=(
            document(interrupted=Interruption.BUSY),
            change(BusinessType.RECALL),
            let_fetch(),
            _KEPT,
        ),
        hint=Words(
            "the recall may name a document that you never got",
            "lệnh thu hồi có thể nêu văn bản bạn chưa từng nhận",
        ),
    ),
    Situation(
        name="recall-for-one",
        title=Words(
            "a document for two of your offices is recalled from one",
            "văn bản gửi hai đơn vị của bạn chỉ bị thu hồi ở một đơn vị",
        ),
        steps=(
            document(PROVINCE, COMMUNE),
            _KEPT,
            change(BusinessType.RECALL, COMMUNE),
            _ANSWERED,
        ),
        hint=Words(
            "the other office keeps the document, and answers nothing",
            "đơn vị kia vẫn giữ văn bản và không trả lời",
        ),
    ),
)
