"""The words with which the mailbox's pages describe documents and their states."""

from __future__ import annotations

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
}
#: The kinds of administrative documents in Decree 30/2020. A kind's position is its edXML code.
DOCUMENT_TYPES: Final = (
    "Nghị quyết", "Quyết định", "Chỉ thị", "Quy chế", "Quy định", "Thông cáo", "Thông báo",
    "Hướng dẫn", "Chương trình", "Kế hoạch", "Phương án", "Đề án", "Dự án", "Báo cáo", "Biên bản",
    "Tờ trình", "Hợp đồng", "Công văn", "Công điện", "Bản ghi nhớ", "Bản thỏa thuận",
    "Giấy ủy quyền", "Giấy mời", "Giấy giới thiệu", "Giấy nghỉ phép", "Phiếu gửi", "Phiếu chuyển",
    "Phiếu báo", "Thư công",
)  # fmt: skip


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
