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
from axis.bilingual import BilingualText

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

OFFICE_SCENARIOS: Final = (
    VendorScenario(
        name="two-offices",
        title=BilingualText(
            en="a document is addressed to two offices that your system serves",
            vi="một văn bản gửi đến hai cơ quan cùng dùng hệ thống của bạn",
        ),
        steps=(send_document(PROVINCE, COMMUNE), _REQUIRE_STATUS),
        hint=BilingualText(
            en="the two deliveries have the same DocumentId, so distinguish them by delivery ID",
            vi="hai lượt chuyển phát có cùng DocumentId nên phải phân biệt bằng mã lượt chuyển "
            "phát",
        ),
    ),
    VendorScenario(
        name="many-recipients",
        title=BilingualText(
            en="a document has many recipients, including one of your offices",
            vi="văn bản có nhiều nơi nhận, trong đó có một cơ quan dùng hệ thống của bạn",
        ),
        steps=(send_circular(), _REQUIRE_STATUS),
        hint=BilingualText(
            en="look for your offices in every To element; a document can have 5,000 recipients",
            vi="tìm các cơ quan của bạn trong tất cả phần tử To; một văn bản có thể có đến "
            "5.000 nơi nhận",
        ),
    ),
    VendorScenario(
        name="merged",
        title=BilingualText(
            en="a document is addressed to the former code of an office that was merged into yours",
            vi="văn bản gửi theo mã định danh cũ của cơ quan đã sáp nhập vào cơ quan của bạn",
        ),
        steps=(send_document(MERGED_OFFICE), _REQUIRE_STATUS),
        hint=BilingualText(
            en="the code in To no longer belongs to one of your offices; the delivery "
            "identifies the successor office",
            vi="mã định danh trong phần tử To không còn thuộc cơ quan nào của bạn; thông tin "
            "lượt chuyển phát cho biết cơ quan kế thừa",
        ),
    ),
    VendorScenario(
        name="redirected",
        title=BilingualText(
            en="a document addressed to another office is redirected to your office",
            vi="văn bản gửi cơ quan khác được chuyển hướng đến cơ quan của bạn",
        ),
        steps=(send_redirected_document(), _REQUIRE_STATUS),
        hint=BilingualText(
            en="your office is not listed in To; the delivery identifies the actual recipient",
            vi="cơ quan của bạn không có trong phần tử To; thông tin lượt chuyển phát cho "
            "biết nơi nhận thực tế",
        ),
    ),
    VendorScenario(
        name="duplicate",
        title=BilingualText(
            en="the sender signs the same document again and resends it",
            vi="cơ quan gửi ký lại và gửi lại cùng một văn bản",
        ),
        steps=(
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM),
            resend_document(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=BilingualText(
            en="confirm the second delivery as well, even if you keep only one copy of the "
            "document",
            vi="xác nhận cả lượt chuyển phát thứ hai, kể cả khi chỉ lưu một bản của văn bản",
        ),
    ),
    VendorScenario(
        name="one-id",
        title=BilingualText(
            en="two different documents from the same sender have the same DocumentId",
            vi="hai văn bản khác nhau của cùng một nơi gửi có DocumentId trùng nhau",
        ),
        steps=(
            send_document(),
            send_document(
                subject="V/v việc khác, trùng DocumentId", variant=reuse_previous_document_id
            ),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="keep both documents; a DocumentId is entered manually and is not guaranteed "
            "to be unique",
            vi="lưu cả hai văn bản; DocumentId do người dùng nhập nên không bảo đảm là duy nhất",
        ),
    ),
    VendorScenario(
        name="certificate-ends-soon",
        title=BilingualText(
            en="the sender's certificate expires in three days",
            vi="chứng thư số của nơi gửi sẽ hết hạn sau ba ngày",
        ),
        steps=(send_with_expiring_certificate(timedelta(days=3)), _REQUIRE_STATUS),
        hint=BilingualText(
            en="a certificate remains valid until the moment it expires",
            vi="chứng thư số vẫn có hiệu lực cho đến thời điểm hết hạn",
        ),
    ),
    VendorScenario(
        name="certificate-ended",
        title=BilingualText(
            en="the sender's certificate expired after the document was signed",
            vi="chứng thư số của nơi gửi hết hạn sau khi văn bản được ký",
        ),
        steps=(
            send_with_expiring_certificate(timedelta(seconds=4), is_over=True),
            stop_interruptions(),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="validate the certificate as of the time when the axis accepted the document, "
            "not the current time",
            vi="kiểm tra hiệu lực của chứng thư số tại thời điểm Trục tiếp nhận văn bản, "
            "không phải tại thời điểm hiện tại",
        ),
    ),
)
