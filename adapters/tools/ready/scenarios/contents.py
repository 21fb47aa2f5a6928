"""Scenarios with unusual document contents and attachments."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.practice import Api
from adapters.tools.ready.requirements import CONFIRMED, FETCHED, REPLIED, REPORTED, WITH_PARTS
from adapters.tools.ready.scenario import Situation
from adapters.tools.ready.steps import document, large_part, many_files, must, task
from adapters.tools.ready.variants import about_the_last, due, express, without_number
from adapters.tools.ready.words import Words

#: All non-ASCII letters of Vietnamese. A file name may have 200 bytes.
_CAPITALS: Final = "ÀÁẢÃẠĂẰẮẲẴẶÂẦẤẨẪẬĐÈÉẺẼẸÊỀẾỂỄỆÌÍỈĨỊÒÓỎÕỌÔỒỐỔỖỘƠỜỚỞỠỢÙÚỦŨỤƯỪỨỬỮỰỲÝỶỸỴ"
_SMALL: Final = "àáảãạăằắẳẵặâầấẩẫậđèéẻẽẹêềếểễệìíỉĩịòóỏõọôồốổỗộơờớởỡợùúủũụưừứửữựỳýỷỹỵ"
_LARGE: Final = b"0123456789abcdef" * (1 << 20)  # 16 MiB

_TAKEN: Final = must(FETCHED, CONFIRMED, REPORTED)

CONTENTS: Final = (
    Situation(
        name="new",
        title=Words("a new document arrives", "một văn bản mới đến"),
        steps=(document(), _TAKEN),
        hint=Words(
            "fetching is not enough: the document waits until your system confirms it",
            "lấy về chưa đủ: văn bản còn chờ cho đến khi hệ thống của bạn xác nhận",
        ),
    ),
    Situation(
        name="letters",
        title=Words(
            "every Vietnamese letter in the subject and in a file's name",
            "đủ mọi chữ cái tiếng Việt trong trích yếu và tên tệp",
        ),
        steps=(document(subject=f"V/v {_CAPITALS} {_SMALL}", file=f"{_SMALL}.txt"), _TAKEN),
        hint=Words(
            "texts are UTF-8 everywhere; a file's name has up to 200 bytes, which is fewer letters",
            "mọi chữ đều là UTF-8; tên tệp dài tới 200 byte, tức là ít chữ cái hơn",
        ),
    ),
    Situation(
        name="line-breaks",
        title=Words("a subject with line breaks", "trích yếu có xuống dòng"),
        steps=(document(subject="V/v họp giao ban\nquý IV\r\nvà tổng kết năm"), _TAKEN),
        hint=Words(
            "a list, a log or an HTTP header of yours may end at the first line",
            "danh sách, nhật ký hoặc header HTTP của bạn có thể bị cắt ở dòng đầu",
        ),
    ),
    Situation(
        name="markup",
        title=Words(
            "a subject with characters of HTML and XML", "trích yếu có ký tự của HTML và XML"
        ),
        steps=(document(subject="V/v <b>\"A&B\"</b> & giá trị < 5% <!-- mẫu --> '2026'"), _TAKEN),
        hint=Words(
            "read the XML with a parser, and escape texts where you show them",
            "đọc XML bằng thư viện, và thoát ký tự ở nơi hiển thị",
        ),
    ),
    Situation(
        name="no-number",
        title=Words("an invitation without a number", "giấy mời không có số"),
        steps=(document(variant=without_number), _TAKEN),
        hint=Words(
            'CodeNumber is "N/A": it is no key, and a status names the document by DocumentId',
            'CodeNumber là "N/A": không dùng làm khóa; trạng thái nêu văn bản bằng DocumentId',
        ),
    ),
    Situation(
        name="empty-file",
        title=Words("an attachment of no bytes", "tệp đính kèm rỗng, 0 byte"),
        steps=(document(content=b""), _TAKEN),
        hint=Words(
            "an empty file is a file, not a failed download", "tệp rỗng vẫn là tệp, không phải lỗi"
        ),
    ),
    Situation(
        name="many-files",
        title=Words("a document with 40 attachments", "văn bản có 40 tệp đính kèm"),
        steps=(many_files(40), _TAKEN),
        hint=Words(
            "match contents to names by ContentId, not by their order",
            "ghép nội dung với tên tệp theo ContentId, không theo thứ tự",
        ),
    ),
    Situation(
        name="large-file",
        title=Words("an attachment of 16 MiB", "tệp đính kèm 16 MiB"),
        steps=(document(content=_LARGE), _TAKEN),
        hint=Words(
            "raise the limits of your web server, database and XML parser",
            "nâng giới hạn của máy chủ web, cơ sở dữ liệu và thư viện XML",
        ),
    ),
    Situation(
        name="separate-file",
        title=Words(
            "a large attachment that travels apart from its document",
            "tệp đính kèm lớn được gửi riêng, tách khỏi văn bản",
        ),
        steps=(large_part(), must(FETCHED, WITH_PARTS, CONFIRMED, REPORTED)),
        hint=Words(
            "write it to disk piece by piece; it does not fit into memory",
            "ghi ra đĩa từng phần; tệp này không vừa bộ nhớ",
        ),
    ),
    Situation(
        name="express",
        title=Words('an express document ("hỏa tốc")', "một văn bản hỏa tốc"),
        steps=(document(variant=express), _TAKEN),
        hint=Words(
            "ask often enough; AMQP has a queue of its own for urgent documents",
            "hỏi hộp thư đủ thường xuyên; AMQP có hàng đợi riêng cho văn bản khẩn",
        ),
    ),
    Situation(
        name="reference",
        title=Words(
            "a document that refers to an earlier one", "văn bản dẫn chiếu một văn bản trước đó"
        ),
        steps=(document(), document(variant=about_the_last), _TAKEN),
        hint=Words(
            "ResponseFor does not make it an update: only BussinessDocType does",
            "có ResponseFor không có nghĩa là cập nhật: chỉ BussinessDocType cho biết điều đó",
        ),
    ),
    Situation(
        name="reply-due",
        title=Words(
            "a document that must be answered within five days",
            "văn bản phải trả lời trong năm ngày",
        ),
        steps=(document(variant=due), must(FETCHED, CONFIRMED, REPLIED)),
        hint=Words(
            "show DueDate to the clerk; the axis counts a reply only by its ResponseFor",
            "hiện DueDate cho văn thư; trục chỉ tính là trả lời khi có ResponseFor",
        ),
    ),
    Situation(
        name="unknown-type",
        title=Words(
            "a message of a type that your system does not know",
            "gói tin thuộc loại mà hệ thống của bạn chưa biết",
        ),
        steps=(task(), must(FETCHED, CONFIRMED)),
        hint=Words(
            "keep the file and show it to a person; it must not stop what comes after it",
            "lưu tệp lại và báo cho người phụ trách; không để nó chặn các gói tin sau",
        ),
        apis=frozenset(Api) - {Api.VXP},
    ),
)
