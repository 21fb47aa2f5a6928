"""Scenarios about the recipients, identifiers and signers of documents."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE, MERGED_OFFICE
from adapters.tools.ready.requirements import MUST_CONFIRM, MUST_FETCH, MUST_REPORT_STATUS
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import (
    require,
    resend_document,
    send_circular,
    send_document,
    send_redirected_document,
    send_with_expiring_certificate,
    stop_interruptions,
)
from adapters.tools.ready.variants import reuse_previous_document_id
from adapters.tools.ready.words import BilingualText

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

OFFICE_SCENARIOS: Final = (
    VendorScenario(
        name="two-offices",
        title=BilingualText(
            "one document for two offices of your system",
            "một văn bản gửi hai đơn vị cùng dùng hệ thống của bạn",
        ),
        steps=(send_document(PROVINCE, COMMUNE), _REQUIRE_STATUS),
        hint=BilingualText(
            "these are two deliveries with one DocumentId: know each by its own id, "
            "not by DocumentId",
            "đây là hai lượt giao có cùng DocumentId: phân biệt bằng mã lượt giao, "
            "không bằng DocumentId",
        ),
    ),
    VendorScenario(
        name="many-recipients",
        title=BilingualText(
            "a document with many recipients, one of them yours",
            "văn bản có nhiều nơi nhận, trong đó có đơn vị của bạn",
        ),
        steps=(send_circular(), _REQUIRE_STATUS),
        hint=BilingualText(
            "look for your offices in all To elements; there may be 5,000",
            "tìm đơn vị của bạn trong mọi phần tử To; có thể tới 5.000",
        ),
    ),
    VendorScenario(
        name="merged",
        title=BilingualText(
            "a document under the old code of an office that was merged into yours",
            "văn bản gửi theo mã cũ của đơn vị đã sáp nhập vào đơn vị của bạn",
        ),
        steps=(send_document(MERGED_OFFICE), _REQUIRE_STATUS),
        hint=BilingualText(
            "the code in To is no longer one of your offices; the delivery says who took it over",
            "mã trong phần tử To không còn là đơn vị của bạn; lượt giao cho biết đơn vị kế thừa",
        ),
    ),
    VendorScenario(
        name="redirected",
        title=BilingualText(
            "a document for another office is redirected to yours",
            "văn bản gửi đơn vị khác được chuyển hướng tới đơn vị của bạn",
        ),
        steps=(send_redirected_document(), _REQUIRE_STATUS),
        hint=BilingualText(
            "your office is not in To; the delivery says for whom it is",
            "đơn vị của bạn không có trong To; lượt giao cho biết nơi nhận",
        ),
    ),
    VendorScenario(
        name="duplicate",
        title=BilingualText(
            "the sender sends the same document again, signed anew",
            "nơi gửi gửi lại đúng văn bản ấy, ký lại từ đầu",
        ),
        steps=(
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM),
            resend_document(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            "confirm the second delivery too, even if you keep only one document",
            "xác nhận cả lượt giao thứ hai, dù bạn chỉ giữ một văn bản",
        ),
    ),
    VendorScenario(
        name="one-id",
        title=BilingualText(
            "two documents of one sender have the same DocumentId",
            "hai văn bản khác nhau của một nơi gửi trùng DocumentId",
        ),
        steps=(
            send_document(),
            send_document(
                subject="V/v việc khác, trùng DocumentId", variant=reuse_previous_document_id
            ),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "keep both: a DocumentId is written by people, and is no unique key",
            "giữ cả hai: DocumentId do người viết, không phải khóa duy nhất",
        ),
    ),
    VendorScenario(
        name="certificate-ends-soon",
        title=BilingualText(
            "the sender's certificate ends in three days",
            "chứng thư của nơi gửi còn hạn ba ngày",
        ),
        steps=(send_with_expiring_certificate(timedelta(days=3)), _REQUIRE_STATUS),
        hint=BilingualText(
            "it is valid to its last second", "chứng thư có giá trị đến giây cuối cùng"
        ),
    ),
    VendorScenario(
        name="certificate-ended",
        title=BilingualText(
            "the sender's certificate ended after it signed",
            "chứng thư của nơi gửi hết hạn sau khi đã ký",
        ),
        steps=(
            send_with_expiring_certificate(timedelta(seconds=4), is_over=True),
            stop_interruptions(),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "judge a certificate at the time when the axis accepted the document, not now",
            "xét chứng thư tại lúc trục tiếp nhận văn bản, không phải lúc này",
        ),
    ),
)
