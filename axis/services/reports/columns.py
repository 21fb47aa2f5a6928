"""Titles and descriptions of all report columns, in both languages."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import Lang


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportColumn:
    """A report column with its heading and description in Vietnamese and English."""

    key: str
    vi: str
    en: str
    about_vi: str = ""
    about_en: str = ""

    def title(self, lang: Lang) -> str:
        """Return the column heading in the given language."""
        return self.vi if lang == "vi" else self.en

    def about(self, lang: Lang) -> str:
        """Return the column description in the given language."""
        return self.about_vi if lang == "vi" else self.about_en


@dataclass(frozen=True, slots=True, kw_only=True)
class ColumnGroup:
    """A titled group of report columns."""

    vi: str
    en: str
    columns: tuple[ReportColumn, ...]

    def title(self, lang: Lang) -> str:
        """Return the heading of the column group in the given language."""
        return self.vi if lang == "vi" else self.en


def _make_column(key: str, vi: str, en: str, about_vi: str, about_en: str) -> ReportColumn:
    return ReportColumn(key=key, vi=vi, en=en, about_vi=about_vi, about_en=about_en)


SENT_COLUMNS: Final = ColumnGroup(
    vi="Gửi",
    en="Sent",
    columns=(
        _make_column(
            "documents",
            "Văn bản gửi",
            "Documents",
            "gói văn bản được trục chấp nhận trong kỳ",
            "document packages accepted in the period",
        ),
        _make_column(
            "changes",
            "Thu hồi, cập nhật, thay thế",
            "Changes",
            "trong số văn bản gửi",
            "of these, recalls, updates and replacements",
        ),
        _make_column(
            "sent_in_time",
            "Gửi đúng hạn",
            "Sent in time",
            "chậm nhất buổi sáng ngày làm việc tiếp theo ngày ký (QĐ 28/2018/QĐ-TTg)",
            "by noon of the working day after the day of signing (QĐ 28/2018/QĐ-TTg)",
        ),
        _make_column("sent_late", "Gửi muộn", "Sent late", "sau thời điểm đó", "after that"),
        _make_column(
            "undated",
            "Không rõ ngày ký",
            "Undated",
            "mã văn bản không ghi ngày",
            "the DocumentId names no day",
        ),
        _make_column(
            "strong", "Ký số mạnh", "Strong", "chữ ký đúng quy định", "signed as it must be"
        ),
        _make_column(
            "weak",
            "Ký số yếu",
            "Weak",
            "chấp nhận theo ngoại lệ (SHA-1)",
            "let in by leave (SHA-1)",
        ),
        _make_column(
            "unsigned", "Không ký", "Unsigned", "chấp nhận theo ngoại lệ", "let in by leave"
        ),
        _make_column(
            "sends",
            "Lượt gửi",
            "Deliveries sent",
            "mỗi nơi nhận của một văn bản là một lượt",
            "one for each addressee of a document",
        ),
    ),
)
RECEIVED_COLUMNS: Final = ColumnGroup(
    vi="Nhận",
    en="Received",
    columns=(
        _make_column(
            "came", "Lượt đến", "Came", "lượt gửi đến trong kỳ", "deliveries routed to it"
        ),
        _make_column(
            "express", "Trong đó khẩn", "Urgent", "độ khẩn từ 1 trở lên", "of Priority 1 or more"
        ),
        _make_column(
            "in_time",
            "Nhận đúng hạn",
            "Taken in time",
            "thường: trước trưa ngày làm việc tiếp theo; khẩn: trong thời gian quy định",
            "normal: by noon of the next working day; urgent: within the time that is set",
        ),
        _make_column(
            "late", "Nhận muộn", "Taken late", "sau hạn, trước khi chốt", "late, before the close"
        ),
        _make_column(
            "not_taken",
            "Quá hạn chưa nhận",
            "Not taken",
            "đã quá hạn mà chưa nhận khi chốt số liệu",
            "late, and not taken at the close",
        ),
        _make_column(
            "under_way",
            "Chưa đến hạn",
            "Not due yet",
            "chỉ có ở số liệu tạm tính",
            "only where the figures are provisional",
        ),
        _make_column(
            "recalled", "Đã thu hồi", "Recalled", "trước khi nhận", "before anybody took it"
        ),
        _make_column(
            "refused", "Hệ thống từ chối", "Refused", "bởi hệ thống nơi nhận", "by its system"
        ),
        _make_column(
            "lapsed", "Hết thời hạn lưu", "Lapsed", "hết hạn hoặc bị hủy", "expired or given up"
        ),
        _make_column(
            "redirected",
            "Chuyển nơi khác",
            "Redirected",
            "không tính vào lượt đến",
            "to another office; not among those that came",
        ),
    ),
)
DUE_DATE_COLUMNS: Final = ColumnGroup(
    vi="Thời hạn trả lời",
    en="DueDate",
    columns=(
        _make_column(
            "asked",
            "Có hạn trong kỳ",
            "Asked",
            "lượt đến có DueDate trong kỳ",
            "deliveries whose DueDate is in the period",
        ),
        _make_column(
            "answered_in_time",
            "Trả lời đúng hạn",
            "In time",
            "trạng thái 06 hoặc văn bản trả lời, đến hết ngày hạn",
            "status 06 or a document that answers, by the end of that day",
        ),
        _make_column("answered_late", "Trả lời muộn", "Late", "sau ngày hạn", "after that day"),
        _make_column(
            "declined", "Trả lại", "Declined", "trạng thái 02 hoặc từ chối", "status 02, or refused"
        ),
        _make_column(
            "unanswered", "Chưa trả lời", "Not answered", "khi chốt số liệu", "at the close"
        ),
        _make_column(
            "awaited",
            "Chưa đến hạn",
            "Not due yet",
            "chỉ có ở số liệu tạm tính",
            "only where the figures are provisional",
        ),
    ),
)
#: Delivery times in seconds, by lane and percentile.
DELIVERY_TIME_COLUMNS: Final = ColumnGroup(
    vi="Thời gian chuyển",
    en="Delivery time",
    columns=tuple(
        _make_column(
            f"{lane}_{share}", f"{vi} {share}", f"{en} {share}",
            f"{share[1:]}% lượt {vi.lower()} được nhận trong thời gian này",
            f"{share[1:]} % of the {en.lower()} deliveries were taken within this",
        )
        for lane, vi, en in (("normal", "Thường", "Normal"), ("express", "Khẩn", "Urgent"))
        for share in ("p50", "p90", "p99")
    ),
)  # fmt: skip
PDF_SIGNATURE_COLUMNS: Final = ColumnGroup(
    vi="Chữ ký số trên tệp PDF đã gửi",
    en="Signatures of sent PDF files",
    columns=(
        _make_column(
            "pdf_valid",
            "Hợp lệ",
            "Valid",
            "tệp PDF có mọi chữ ký số hợp lệ tại thời điểm ký",
            "PDF files whose signatures were all valid at the time of signing",
        ),
        _make_column(
            "pdf_invalid",
            "Không hợp lệ",
            "Invalid",
            "chữ ký số bị hỏng, nội dung bị sửa, hoặc chứng thư không còn hiệu lực khi ký",
            "a signature is broken, the content was changed, or a certificate was not valid",
        ),
        _make_column(
            "pdf_unsigned", "Chưa ký số", "Unsigned", "không có chữ ký số", "no signature"
        ),
        _make_column(
            "pdf_indeterminate",
            "Chưa xác định",
            "Indeterminate",
            "chưa kiểm tra hoặc không đủ dữ liệu để kết luận",
            "not checked yet, or the check was inconclusive",
        ),
    ),
)
COLUMN_GROUPS: Final = (
    SENT_COLUMNS,
    RECEIVED_COLUMNS,
    DUE_DATE_COLUMNS,
    DELIVERY_TIME_COLUMNS,
    PDF_SIGNATURE_COLUMNS,
)

DAILY_COLUMNS: Final = ColumnGroup(
    vi="Tồn lúc 17:00",
    en="Left at 17:00",
    columns=(
        _make_column(
            "sent", "Lượt gửi", "Sent", "lượt cơ quan gửi đi trong ngày", "deliveries that it sent"
        ),
        _make_column(
            "refused",
            "Trục từ chối",
            "Refused",
            "gói tin gửi trong ngày bị trục từ chối, chưa gửi lại được",
            "packages of the day that the axis refused, and that were not sent again",
        ),
        _make_column(
            "arose",
            "Phát sinh",
            "Arose",
            "lượt đến từ 17:00 hôm trước đến 17:00",
            "deliveries to it from 17:00 of the day before to 17:00",
        ),
        _make_column(
            "delivered", "Đã nhận", "Delivered", "trong số phát sinh", "of these, confirmed"
        ),
        _make_column(
            "ended", "Kết thúc khác", "Ended", "thu hồi, từ chối …", "recalled, refused …"
        ),
        _make_column("left", "Còn lại", "Left", "trong số phát sinh", "of these, still under way"),
        _make_column(
            "backlog", "Tồn từ trước", "Backlog", "của các ngày trước", "from earlier days"
        ),
        _make_column(
            "due",
            "Đến hạn",
            "Due",
            "có hạn trong ngày theo quy tắc của loại: 17:00, hoặc hạn đã giao (kể cả gia hạn)",
            "due on the day by the rules of its type: 17:00, or the day that was set or extended",
        ),
        _make_column(
            "in_time", "Đúng hạn", "In time", "trong số đến hạn", "of these, done by then"
        ),
        _make_column("late", "Quá hạn", "Late", "trong số đến hạn", "of these, not done by then"),
        _make_column(
            "awaited",
            "Chưa đến hạn",
            "Not due yet",
            "chưa xong, nhưng hạn còn ở phía trước; chỉ có ở số liệu tạm tính",
            "not done, and the deadline is still to come; only where figures are provisional",
        ),
        _make_column(
            "why",
            "Lý do",
            "Why",
            "của những gì còn lại, bị từ chối, quá hạn; theo nguyên nhân",
            "of all that is left, refused or late, by cause",
        ),
        _make_column("owners", "Ai xử lý", "Owners", "ai phải xử lý tiếp", "who must act next"),
    ),
)

LEVEL_NAMES: Final[Mapping[str, tuple[str, str]]] = {
    "central": ("Trung ương", "Central"),
    "provincial": ("Cấp tỉnh", "Provincial"),
    "district": ("Cấp huyện (cũ)", "District (former)"),
    "commune": ("Cấp xã", "Commune"),
    "": ("Không rõ", "Not known"),
}

#: The column with the message type, in daily reports.
MESSAGE_TYPE_COLUMN: Final = ReportColumn(key="type", vi="Loại", en="Type")

#: The label columns for each kind of grouping.
LABEL_COLUMNS: Final[Mapping[str, Sequence[ReportColumn]]] = {
    "office": (
        ReportColumn(key="code", vi="Mã", en="Code"),
        ReportColumn(key="name", vi="Cơ quan", en="Office"),
        ReportColumn(key="level", vi="Cấp", en="Level"),
        ReportColumn(key="province", vi="Tỉnh", en="Province"),
        ReportColumn(key="remark", vi="Ghi chú", en="Remark"),
    ),
    "level": (ReportColumn(key="level", vi="Cấp", en="Level"),),
    "type": (),
    "province": (
        ReportColumn(key="code", vi="Mã", en="Code"),
        ReportColumn(key="name", vi="Tỉnh", en="Province"),
    ),
}
