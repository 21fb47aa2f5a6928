"""Vietnamese and English labels for states, levels, actions and priorities."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from axis.delivery.causes import OWNERS
from axis.delivery.lanes import Lane
from axis.delivery.reach import Reach
from axis.directory.values import (
    Kind,
    Level,
    ReceivesBy,
    Scheme,
    State,
    SuccessionKind,
    SystemState,
)
from axis.envelope.values import PRIORITIES
from axis.errors import Lang
from axis.services.accounts.console_accounts import Kind as AccountKind
from axis.services.deliveries.actions import Act
from axis.services.search.queries import Standing
from axis.services.search.trace.summary import STATES, SUMS

#: A label in Vietnamese and in English, in that order.
Pair = tuple[str, str]

#: A list, because equal values of two enumerations would be one key of a mapping.
_WORDS: Final[Sequence[tuple[object, Pair]]] = (
    *((state, (vi, en)) for state, (en, vi) in STATES.items()),
    *((total, (vi, en)) for total, (en, vi) in SUMS.items()),
    (Standing.UNDER_WAY, ("đang chuyển", "on its way")),
    (Standing.STUCK, ("đang bị giữ hoặc chờ xử lý", "held or set aside")),
    (Standing.DELIVERED, ("đã giao xong", "delivered")),
    (Standing.REFUSED, ("trục từ chối", "refused by the axis")),
    *((owner, (vi, en)) for owner, (en, vi) in OWNERS.items()),
    (Lane.EXPRESS, ("khẩn", "urgent")),
    (Lane.NORMAL, ("thường", "normal")),
    (Level.CENTRAL, ("trung ương", "central")),
    (Level.PROVINCIAL, ("tỉnh", "provincial")),
    (Level.DISTRICT, ("huyện (cũ)", "district (former)")),
    (Level.COMMUNE, ("xã", "commune")),
    (State.PLANNED, ("chưa hoạt động", "planned")),
    (State.ACTIVE, ("đang hoạt động", "working")),
    (State.SUSPENDED, ("tạm ngừng", "suspended")),
    (State.CLOSED, ("đã kết thúc", "closed")),
    (SystemState.ACTIVE, ("được phép", "allowed")),
    (SystemState.SUSPENDED, ("tạm ngừng", "suspended")),
    (SystemState.CLOSED, ("đã đóng", "closed")),
    (Scheme.QCVN102, ("QCVN 102:2016", "QCVN 102:2016")),
    (Scheme.QD20, ("QĐ 20/2020/QĐ-TTg", "QĐ 20/2020/QĐ-TTg")),
    (Scheme.STATISTICS, ("mã thống kê", "statistics code")),
    (Scheme.OTHER, ("mã khác", "other code")),
    (Kind.COMMITTEE, ("Ủy ban nhân dân", "people's committee")),
    (Kind.COUNCIL, ("Hội đồng nhân dân", "people's council")),
    (Kind.MINISTRY, ("bộ, ngành", "ministry")),
    (Kind.DEPARTMENT, ("sở, ban, phòng", "department")),
    (Kind.CENTRAL_BODY, ("cơ quan trung ương", "central body")),
    (Kind.PARTY, ("cơ quan Đảng", "party")),
    (Kind.ENTERPRISE, ("doanh nghiệp", "enterprise")),
    (Kind.OTHER, ("khác", "other")),
    (SuccessionKind.MERGE, ("sáp nhập", "merger")),
    (SuccessionKind.SPLIT, ("chia tách", "split")),
    (SuccessionKind.RENAME, ("đổi tên", "new name")),
    (SuccessionKind.RECODE, ("đổi mã", "new code")),
    (SuccessionKind.MOVE, ("chuyển cấp trên", "moved")),
    (SuccessionKind.CLOSE, ("giải thể", "closed")),
    (ReceivesBy.POLL, ("tự đến lấy", "fetches by itself")),
    (ReceivesBy.AMQP, ("AMQP", "AMQP")),
    (ReceivesBy.WEBHOOK, ("webhook", "webhook")),
    (ReceivesBy.PEER, ("trục khác", "another axis")),
    (Reach.REACHED, ("kết nối được", "reached")),
    (Reach.SILENT, ("im lặng", "silent")),
    (Reach.UNKNOWN, ("chưa rõ", "unknown")),
    (Reach.NO_SYSTEM, ("chưa có hệ thống", "no system")),
    (Act.RETRY, ("Báo lại hệ thống nhận", "Tell again")),
    (Act.RELEASE, ("Cho chuyển tiếp", "Release")),
    (Act.PARK, ("Tạm dừng", "Set aside")),
    (Act.REDIRECT, ("Chuyển hướng", "Redirect")),
    (Act.GIVE_UP, ("Kết thúc, báo nơi gửi", "Give up")),
    (AccountKind.OPERATOR, ("vận hành", "operator")),
    (AccountKind.AUDITOR, ("kiểm tra", "auditor")),
    (AccountKind.VIEWER, ("xem theo đơn vị", "viewer of one office")),
)

_BY_TEXT: Final[Mapping[tuple[type, str], Pair]] = {
    (type(key), str(key)): pair for key, pair in _WORDS
}


def word(key: object, lang: Lang) -> str:
    """Return the display label of a value, or the value as text if it has no label."""
    pair = _BY_TEXT.get((type(key), str(key)))
    if pair is None:
        return str(key)
    return pair[0] if lang == "vi" else pair[1]


def level_word(level: str, lang: Lang) -> str:
    """Return the display label of an office's administrative level."""
    return word(Level(level), lang) if level in list(Level) else (level or "–")


