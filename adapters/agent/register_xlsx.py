"""Write a register as an Excel workbook that prints on A4 landscape pages."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from itertools import zip_longest
from typing import IO, Any, Final

from xlsxwriter import Workbook
from xlsxwriter.exceptions import FileCreateError

from adapters.agent.register_layout import CoverLine, RegisterCell, RegisterLayout, format_cell
from axis.errors import AxisError
from axis.formats.writing import MAX_ROW_HEIGHT_PT, create_workbook

_MAX_SHEET_ROWS: Final = 1_048_576  #: Excel's limit
_FIRST_EXCEL_DAY: Final = date(1900, 3, 1)  #: spreadsheet programs disagree about earlier dates
_HEADER_ROWS: Final = 2
_A4: Final = 9
_PIXELS_PER_MM: Final = 96 / 25.4
_POINTS_PER_MM: Final = 72 / 25.4
#: This many characters for each millimetre of a column's width fit in Excel's highest row.
_CELL_CHARACTERS_PER_MM: Final = 9
#: Generous average widths of a character, which allow for a wider substitute font.
_LOWER_CASE_MM, _UPPER_CASE_MM = 1.85, 2.7
_LINE_HEIGHT_PT: Final = 13
_MIN_ROW_LINES: Final = 2  #: leaves room for a signature
_HEADING_LINES: Final = 3
_COVER_WIDTH_MM: Final = 265
_COVER_LINE_CHARACTERS: Final = 70
_FONT: Final = {"font_name": "Times New Roman", "font_size": 10}
_CELL: Final = {**_FONT, "border": 1, "valign": "top", "text_wrap": True}
_CENTRED: Final = {**_CELL, "align": "center"}


def write_register_xlsx(
    file: IO[bytes], layout: RegisterLayout, rows: Iterable[Sequence[RegisterCell]]
) -> None:
    """Write the cover and the table of a register as two sheets, reading the rows once.

    Raises:
        AxisError: ``export.too-large``: the rows do not fit in a sheet.
    """
    try:
        with create_workbook(file, constant_memory=True) as book:
            book.set_properties({"title": layout.footer})
            cover = _add_sheet(book, layout.format_label("cover"))
            table = _add_sheet(book, layout.title)
            _write_header(book, table, layout)
            first, last = _write_rows(book, table, layout, rows)
            _write_cover(book, cover, layout.build_cover(first, last))
            table.activate()
    except FileCreateError as error:
        raise error.args[0] from None  # the OSError that the library wrapped


def _add_sheet(book: Workbook, name: str) -> Any:
    sheet = book.add_worksheet(name)
    sheet.set_landscape()
    sheet.set_paper(_A4)
    sheet.set_margins(left=0.47, right=0.47, top=0.7, bottom=0.6)  # inches
    sheet.center_horizontally()
    sheet.fit_to_pages(1, 0)
    return sheet


def _write_cover(book: Workbook, sheet: Any, lines: Sequence[CoverLine]) -> None:
    sheet.hide_gridlines(2)
    sheet.fit_to_pages(1, 1)
    sheet.set_column_pixels(0, 0, round(_COVER_WIDTH_MM * _PIXELS_PER_MM))
    for place, line in enumerate(lines):
        style = {**_FONT, "font_size": line.size_pt, "bold": line.is_bold, "align": "center"}
        text_height = math.ceil(len(line.text) / _COVER_LINE_CHARACTERS) * line.size_pt * 1.4
        sheet.set_row(place, line.space_above_mm * _POINTS_PER_MM + text_height)
        sheet.write_string(place, 0, line.text, book.add_format({**style, "text_wrap": True}))


def _write_header(book: Workbook, sheet: Any, layout: RegisterLayout) -> None:
    heading_format = book.add_format({**_CENTRED, "bold": True, "valign": "vcenter"})
    number_format = book.add_format({**_CENTRED, "italic": True})
    for place, column in enumerate(layout.columns):
        sheet.set_column_pixels(place, place, round(column.width_mm * _PIXELS_PER_MM))
    sheet.set_row(0, _HEADING_LINES * _LINE_HEIGHT_PT + 3)
    sheet.write_row(0, 0, layout.headings, heading_format)
    sheet.write_row(1, 0, [f"({n + 1})" for n in range(len(layout.columns))], number_format)
    sheet.freeze_panes(_HEADER_ROWS, 0)
    sheet.repeat_rows(0, _HEADER_ROWS - 1)
    font = '&"Times New Roman,Regular"&8'
    sheet.set_footer(f"&L{font}{layout.footer}&R{font}&P/&N")


def _write_rows(
    book: Workbook, sheet: Any, layout: RegisterLayout, rows: Iterable[Sequence[RegisterCell]]
) -> tuple[RegisterCell, RegisterCell]:
    """Write the rows, and return the numbers of the first and the last document."""
    # With the quote prefix, text does not become a formula even when a user edits its cell.
    text_format = book.add_format({**_CELL, "quote_prefix": True})
    blank_format = book.add_format(_CELL)
    date_format = book.add_format({**_CENTRED, "num_format": r"dd\/mm\/yyyy"})
    number_format = book.add_format({**_CENTRED, "num_format": "00"})
    first: RegisterCell = None
    last: RegisterCell = None
    line = _HEADER_ROWS
    for row in rows:
        last = row[layout.number_column]
        first = last if first is None else first
        for part in _divide_row(layout, row):
            if line == _MAX_SHEET_ROWS:
                raise AxisError("export.too-large", limit=_MAX_SHEET_ROWS)
            sheet.set_row(line, _estimate_row_height(layout, part))
            for place, value in enumerate(part):
                if isinstance(value, date) and value >= _FIRST_EXCEL_DAY:
                    sheet.write_datetime(line, place, value, date_format)
                elif isinstance(value, int):
                    sheet.write_number(line, place, value, number_format)
                elif value:
                    sheet.write_string(line, place, format_cell(value), text_format)
                else:
                    sheet.write_blank(line, place, None, blank_format)
            line += 1
    last_column = len(layout.columns) - 1
    if first is None:
        note_format = book.add_format({**_CENTRED, "italic": True})
        sheet.merge_range(line, 0, line, last_column, layout.format_label("empty"), note_format)
    else:
        sheet.autofilter(_HEADER_ROWS - 1, 0, line - 1, last_column)
    return first, last


def _divide_row(
    layout: RegisterLayout, row: Sequence[RegisterCell]
) -> Iterator[Sequence[RegisterCell]]:
    """Yield a row, followed by continuation rows for text that one row cannot display."""
    cells: list[Sequence[RegisterCell]] = []
    for value, column in zip(row, layout.columns, strict=True):
        limit = column.width_mm * _CELL_CHARACTERS_PER_MM
        if isinstance(value, str) and len(value) > limit:
            cells.append(textwrap.wrap(format_cell(value), limit, break_on_hyphens=False))
        else:
            cells.append([value])
    for number, part in enumerate(zip_longest(*cells)):
        is_marked = number and part[0] is None
        yield (layout.format_label("continued"), *part[1:]) if is_marked else part


def _estimate_row_height(layout: RegisterLayout, row: Sequence[RegisterCell]) -> int:
    """Return a row's height in points, because LibreOffice does not always fit rows to text."""
    lines = _MIN_ROW_LINES
    for value, column in zip(row, layout.columns, strict=True):
        if isinstance(value, str) and len(value) * _UPPER_CASE_MM > column.width_mm:
            upper_share = sum(map(str.isupper, value)) / len(value)
            character_mm = _LOWER_CASE_MM + upper_share * (_UPPER_CASE_MM - _LOWER_CASE_MM)
            lines = max(lines, len(textwrap.wrap(value, int(column.width_mm / character_mm))))
    return min(lines * _LINE_HEIGHT_PT + 3, MAX_ROW_HEIGHT_PT)
