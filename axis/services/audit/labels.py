"""Add readable columns to export rows: office names, Vietnam time and translated terms."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from functools import cache, lru_cache
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, untranslated
from axis.delivery.labels import BUSINESS_STATUS_LABELS, DELIVERY_STATE_LABELS
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import describe_reason
from axis.directory.records import find_valid_fact, get_code_at, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.envelope.types.registry import load_bundled_types
from axis.errors import Lang
from axis.ledger.events import LedgerEvent
from axis.services.audit.rows import ExportRow, get_event_name
from axis.trust.weaknesses import WEAKNESS_LABELS

#: Each label is given in English and in Vietnamese, in that order.
EVENT_LABELS: Final[Mapping[LedgerEvent, BilingualText]] = {
    LedgerEvent.SUBMISSION_ACCEPTANCE: BilingualText(
        en="accepted by the axis", vi="Trục tiếp nhận gói tin"
    ),
    LedgerEvent.SUBMISSION_REJECTION: BilingualText(
        en="refused by the axis", vi="Trục từ chối gói tin"
    ),
    LedgerEvent.RELAY_ACCEPTANCE: BilingualText(
        en="accepted by the peer", vi="trục liên kết tiếp nhận"
    ),
    LedgerEvent.RELAY_REJECTION: BilingualText(
        en="refused by the peer", vi="trục liên kết từ chối"
    ),
    LedgerEvent.RELAY_FAILURE: BilingualText(
        en="transfer to the peer failed", vi="chuyển sang trục liên kết thất bại"
    ),
    LedgerEvent.CONSIGNMENT_ACCEPTANCE: BilingualText(
        en="registered by the recipient", vi="nơi nhận vào sổ"
    ),
    LedgerEvent.CONSIGNMENT_REJECTION: BilingualText(
        en="refused by the recipient", vi="nơi nhận từ chối"
    ),
    LedgerEvent.ACCEPTANCE_REJECTION_EXPIRY: BilingualText(
        en="no reply in time", vi="hết thời hạn phản hồi"
    ),
    LedgerEvent.CONTENT_CONSIGNMENT: BilingualText(
        en="queued for the recipient", vi="chuyển vào hộp thư nơi nhận"
    ),
    LedgerEvent.CONTENT_CONSIGNMENT_FAILURE: BilingualText(
        en="delivery failed", vi="chuyển phát thất bại"
    ),
    LedgerEvent.CONSIGNMENT_NOTIFICATION: BilingualText(
        en="recipient notified", vi="thông báo cho nơi nhận"
    ),
    LedgerEvent.CONSIGNMENT_NOTIFICATION_FAILURE: BilingualText(
        en="notification of the recipient failed", vi="thông báo cho nơi nhận thất bại"
    ),
    LedgerEvent.CONSIGNMENT_HELD: BilingualText(en="held", vi="tạm giữ"),
    LedgerEvent.CONSIGNMENT_RELEASED: BilingualText(en="released", vi="cho chuyển tiếp"),
    LedgerEvent.CONSIGNMENT_PARKED: BilingualText(en="parked", vi="tạm dừng"),
    LedgerEvent.CONSIGNMENT_RECALLED: BilingualText(en="recalled", vi="thu hồi"),
    LedgerEvent.CONSIGNMENT_REDIRECTED: BilingualText(en="redirected", vi="chuyển hướng"),
    LedgerEvent.CONTENT_FETCH: BilingualText(
        en="fetched by the receiving system", vi="hệ thống nhận đã tải về"
    ),
    LedgerEvent.CONTENT_HANDOVER: BilingualText(
        en="confirmed by the receiving system", vi="hệ thống nhận đã xác nhận"
    ),
    LedgerEvent.CONTENT_HANDOVER_FAILURE: BilingualText(
        en="not accepted by the receiving system", vi="hệ thống nhận không tiếp nhận"
    ),
    LedgerEvent.BUSINESS_STATUS: BilingualText(
        en="status reported", vi="phản hồi trạng thái xử lý"
    ),
    LedgerEvent.CHANGE_REQUEST: BilingualText(en="change requested", vi="yêu cầu thay đổi"),
    LedgerEvent.DEADLINE_REMINDER: BilingualText(en="deadline reminder", vi="nhắc hạn xử lý"),
    LedgerEvent.ATTACHMENT_CHECK: BilingualText(
        en="attachment checked", vi="kiểm tra tệp đính kèm"
    ),
    LedgerEvent.BODY_PURGE: BilingualText(en="content deleted", vi="xóa nội dung gói tin"),
    LedgerEvent.LEGAL_HOLD: BilingualText(en="legal hold placed", vi="áp dụng lệnh bảo lưu"),
    LedgerEvent.LEGAL_HOLD_LIFTED: BilingualText(en="legal hold lifted", vi="gỡ lệnh bảo lưu"),
    LedgerEvent.LEDGER_CONTINUATION: BilingualText(en="ledger continued", vi="nối tiếp sổ cái"),
    LedgerEvent.LEDGER_GAP: BilingualText(en="gap in the ledger", vi="sổ cái bị gián đoạn"),
    LedgerEvent.KEY_CHANGE: BilingualText(en="ledger key changed", vi="thay khóa sổ cái"),
    LedgerEvent.LEDGER_EXPORT: BilingualText(
        en="export for an auditor", vi="xuất dữ liệu kiểm toán"
    ),
    LedgerEvent.ADMINISTRATIVE_ACT: BilingualText(
        en="administrative action", vi="thao tác quản trị"
    ),
    LedgerEvent.READINGS_RECORDED: BilingualText(
        en="access log recorded", vi="ghi sổ nhật ký truy cập"
    ),
    LedgerEvent.READINGS_PURGE: BilingualText(en="access log deleted", vi="xóa nhật ký truy cập"),
}
#: The reasons that are neither delivery causes nor error codes.
_REASON_LABELS: Final[Mapping[str, BilingualText]] = {
    "due-soon": BilingualText(en="a reply is due soon", vi="sắp đến hạn trả lời"),
    "late-remind": BilingualText(en="overdue", vi="quá hạn"),
    "late-escalate": BilingualText(
        en="still overdue after a reminder", vi="vẫn quá hạn sau khi được nhắc"
    ),
    "misdelivered": BilingualText(
        en="a revoked directory change had sent it elsewhere",
        vi="bị chuyển nhầm theo một thay đổi danh mục đã hủy",
    ),
    "moved-here": BilingualText(
        en="the recipient has moved to this axis", vi="nơi nhận đã chuyển sang Trục"
    ),
    "reordered": BilingualText(
        en="queued again to keep the order of versions",
        vi="xếp lại hàng đợi để giữ đúng thứ tự các phiên bản",
    ),
    "given-again": BilingualText(
        en="given again after the office had been asked to return it",
        vi="được gửi lại sau khi nơi nhận đã nhận yêu cầu thu hồi",
    ),
    "national-sender": BilingualText(
        en="sender reported by the national axis", vi="nơi gửi theo Trục quốc gia"
    ),
    **DELIVERY_DOUBTS,
    "possible-duplicate": BilingualText(en="may have arrived twice", vi="có thể đến hai lần"),
    "possible-copy": BilingualText(
        en="may arrive with the copy for others", vi="có thể đến cùng bản gửi nơi khác"
    ),
    "registered": BilingualText(
        en="the recipient has registered the document", vi="nơi nhận đã vào sổ văn bản đến"
    ),
}
LABELS_BY_COLUMN: Final[Mapping[str, Mapping[str, BilingualText]]] = {
    "event": {get_event_name(event): pair for event, pair in EVENT_LABELS.items()},
    "state": {state.value: pair for state, pair in DELIVERY_STATE_LABELS.items()},
    "refusal": {  # the state of a refused package
        "refused": EVENT_LABELS[LedgerEvent.SUBMISSION_REJECTION],
        "resubmitted": BilingualText(
            en="refused, and submitted again", vi="bị từ chối, sau đó được gửi lại"
        ),
    },
    # Stored audit files are verified with these words, which are those of the standard.
    "status": {
        **BUSINESS_STATUS_LABELS,
        "13": BilingualText(en="13, recall requested", vi="13, yêu cầu lấy lại văn bản"),
        "15": BilingualText(
            en="15, update or recall accepted", vi="15, đồng ý cập nhật hoặc lấy lại"
        ),
        "16": BilingualText(
            en="16, update or recall refused", vi="16, từ chối cập nhật hoặc lấy lại"
        ),
    },
    "reason": _REASON_LABELS,
    "weak": WEAKNESS_LABELS,
}


@lru_cache(maxsize=4096)
def describe_value(column: str, value: str | None, lang: Lang) -> str | None:
    """Return the readable form of a code in an export column, or the code if it has none."""
    if value is None:
        return None
    if column == "reason" and value not in _REASON_LABELS:
        return describe_reason(value, lang)
    labels = _load_type_labels() if column == "kind" else LABELS_BY_COLUMN[column]
    return labels.get(value, untranslated(value)).in_language(lang)


def add_readable_columns(row: ExportRow, directory: Directory, lang: Lang) -> ExportRow:
    """Return an export row with its readable columns. Offices are named as of the row's time."""
    at = datetime.fromisoformat(str(row["time"]))
    served_code, served_name = identify_office(directory, row["served"], at)
    return row | {
        "local_time": at.astimezone(VIETNAM_TIMEZONE).isoformat(" ", "seconds")[:19],
        "event_label": describe_value("event", row["event"], lang),
        "kind_label": describe_value("kind", row["kind"], lang),
        "sender_name": identify_office(directory, row["sender"], at)[1],
        "recipient_name": identify_office(directory, row["recipient"], at)[1],
        "served_code": served_code,
        "served_name": served_name,
        "state_label": describe_value("state", row["state"], lang),
        "status_label": describe_value("status", row["status"], lang),
        "reason_label": describe_value("reason", row["reason"], lang),
        "weak_label": describe_value("weak", row["weak"], lang),
    }


def identify_office(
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
def _load_type_labels() -> dict[str, BilingualText]:
    """Return the names of the bundled message types. An auditor's login cannot read the others."""
    types = load_bundled_types()
    names = {key.partition("/")[0] for key in types.active()}
    return {name: types.ruling(name).name for name in names}
