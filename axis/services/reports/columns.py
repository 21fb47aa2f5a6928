"""Titles and descriptions of all report columns, in both languages."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from axis.bilingual import BilingualText, VietnameseFirstText
from axis.errors import Lang


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportColumn:
    """A report column with its heading and description in Vietnamese and English."""

    key: str
    vi: str
    en: str
    about_vi: str = ""
    about_en: str = ""
    is_problem: bool = False  #: any count other than zero is highlighted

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


def _make_problem_column(key: str, vi: str, en: str, about_vi: str, about_en: str) -> ReportColumn:
    return replace(_make_column(key, vi, en, about_vi, about_en), is_problem=True)


def find_problem_columns(columns: Iterable[ReportColumn]) -> list[int]:
    """Return the positions of the columns that count problems."""
    return [place for place, column in enumerate(columns) if column.is_problem]


SENT_COLUMNS: Final = ColumnGroup(
    vi="Văn bản đi",
    en="Outgoing documents",
    columns=(
        _make_column(
            "documents",
            "Văn bản gửi",
            "Documents sent",
            "số gói tin văn bản được Trục tiếp nhận trong kỳ",
            "document packages accepted during the reporting period",
        ),
        _make_column(
            "changes",
            "Thu hồi, cập nhật, thay thế",
            "Changes",
            "số văn bản thu hồi, cập nhật, thay thế trong tổng số văn bản gửi",
            "sent documents that are recalls, updates or replacements",
        ),
        _make_column(
            "sent_in_time",
            "Gửi đúng hạn",
            "Sent on time",
            "văn bản được gửi chậm nhất trong buổi sáng của ngày làm việc tiếp theo sau "
            "ngày ký (QĐ 28/2018/QĐ-TTg)",
            "documents sent by noon on the first working day after signing (QĐ 28/2018/QĐ-TTg)",
        ),
        _make_problem_column(
            "sent_late",
            "Gửi muộn",
            "Sent late",
            "văn bản được gửi sau buổi sáng của ngày làm việc tiếp theo sau ngày ký",
            "documents sent after noon on the first working day after signing",
        ),
        _make_column(
            "undated",
            "Không rõ ngày ký",
            "Undated",
            "văn bản không có ngày ban hành",
            "documents without a date of issue",
        ),
        _make_column(
            "strong",
            "Ký số mạnh",
            "Strong signature",
            "văn bản có chữ ký số đúng quy định",
            "documents whose signature meets the requirements",
        ),
        _make_column(
            "weak",
            "Ký số yếu",
            "Weak signature",
            "văn bản có chữ ký số yếu (SHA-1), được tiếp nhận theo ngoại lệ",
            "documents with a weak signature (SHA-1), accepted under an exception",
        ),
        _make_column(
            "unsigned",
            "Không ký số",
            "Unsigned",
            "văn bản không ký số, được tiếp nhận theo ngoại lệ",
            "unsigned documents accepted under an exception",
        ),
        _make_column(
            "sends",
            "Lượt đi",
            "Outgoing",
            "số lượt chuyển phát đi; mỗi nơi nhận của một văn bản được tính là một lượt",
            "outgoing deliveries, counted once for each recipient of a document",
        ),
    ),
)
RECEIVED_COLUMNS: Final = ColumnGroup(
    vi="Văn bản đến",
    en="Incoming documents",
    columns=(
        _make_column(
            "came",
            "Lượt đến",
            "Incoming",
            "số lượt văn bản đến cơ quan trong kỳ",
            "deliveries routed to the office during the reporting period",
        ),
        _make_column(
            "express",
            "Trong đó khẩn",
            "Urgent",
            "số lượt văn bản đến có độ khẩn từ mức khẩn trở lên",
            "incoming deliveries that are marked as urgent",
        ),
        _make_column(
            "in_time",
            "Nhận đúng hạn",
            "Received on time",
            "văn bản thường được nhận trước 12 giờ trưa ngày làm việc tiếp theo; văn bản "
            "khẩn được nhận trong thời gian quy định",
            "deliveries confirmed by noon on the next working day or, if urgent, within "
            "the configured time limit",
        ),
        _make_problem_column(
            "late",
            "Nhận muộn",
            "Received late",
            "văn bản được nhận sau thời hạn nhưng trước khi chốt số liệu",
            "deliveries confirmed after the deadline but before the report was closed",
        ),
        _make_problem_column(
            "not_taken",
            "Quá hạn chưa nhận",
            "Overdue, not received",
            "văn bản trong hộp thư đã quá hạn và chưa được nhận tại thời điểm chốt số liệu",
            "overdue deliveries in the mailbox that were unconfirmed when the report was closed",
        ),
        _make_column(
            "under_way",
            "Chưa đến hạn",
            "Not due yet",
            "văn bản chưa nhận nhưng còn trong hạn, kể cả văn bản bị giữ lại, chưa vào hộp thư",
            "unconfirmed deliveries that are not due yet, including held and parked ones",
        ),
        _make_column(
            "recalled",
            "Đã thu hồi",
            "Recalled",
            "văn bản bị thu hồi trước khi nơi nhận tải về",
            "deliveries recalled before the recipient fetched them",
        ),
        _make_problem_column(
            "refused",
            "Hệ thống từ chối",
            "Refused by system",
            "văn bản bị hệ thống của nơi nhận từ chối",
            "deliveries refused by the recipient's system",
        ),
        _make_problem_column(
            "lapsed",
            "Hết hạn hoặc bị hủy",
            "Expired or cancelled",
            "văn bản quá hạn chuyển phát hoặc bị hủy chuyển phát",
            "deliveries that expired or were cancelled",
        ),
        _make_column(
            "redirected",
            "Chuyển hướng",
            "Redirected",
            "văn bản được chuyển hướng đến cơ quan khác; không tính vào lượt đến",
            "deliveries redirected to another office; these are not counted as incoming deliveries",
        ),
    ),
)
DUE_DATE_COLUMNS: Final = ColumnGroup(
    vi="Văn bản đến có hạn xử lý",
    en="Incoming documents with a due date",
    columns=(
        _make_column(
            "asked",
            "Có hạn trong kỳ",
            "With due date",
            "số văn bản đến có hạn xử lý trong kỳ; mỗi văn bản là một nhiệm vụ của nơi nhận",
            "the office's tasks: incoming documents that are due within the reporting period",
        ),
        _make_column(
            "answered_in_time",
            "Trả lời đúng hạn",
            "Answered on time",
            "đã báo hoàn thành (trạng thái 06) hoặc có văn bản trả lời trước khi hết ngày đến hạn",
            "tasks reported as completed (status 06) or answered by the end of the due date",
        ),
        _make_problem_column(
            "answered_late",
            "Trả lời muộn",
            "Answered late",
            "văn bản được trả lời sau ngày đến hạn",
            "tasks answered after the due date",
        ),
        _make_problem_column(
            "declined",
            "Trả lại",
            "Declined",
            "văn bản bị trả lại (trạng thái 02) hoặc bị từ chối nhận",
            "tasks returned with status 02 or refused",
        ),
        _make_problem_column(
            "unanswered",
            "Chưa trả lời",
            "Not answered",
            "văn bản chưa được trả lời tại thời điểm chốt số liệu",
            "tasks that were still unanswered when the report was closed",
        ),
        _make_column(
            "awaited",
            "Chưa đến hạn trả lời",
            "Answer not due yet",
            "văn bản chưa trả lời nhưng còn trong hạn; chỉ có trong số liệu tạm tính",
            "unanswered tasks that are not due yet (provisional reports only)",
        ),
    ),
)
#: Delivery times in seconds, by lane and percentile.
DELIVERY_TIME_COLUMNS: Final = ColumnGroup(
    vi="Thời gian chuyển phát",
    en="Delivery time",
    columns=tuple(
        _make_column(
            f"{lane}_{share}", f"{vi} {share[1:]}%", f"{en} {share[1:]}%",
            f"{share[1:]}% số lượt văn bản {vi.lower()} được nhận trong khoảng thời gian này",
            f"{share[1:]}% of {en.lower()} deliveries were confirmed within this time",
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
        _make_problem_column(
            "pdf_invalid",
            "Không hợp lệ",
            "Invalid",
            "tệp PDF có chữ ký số bị hỏng, nội dung bị sửa hoặc chứng thư số không có hiệu "
            "lực tại thời điểm ký",
            "PDF files with a broken signature, modified content or an invalid certificate",
        ),
        _make_column(
            "pdf_unsigned",
            "Tệp không ký số",
            "Unsigned file",
            "tệp PDF không có chữ ký số",
            "PDF files that have no signature",
        ),
        _make_column(
            "pdf_indeterminate",
            "Chưa xác định",
            "Indeterminate",
            "tệp PDF chưa được kiểm tra hoặc không đủ dữ liệu để kết luận",
            "PDF files that have not been checked yet or whose check was inconclusive",
        ),
    ),
)
RECEIPT_COLUMNS: Final = ColumnGroup(
    vi="Thông báo đã nhận văn bản trong ngày",
    en="Same-day receipt",
    columns=(
        _make_column(
            "receipt_due",
            "Phải báo nhận",
            "Receipts due",
            "số văn bản đến phải thông báo đã nhận (Điều 21 Nghị định 30/2020/NĐ-CP), không tính "
            "văn bản chưa báo nhận nhưng còn trong hạn",
            "incoming documents whose receipt must be reported (Decree 30/2020/NĐ-CP, Article 21), "
            "except unreported ones whose day is not over",
        ),
        _make_column(
            "receipt_same_day",
            "Báo nhận trong ngày",
            "Reported same day",
            "văn bản được nơi nhận gửi trạng thái (01 đến 06) ngay trong ngày đến; văn bản đến vào "
            "ngày nghỉ được tính đến 12 giờ trưa ngày làm việc tiếp theo",
            "documents for which the recipient sent a status (01 to 06) on the day of arrival or, "
            "after a day off, before noon on the next working day",
        ),
        _make_column(
            "receipt_share",
            "Tỷ lệ báo nhận trong ngày (%)",
            "Same-day receipt (%)",
            "tỷ lệ văn bản được báo nhận trong ngày trên số văn bản phải báo nhận, làm tròn xuống",
            "the percentage of due receipts that were reported on the same day, rounded down",
        ),
    ),
)
COLUMN_GROUPS: Final = (
    SENT_COLUMNS,
    RECEIVED_COLUMNS,
    DUE_DATE_COLUMNS,
    DELIVERY_TIME_COLUMNS,
    PDF_SIGNATURE_COLUMNS,
    RECEIPT_COLUMNS,
)

DAILY_COLUMNS: Final = ColumnGroup(
    vi="Tồn lúc 17:00",
    en="Outstanding at 17:00",
    columns=(
        _make_column(
            "sent",
            "Lượt đi",
            "Outgoing",
            "số lượt văn bản cơ quan gửi đi trong ngày",
            "deliveries sent by the office during the day",
        ),
        _make_problem_column(
            "refused",
            "Trục từ chối",
            "Refused by axis",
            "số gói tin gửi trong ngày bị Trục từ chối và chưa được gửi lại thành công",
            "packages that the axis refused during the day and that have not been resent",
        ),
        _make_column(
            "arose",
            "Lượt đến",
            "Incoming",
            "số lượt văn bản đến từ 17:00 ngày hôm trước đến 17:00 ngày báo cáo",
            "incoming deliveries from 17:00 on the previous day to 17:00 on the reporting day",
        ),
        _make_column(
            "delivered",
            "Đã nhận",
            "Received",
            "số lượt đến trong ngày mà nơi nhận đã xác nhận",
            "the day's incoming deliveries that have been confirmed",
        ),
        _make_column(
            "ended",
            "Kết thúc khác",
            "Ended otherwise",
            "số lượt kết thúc vì lý do khác, như bị thu hồi hoặc bị từ chối",
            "deliveries that ended for another reason, such as a recall or refusal",
        ),
        _make_column(
            "left",
            "Còn lại",
            "Remaining",
            "số lượt đến trong ngày vẫn đang chuyển",
            "the day's incoming deliveries that are still in transit",
        ),
        _make_column(
            "backlog",
            "Tồn từ trước",
            "Backlog",
            "số lượt văn bản còn tồn từ các ngày trước",
            "deliveries still pending from previous days",
        ),
        _make_column(
            "due",
            "Đến hạn",
            "Due",
            "số lượt đến hạn trong ngày theo quy định của từng loại thông điệp: lúc 17:00 "
            "hoặc theo hạn được giao (kể cả gia hạn)",
            "deliveries due that day; depending on the message type, the deadline is 17:00 "
            "or the assigned due date, including extensions",
        ),
        _make_column(
            "in_time",
            "Đúng hạn",
            "On time",
            "số lượt đến hạn trong ngày đã hoàn thành đúng hạn",
            "deliveries due that day that were completed by the deadline",
        ),
        _make_problem_column(
            "late",
            "Trễ hạn trong ngày",
            "Missed the day's deadline",
            "số lượt đến hạn trong ngày không hoàn thành đúng hạn",
            "deliveries due that day that were not completed by the deadline",
        ),
        _make_column(
            "awaited",
            "Chờ đến 17:00",
            "Open until 17:00",
            "số lượt đến trong ngày chưa hoàn thành khi chưa đến 17:00; chỉ có trong số "
            "liệu tạm tính",
            "the day's incomplete deliveries before 17:00 (provisional reports only)",
        ),
        _make_column(
            "why",
            "Nguyên nhân",
            "Causes",
            "số lượt còn tồn, bị từ chối hoặc quá hạn, phân theo nguyên nhân",
            "pending, refused and overdue deliveries, counted by cause",
        ),
        _make_column(
            "owners",
            "Bên xử lý",
            "Responsible",
            "bên chịu trách nhiệm xử lý tiếp",
            "the parties responsible for the next step",
        ),
        _make_problem_column(
            "overdue",
            "Tồn quá hạn",
            "Overdue backlog",
            "số lượt còn tồn trong hộp thư, kể cả từ các ngày trước, đã quá hạn nhận: 12 giờ "
            "trưa ngày làm việc tiếp theo hoặc thời gian quy định đối với văn bản khẩn",
            "deliveries of any day in the mailbox that were not confirmed by noon on the next "
            "working day or, if urgent, within the configured time limit",
        ),
    ),
)

#: The columns of the daily report by key. The audit report has some of the same figures.
DAILY_COLUMNS_BY_KEY: Final = {column.key: column for column in DAILY_COLUMNS.columns}

LEVEL_NAMES: Final[Mapping[str, BilingualText]] = {
    "central": VietnameseFirstText(vi="Trung ương", en="Central"),
    "provincial": VietnameseFirstText(vi="Cấp tỉnh", en="Provincial"),
    "district": VietnameseFirstText(vi="Cấp huyện (cũ)", en="District (former)"),
    "commune": VietnameseFirstText(vi="Cấp xã", en="Commune"),
    "": VietnameseFirstText(vi="Không rõ", en="Not known"),
}

#: The column with the message type, in daily reports.
MESSAGE_TYPE_COLUMN: Final = ReportColumn(key="type", vi="Loại thông điệp", en="Type")

#: The label columns for each kind of grouping.
LABEL_COLUMNS: Final[Mapping[str, Sequence[ReportColumn]]] = {
    "office": (
        ReportColumn(key="code", vi="Mã định danh", en="Office code"),
        ReportColumn(key="name", vi="Cơ quan", en="Office"),
        ReportColumn(key="level", vi="Cấp", en="Level"),
        ReportColumn(key="province", vi="Tỉnh, thành phố", en="Province"),
        ReportColumn(key="remark", vi="Ghi chú", en="Remark"),
    ),
    "level": (ReportColumn(key="level", vi="Cấp", en="Level"),),
    "type": (),
    "province": (
        ReportColumn(key="code", vi="Mã định danh", en="Office code"),
        ReportColumn(key="name", vi="Tỉnh, thành phố", en="Province"),
    ),
}
