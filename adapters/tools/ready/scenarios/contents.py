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
from adapters.tools.ready.words import BilingualText

#: All non-ASCII letters of Vietnamese. A file name may have 200 bytes.
_UPPERCASE_LETTERS: Final = "ÀÁẢÃẠĂẰẮẲẴẶÂẦẤẨẪẬĐÈÉẺẼẸÊỀẾỂỄỆÌÍỈĨỊÒÓỎÕỌÔỒỐỔỖỘƠỜỚỞỠỢÙÚỦŨỤƯỪỨỬỮỰỲÝỶỸỴ"
_LOWERCASE_LETTERS: Final = "àáảãạăằắẳẵặâầấẩẫậđèéẻẽẹêềếểễệìíỉĩịòóỏõọôồốổỗộơờớởỡợùúủũụưừứửữựỳýỷỹỵ"
_LARGE_CONTENT: Final = b"0123456789abcdef" * (1 << 20)  # 16 MiB

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

CONTENT_SCENARIOS: Final = (
    VendorScenario(
        name="new",
        title=BilingualText("a new document arrives", "một văn bản mới đến"),
        steps=(send_document(), _REQUIRE_STATUS),
        hint=BilingualText(
            "fetching is not enough: the document waits until your system confirms it",
            "lấy về chưa đủ: văn bản còn chờ cho đến khi hệ thống của bạn xác nhận",
        ),
    ),
    VendorScenario(
        name="letters",
        title=BilingualText(
            "every Vietnamese letter in the subject and in a file's name",
            "đủ mọi chữ cái tiếng Việt trong trích yếu và tên tệp",
        ),
        steps=(
            send_document(
                subject=f"V/v {_UPPERCASE_LETTERS} {_LOWERCASE_LETTERS}",
                file=f"{_LOWERCASE_LETTERS}.txt",
            ),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "texts are UTF-8 everywhere; a file's name has up to 200 bytes, which is fewer letters",
            "mọi chữ đều là UTF-8; tên tệp dài tới 200 byte, tức là ít chữ cái hơn",
        ),
    ),
    VendorScenario(
        name="line-breaks",
        title=BilingualText("a subject with line breaks", "trích yếu có xuống dòng"),
        steps=(
            send_document(subject="V/v họp giao ban\nquý IV\r\nvà tổng kết năm"),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "a list, a log or an HTTP header of yours may end at the first line",
            "danh sách, nhật ký hoặc header HTTP của bạn có thể bị cắt ở dòng đầu",
        ),
    ),
    VendorScenario(
        name="markup",
        title=BilingualText(
            "a subject with characters of HTML and XML", "trích yếu có ký tự của HTML và XML"
        ),
        steps=(
            send_document(subject="V/v <b>\"A&B\"</b> & giá trị < 5% <!-- mẫu --> '2026'"),
            _REQUIRE_STATUS,
        ),
        hint=BilingualText(
            "read the XML with a parser, and escape texts where you show them",
            "đọc XML bằng thư viện, và thoát ký tự ở nơi hiển thị",
        ),
    ),
    VendorScenario(
        name="no-number",
        title=BilingualText("an invitation without a number", "giấy mời không có số"),
        steps=(send_document(variant=remove_document_number), _REQUIRE_STATUS),
        hint=BilingualText(
            'CodeNumber is "N/A": it is no key, and a status names the document by DocumentId',
            'CodeNumber là "N/A": không dùng làm khóa; trạng thái nêu văn bản bằng DocumentId',
        ),
    ),
    VendorScenario(
        name="empty-file",
        title=BilingualText("an attachment of no bytes", "tệp đính kèm rỗng, 0 byte"),
        steps=(send_document(content=b""), _REQUIRE_STATUS),
        hint=BilingualText(
            "an empty file is a file, not a failed download", "tệp rỗng vẫn là tệp, không phải lỗi"
        ),
    ),
    VendorScenario(
        name="many-files",
        title=BilingualText("a document with 40 attachments", "văn bản có 40 tệp đính kèm"),
        steps=(send_many_attachments(40), _REQUIRE_STATUS),
        hint=BilingualText(
            "match contents to names by ContentId, not by their order",
            "ghép nội dung với tên tệp theo ContentId, không theo thứ tự",
        ),
    ),
    VendorScenario(
        name="large-file",
        title=BilingualText("an attachment of 16 MiB", "tệp đính kèm 16 MiB"),
        steps=(send_document(content=_LARGE_CONTENT), _REQUIRE_STATUS),
        hint=BilingualText(
            "raise the limits of your web server, database and XML parser",
            "nâng giới hạn của máy chủ web, cơ sở dữ liệu và thư viện XML",
        ),
    ),
    VendorScenario(
        name="separate-file",
        title=BilingualText(
            "a large attachment that travels apart from its document",
            "tệp đính kèm lớn được gửi riêng, tách khỏi văn bản",
        ),
        steps=(
            send_detached_attachment(),
            require(MUST_FETCH, MUST_FETCH_ATTACHMENTS, MUST_CONFIRM, MUST_REPORT_STATUS),
        ),
        hint=BilingualText(
            "write it to disk piece by piece; it does not fit into memory",
            "ghi ra đĩa từng phần; tệp này không vừa bộ nhớ",
        ),
    ),
    VendorScenario(
        name="express",
        title=BilingualText('an express document ("hỏa tốc")', "một văn bản hỏa tốc"),
        steps=(send_document(variant=set_express_priority), _REQUIRE_STATUS),
        hint=BilingualText(
            "ask often enough; AMQP has a queue of its own for urgent documents",
            "hỏi hộp thư đủ thường xuyên; AMQP có hàng đợi riêng cho văn bản khẩn",
        ),
    ),
    VendorScenario(
        name="reference",
        title=BilingualText(
            "a document that refers to an earlier one", "văn bản dẫn chiếu một văn bản trước đó"
        ),
        steps=(send_document(), send_document(variant=refer_to_previous_document), _REQUIRE_STATUS),
        hint=BilingualText(
            "ResponseFor does not make it an update: only BussinessDocType does",
            "có ResponseFor không có nghĩa là cập nhật: chỉ BussinessDocType cho biết điều đó",
        ),
    ),
    VendorScenario(
        name="reply-due",
        title=BilingualText(
            "a document that must be answered within five days",
            "văn bản phải trả lời trong năm ngày",
        ),
        steps=(send_document(variant=set_due_date), require(MUST_FETCH, MUST_CONFIRM, MUST_REPLY)),
        hint=BilingualText(
            "show DueDate to the clerk; the axis counts a reply only by its ResponseFor",
            "hiện DueDate cho văn thư; trục chỉ tính là trả lời khi có ResponseFor",
        ),
    ),
    VendorScenario(
        name="unknown-type",
        title=BilingualText(
            "a message of a type that your system does not know",
            "gói tin thuộc loại mà hệ thống của bạn chưa biết",
        ),
        steps=(send_task(), require(MUST_FETCH, MUST_CONFIRM)),
        hint=BilingualText(
            "keep the file and show it to a person; it must not stop what comes after it",
            "lưu tệp lại và báo cho người phụ trách; không để nó chặn các gói tin sau",
        ),
        apis=frozenset(VendorApi) - {VendorApi.VXP},
    ),
)
