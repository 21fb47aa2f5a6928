"""The words with which the mailbox's pages describe documents and their states."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final, NamedTuple

from adapters.agent.staff_notes import STATUS_DESCRIPTIONS
from axis.envelope.values import PRIORITY_NAMES
from axis.errors import Lang
from axis.trust.attachments import AttachmentReport, describe_report


class StateLabel(NamedTuple):
    """A state in both languages, and the console's style for it."""

    vi: str
    en: str
    style: str = "open"


#: The states of documents and recipients, by the keys of :mod:`adapters.agent.web.progress`.
STATE_LABELS: Final = {
    "unread": StateLabel("Chưa đọc", "Unread", "held"),
    "unregistered": StateLabel("Chưa vào sổ", "Not registered"),
    "unanswered": StateLabel("Chưa trả lời", "Not answered", "held"),
    "read": StateLabel("Đã đọc", "Read", "ended"),
    "redelivered": StateLabel("Đã được gửi lại", "Delivered again", "ended"),
    "queued": StateLabel("Đang chờ gửi", "Waiting to be sent", "held"),
    "unsent": StateLabel("Không gửi được", "Not sent", "failed"),
    "accepted": StateLabel("Trục đã tiếp nhận", "Accepted by the axis"),
    "moving": StateLabel("Đang chuyển", "In transit"),
    "blocked": StateLabel("Trục đang tạm giữ", "Held by the axis", "held"),
    "failed": StateLabel("Không chuyển được", "Not delivered", "failed"),
    "delivered": StateLabel("Đã đến", "Delivered", "confirmed"),
    "recalled": StateLabel("Đã thu hồi", "Recalled", "ended"),
    "updated": StateLabel("Đã cập nhật", "Updated", "ended"),
    "replaced": StateLabel("Đã bị thay thế", "Replaced", "ended"),
    "stopped": StateLabel("Đã thu hồi trước khi đến", "Recalled before delivery", "confirmed"),
    "pending": StateLabel("Chờ nơi nhận trả lời", "Awaiting an answer", "held"),
    "moot": StateLabel("Không cần trả lời", "No answer needed", "ended"),
    "paper": StateLabel("Gửi bản giấy", "Sent on paper", "confirmed"),
    "cancelled": StateLabel("Đã hủy do nhập nhầm", "Entered by mistake", "ended"),
    "02": StateLabel("Trả lại", "Returned", "failed"),
    "03": StateLabel("Đã vào sổ", "Registered", "confirmed"),
    "04": StateLabel("Đã phân công", "Assigned", "confirmed"),
    "05": StateLabel("Đang xử lý", "In progress", "confirmed"),
    "06": StateLabel("Đã hoàn thành", "Completed", "confirmed"),
    "15": StateLabel("Đã đồng ý", "Agreed", "confirmed"),
    "16": StateLabel("Không đồng ý", "Declined", "failed"),
}
_ACTION_LABELS: Final = {
    "new": ("Văn bản mới", "New document"),
    "recall": ("Thu hồi", "Recall"),
    "update": ("Cập nhật", "Update"),
    "replace": ("Thay thế", "Replacement"),
    "status": ("Trạng thái xử lý", "Status"),
    "message": ("Thông điệp", "Message"),
}
_DRAFT_TITLES: Final = {
    "new": ("Soạn văn bản", "Compose a document"),
    "reply": ("Trả lời văn bản", "Reply to"),
    "recall": ("Thu hồi văn bản", "Recall of"),
    "update": ("Cập nhật văn bản", "Update of"),
    "replace": ("Thay thế văn bản", "Replacement of"),
    "paper-in": ("Vào sổ văn bản đến bản giấy", "Register a paper document that arrived"),
    "paper-out": ("Vào sổ văn bản đi bản giấy", "Register a paper document that was sent"),
}
_FIELD_LABELS: Final = {
    "number": ("Số đến", "Incoming number"),
    "handler": ("Đơn vị hoặc người nhận", "Passed to"),
    "remark": ("Ghi chú nội bộ", "Internal note"),
    "paper_state": ("Trạng thái", "State"),
    "offices": ("Nơi gửi hoặc nơi nhận", "Sender or recipients"),
    "booked_on": ("Ngày đến hoặc ngày gửi", "Date of arrival or sending"),
    "sign": ("Số, ký hiệu", "Number and notation"),
    "type_name": ("Loại văn bản", "Kind"),
    "issued_on": ("Ngày ban hành", "Date of issue"),
    "place": ("Nơi ban hành", "Place of issue"),
    "subject": ("Trích yếu", "Subject"),
    "signer": ("Người ký", "Signer"),
    "position": ("Chức vụ", "Position"),
    "priority": ("Độ khẩn", "Urgency"),
    "due_on": ("Hạn xử lý", "Due date"),
}
#: The kinds of administrative documents in Decree 30/2020. A kind's position is its edXML code.
DOCUMENT_TYPES: Final = (
    "Nghị quyết", "Quyết định", "Chỉ thị", "Quy chế", "Quy định", "Thông cáo", "Thông báo",
    "Hướng dẫn", "Chương trình", "Kế hoạch", "Phương án", "Đề án", "Dự án", "Báo cáo", "Biên bản",
    "Tờ trình", "Hợp đồng", "Công văn", "Công điện", "Bản ghi nhớ", "Bản thỏa thuận",
    "Giấy ủy quyền", "Giấy mời", "Giấy giới thiệu", "Giấy nghỉ phép", "Phiếu gửi", "Phiếu chuyển",
    "Phiếu báo", "Thư công",
)  # fmt: skip
#: The abbreviations of these kinds in a document's notation, in the same order.
_TYPE_ABBREVIATIONS: Final = (
    "NQ QĐ CT QC QYĐ TC TB HD CTR KH PA ĐA DA BC BB TTR HĐ CV CĐ BGN BTT GUQ GM GGT GNP PG PC PB"
)


