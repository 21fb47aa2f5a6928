"""Scenarios about the recipients, identifiers and signers of documents."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE, MERGED
from adapters.tools.ready.requirements import CONFIRMED, FETCHED, REPORTED
from adapters.tools.ready.scenario import Situation
from adapters.tools.ready.steps import (
    again,
    circular,
    document,
    let_fetch,
    must,
    redirected,
    short_lived,
)
from adapters.tools.ready.variants import with_the_last_id
from adapters.tools.ready.words import Words

_TAKEN: Final = must(FETCHED, CONFIRMED, REPORTED)

OFFICES: Final = (
    Situation(
        name="two-offices",
        title=Words(
            "one document for two offices of your system",
            "một văn bản gửi hai đơn vị cùng dùng hệ thống của bạn",
        ),
        steps=(document(PROVINCE, COMMUNE), _TAKEN),
        hint=Words(
            "these are two deliveries with one DocumentId: know each by its own id, "
            "not by DocumentId",
            "đây là hai lượt giao có cùng DocumentId: phân biệt bằng mã lượt giao, "
            "không bằng DocumentId",
        ),
    ),
    Situation(
        name="many-recipients",
        title=Words(
            "a document with many recipients, one of them yours",
            "văn bản có nhiều nơi nhận, trong đó có đơn vị của bạn",
        ),
        steps=(circular(), _TAKEN),
        hint=Words(
            "look for your offices in all To elements; there may be 5,000",
            "tìm đơn vị của bạn trong mọi phần tử To; có thể tới 5.000",
        ),
    ),
    Situation(
        name="merged",
        title=Words(
            "a document under the old code of an office that was merged into yours",
            "văn bản gửi theo mã cũ của đơn vị đã sáp nhập vào đơn vị của bạn",
        ),
        steps=(document(MERGED), _TAKEN),
        hint=Words(
            "the code in To is no longer one of your offices; the delivery says who took it over",
            "mã trong phần tử To không còn là đơn vị của bạn; lượt giao cho biết đơn vị kế thừa",
        ),
    ),
    Situation(
        name="redirected",
        title=Words(
            "a document for another office is redirected to yours",
            "văn bản gửi đơn vị khác được chuyển hướng tới đơn vị của bạn",
        ),
        steps=(redirected(), _TAKEN),
        hint=Words(
            "your office is not in To; the delivery says for whom it is",
            "đơn vị của bạn không có trong To; lượt giao cho biết nơi nhận",
        ),
    ),
    Situation(
        name="duplicate",
        title=Words(
            "the sender sends the same document again, signed anew",
            "nơi gửi gửi lại đúng văn bản ấy, ký lại từ đầu",
        ),
        steps=(document(), must(FETCHED, CONFIRMED), again(), must(FETCHED, CONFIRMED)),
        hint=Words(
            "confirm the second delivery too, even if you keep only one document",
            "xác nhận cả lượt giao thứ hai, dù bạn chỉ giữ một văn bản",
        ),
    ),
    Situation(
        name="one-id",
        title=Words(
            "two documents of one sender have the same DocumentId",
            "hai văn bản khác nhau của một nơi gửi trùng DocumentId",
        ),
        steps=(
            document(),
            document(subject="V/v việc khác, trùng DocumentId", variant=with_the_last_id),
            _TAKEN,
        ),
        hint=Words(
            "keep both: a DocumentId is written by people, and is no unique key",
            "giữ cả hai: DocumentId do người viết, không phải khóa duy nhất",
        ),
    ),
    Situation(
        name="certificate-ends-soon",
        title=Words(
            "the sender's certificate ends in three days",
            "chứng thư của nơi gửi còn hạn ba ngày",
        ),
        steps=(short_lived(timedelta(days=3)), _TAKEN),
        hint=Words("it is valid to its last second", "chứng thư có giá trị đến giây cuối cùng"),
    ),
    Situation(
        name="certificate-ended",
        title=Words(
            "the sender's certificate ended after it signed",
            "chứng thư của nơi gửi hết hạn sau khi đã ký",
        ),
        steps=(short_lived(timedelta(seconds=4), is_over=True), let_fetch(), _TAKEN),
        hint=Words(
            "judge a certificate at the time when the axis accepted the document, not now",
            "xét chứng thư tại lúc trục tiếp nhận văn bản, không phải lúc này",
        ),
    ),
)
