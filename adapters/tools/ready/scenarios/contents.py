"""Scenarios with unusual document contents and attachments."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.practice import VendorApi
from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_FETCH_ATTACHMENTS,
    MUST_REPLY,
    MUST_REPORT_STATUS,
)
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import (
    require,
    send_detached_attachment,
    send_document,
    send_many_attachments,
    send_task,
)
from adapters.tools.ready.variants import (
    refer_to_previous_document,
    remove_document_number,
    set_due_date,
    set_express_priority,
)
from axis.bilingual import BilingualText

#: All non-ASCII letters of Vietnamese. A file name may have 200 bytes.
_UPPERCASE_LETTERS: Final = "ÀÁẢÃẠĂẰẮẲẴẶÂẦẤẨẪẬĐÈÉẺẼẸÊỀẾỂỄỆÌÍỈĨỊÒÓỎÕỌÔỒỐỔỖỘƠỜỚỞỠỢÙÚỦŨỤƯỪỨỬỮỰỲÝỶỸỴ"
_LOWERCASE_LETTERS: Final = "àáảãạăằắẳẵặâầấẩẫậđèéẻẽẹêềếểễệìíỉĩịòóỏõọôồốổỗộơờớởỡợùúủũụưừứửữựỳýỷỹỵ"
_LARGE_CONTENT: Final = b"0123456789abcdef" * (1 << 20)  # 16 MiB

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

CONTENT_SCENARIOS: Final = (
    VendorScenario(
        name="new",
        title=BilingualText(en="a new document arrives", vi="có văn bản đến mới"),
        steps=(send_document(), _REQUIRE_STATUS),
        hint=BilingualText(
            en="a fetched document remains pending until your system confirms it",
            vi="văn bản đã tải về vẫn ở trạng thái đang chờ cho đến khi hệ thống của bạn xác "
            "nhận đã nhận",
        ),
    ),
    VendorScenario(
        name="letters",
        title=BilingualText(
            en="the subject and a file name contain every accented Vietnamese letter",
            vi="trích yếu và tên tệp chứa tất cả chữ cái tiếng Việt có dấu",
        ),
        steps=(
            send_document(
                subject=f"V/v {_UPPERCASE_LETTERS} {_LOWERCASE_LETTERS}",
                file=f"{_LOWERCASE_LETTERS}.txt",
            ),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="all text is encoded in UTF-8; a file name can be up to 200 bytes long, and an "
            "accented letter takes several bytes",
            vi="mọi chuỗi ký tự đều dùng mã UTF-8; tên tệp có thể dài đến 200 byte và mỗi chữ "
            "cái có dấu chiếm nhiều byte",
        ),
    ),
    VendorScenario(
        name="line-breaks",
        title=BilingualText(
            en="the subject contains line breaks", vi="trích yếu chứa ký tự xuống dòng"
        ),
        steps=(
            send_document(subject="V/v họp giao ban\nquý IV\r\nvà tổng kết năm"),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="check that your lists, logs and HTTP headers do not cut off the subject at "
            "the first line break",
            vi="kiểm tra để bảo đảm trích yếu không bị cắt tại ký tự xuống dòng đầu tiên "
            "trong danh sách, nhật ký và header HTTP",
        ),
    ),
    VendorScenario(
        name="markup",
        title=BilingualText(
            en="the subject contains HTML and XML special characters",
            vi="trích yếu chứa ký tự đặc biệt của HTML và XML",
        ),
        steps=(
            send_document(subject="V/v <b>\"A&B\"</b> & giá trị < 5% <!-- mẫu --> '2026'"),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            en="read the XML with a parser, and escape text before you display it",
            vi="đọc XML bằng thư viện phân tích XML và mã hóa (escape) các ký tự đặc biệt "
            "trước khi hiển thị",
        ),
    ),
    VendorScenario(
        name="no-number",
        title=BilingualText(
            en="an invitation has no document number", vi="giấy mời không có số văn bản"
        ),
        steps=(send_document(variant=remove_document_number), _REQUIRE_STATUS),
        hint=BilingualText(
            en='CodeNumber is "N/A" here, so do not use it as a key; a status identifies its '
            "document by DocumentId",
            vi='CodeNumber có giá trị "N/A" nên không thể dùng làm khóa; gói tin trạng thái '
            "xác định văn bản bằng DocumentId",
        ),
    ),
    VendorScenario(
        name="empty-file",
        title=BilingualText(en="an attachment is empty (0 bytes)", vi="tệp đính kèm rỗng (0 byte)"),
        steps=(send_document(content=b""), _REQUIRE_STATUS),
        hint=BilingualText(
            en="treat an empty attachment as a valid file, not as a failed download",
            vi="tệp đính kèm rỗng vẫn là tệp hợp lệ, không phải lỗi tải về",
        ),
    ),
    VendorScenario(
        name="many-files",
        title=BilingualText(en="a document has 40 attachments", vi="văn bản có 40 tệp đính kèm"),
        steps=(send_many_attachments(40), _REQUIRE_STATUS),
        hint=BilingualText(
            en="match attachment contents to file names by ContentId, not by position",
            vi="ghép nội dung tệp đính kèm với tên tệp theo ContentId, không theo thứ tự xuất hiện",
        ),
    ),
    VendorScenario(
        name="large-file",
        title=BilingualText(
            en="a document has a 16 MiB attachment", vi="văn bản có tệp đính kèm dung lượng 16 MiB"
        ),
        steps=(send_document(content=_LARGE_CONTENT), _REQUIRE_STATUS),
        hint=BilingualText(
            en="raise the size limits of your web server, database and XML parser",
            vi="tăng giới hạn dung lượng của máy chủ web, cơ sở dữ liệu và thư viện phân tích XML",
        ),
    ),
    VendorScenario(
        name="separate-file",
        title=BilingualText(
            en="a document has a large detached attachment",
            vi="văn bản có tệp đính kèm gửi riêng dung lượng lớn",
        ),
        steps=(
            send_detached_attachment(),
            require(MUST_FETCH, MUST_FETCH_ATTACHMENTS, MUST_CONFIRM, MUST_REPORT_STATUS),
        ),
        hint=BilingualText(
            en="stream the attachment to disk, because it may not fit in memory",
            vi="ghi tệp đính kèm ra đĩa theo từng phần vì tệp có thể lớn hơn bộ nhớ khả dụng",
        ),
    ),
    VendorScenario(
        name="express",
        title=BilingualText(
            en='a very urgent ("hỏa tốc") document arrives', vi="có văn bản hỏa tốc đến"
        ),
        steps=(send_document(variant=set_express_priority), _REQUIRE_STATUS),
        hint=BilingualText(
            en="poll the mailbox frequently; with AMQP, urgent documents arrive in a separate "
            "queue",
            vi="truy vấn hộp thư thường xuyên; với AMQP, văn bản khẩn được chuyển qua hàng đợi "
            "riêng",
        ),
    ),
    VendorScenario(
        name="reference",
        title=BilingualText(
            en="a document refers to an earlier document",
            vi="văn bản dẫn chiếu một văn bản đã gửi trước đó",
        ),
        steps=(send_document(), send_document(variant=refer_to_previous_document), _REQUIRE_STATUS),
        hint=BilingualText(
            en="only BussinessDocType marks a document as an update; ResponseFor does not",
            vi="chỉ xác định bản cập nhật theo BussinessDocType; văn bản có ResponseFor chưa "
            "chắc là bản cập nhật",
        ),
    ),
    VendorScenario(
        name="reply-due",
        title=BilingualText(
            en="a document requires a reply within five days",
            vi="văn bản yêu cầu trả lời trong năm ngày",
        ),
        steps=(send_document(variant=set_due_date), require(MUST_FETCH, MUST_CONFIRM, MUST_REPLY)),
        hint=BilingualText(
            en="show DueDate to the clerk; the axis recognises a reply only by its "
            "ResponseFor element",
            vi="hiển thị hạn xử lý (DueDate) cho văn thư; Trục chỉ ghi nhận văn bản trả lời "
            "dựa trên phần ResponseFor",
        ),
    ),
    VendorScenario(
        name="unknown-type",
        title=BilingualText(
            en="a message has a type that your system does not support",
            vi="thông điệp thuộc loại mà hệ thống của bạn chưa hỗ trợ",
        ),
        steps=(send_task(), require(MUST_FETCH, MUST_CONFIRM)),
        hint=BilingualText(
            en="store the file and notify an administrator; an unsupported message must not "
            "block later deliveries",
            vi="lưu tệp và thông báo cho quản trị viên; không để thông điệp chưa được hỗ trợ "
            "làm tắc các gói tin đến sau",
        ),
        apis=frozenset(VendorApi) - {VendorApi.VXP},
    ),
)
