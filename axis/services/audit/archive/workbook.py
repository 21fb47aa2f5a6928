"""Define and write the workbook of an audit file, which shows its CSV rows to readers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import IO, Final, NamedTuple

from axis.errors import Lang
from axis.formats.spelling import capitalize_first
from axis.formats.writing import MarkedCell, create_workbook, write_sheet
from axis.ledger.note import parse_verifier_key
from axis.services.audit.archive.layout import (
    STATED_COLUMNS,
    STATED_TOTALS,
    AuditManifest,
    ProofLimits,
)
from axis.services.audit.labels import describe_value
from axis.services.audit.texts import TEXTS, say

#: Excel's limit, less the title and the headings.
MAX_SHEET_ROWS: Final = 1_048_576 - 4
_TIME, _NUMBER = ("Time", "Thời điểm", 22), ("Number", "Số, ký hiệu", 17)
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
    "command refused": "lệnh bị từ chối",
    "account locked": "tạm khóa tài khoản",
    "credentials reset": "cấp lại mật khẩu và mã xác thực",
}
#: For each table: the sheet's names, the number of printed columns, and the columns' headings.
SHEETS: Final[Mapping[str, tuple[tuple[str, str], int, Mapping[str, tuple[str, str, int]]]]] = {
    "documents": (
        ("Documents", "Văn bản"),
        8,
        {
            "sign": _NUMBER,
            "subject": ("Subject", "Trích yếu", 34),
            "sender_name": _SENDER,
            "office_name": _RECIPIENT,
            "local_time": ("Sent", "Thời điểm gửi", 22),
            "received_at": ("Received", "Thời điểm nhận", 22),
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


class Sheet(NamedTuple):
    """The content and the layout of a sheet."""

    name: str
    notes: Sequence[str]  #: the title and the lines below it
    headings: Sequence[str]
    rows: Iterable[Sequence[object]]
    widths: Sequence[int]
    printed: int = 0  #: the number of printed columns; default: all


def list_omitted_sheets(totals: Counter[str]) -> list[str]:
    """Return the tables that do not fit into a sheet."""
    return [table for table in SHEETS if totals[table] > MAX_SHEET_ROWS]


def list_sheets(
    manifest: AuditManifest,
    read_rows: Callable[[str], Iterator[dict[str, str]]],
    limits: ProofLimits,
    lang: Lang,
) -> list[Sheet]:
    """Return the totals, and a sheet for each table that the manifest does not omit."""
    pick, legend = int(lang == "vi"), say("legend").in_language(lang)
    key = say("key", key=parse_verifier_key(manifest.key).fingerprint)
    notes = [line.in_language(lang) for line in manifest.describe()]
    others = [line.in_language(lang) for line in (key, *manifest.list_omissions())]
    title = " – ".join(filter(None, (("Audit file", "Tệp kiểm toán")[pick], manifest.operator)))
    totals = Sheet(
        ("Totals", "Tổng hợp")[pick],
        [title, *notes, *others, legend],
        [("Figure", "Chỉ tiêu")[pick], ("Count", "Số lượng")[pick]],
        _list_totals(manifest.totals, lang),
        [110, 14],
    )
    return [totals] + [
        Sheet(
            names[pick],
            [names[pick], f"{'; '.join(notes[:2])}. {legend}"],
            [_get_heading(table, column, lang) for column in columns],
            _iter_cells(table, read_rows(table), limits, lang),
            [width for _, _, width in columns.values()],
            printed,
        )
        for table, (names, printed, columns) in SHEETS.items()
        if table not in manifest.omitted_sheets
    ]


def write_workbook(file: str | IO[bytes], sheets: Iterable[Sheet]) -> None:
    """Write sheets in bounded memory."""
    with create_workbook(file, constant_memory=True) as book:
        for name, notes, headings, rows, widths, printed in sheets:
            write_sheet(
                book, name, headings, rows, above=notes, widths=widths, printed=printed, wraps=True
            )


def _get_heading(table: str, column: str, lang: Lang) -> str:
    heading = str(SHEETS[table][2][column][lang == "vi"])
    if column == "description":
        return say("partly-stated", heading=heading).in_language(lang)
    is_stated = column in STATED_COLUMNS[table].split()
    return say("stated", heading=heading).in_language(lang) if is_stated else heading


def _list_totals(totals: Mapping[str, int], lang: Lang) -> list[tuple[str, object]]:
    rows: list[tuple[str, object]] = []
    for name in (name.removeprefix("total:") for name in TEXTS if name.startswith("total:")):
        count = totals.get(name, 0)
        label = say(f"total:{name}").in_language(lang)
        rows.append((label, MarkedCell(count) if name in STATED_TOTALS else count))
    prefix = "Bước" if lang == "vi" else "Step"
    for name, count in sorted(totals.items(), key=lambda item: (-item[1], item[0])):
        if name.startswith("event:"):
            event = describe_value("event", name.removeprefix("event:"), lang)
            rows.append((f"{prefix}: {event}", count))
    return rows


def _iter_cells(
    table: str, rows: Iterator[dict[str, str]], limits: ProofLimits, lang: Lang
) -> Iterator[list[object]]:
    words = _VIETNAMESE_WORDS if lang == "vi" else {}
    columns = SHEETS[table][2]
    for row in rows:
        if row.get("is_status"):  # the sheet of steps has them
            continue
        if "details" in columns:
            weak = describe_value("weak", row["weak"] or None, lang)
            details = (row["status_label"], row["reason_label"], row["who"], row["why"])
            row["details"] = "; ".join(filter(None, (*details, weak)))
        cells = {name: _convert_cell(name, row[name], words) for name in columns}
        for name in limits.list_columns(table, row):
            if cells.get(name) is not None:
                cells[name] = MarkedCell(cells[name])
        yield list(cells.values())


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
