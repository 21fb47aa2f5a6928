"""Read the visible sheets of a workbook as rows of text.

In a process of its own, this module reads any workbook from stdin and writes JSON Lines: the name
of each sheet, followed by its rows. If it exceeds its memory or time limit, only that process is
terminated.
"""

from __future__ import annotations

import io
import json
import sys
from collections.abc import Iterator
from datetime import date, datetime
from typing import Final

from python_calamine import (
    CalamineError,
    CalamineWorkbook,
    MergedCellsNotSupported,
    PasswordError,
    SheetTypeEnum,
    SheetVisibleEnum,
)

from axis.resource_limits import limit_parser_process

#: The resource limits of the subprocess.
MAX_MEMORY_BYTES: Final = 288 * 1024 * 1024
_MAX_CPU_SECONDS: Final = 20
#: The exit codes for a file that is not a workbook and for a password-protected workbook.
EXIT_NOT_A_WORKBOOK, EXIT_PASSWORD_PROTECTED = 3, 4


def read_visible_sheets(data: bytes) -> Iterator[tuple[str, Iterator[tuple[int, list[str]]]]]:
    """Yield the name and the numbered rows of each visible sheet.

    Raises:
        CalamineError: the data is not a workbook or is damaged.
    """
    with CalamineWorkbook.from_filelike(io.BytesIO(data)) as book:
        for sheet in book.sheets_metadata:
            if sheet.visible == SheetVisibleEnum.Visible and sheet.typ == SheetTypeEnum.WorkSheet:
                yield sheet.name, _iter_sheet_rows(book, sheet.name)


def _iter_sheet_rows(book: CalamineWorkbook, name: str) -> Iterator[tuple[int, list[str]]]:
    try:
        sheet = book.get_sheet_by_name(name, load_merged_cells=True)
        merged_ranges = sheet.merged_cell_ranges
    except MergedCellsNotSupported:  # an ODS file
        sheet = book.get_sheet_by_name(name, load_merged_cells=False)
        merged_ranges = []
    if sheet.start is None:
        return
    before = [""] * sheet.start[1]
    begins: dict[int, list[tuple[int, int]]] = {}  # merged cells that span several rows
    for (top, column), (bottom, _) in merged_ranges:
        if top < bottom:
            begins.setdefault(top + 1, []).append((column, bottom + 1))
    merged: dict[int, tuple[int, str]] = {}  # by column: the last row, and the value
    for number, cells in enumerate(sheet.iter_rows(), start=1):
        if any(cell != "" for cell in cells):
            row = before + [_format_cell(cell) for cell in cells]
            for column, (last, value) in merged.items():
                if number <= last:
                    row[column] = value
            for column, last in begins.get(number, ()):
                if column < len(row):
                    merged[column] = last, row[column]
            yield number, row


def _format_cell(cell: object) -> str:
    """Format a cell value as text.

    Whole numbers have no decimal places, and dates have the form ``2025-07-01``.
    """
    match cell:
        case str():
            return cell
        case float() if cell.is_integer():
            return str(int(cell))
        case bool():
            return str(cell).upper()
        case datetime():
            return cell.isoformat(sep=" ")
        case date():
            return cell.isoformat()
        case _:
            return str(cell)


def _main() -> int:
    limit_parser_process(memory_bytes=MAX_MEMORY_BYTES, cpu_s=_MAX_CPU_SECONDS)
    try:
        for name, rows in read_visible_sheets(sys.stdin.buffer.read()):
            print(json.dumps(name))
            for row in rows:
                print(json.dumps(row))
    except PasswordError:
        return EXIT_PASSWORD_PROTECTED
    except CalamineError as error:
        return 1 if "limit exceeded" in str(error) else EXIT_NOT_A_WORKBOOK
    return 0