def find_type_in_number(sign: str) -> str | None:
    """Return the kind of document that a number such as ``15/BC-UBND`` or ``12-KH/ĐU`` states."""
    types = dict(zip(_TYPE_ABBREVIATIONS.split(), DOCUMENT_TYPES, strict=False))
    found = re.search(r"\d\w?\s*[-/]\s*([^\W\d]+)\s*[-/]", sign)
    return types.get(found[1].upper()) if found else None


@dataclass(frozen=True, slots=True)
class MailboxLabels:
    """Translates keys and numbers into the words of one language."""

    lang: Lang

    def state(self, key: str) -> str:
        """Return the name of a state."""
        return STATE_LABELS[key][self.lang == "en"]

    def style(self, key: str) -> str:
        """Return the style of a state."""
        return STATE_LABELS[key].style

    def action(self, action: str) -> str:
        """Return the name of a package's action."""
        return _ACTION_LABELS.get(action, _ACTION_LABELS["message"])[self.lang == "en"]

    def draft_title(self, action: str) -> str:
        """Return the heading of the compose form."""
        return _DRAFT_TITLES[action][self.lang == "en"]

    def field(self, name: str) -> str:
        """Return the name of a value that can be corrected."""
        return _FIELD_LABELS[name][self.lang == "en"]

    def value(self, name: str, text: str) -> str:
        """Return an earlier or a corrected value as the pages show it."""
        if name == "priority":
            return self.priority(int(text or 0))
        if name.endswith("_on"):
            return "/".join(reversed(text.split("-"))) or "–"
        return self.state(text) if name == "paper_state" else text or "–"

    def report(self, report: AttachmentReport) -> list[str]:
        """Return the lines that describe an attachment's signatures."""
        return describe_report(report, self.lang)

    def status(self, code: str) -> str:
        """Return the meaning of a status code."""
        return STATUS_DESCRIPTIONS[code][self.lang == "en"].capitalize()

    def priority(self, priority: int) -> str:
        """Return the name of a level of urgency."""
        level = max(0, min(priority, len(PRIORITY_NAMES) - 1))
        return PRIORITY_NAMES[level][self.lang == "vi"].capitalize()

    def size(self, size_bytes: int) -> str:
        """Format a file size."""
        if size_bytes < 10**6:
            return f"{max(1, round(size_bytes / 1000))} kB"
        text = f"{size_bytes / 10**6:.1f} MB"
        return text.replace(".", ",") if self.lang == "vi" else text
