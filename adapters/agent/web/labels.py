"""The words with which the mailbox's pages describe documents and their states."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from adapters.agent.staff_notes import STATUS_DESCRIPTIONS
from axis.bilingual import BilingualText
from axis.envelope.values import PRIORITY_LABELS
from axis.errors import Lang
from axis.trust.attachments import AttachmentReport, describe_report, translate_status


class StateLabel(BilingualText, frozen=True, kw_only=True):
    """The name of a state, and the style in which pages show it."""

    style: str = "open"


#: The states of documents and recipients, by the keys of :mod:`adapters.agent.web.progress`.
STATE_LABELS: Final = {
    "unread": StateLabel(vi="Chưa đọc", en="Unread", style="held"),
    "unregistered": StateLabel(vi="Chưa vào sổ", en="Not registered"),
    "unanswered": StateLabel(vi="Chưa trả lời", en="Not answered", style="held"),
    "read": StateLabel(vi="Đã đọc", en="Read", style="ended"),
    "redelivered": StateLabel(vi="Đã được gửi lại", en="Delivered again", style="ended"),
    "queued": StateLabel(vi="Đang chờ gửi", en="Waiting to be sent", style="held"),
    "unsent": StateLabel(vi="Không gửi được", en="Not sent", style="failed"),
    "accepted": StateLabel(vi="Trục đã tiếp nhận", en="Accepted by the axis"),
    "moving": StateLabel(vi="Đang chuyển", en="In transit"),
    "blocked": StateLabel(vi="Trục đang tạm giữ", en="Held by the axis", style="held"),
    "failed": StateLabel(vi="Không chuyển được", en="Not delivered", style="failed"),
    "delivered": StateLabel(vi="Đã đến", en="Delivered", style="confirmed"),
    "recalled": StateLabel(vi="Đã thu hồi", en="Recalled", style="ended"),
    "recall-pending": StateLabel(vi="Đang đề nghị thu hồi", en="Recall pending", style="failed"),
    "updated": StateLabel(vi="Đã cập nhật", en="Updated", style="ended"),
    "replaced": StateLabel(vi="Đã bị thay thế", en="Replaced", style="ended"),
    "stopped": StateLabel(
        vi="Đã thu hồi trước khi đến", en="Recalled before delivery", style="confirmed"
    ),
    "pending": StateLabel(vi="Chờ nơi nhận trả lời", en="Awaiting an answer", style="held"),
    "unknown": StateLabel(
        vi="Không rõ đã đến hay chưa", en="Unknown whether delivered", style="held"
    ),
    "moot": StateLabel(vi="Không cần trả lời", en="No answer needed", style="ended"),
    "paper": StateLabel(vi="Gửi bản giấy", en="Sent on paper", style="confirmed"),
    "cancelled": StateLabel(vi="Đã hủy do nhập nhầm", en="Entered by mistake", style="ended"),
    "02": StateLabel(vi="Trả lại", en="Returned", style="failed"),
    "03": StateLabel(vi="Đã vào sổ", en="Registered", style="confirmed"),
    "04": StateLabel(vi="Đã phân công", en="Assigned", style="confirmed"),
    "05": StateLabel(vi="Đang xử lý", en="In progress", style="confirmed"),
    "06": StateLabel(vi="Đã hoàn thành", en="Completed", style="confirmed"),
    "15": StateLabel(vi="Đã đồng ý", en="Agreed", style="confirmed"),
    "16": StateLabel(vi="Không đồng ý", en="Declined", style="failed"),
}
_ACTION_LABELS: Final = {
    "new": BilingualText(vi="Văn bản mới", en="New document"),
    "recall": BilingualText(vi="Thu hồi", en="Recall"),
    "update": BilingualText(vi="Cập nhật", en="Update"),
    "replace": BilingualText(vi="Thay thế", en="Replacement"),
    "status": BilingualText(vi="Trạng thái xử lý", en="Status"),
    "message": BilingualText(vi="Thông điệp", en="Message"),
}
_DRAFT_TITLES: Final = {
    "new": BilingualText(vi="Soạn văn bản", en="Compose a document"),
    "reply": BilingualText(vi="Trả lời văn bản", en="Reply to"),
    "recall": BilingualText(vi="Thu hồi văn bản", en="Recall of"),
    "update": BilingualText(vi="Cập nhật văn bản", en="Update of"),
    "replace": BilingualText(vi="Thay thế văn bản", en="Replacement of"),
    "paper-in": BilingualText(
        vi="Vào sổ văn bản đến bản giấy", en="Register a paper document that arrived"
    ),
    "paper-out": BilingualText(
        vi="Vào sổ văn bản đi bản giấy", en="Register a paper document that was sent"
    ),
}
_FIELD_LABELS: Final = {
    "number": BilingualText(vi="Số đến", en="Incoming number"),
    "handler": BilingualText(vi="Đơn vị hoặc người nhận", en="Passed to"),
    "remark": BilingualText(vi="Ghi chú nội bộ", en="Internal note"),
    "paper_state": BilingualText(vi="Trạng thái", en="State"),
    "offices": BilingualText(vi="Nơi gửi hoặc nơi nhận", en="Sender or recipients"),
    "booked_on": BilingualText(vi="Ngày đến hoặc ngày gửi", en="Date of arrival or sending"),
    "sign": BilingualText(vi="Số, ký hiệu", en="Number and notation"),
    "type_name": BilingualText(vi="Loại văn bản", en="Kind"),
    "issued_on": BilingualText(vi="Ngày ban hành", en="Date of issue"),
    "place": BilingualText(vi="Nơi ban hành", en="Place of issue"),
    "subject": BilingualText(vi="Trích yếu", en="Subject"),
    "signer": BilingualText(vi="Người ký", en="Signer"),
    "position": BilingualText(vi="Chức vụ", en="Position"),
    "priority": BilingualText(vi="Độ khẩn", en="Urgency"),
    "due_on": BilingualText(vi="Hạn xử lý", en="Due date"),
}
#: The statuses of files, from most to least serious. None is a file that is not a PDF.
_SIGNATURE_STATUSES: Final = ("invalid", "indeterminate", "pending", "unsigned", "valid", None)
_ASK_SUPPORT: Final = BilingualText(
    vi="tải tệp hỗ trợ trong mục Hỗ trợ, rồi gửi cho cán bộ CNTT hoặc đơn vị vận hành Trục",
    en="save the support file under Support, and send it to your IT staff or the axis operator",
)


@dataclass(frozen=True, slots=True)
class MailboxLabels:
    """Translates keys and numbers into the words of one language."""

    lang: Lang

    def state(self, key: str) -> str:
        """Return the name of a state."""
        return STATE_LABELS[key].in_language(self.lang)

    def style(self, key: str) -> str:
        """Return the style of a state."""
        return STATE_LABELS[key].style

    def action(self, action: str) -> str:
        """Return the name of a package's action."""
        return _ACTION_LABELS.get(action, _ACTION_LABELS["message"]).in_language(self.lang)

    def draft_title(self, action: str) -> str:
        """Return the heading of the compose form."""
        return _DRAFT_TITLES[action].in_language(self.lang)

    def field(self, name: str) -> str:
        """Return the name of a value that can be corrected."""
        return _FIELD_LABELS[name].in_language(self.lang)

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

    def signatures(self, reports: Sequence[AttachmentReport]) -> dict[str | None, str]:
        """Return a phrase for each signature status that the files have, the worst first."""
        phrases = {}
        for status in _SIGNATURE_STATUSES:
            if files := [each for each in reports if each.status == status]:
                text = translate_status(status or "skipped", self.lang)
                noun = "tệp" if self.lang == "vi" else "files" if files[1:] else "file"
                text = f"{len(files)} {noun} {text}" if reports[1:] else text
                causes = "; ".join(dict.fromkeys(c for each in files for c in self._qualify(each)))
                phrases[status] = f"{text} ({causes})" if causes else text
        return phrases

    def _qualify(self, report: AttachmentReport) -> list[str]:
        """Return the cause of a file's status, or the limits of its validity."""
        if report.status == "valid":
            limits = ["weak" for each in report.signatures if each.weak]
            limits += [] if report.revocation_checked else ["unchecked"]
            return [translate_status(key, self.lang) for key in limits]
        if report.status == "unsigned" or not (reason := report.explain_reason()):
            return []
        counts = Counter(translate_status(each.status, self.lang) for each in report.signatures)
        noun = "chữ ký" if self.lang == "vi" else "signatures"
        mix = ", ".join(f"{n}/{counts.total()} {noun} {text}" for text, n in counts.items())
        return [reason.text(self.lang), mix] if len(counts) > 1 else [reason.text(self.lang)]

    def hint(self, hint: str) -> str:
        """Return an error's next step without commands, or else refer the clerk to support."""
        step = re.sub(r" \([^()`]*`[^`]+`\)", "", hint)
        needs_terminal = re.search(r"(?:`|: )(?:axis|chmod|pip) ", step)
        return _ASK_SUPPORT.in_language(self.lang) if needs_terminal else step

    def status(self, code: str) -> str:
        """Return the meaning of a status code."""
        return STATUS_DESCRIPTIONS[code].in_language(self.lang).capitalize()

    def priority(self, priority: int) -> str:
        """Return the name of a level of urgency."""
        level = max(0, min(priority, len(PRIORITY_LABELS) - 1))
        return PRIORITY_LABELS[level].in_language(self.lang).capitalize()

    def size(self, size_bytes: int) -> str:
        """Format a file size."""
        if size_bytes < 10**6:
            return f"{max(1, round(size_bytes / 1000))} kB"
        text = f"{size_bytes / 10**6:.1f} MB"
        return text.replace(".", ",") if self.lang == "vi" else text