#: The description of each operator action: its effect, when to use it and how to undo it.
_ACTS: Final[Mapping[Act, Pair]] = {
    Act.RETRY: (
        "Thông báo lại vào hàng đợi hoặc webhook; hệ thống tự đến lấy thì hãy gọi điện.",
        "Tells its queue or webhook again; call whoever runs a system that fetches by itself.",
    ),
    Act.RELEASE: (
        "Cho đi tiếp những gì đang bị giữ hoặc tạm dừng.",
        "Lets go what is held or set aside.",
    ),
    Act.PARK: (
        "Tạm dừng: không giao ra nữa cho tới khi cho chuyển tiếp. Hoàn tác được.",
        "Sets aside: not given out until it is released. Can be undone.",
    ),
    Act.REDIRECT: (
        "Giao cho cơ quan khác thay cho nơi được ghi. Không hoàn tác được.",
        "Gives it to another office in the place of the one addressed. Cannot be undone.",
    ),
    Act.GIVE_UP: (
        "Kết thúc lượt giao và gửi bằng chứng cho nơi gửi. Không hoàn tác được.",
        "Ends the delivery, with evidence for the sender. Cannot be undone.",
    ),
}


def act_word(act: Act, lang: Lang) -> str:
    """Return the description of an operator action."""
    return _ACTS[act][0 if lang == "vi" else 1]


#: Labels of the pages in access log entries, by the first segment of the path.
_LOOKS: Final[Mapping[str, Pair]] = {
    "/document": ("trang của văn bản", "the document's page"),
    "/proof": ("tải bằng chứng", "downloaded a proof"),
    "/search": ("kết quả tìm văn bản", "search results"),
    "/stuck": ("danh sách văn bản vướng", "the list of stuck deliveries"),
}


def look_word(action: str, lang: Lang) -> str:
    """Return the label of the page in an access log entry, or "" for a CLI command."""
    pair = _LOOKS.get(action)
    if pair is None:
        return action if action.startswith("/") else ""
    return pair[0 if lang == "vi" else 1]


def priority_word(priority: int | None, lang: Lang) -> str:
    """Return the display label of a document priority."""
    if priority is None or not 0 <= priority < len(PRIORITIES):
        return "–"
    return PRIORITIES[priority][1 if lang == "vi" else 0]
