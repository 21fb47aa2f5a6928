"""Vietnamese and English labels for states, levels, actions and priorities."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from axis.delivery.causes import RESPONSIBLE_PARTY_NAMES
from axis.delivery.lanes import PriorityLane
from axis.delivery.reach import SystemReachability
from axis.directory.values import (
    CodeScheme,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ReceiveMethod,
    SuccessionKind,
    SystemState,
)
from axis.envelope.values import PRIORITY_NAMES
from axis.errors import Lang
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.actions import OperatorAction
from axis.services.search.queries import DocumentStatusFilter
from axis.services.search.trace.summary import DELIVERY_STATE_LABELS, PROGRESS_LABELS

#: A label in Vietnamese and in English, in that order.
LabelPair = tuple[str, str]

#: A list, because equal values of two enumerations would be one key of a mapping.
_LABELS: Final[Sequence[tuple[object, LabelPair]]] = (
    *((state, (vi, en)) for state, (en, vi) in DELIVERY_STATE_LABELS.items()),
    *((total, (vi, en)) for total, (en, vi) in PROGRESS_LABELS.items()),
    (DocumentStatusFilter.UNDER_WAY, ("đang chuyển", "on its way")),
    (DocumentStatusFilter.STUCK, ("đang bị giữ hoặc chờ xử lý", "held or set aside")),
    (DocumentStatusFilter.DELIVERED, ("đã giao xong", "delivered")),
    (DocumentStatusFilter.REFUSED, ("trục từ chối", "refused by the axis")),
    *((owner, (vi, en)) for owner, (en, vi) in RESPONSIBLE_PARTY_NAMES.items()),
    (PriorityLane.EXPRESS, ("khẩn", "urgent")),
    (PriorityLane.NORMAL, ("thường", "normal")),
    (OfficeLevel.CENTRAL, ("trung ương", "central")),
    (OfficeLevel.PROVINCIAL, ("tỉnh", "provincial")),
    (OfficeLevel.DISTRICT, ("huyện (cũ)", "district (former)")),
    (OfficeLevel.COMMUNE, ("xã", "commune")),
    (OfficeState.PLANNED, ("chưa hoạt động", "planned")),
    (OfficeState.ACTIVE, ("đang hoạt động", "working")),
    (OfficeState.SUSPENDED, ("tạm ngừng", "suspended")),
    (OfficeState.CLOSED, ("đã kết thúc", "closed")),
    (SystemState.ACTIVE, ("được phép", "allowed")),
    (SystemState.SUSPENDED, ("tạm ngừng", "suspended")),
    (SystemState.CLOSED, ("đã đóng", "closed")),
    (CodeScheme.QCVN102, ("QCVN 102:2016", "QCVN 102:2016")),
    (CodeScheme.QD20, ("QĐ 20/2020/QĐ-TTg", "QĐ 20/2020/QĐ-TTg")),
    (CodeScheme.STATISTICS, ("mã thống kê", "statistics code")),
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
    (SuccessionKind.SPLIT, ("chia tách", "split")),
    (SuccessionKind.RENAME, ("đổi tên", "new name")),
    (SuccessionKind.RECODE, ("đổi mã", "new code")),
    (SuccessionKind.MOVE, ("chuyển cấp trên", "moved")),
    (SuccessionKind.CLOSE, ("giải thể", "closed")),
    (ReceiveMethod.POLL, ("tự đến lấy", "fetches by itself")),
    (ReceiveMethod.AMQP, ("AMQP", "AMQP")),
    (ReceiveMethod.WEBHOOK, ("webhook", "webhook")),
    (ReceiveMethod.PEER, ("trục khác", "another axis")),
    (SystemReachability.REACHED, ("kết nối được", "reached")),
    (SystemReachability.SILENT, ("im lặng", "silent")),
    (SystemReachability.UNKNOWN, ("chưa rõ", "unknown")),
    (SystemReachability.NO_SYSTEM, ("chưa có hệ thống", "no system")),
    (OperatorAction.RETRY, ("Báo lại hệ thống nhận", "Tell again")),
    (OperatorAction.RELEASE, ("Cho chuyển tiếp", "Release")),
    (OperatorAction.PARK, ("Tạm dừng", "Set aside")),
    (OperatorAction.REDIRECT, ("Chuyển hướng", "Redirect")),
    (OperatorAction.GIVE_UP, ("Kết thúc, báo nơi gửi", "Give up")),
    (ConsoleAccountKind.OPERATOR, ("vận hành", "operator")),
    (ConsoleAccountKind.AUDITOR, ("kiểm tra", "auditor")),
    (ConsoleAccountKind.VIEWER, ("xem theo đơn vị", "viewer of one office")),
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
        "Thông báo lại vào hàng đợi hoặc webhook; hệ thống tự đến lấy thì hãy gọi điện.",
        "Tells its queue or webhook again; call whoever runs a system that fetches by itself.",
    ),
    OperatorAction.RELEASE: (
        "Cho đi tiếp những gì đang bị giữ hoặc tạm dừng.",
        "Lets go what is held or set aside.",
    ),
    OperatorAction.PARK: (
        "Tạm dừng: không giao ra nữa cho tới khi cho chuyển tiếp. Hoàn tác được.",
        "Sets aside: not given out until it is released. Can be undone.",
    ),
    OperatorAction.REDIRECT: (
        "Giao cho cơ quan khác thay cho nơi được ghi. Không hoàn tác được.",
        "Gives it to another office in the place of the one addressed. Cannot be undone.",
    ),
    OperatorAction.GIVE_UP: (
        "Kết thúc lượt giao và gửi bằng chứng cho nơi gửi. Không hoàn tác được.",
        "Ends the delivery, with evidence for the sender. Cannot be undone.",
    ),
}


def get_action_description(act: OperatorAction, lang: Lang) -> str:
    """Return the description of an operator action."""
    return _ACTION_DESCRIPTIONS[act][0 if lang == "vi" else 1]


#: Labels of the pages in access log entries, by the first segment of the path.
_PAGE_LABELS: Final[Mapping[str, LabelPair]] = {
    "/document": ("trang của văn bản", "the document's page"),
    "/proof": ("tải bằng chứng", "downloaded a proof"),
    "/search": ("kết quả tìm văn bản", "search results"),
    "/stuck": ("danh sách văn bản vướng", "the list of stuck deliveries"),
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
