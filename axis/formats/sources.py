"""Open a table file and split it into cells, once per sheet or candidate separator."""

from __future__ import annotations

import csv
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final

from axis.errors import AxisError, ErrorLocation, Refusal
from axis.formats.decoding import UndecodableError, decode_text, find_line_number
from axis.formats.letters import LegacyTextConverter
from axis.formats.table_limits import check_cell_lengths, check_table_size, check_text_size
from axis.formats.workbooks import SheetRows, is_workbook, read_workbook
from axis.formats.zipped import extract_single_file

_SEPARATORS: Final = (",", ";", "\t", "|")
#: Excel's ``sep=`` line, which declares the separator.
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?', re.IGNORECASE)
_LINE: Final = re.compile(r"[^\r\n]+\r?\n?|\r\n?|\n")


@dataclass(frozen=True, slots=True)
class RowSource:
    """A source of table rows, either a workbook sheet or CSV text with a given separator."""

    letters: LegacyTextConverter
    rows: Callable[[], Iterator[tuple[int, list[str]]]]
    sheet: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenedTableFile:
    """An opened table file with its encoding and row sources.

    There is one row source for each candidate CSV separator or visible sheet.
    """

    encoding: str
    sources: list[RowSource]
    remarks: tuple[Refusal, ...] = ()


def open_table_file(data: bytes) -> OpenedTableFile:
    """Open a table file, first extracting it if it is the only file in a ZIP archive.

    Raises:
        AxisError: the file is empty, is not a table, or has an unrecognised encoding.
    """
    data = extract_single_file(data)
    if is_workbook(data):
        book = read_workbook(data)
        sources = [_create_sheet_source(sheet, rows) for sheet, rows in book.sheets if rows]
        if not sources:
            raise AxisError("table.empty")
        hidden = AxisError("table.hidden-rows", count=book.hidden_rows).refusal
        remarks = (hidden,) if book.hidden_rows else ()
        return OpenedTableFile(encoding=book.kind, sources=sources, remarks=remarks)
    if b"\0" not in data:  # in UTF-8 or a code page, each of the other bytes begins a character
        check_table_size(chars=len(data.translate(None, bytes(range(0x80, 0xC0)))))
    try:
        decoded = decode_text(data)
    except UndecodableError as error:
        raise AxisError(
            "directory.wrong-encoding",
            place=ErrorLocation(line=find_line_number(data, error.offset)),
            byte=f"0x{data[error.offset]:02x}" if error.offset < len(data) else "–",
            offset=error.offset,
        ) from error
    text = decoded.text
    if "\0" in text:
        raise AxisError("table.other-file", kind="binary")
    if not (end := check_text_size(text)):
        raise AxisError("table.empty")
    letters = LegacyTextConverter(text)
    first, newline, _ = text[:100].partition("\n")
    separators: tuple[str, ...] = _SEPARATORS
    start = 0
    if match := _SEPARATOR_LINE.fullmatch(first.strip()):
        separators, start = (match[1],), len(first) + len(newline)
    return OpenedTableFile(
        encoding=decoded.encoding,
        sources=[
            RowSource(letters, partial(_iter_csv_rows, text, separator, start, end))
            for separator in separators
        ],
    )


def _create_sheet_source(sheet: str, rows: SheetRows) -> RowSource:
    letters = LegacyTextConverter("\n".join(cell for _, cells in rows for cell in cells if cell))
    return RowSource(letters, lambda: iter(rows), sheet)


def _iter_csv_rows(
    text: str, separator: str, start: int, end: int
) -> Iterator[tuple[int, list[str]]]:
    """Parse a part of a CSV text and yield each row with its starting line number.

    Raises:
        AxisError: ``table.open-quote``: a quotation mark is never closed.
        AxisError: ``table.long-cell`` or ``table.too-much``: a limit is exceeded.
    """
    row_start = position = start

    def iter_lines() -> Iterator[str]:
        nonlocal position
        width = 0
        for line in _LINE.finditer(text, start, end):
            width = (0 if position == row_start else width) + text.count(separator, *line.span())
            check_table_size(columns=width // 10)  # an open quote is reported before this
            position = line.end()
            yield line[0]

    reader = csv.reader(iter_lines(), delimiter=separator)
    before = text.count("\n", 0, start)
    number = before + 1
    is_odd = text.count('"') % 2 == 1
    try:
        for cells in reader:
            after = before + reader.line_num + 1
            if is_odd and after - number > 1 and position >= end:
                raise AxisError("table.open-quote", place=ErrorLocation(line=number))
            check_cell_lengths(number, cells)
            yield number, cells
            number, row_start = after, position
    except csv.Error as error:
        raise AxisError("table.open-quote", place=ErrorLocation(line=number)) from error
