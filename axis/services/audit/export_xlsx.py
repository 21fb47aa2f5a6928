"""Write export rows as a workbook for human readers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

from axis.bilingual import BilingualText
from axis.errors import Lang
from axis.formats.writing import create_workbook, write_sheet
from axis.services.audit.rows import ExportFilter, ExportRow
from axis.services.audit.texts import describe_period, say
from axis.store.checkpoints import SignedCheckpoint
from axis.trust.weaknesses import mark_sender

#: The columns that are printed, with their English and Vietnamese headings and their widths.
_PRINTED_COLUMNS: Final[Mapping[str, tuple[str, str, int]]] = {
    "index": ("Ledger index", "Số thứ tự", 10),
    "local_time": ("Time (Vietnam)", "Thời điểm (giờ Việt Nam)", 20),
    "sign": ("Document number", "Số, ký hiệu", 20),
    "kind_label": ("Message type", "Loại thông điệp", 17),
    "event_label": ("Event", "Sự kiện", 30),
    "sender_name": ("Sender", "Cơ quan gửi", 32),
    "served_name": ("Receiving office", "Cơ quan nhận", 32),
    "state_label": ("Delivery state at export", "Trạng thái chuyển phát khi xuất dữ liệu", 22),
    "status_label": ("Status", "Trạng thái xử lý", 22),
    "reason_label": ("Cause", "Nguyên nhân", 40),
}
#: The columns that follow them, for filtering and for finding a row's proof.
_REFERENCE_COLUMNS: Final[Mapping[str, tuple[str, str, int]]] = {
    "weak_label": ("Weak signature", "Chữ ký số yếu", 22),
    "sender": ("Sender's code", "Mã cơ quan gửi", 16),
    "served_code": ("Receiving office's code", "Mã cơ quan nhận", 16),
    "recipient": ("Code as addressed", "Mã nơi nhận ghi trong gói tin", 16),
    "recipient_name": ("Office as addressed", "Nơi nhận ghi trong gói tin", 36),
    "document_id": ("Document ID", "Mã định danh văn bản", 44),
    "package_id": ("Package ID", "Mã gói tin", 38),
    "delivery_id": ("Delivery ID", "Mã lượt chuyển phát", 38),
    "body": ("Package hash", "Mã băm gói tin", 68),
    "entry_id": ("Entry ID", "Mã bản ghi", 38),
    "leaf_hash": ("Entry hash", "Mã băm bản ghi", 68),
    "proof": ("Ledger year and index", "Năm và số thứ tự trong sổ cái", 16),
}
XLSX_COLUMNS: Final = {**_PRINTED_COLUMNS, **_REFERENCE_COLUMNS}
_TIME_COLUMN: Final = list(XLSX_COLUMNS).index("local_time")


def write_readable_xlsx(
    path: Path, rows: Iterable[ExportRow], *, lang: Lang, notes: Sequence[str]
) -> None:
    """Write rows that have readable columns to a workbook, below a title and ``notes``."""
    title = "Nhật ký gửi, nhận văn bản" if lang == "vi" else "Audit trail of documents"
    with create_workbook(str(path), constant_memory=True) as book:
        write_sheet(
            book,
            "Sổ cái" if lang == "vi" else "Ledger",
            [vi if lang == "vi" else en for en, vi, _ in XLSX_COLUMNS.values()],
            _iter_cells(rows, lang),
            above=[title, *notes],
            widths=[width for _, _, width in XLSX_COLUMNS.values()],
            printed=len(_PRINTED_COLUMNS),
        )


def _iter_cells(rows: Iterable[ExportRow], lang: Lang) -> Iterator[list[object]]:
    for row in rows:
        named = row | {  # an office that is not in the directory is shown by its code
            "sender_name": row["sender_name"] or row["sender"],
            "served_name": row["served_name"] or row["recipient_name"] or row["recipient"],
        }
        if row["weak"]:
            named["sender_name"] = mark_sender(str(named["sender_name"]), str(row["weak"]), lang)
        cells: list[object] = [named[name] for name in XLSX_COLUMNS]
        if row["local_time"]:
            cells[_TIME_COLUMN] = datetime.fromisoformat(str(row["local_time"]))
        yield cells


def describe_selection(
    choice: ExportFilter,
    *,
    operator: str,
    checkpoints: Sequence[SignedCheckpoint],
    filters: BilingualText,
    lang: Lang,
) -> list[str]:
    """Return the lines that tell a reader which rows an export contains."""
    lines = [describe_period(*choice.time_bounds), say("filters", filters=filters)]
    lines = lines[: 1 + bool(filters.en)]
    lines += [say("source", log=each.log, size=str(each.size)) for each in checkpoints]
    return [*filter(None, [operator]), *(line.in_language(lang) for line in lines)]
