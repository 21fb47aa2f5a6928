"""Add readable columns to export rows: office names, Vietnam time and translated terms."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from functools import cache, lru_cache
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.delivery.causes import describe_reason
from axis.directory.records import find_valid_fact, get_code_at, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.envelope.types.registry import load_bundled_types
from axis.errors import Lang
from axis.ledger.events import LedgerEvent
from axis.services.audit.rows import ExportRow, get_event_name
from axis.services.search.trace.summary import DELIVERY_STATE_LABELS
from axis.services.search.trace.timeline import BUSINESS_STATUS_LABELS
from axis.trust.values import SignatureWeakness

#: Each label is given in English and in Vietnamese, in that order.
EVENT_LABELS: Final[Mapping[LedgerEvent, tuple[str, str]]] = {
    LedgerEvent.SUBMISSION_ACCEPTANCE: ("accepted by the axis", "Trục tiếp nhận gói tin"),
    LedgerEvent.SUBMISSION_REJECTION: ("refused by the axis", "Trục từ chối gói tin"),
    LedgerEvent.RELAY_ACCEPTANCE: ("accepted by the peer", "trục liên kết tiếp nhận"),
    LedgerEvent.RELAY_REJECTION: ("refused by the peer", "trục liên kết từ chối"),
    LedgerEvent.RELAY_FAILURE: (
        "transfer to the peer failed",
        "chuyển sang trục liên kết thất bại",
    ),
    LedgerEvent.CONSIGNMENT_ACCEPTANCE: ("registered by the recipient", "nơi nhận vào sổ"),
    LedgerEvent.CONSIGNMENT_REJECTION: ("refused by the recipient", "nơi nhận từ chối"),
    LedgerEvent.ACCEPTANCE_REJECTION_EXPIRY: ("no reply in time", "hết thời hạn phản hồi"),
    LedgerEvent.CONTENT_CONSIGNMENT: ("queued for the recipient", "chuyển vào hộp thư nơi nhận"),
    LedgerEvent.CONTENT_CONSIGNMENT_FAILURE: ("delivery failed", "chuyển phát thất bại"),
    LedgerEvent.CONSIGNMENT_NOTIFICATION: ("recipient notified", "thông báo cho nơi nhận"),
    LedgerEvent.CONSIGNMENT_NOTIFICATION_FAILURE: (
        "notification of the recipient failed",
        "thông báo cho nơi nhận thất bại",
    ),
    LedgerEvent.CONSIGNMENT_HELD: ("held", "tạm giữ"),
    LedgerEvent.CONSIGNMENT_RELEASED: ("released", "cho chuyển tiếp"),
    LedgerEvent.CONSIGNMENT_PARKED: ("parked", "tạm dừng"),
    LedgerEvent.CONSIGNMENT_RECALLED: ("recalled", "thu hồi"),
    LedgerEvent.CONSIGNMENT_REDIRECTED: ("redirected", "chuyển hướng"),
    LedgerEvent.CONTENT_FETCH: ("fetched by the receiving system", "hệ thống nhận đã tải về"),
    LedgerEvent.CONTENT_HANDOVER: (
        "confirmed by the receiving system",
        "hệ thống nhận đã xác nhận",
    ),
    LedgerEvent.CONTENT_HANDOVER_FAILURE: (
        "not accepted by the receiving system",
        "hệ thống nhận không tiếp nhận",
    ),
    LedgerEvent.BUSINESS_STATUS: ("status reported", "phản hồi trạng thái xử lý"),
    LedgerEvent.CHANGE_REQUEST: ("change requested", "yêu cầu thay đổi"),
    LedgerEvent.DEADLINE_REMINDER: ("deadline reminder", "nhắc hạn xử lý"),
    LedgerEvent.ATTACHMENT_CHECK: ("attachment checked", "kiểm tra tệp đính kèm"),
    LedgerEvent.BODY_PURGE: ("content deleted", "xóa nội dung gói tin"),
    LedgerEvent.LEGAL_HOLD: ("legal hold placed", "áp dụng lệnh bảo lưu"),
    LedgerEvent.LEGAL_HOLD_LIFTED: ("legal hold lifted", "gỡ lệnh bảo lưu"),
    LedgerEvent.LEDGER_CONTINUATION: ("ledger continued", "nối tiếp sổ cái"),
    LedgerEvent.KEY_CHANGE: ("ledger key changed", "thay khóa sổ cái"),
    LedgerEvent.LEDGER_EXPORT: ("export for an auditor", "xuất dữ liệu kiểm toán"),
    LedgerEvent.ADMINISTRATIVE_ACT: ("administrative action", "thao tác quản trị"),
    LedgerEvent.READINGS_RECORDED: ("access log recorded", "ghi sổ nhật ký truy cập"),
    LedgerEvent.READINGS_PURGE: ("access log deleted", "xóa nhật ký truy cập"),
}
_WEAKNESS_LABELS: Final[Mapping[str, tuple[str, str]]] = {
    SignatureWeakness.SHA1: ("signed with SHA-1", "chữ ký số dùng SHA-1"),
    SignatureWeakness.UNSIGNED: ("not signed", "không ký số"),
    SignatureWeakness.UNREGISTERED: ("unregistered certificate", "chứng thư số chưa đăng ký"),
    SignatureWeakness.AUTHORITY: (
        "first-generation (G1) certificate",
        "chứng thư số thế hệ thứ nhất (G1)",
    ),
}
#: The reasons that are neither delivery causes nor error codes.
_REASON_LABELS: Final[Mapping[str, tuple[str, str]]] = {
    "due-soon": ("a reply is due soon", "sắp đến hạn trả lời"),
    "late-remind": ("overdue", "quá hạn"),
    "late-escalate": ("still overdue after a reminder", "vẫn quá hạn sau khi được nhắc"),
    "misdelivered": (
        "a revoked directory change had sent it elsewhere",
        "bị chuyển nhầm theo một thay đổi danh mục đã hủy",
    ),
    "reordered": (
        "queued again to keep the order of versions",
        "xếp lại hàng đợi để giữ đúng thứ tự các phiên bản",
    ),
    "national-sender": ("sender reported by the national axis", "nơi gửi theo Trục quốc gia"),
    "national-axis": ("reported by the national axis", "theo thông báo của Trục quốc gia"),
    "possible-duplicate": ("may have arrived twice", "có thể đến hai lần"),
    "possible-copy": ("may arrive with the copy for others", "có thể đến cùng bản gửi nơi khác"),
    "registered": ("the recipient has registered the document", "nơi nhận đã vào sổ văn bản đến"),
}
_LABELS_BY_COLUMN: Final[Mapping[str, Mapping[str, tuple[str, str]]]] = {
    "event": {get_event_name(event): pair for event, pair in EVENT_LABELS.items()},
    "state": {state.value: pair for state, pair in DELIVERY_STATE_LABELS.items()},
    "status": BUSINESS_STATUS_LABELS,
    "reason": _REASON_LABELS,
    "weak": _WEAKNESS_LABELS,
}


@lru_cache(maxsize=4096)
def describe_value(column: str, value: str | None, lang: Lang) -> str | None:
    """Return the readable form of a code in an export column, or the code if it has none."""
    if value is None:
        return None
    if column == "reason" and value not in _REASON_LABELS:
        return describe_reason(value, lang)
    labels = _load_type_labels() if column == "kind" else _LABELS_BY_COLUMN[column]
    return labels.get(value, (value, value))[lang == "vi"]


def add_readable_columns(row: ExportRow, directory: Directory, lang: Lang) -> ExportRow:
    """Return an export row with its readable columns. Offices are named as of the row's time."""
    at = datetime.fromisoformat(str(row["time"]))
    served_code, served_name = _identify_office(directory, row["served"], at)
    return row | {
        "local_time": at.astimezone(VIETNAM_TIMEZONE).isoformat(" ", "seconds")[:19],
        "event_label": describe_value("event", row["event"], lang),
        "kind_label": describe_value("kind", row["kind"], lang),
        "sender_name": _identify_office(directory, row["sender"], at)[1],
        "recipient_name": _identify_office(directory, row["recipient"], at)[1],
        "served_code": served_code,
        "served_name": served_name,
        "state_label": describe_value("state", row["state"], lang),
        "status_label": describe_value("status", row["status"], lang),
        "reason_label": describe_value("reason", row["reason"], lang),
        "weak_label": describe_value("weak", row["weak"], lang),
    }


def _identify_office(
    directory: Directory, id_or_code: str | int | None, at: datetime
) -> tuple[str | None, str | None]:
    """Return an office's code and name. A closed office has its last code and name."""
    if id_or_code is None:
        return None, None
    key, t = str(id_or_code), to_micros(at)
    record = directory.get_record(key)
    if record is None:
        holders = [fact for fact in directory.get_code_holders(key) if fact.start <= t]
        if not holders:
            return key, None
        record = directory.get_record((find_valid_fact(holders, t) or holders[-1]).office_id)
        assert record is not None  # noqa: S101  every code belongs to an office
    return get_code_at(record, t) or key, get_name_at(record, t) or None


@cache
def _load_type_labels() -> dict[str, tuple[str, str]]:
    """Return the names of the bundled message types. An auditor's login cannot read the others."""
    types = load_bundled_types()
    names = {key.partition("/")[0] for key in types.active()}
    return {name: (types.ruling(name).name.en, types.ruling(name).name.vi) for name in names}
