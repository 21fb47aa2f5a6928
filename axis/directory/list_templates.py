"""Build blank lists of offices and reorganisation plans that can be filled in and imported."""

from __future__ import annotations

import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import Lang
from axis.formats.writing import BYTE_ORDER_MARK, create_workbook, write_csv, write_sheet

_COLUMN_WIDTH: Final = 22


@dataclass(frozen=True, slots=True, kw_only=True)
class ListTemplate:
    """The texts of a blank table."""

    columns: Mapping[str, str]  #: column → its Vietnamese heading
    notes_vi: Sequence[str]  #: the title and the instructions above the table of a workbook
    notes_en: Sequence[str]


LIST_TEMPLATES: Final = {
    "offices": ListTemplate(
        columns={
            "code": "Mã định danh",
            "name": "Tên cơ quan",
            "level": "Cấp",
            "parent_code": "Mã cơ quan cấp trên",
            "kind": "Loại cơ quan",
            "valid_from": "Từ ngày",
            "email": "Thư điện tử",
            "phone": "Điện thoại",
            "address": "Địa chỉ",
        },
        notes_vi=(
            "Danh sách cơ quan",
            "Ba cột đầu là bắt buộc. Ví dụ: H49.12 | UBND xã Ba Chẽ | xã | H49",
            "Cấp: trung ương, tỉnh hoặc xã. Loại: UBND, HĐND, bộ, sở, phòng, Đảng hoặc khác.",
        ),
        notes_en=(
            "List of offices",
            "Columns A to C are required. Example: H49.12 | UBND xã Ba Chẽ | commune | H49",
            "Levels: central, provincial, commune. Kinds: committee, council, department, other.",
        ),
    ),
    "plan": ListTemplate(
        columns={
            "kind": "Hình thức sắp xếp",
            "from": "Mã cũ",
            "to": "Mã mới",
            "effective": "Ngày hiệu lực",
            "legal_basis": "Căn cứ pháp lý",
            "name": "Tên mới",
            "parent": "Mã cấp trên",
            "default": "Mặc định",
            "system": "Hệ thống",
        },
        notes_vi=(
            "Phương án sắp xếp tổ chức",
            "Ví dụ: sáp nhập | H49.1, H49.2 | H49.9=UBND xã Mới | 01/07/2025 | NQ 1679/NQ-UBTVQH15",
            "Hình thức: sáp nhập, chia tách, đổi tên, đổi mã, chuyển cấp trên hoặc giải thể.",
            "Khi chia tách, ghi các mã mới cách nhau bằng dấu chấm phẩy và ghi nơi nhận mặc định.",
        ),
        notes_en=(
            "Reorganisation plan",
            "Example: merge | H49.1, H49.2 | H49.9=UBND xã Mới | 2025-07-01 | NQ 1679/NQ-UBTVQH15",
            "Kinds: merge, split, rename, recode, move, close.",
            "For a split, separate the successors with semicolons and name the default successor.",
        ),
    ),
}


def build_list_template(kind: str, lang: Lang, *, as_workbook: bool) -> bytes:
    """Return one of ``LIST_TEMPLATES`` as an Excel workbook or a CSV file, without rows."""
    template = LIST_TEMPLATES[kind]
    headings = list(template.columns.values() if lang == "vi" else template.columns)
    if not as_workbook:
        text = io.StringIO(newline="")
        write_csv(text, [headings])
        return (BYTE_ORDER_MARK + text.getvalue()).encode()
    file = io.BytesIO()
    with create_workbook(file) as book:
        notes = template.notes_vi if lang == "vi" else template.notes_en
        sheet = write_sheet(book, notes[0], headings, (), above=notes)
        # Text cells keep the leading zeros of codes and telephone numbers.
        sheet.set_column(0, len(headings) - 1, _COLUMN_WIDTH, book.add_format({"num_format": "@"}))
    return file.getvalue()
