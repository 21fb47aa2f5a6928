"""Open a table file and split it into cells, once per sheet or candidate separator."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final

from axis.errors import AxisError, ErrorLocation, Refusal
from axis.formats.decoding import UndecodableError, decode_text, find_line_number
from axis.formats.letters import LegacyTextConverter
from axis.formats.table_limits import check_cell_lengths, check_text_size
from axis.formats.workbooks import SheetRows, is_workbook, read_workbook
from axis.formats.zipped import extract_single_file

_SEPARATORS: Final = (",", ";", "\t", "|")
#: Excel's ``sep=`` line, which declares the separator.
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?', re.IGNORECASE)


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
    check_text_size(text)
    if not text.strip("\ufeff \t\r\n,;|"):
        raise AxisError("table.empty")
    letters = LegacyTextConverter(text)
    first, end, _ = text.partition("\n")
    separators: tuple[str, ...] = _SEPARATORS
    start = 0
    if match := _SEPARATOR_LINE.fullmatch(first.strip()):
        separators, start = (match[1],), len(first) + len(end)
    return OpenedTableFile(
        encoding=decoded.encoding,
        sources=[
            RowSource(letters, partial(_iter_csv_rows, text, separator, start=start))
            for separator in separators
        ],
    )


def _create_sheet_source(sheet: str, rows: SheetRows) -> RowSource:
    letters = LegacyTextConverter("\n".join(cell for _, cells in rows for cell in cells if cell))
    return RowSource(letters, lambda: iter(rows), sheet)


def _iter_csv_rows(text: str, separator: str, *, start: int = 0) -> Iterator[tuple[int, list[str]]]:
    """Parse CSV text and yield each row with its starting line number.

    Raises:
        AxisError: ``table.open-quote``: a quotation mark is never closed.
        AxisError: ``table.long-cell``: a cell exceeds the limit.
    """
    file = io.StringIO(text, newline="")
    file.seek(start)
    reader = csv.reader(file, delimiter=separator)
    before = text.count("\n", 0, start)
    number = before + 1
    is_odd = text.count('"') % 2 == 1
    while True:
        try:
            cells = next(reader, None)
        except csv.Error as error:
            raise AxisError("table.open-quote", place=ErrorLocation(line=number)) from error
        if cells is None:
            return
        after = before + reader.line_num + 1
        if is_odd and after - number > 1 and file.tell() >= len(text):
            raise AxisError("table.open-quote", place=ErrorLocation(line=number))
        check_cell_lengths(number, cells)
        yield number, cells
        number = after
