"""Write the workbook of an audit file, which shows its CSV rows to readers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from axis.errors import Lang
from axis.formats.spelling import capitalize_first
from axis.formats.writing import create_workbook, write_sheet
from axis.ledger.note import parse_verifier_key
from axis.services.audit.archive.layout import AuditManifest, iter_table_rows
from axis.services.audit.labels import describe_value
from axis.services.audit.texts import TEXTS, say

#: Excel's limit, less the title and the headings.
MAX_SHEET_ROWS: Final = 1_048_576 - 4
_TIME, _NUMBER = ("Time", "Thời điểm", 19), ("Number", "Số, ký hiệu", 17)
_SENDER, _RECIPIENT = ("Sender", "Nơi gửi", 20), ("Recipient", "Nơi nhận", 20)
_ACCOUNT, _REASON = ("Account", "Tài khoản", 14), ("Reason", "Lý do", 40)
_ENTRY: Final = ("Ledger entry", "Bản ghi sổ cái", 14)
_VIETNAMESE_WORDS: Final = {
    "yes": "có",
    "no": "không",
    "sign-in": "đăng nhập",
    "sign-in failed": "đăng nhập thất bại",
    "sign-out": "đăng xuất",
    "password changed": "đổi mật khẩu",
    "password change failed": "đổi mật khẩu thất bại",
    "account locked": "tạm khóa tài khoản",
    "credentials reset": "cấp lại mật khẩu và mã xác thực",
}
#: For each table: the sheet's names, the number of printed columns, and the columns' headings.
_SHEETS: Final[Mapping[str, tuple[tuple[str, str], int, Mapping[str, tuple[str, str, int]]]]] = {
    "documents": (
        ("Documents", "Văn bản"),
        8,
        {
            "sign": _NUMBER,
            "subject": ("Subject", "Trích yếu", 34),
            "sender_name": _SENDER,
            "office_name": _RECIPIENT,
            "local_time": ("Sent", "Thời điểm gửi", 19),
            "received_at": ("Received", "Thời điểm nhận", 19),
            "delay_s": ("Delay", "Thời gian chuyển", 11),
            "state_label": ("State at export", "Trạng thái khi xuất", 15),
            "status_label": ("Last status", "Trạng thái xử lý", 30),
            "reason_label": ("Cause", "Nguyên nhân", 60),
            "kind_label": ("Message type", "Loại thông điệp", 16),
            "counted": ("Counted in the totals", "Tính vào tổng số", 12),
            "sender": ("Sender's code", "Mã nơi gửi", 16),
            "office_code": ("Recipient's code", "Mã nơi nhận", 16),
            "proof": _ENTRY,
        },
    ),
    "steps": (
        ("Steps", "Các bước"),
        7,
        {
            "local_time": _TIME,
            "sign": _NUMBER,
            "kind_label": ("Message type", "Loại thông điệp", 12),
            "event_label": ("Event", "Sự kiện", 26),
            "sender_name": _SENDER,
            "office_name": _RECIPIENT,
            "details": ("Details", "Chi tiết", 28),
            "proof": _ENTRY,
            "late": ("Recorded late", "Ghi muộn", 10),
        },
    ),
    "changes": (
        ("Administrative changes", "Thay đổi quản trị"),
        5,
        {
            "local_time": _TIME,
            "who": _ACCOUNT,
            "description": ("Change", "Nội dung", 80),
            "approved_by": ("Approver", "Người phê duyệt", 14),
            "proof": _ENTRY,
            "why": _REASON,
            "command": ("Command", "Lệnh", 24),
            "proven": ("Matches the ledger", "Khớp với sổ cái", 10),
        },
    ),
    "access": (
        ("Access", "Truy cập"),
        6,
        {
            "local_time": _TIME,
            "who": _ACCOUNT,
            "action": ("Action", "Thao tác", 24),
            "sign": _NUMBER,
            "criteria": ("Details", "Chi tiết", 36),
            "why": _REASON,
        },
    ),
}


def write_workbook(
    path: Path,
    manifest: AuditManifest,
    parts: Mapping[str, Sequence[Path]],
    lang: Lang,
    count_row: Callable[[], None],
) -> None:
    """Write the totals, and a sheet for each table that the manifest does not omit."""
    pick = int(lang == "vi")
    key = say("key", key=parse_verifier_key(manifest.key).fingerprint)
    notes = [line.in_language(lang) for line in manifest.describe()]
    others = [line.in_language(lang) for line in (key, *manifest.list_omissions())]
    title = " – ".join(filter(None, (("Audit file", "Tệp kiểm toán")[pick], manifest.operator)))
    with create_workbook(str(path), constant_memory=True) as book:
        write_sheet(
            book,
            ("Totals", "Tổng hợp")[pick],
            [("Figure", "Chỉ tiêu")[pick], ("Count", "Số lượng")[pick]],
            _list_totals(manifest.totals, lang),
            above=[title, *notes, *others],
            widths=[110, 14],
            wraps=True,
        )
        for table, (names, printed, columns) in _SHEETS.items():
            if table not in manifest.omitted_sheets:
                write_sheet(
                    book,
                    names[pick],
                    [str(heading[pick]) for heading in columns.values()],
                    _iter_cells(table, parts[table], lang, count_row),
                    above=[names[pick], "; ".join(notes[:2])],
                    widths=[width for _, _, width in columns.values()],
                    printed=printed,
                    wraps=True,
                )


def _list_totals(totals: Mapping[str, int], lang: Lang) -> list[tuple[str, int]]:
    names = [name.removeprefix("total:") for name in TEXTS if name.startswith("total:")]
    rows = [(say(f"total:{name}").in_language(lang), totals.get(name, 0)) for name in names]
    prefix = "Bước" if lang == "vi" else "Step"
    for name, count in sorted(totals.items(), key=lambda item: -item[1]):
        if name.startswith("event:"):
            label = describe_value("event", name.removeprefix("event:"), lang)
            rows.append((f"{prefix}: {label}", count))
    return rows


def _iter_cells(
    table: str, parts: Sequence[Path], lang: Lang, count_row: Callable[[], None]
) -> Iterator[list[object]]:
    words = _VIETNAMESE_WORDS if lang == "vi" else {}
    columns = _SHEETS[table][2]
    for part in parts:
        with part.open("rb") as file:
            for row in filter(None, iter_table_rows(file, table)):
                if row.get("is_status"):  # the sheet of steps has them
                    continue
                count_row()
                if "details" in columns:
                    weak = describe_value("weak", row["weak"] or None, lang)
                    details = (row["status_label"], row["reason_label"], row["who"], row["why"])
                    row["details"] = "; ".join(filter(None, (*details, weak)))
                yield [_convert_cell(name, row[name], words) for name in columns]


def _convert_cell(column: str, text: str, words: Mapping[str, str]) -> object:
    if not text:
        return None
    if column in ("local_time", "received_at"):
        return datetime.fromisoformat(text)
    if column in ("counted", "late", "proven", "action"):
        return words.get(text, text)
    if column == "delay_s":
        return timedelta(seconds=max(int(text), 0))
    return capitalize_first(text) if column.endswith("_label") else text
