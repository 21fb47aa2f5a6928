"""Vietnamese and English labels for states, levels, actions and priorities."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from functools import partial
from typing import Final

from axis.bilingual import BilingualText, translated, untranslated
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.transport.causes import RESPONSIBLE_PARTY_NAMES
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import OperatorAction
from axis.directory.reach import SystemReachability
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
from axis.envelope.values import PRIORITY_LABELS
from axis.errors import Lang
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.search.queries import DocumentStatusFilter
from axis.services.status.outcome import OUTCOME_LABELS
from axis.services.status.summary import PROGRESS_LABELS

#: A label in Vietnamese and in English, in that order.

#: A list, because equal values of two enumerations would be one key of a mapping.
_LABELS: Final[Sequence[tuple[object, BilingualText]]] = (
    *DELIVERY_STATE_LABELS.items(),
    *PROGRESS_LABELS.items(),
    *OUTCOME_LABELS.items(),
    (DocumentStatusFilter.UNDER_WAY, BilingualText(vi="đang chuyển", en="in transit")),
    (DocumentStatusFilter.STUCK, BilingualText(vi="tạm giữ hoặc tạm dừng", en="held or parked")),
    (DocumentStatusFilter.DELIVERED, BilingualText(vi="đã chuyển phát", en="delivered")),
    (DocumentStatusFilter.REFUSED, BilingualText(vi="bị Trục từ chối", en="refused by the axis")),
    *RESPONSIBLE_PARTY_NAMES.items(),
    (PriorityLane.EXPRESS, BilingualText(vi="khẩn", en="urgent")),
    (PriorityLane.NORMAL, BilingualText(vi="thường", en="normal")),
    (OfficeLevel.CENTRAL, BilingualText(vi="trung ương", en="central")),
    (OfficeLevel.PROVINCIAL, BilingualText(vi="cấp tỉnh", en="provincial")),
    (OfficeLevel.DISTRICT, BilingualText(vi="cấp huyện (cũ)", en="district (former)")),
    (OfficeLevel.COMMUNE, BilingualText(vi="cấp xã", en="commune")),
    (OfficeState.PLANNED, BilingualText(vi="chưa hoạt động", en="planned")),
    (OfficeState.ACTIVE, BilingualText(vi="đang hoạt động", en="active")),
    (OfficeState.SUSPENDED, BilingualText(vi="tạm ngừng", en="suspended")),
    (OfficeState.CLOSED, BilingualText(vi="đã chấm dứt hoạt động", en="closed")),
    (SystemState.ACTIVE, BilingualText(vi="đang hoạt động", en="active")),
    (SystemState.SUSPENDED, BilingualText(vi="tạm ngừng", en="suspended")),
    (SystemState.CLOSED, BilingualText(vi="đã ngừng hoạt động", en="closed")),
    (CodeScheme.QCVN102, untranslated("QCVN 102:2016")),
    (CodeScheme.QD20, untranslated("QĐ 20/2020/QĐ-TTg")),
    (CodeScheme.STATISTICS, BilingualText(vi="mã thống kê", en="statistical code")),
    (CodeScheme.OTHER, BilingualText(vi="mã khác", en="other code")),
    (OfficeKind.COMMITTEE, BilingualText(vi="Ủy ban nhân dân", en="people's committee")),
    (OfficeKind.COUNCIL, BilingualText(vi="Hội đồng nhân dân", en="people's council")),
    (OfficeKind.MINISTRY, BilingualText(vi="bộ, ngành", en="ministry")),
    (OfficeKind.DEPARTMENT, BilingualText(vi="sở, ban, phòng", en="department")),
    (OfficeKind.CENTRAL_BODY, BilingualText(vi="cơ quan trung ương", en="central body")),
    (OfficeKind.PARTY, BilingualText(vi="cơ quan Đảng", en="party")),
    (OfficeKind.ENTERPRISE, BilingualText(vi="doanh nghiệp", en="enterprise")),
    (OfficeKind.OTHER, BilingualText(vi="khác", en="other")),
    (SuccessionKind.MERGE, BilingualText(vi="sáp nhập", en="merger")),
    (SuccessionKind.SPLIT, BilingualText(vi="chia tách", en="division")),
    (SuccessionKind.RENAME, BilingualText(vi="đổi tên", en="renaming")),
    (SuccessionKind.RECODE, BilingualText(vi="đổi mã định danh", en="code change")),
    (SuccessionKind.MOVE, BilingualText(vi="thay đổi cơ quan cấp trên", en="change of parent")),
    (SuccessionKind.CLOSE, BilingualText(vi="giải thể", en="closure")),
    (SplitRuleKind.SUBUNIT, BilingualText(vi="theo đơn vị trực thuộc", en="by subunit")),
    (SplitRuleKind.DOCUMENT_TYPE, BilingualText(vi="theo loại văn bản", en="by document type")),
    (SplitRuleKind.DEFAULT, BilingualText(vi="mặc định", en="default")),
    (
        SplitRuleKind.HOLD,
        BilingualText(vi="tạm giữ, chờ quyết định của", en="held for a decision by"),
    ),
    (ReceiveMethod.POLL, BilingualText(vi="truy vấn định kỳ", en="polling")),
    (ReceiveMethod.AMQP, untranslated("AMQP")),
    (ReceiveMethod.WEBHOOK, untranslated("webhook")),
    (ReceiveMethod.PEER, BilingualText(vi="trục liên kết", en="peer")),
    (SystemReachability.REACHED, BilingualText(vi="đang kết nối", en="connected")),
    (SystemReachability.SILENT, BilingualText(vi="mất kết nối", en="disconnected")),
    (SystemReachability.UNKNOWN, BilingualText(vi="chưa xác định", en="unknown")),
    (SystemReachability.OUTSIDE, BilingualText(vi="qua Trục quốc gia", en="via the national axis")),
    (SystemReachability.NO_SYSTEM, BilingualText(vi="chưa có hệ thống", en="no system")),
    (OperatorAction.RETRY, BilingualText(vi="Thử lại", en="Retry")),
    (OperatorAction.RELEASE, BilingualText(vi="Cho gửi tiếp", en="Release")),
    (OperatorAction.PARK, BilingualText(vi="Tạm dừng", en="Park")),
    (OperatorAction.REDIRECT, BilingualText(vi="Chuyển hướng", en="Redirect")),
    (OperatorAction.GIVE_UP, BilingualText(vi="Hủy chuyển phát", en="Give up")),
    (ConsoleAccountKind.OPERATOR, BilingualText(vi="cán bộ vận hành", en="operator")),
    (ConsoleAccountKind.REGISTRAR, BilingualText(vi="cán bộ quản trị", en="registrar")),
    (ConsoleAccountKind.AUDITOR, BilingualText(vi="kiểm toán viên", en="auditor")),
    (ConsoleAccountKind.VIEWER, BilingualText(vi="người tra cứu của cơ quan", en="office viewer")),
)

_LABELS_BY_VALUE: Final[Mapping[tuple[type, str], BilingualText]] = {
    (type(key), str(key)): pair for key, pair in _LABELS
}


def get_label(key: object, lang: Lang) -> str:
    """Return the display label of a value, or the value as text if it has no label."""
    pair = _LABELS_BY_VALUE.get((type(key), str(key)))
    if pair is None:
        return str(key)
    return pair.in_language(lang)


def get_level_label(level: str, lang: Lang) -> str:
    """Return the display label for an administrative level."""
    return get_label(OfficeLevel(level), lang) if level in list(OfficeLevel) else (level or "–")


#: The description of each operator action: its effect, when to use it and how to undo it.
_ACTION_DESCRIPTIONS: Final[Mapping[OperatorAction, BilingualText]] = {
    OperatorAction.RETRY: BilingualText(
        vi="Gửi lại thông báo tới hàng đợi hoặc webhook của hệ thống nhận. Nếu hệ thống nhận "
        "dùng cách truy vấn định kỳ, hãy gọi điện cho quản trị viên của hệ thống đó.",
        en="Sends the notification to the receiving system's queue or webhook again. If the "
        "system receives by polling, call its administrator instead.",
    ),
    OperatorAction.RELEASE: BilingualText(
        vi="Tiếp tục các lượt chuyển phát đang tạm giữ, tạm dừng hoặc bị Trục quốc gia từ chối.",
        en="Resumes deliveries that are held, parked or refused by the national axis.",
    ),
    OperatorAction.PARK: BilingualText(
        vi="Tạm dừng lượt chuyển phát cho đến khi được cho gửi tiếp. Có thể hoàn tác thao tác này.",
        en="Suspends the delivery until it is released. This action can be undone.",
    ),
    OperatorAction.REDIRECT: BilingualText(
        vi="Chuyển văn bản tới một cơ quan khác thay cho nơi nhận ban đầu. Không thể hoàn tác "
        "thao tác này.",
        en="Delivers the document to another office instead of the original recipient. This "
        "action cannot be undone.",
    ),
    OperatorAction.GIVE_UP: BilingualText(
        vi="Hủy lượt chuyển phát và gửi bằng chứng cho nơi gửi. Không thể hoàn tác thao tác này.",
        en="Ends the delivery permanently and provides the sender with evidence. This action "
        "cannot be undone.",
    ),
}


def list_choices(values: Iterable[Enum]) -> list[tuple[str, BilingualText]]:
    """Return the values of an enumeration with their labels, as the choices of a form field."""
    return [(value.value, translated(partial(get_label, value))) for value in values]


def get_action_description(act: OperatorAction, lang: Lang) -> str:
    """Return the description of an operator action."""
    return _ACTION_DESCRIPTIONS[act].in_language(lang)


#: Labels of the pages in access log entries, by the first segment of the path.
_PAGE_LABELS: Final[Mapping[str, BilingualText]] = {
    "/": BilingualText(vi="trang tổng quan", en="overview"),
    "/document": BilingualText(vi="trang chi tiết văn bản", en="document page"),
    "/proof": BilingualText(vi="tải tệp bằng chứng", en="proof download"),
    "/search": BilingualText(vi="kết quả tìm kiếm", en="search results"),
    "/stuck": BilingualText(vi="danh sách văn bản tồn đọng", en="list of stuck deliveries"),
    "/tasks": BilingualText(vi="danh sách nhiệm vụ", en="list of tasks"),
}


def get_page_label(action: str, lang: Lang) -> str:
    """Return the label of the page named in an access log entry, or "" for a CLI command."""
    pair = _PAGE_LABELS.get(action)
    if pair is None:
        return action if action.startswith("/") else ""
    return pair.in_language(lang)


def get_priority_label(priority: int | None, lang: Lang) -> str:
    """Return the display label of a document priority."""
    if priority is None or not 0 <= priority < len(PRIORITY_LABELS):
        return "–"
    return PRIORITY_LABELS[priority].in_language(lang)
