"""Open a list, and divide it into cells in every way that its separators or sheets allow."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final

from axis.errors import AxisError, Place, Refusal
from axis.formats.decoding import UndecodableError, decode, line_of
from axis.formats.letters import Letters
from axis.formats.workbooks import Rows, is_workbook, read_sheets
from axis.formats.zipped import unpack

_SEPARATORS: Final = (",", ";", "\t", "|")
#: Excel's own way to name the separator.
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?', re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Source:
    """A sheet of a workbook, or a text as one separator divides it."""

    letters: Letters
    rows: Callable[[], Iterator[tuple[int, list[str]]]]
    sheet: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Opened:
    """The content of a file: of a text one source for each separator, else each visible sheet."""

    encoding: str
    sources: list[Source]
    remarks: tuple[Refusal, ...] = ()


def open_list(data: bytes) -> Opened:
    """Return the content of a file, which may be the only one in a ZIP file.

    Raises:
        AxisError: it is empty, no list, or no encoding makes sense of it.
    """
    data = unpack(data)
    if is_workbook(data):
        book = read_sheets(data)
        sources = [_source_of(sheet, rows) for sheet, rows in book.sheets if rows]
        if not sources:
            raise AxisError("table.empty")
        hidden = AxisError("table.hidden-rows", count=book.hidden_rows).refusal
        remarks = (hidden,) if book.hidden_rows else ()
        return Opened(encoding=book.kind, sources=sources, remarks=remarks)
    try:
        decoded = decode(data)
    except UndecodableError as error:
        raise AxisError(
            "directory.wrong-encoding",
            place=Place(line=line_of(data, error.offset)),
            byte=f"0x{data[error.offset]:02x}" if error.offset < len(data) else "–",
            offset=error.offset,
        ) from error
    text = decoded.text
    if "\0" in text:
        raise AxisError("table.other-file", kind="binary")
    if not text.strip("\ufeff \t\r\n,;|"):
        raise AxisError("table.empty")
    letters = Letters(text)
    first, end, _ = text.partition("\n")
    separators: tuple[str, ...] = _SEPARATORS
    start = 0
    if match := _SEPARATOR_LINE.fullmatch(first.strip()):
        separators, start = (match[1],), len(first) + len(end)
    return Opened(
        encoding=decoded.encoding,
        sources=[
            Source(letters, partial(_divide, text, separator, start=start))
            for separator in separators
        ],
    )


def _source_of(sheet: str, rows: Rows) -> Source:
    letters = Letters("\n".join(cell for _, cells in rows for cell in cells if cell))
    return Source(letters, lambda: iter(rows), sheet)


def _divide(text: str, separator: str, *, start: int = 0) -> Iterator[tuple[int, list[str]]]:
    """Yield the rows of a text, with the number of the line in which each begins.

    Raises:
        AxisError: ``table.open-quote``: a quotation mark is never closed.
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
            raise AxisError("table.open-quote", place=Place(line=number)) from error
        if cells is None:
            return
        after = before + reader.line_num + 1
        if is_odd and after - number > 1 and file.tell() >= len(text):
            raise AxisError("table.open-quote", place=Place(line=number))
        yield number, cells
        number = after
