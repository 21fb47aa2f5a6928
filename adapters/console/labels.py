"""Vietnamese and English labels for states, levels, actions and priorities."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from axis.delivery.causes import RESPONSIBLE_PARTY_NAMES
from axis.delivery.lanes import PriorityLane
from axis.delivery.operator_actions import OperatorAction
from axis.delivery.reach import SystemReachability
from axis.directory.values import (
    CodeScheme,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ReceiveMethod,
    SplitRuleKind,
    SuccessionKind,
    SystemState,
)
from axis.envelope.values import PRIORITY_NAMES
from axis.errors import Lang
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.search.queries import DocumentStatusFilter
from axis.services.search.trace.outcome import OUTCOME_LABELS
from axis.services.search.trace.summary import DELIVERY_STATE_LABELS, PROGRESS_LABELS

#: A label in Vietnamese and in English, in that order.
LabelPair = tuple[str, str]

#: A list, because equal values of two enumerations would be one key of a mapping.
_LABELS: Final[Sequence[tuple[object, LabelPair]]] = (
    *((state, (vi, en)) for state, (en, vi) in DELIVERY_STATE_LABELS.items()),
    *((total, (vi, en)) for total, (en, vi) in PROGRESS_LABELS.items()),
    *((outcome, (label.vi, label.en)) for outcome, label in OUTCOME_LABELS.items()),
    (DocumentStatusFilter.UNDER_WAY, ("đang chuyển", "in transit")),
    (DocumentStatusFilter.STUCK, ("tạm giữ hoặc tạm dừng", "held or parked")),
    (DocumentStatusFilter.DELIVERED, ("đã chuyển phát", "delivered")),
    (DocumentStatusFilter.REFUSED, ("bị Trục từ chối", "refused by the axis")),
    *((owner, (vi, en)) for owner, (en, vi) in RESPONSIBLE_PARTY_NAMES.items()),
    (PriorityLane.EXPRESS, ("khẩn", "urgent")),
    (PriorityLane.NORMAL, ("thường", "normal")),
    (OfficeLevel.CENTRAL, ("trung ương", "central")),
    (OfficeLevel.PROVINCIAL, ("cấp tỉnh", "provincial")),
    (OfficeLevel.DISTRICT, ("cấp huyện (cũ)", "district (former)")),
    (OfficeLevel.COMMUNE, ("cấp xã", "commune")),
    (OfficeState.PLANNED, ("chưa hoạt động", "planned")),
    (OfficeState.ACTIVE, ("đang hoạt động", "active")),
    (OfficeState.SUSPENDED, ("tạm ngừng", "suspended")),
    (OfficeState.CLOSED, ("đã chấm dứt hoạt động", "closed")),
    (SystemState.ACTIVE, ("đang hoạt động", "active")),
    (SystemState.SUSPENDED, ("tạm ngừng", "suspended")),
    (SystemState.CLOSED, ("đã ngừng hoạt động", "closed")),
    (CodeScheme.QCVN102, ("QCVN 102:2016", "QCVN 102:2016")),
    (CodeScheme.QD20, ("QĐ 20/2020/QĐ-TTg", "QĐ 20/2020/QĐ-TTg")),
    (CodeScheme.STATISTICS, ("mã thống kê", "statistical code")),
    (CodeScheme.OTHER, ("mã khác", "other code")),
    (OfficeKind.COMMITTEE, ("Ủy ban nhân dân", "people's committee")),
    (OfficeKind.COUNCIL, ("Hội đồng nhân dân", "people's council")),
    (OfficeKind.MINISTRY, ("bộ, ngành", "ministry")),
    (OfficeKind.DEPARTMENT, ("sở, ban, phòng", "department")),
    (OfficeKind.CENTRAL_BODY, ("cơ quan trung ương", "central body")),
    (OfficeKind.PARTY, ("cơ quan Đảng", "party")),
    (OfficeKind.ENTERPRISE, ("doanh nghiệp", "enterprise")),
    (OfficeKind.OTHER, ("khác", "other")),
    (SuccessionKind.MERGE, ("sáp nhập", "merger")),
    (SuccessionKind.SPLIT, ("chia tách", "division")),
    (SuccessionKind.RENAME, ("đổi tên", "renaming")),
    (SuccessionKind.RECODE, ("đổi mã định danh", "code change")),
    (SuccessionKind.MOVE, ("thay đổi cơ quan cấp trên", "change of parent")),
    (SuccessionKind.CLOSE, ("giải thể", "closure")),
    (SplitRuleKind.SUBUNIT, ("theo đơn vị trực thuộc", "by subunit")),
    (SplitRuleKind.DOCUMENT_TYPE, ("theo loại văn bản", "by document type")),
    (SplitRuleKind.DEFAULT, ("mặc định", "default")),
    (SplitRuleKind.HOLD, ("tạm giữ, chờ quyết định của", "held for a decision by")),
    (ReceiveMethod.POLL, ("truy vấn định kỳ", "polling")),
    (ReceiveMethod.AMQP, ("AMQP", "AMQP")),
    (ReceiveMethod.WEBHOOK, ("webhook", "webhook")),
    (ReceiveMethod.PEER, ("trục liên kết", "peer")),
    (SystemReachability.REACHED, ("đang kết nối", "connected")),
    (SystemReachability.SILENT, ("mất kết nối", "disconnected")),
    (SystemReachability.UNKNOWN, ("chưa xác định", "unknown")),
    (SystemReachability.NO_SYSTEM, ("chưa có hệ thống", "no system")),
    (OperatorAction.RETRY, ("Thử lại", "Retry")),
    (OperatorAction.RELEASE, ("Cho chuyển tiếp", "Release")),
    (OperatorAction.PARK, ("Tạm dừng", "Park")),
    (OperatorAction.REDIRECT, ("Chuyển hướng", "Redirect")),
    (OperatorAction.GIVE_UP, ("Hủy chuyển phát", "Give up")),
    (ConsoleAccountKind.OPERATOR, ("cán bộ vận hành", "operator")),
    (ConsoleAccountKind.REGISTRAR, ("cán bộ quản trị", "registrar")),
    (ConsoleAccountKind.AUDITOR, ("kiểm toán viên", "auditor")),
    (ConsoleAccountKind.VIEWER, ("người tra cứu của cơ quan", "office viewer")),
)

_LABELS_BY_VALUE: Final[Mapping[tuple[type, str], LabelPair]] = {
    (type(key), str(key)): pair for key, pair in _LABELS
}


def get_label(key: object, lang: Lang) -> str:
    """Return the display label of a value, or the value as text if it has no label."""
    pair = _LABELS_BY_VALUE.get((type(key), str(key)))
    if pair is None:
        return str(key)
    return pair[0] if lang == "vi" else pair[1]


def get_level_label(level: str, lang: Lang) -> str:
    """Return the display label for an administrative level."""
    return get_label(OfficeLevel(level), lang) if level in list(OfficeLevel) else (level or "–")


#: The description of each operator action: its effect, when to use it and how to undo it.
_ACTION_DESCRIPTIONS: Final[Mapping[OperatorAction, LabelPair]] = {
    OperatorAction.RETRY: (
        (
            "Gửi lại thông báo tới hàng đợi hoặc webhook của hệ thống nhận. Nếu hệ thống nhận "
            "dùng cách truy vấn định kỳ, hãy gọi điện cho quản trị viên của hệ thống đó."
        ),
        (
            "Sends the notification to the receiving system's queue or webhook again. If the "
            "system receives by polling, call its administrator instead."
        ),
    ),
    OperatorAction.RELEASE: (
        "Tiếp tục các lượt chuyển phát đang tạm giữ hoặc tạm dừng.",
        "Resumes deliveries that are held or parked.",
    ),
    OperatorAction.PARK: (
        "Tạm dừng lượt chuyển phát cho đến khi được cho chuyển tiếp. Có thể hoàn tác thao tác này.",
        "Suspends the delivery until it is released. This action can be undone.",
    ),
    OperatorAction.REDIRECT: (
        (
            "Chuyển văn bản tới một cơ quan khác thay cho nơi nhận ban đầu. Không thể hoàn tác "
            "thao tác này."
        ),
        (
            "Delivers the document to another office instead of the original recipient. This "
            "action cannot be undone."
        ),
    ),
    OperatorAction.GIVE_UP: (
        "Hủy lượt chuyển phát và gửi bằng chứng cho nơi gửi. Không thể hoàn tác thao tác này.",
        (
            "Ends the delivery permanently and provides the sender with evidence. This action "
            "cannot be undone."
        ),
    ),
}


def get_action_description(act: OperatorAction, lang: Lang) -> str:
    """Return the description of an operator action."""
    return _ACTION_DESCRIPTIONS[act][0 if lang == "vi" else 1]


#: Labels of the pages in access log entries, by the first segment of the path.
_PAGE_LABELS: Final[Mapping[str, LabelPair]] = {
    "/document": ("trang chi tiết văn bản", "document page"),
    "/proof": ("tải tệp bằng chứng", "proof download"),
    "/search": ("kết quả tìm kiếm", "search results"),
    "/stuck": ("danh sách văn bản tồn đọng", "list of stuck deliveries"),
    "/tasks": ("danh sách nhiệm vụ", "list of tasks"),
}


def get_page_label(action: str, lang: Lang) -> str:
    """Return the label of the page named in an access log entry, or "" for a CLI command."""
    pair = _PAGE_LABELS.get(action)
    if pair is None:
        return action if action.startswith("/") else ""
    return pair[0 if lang == "vi" else 1]


def get_priority_label(priority: int | None, lang: Lang) -> str:
    """Return the display label of a document priority."""
    if priority is None or not 0 <= priority < len(PRIORITY_NAMES):
        return "–"
    return PRIORITY_NAMES[priority][1 if lang == "vi" else 0]
