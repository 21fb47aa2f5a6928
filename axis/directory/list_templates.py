"""Build blank lists of offices and reorganisation plans that can be filled in and imported."""

from __future__ import annotations

import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.writing import BYTE_ORDER_MARK, create_workbook, write_csv, write_sheet

_COLUMN_WIDTH: Final = 22


@dataclass(frozen=True, slots=True, kw_only=True)
class ListTemplate:
    """The texts of a blank table."""

    columns: Mapping[str, str]  #: column → its Vietnamese heading
    notes: Sequence[BilingualText]  #: the title and the instructions above the table of a workbook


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
        notes=(
            localize("List of offices"),
            localize(
                "Columns A to C are required. Example: H49.12 | UBND xã Ba Chẽ | commune | H49"
            ),
            localize(
                "Levels: central, provincial, commune. Kinds: committee, council, department, "
                "other."
            ),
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
        notes=(
            localize("Reorganisation plan", context="list template"),
            localize(
                "Example: merge | H49.1, H49.2 | H49.9=UBND xã Mới | 2025-07-01 | NQ "
                "1679/NQ-UBTVQH15"
            ),
            localize("Kinds: merge, split, rename, recode, move, close."),
            localize(
                "For a split, separate the successors with semicolons and name the default "
                "successor."
            ),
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
        notes = [note.in_language(lang) for note in template.notes]
        sheet = write_sheet(book, notes[0], headings, (), above=notes)
        # Text cells keep the leading zeros of codes and telephone numbers.
        sheet.set_column(0, len(headings) - 1, _COLUMN_WIDTH, book.add_format({"num_format": "@"}))
    return file.getvalue()
