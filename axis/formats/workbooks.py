"""Read the sheets of an Excel or LibreOffice workbook as text rows, with size limits."""

from __future__ import annotations

import io
import json
import re
import subprocess
import sys
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError
from axis.formats.file_types import kind_of

#: The maximum uncompressed size of all sheets, and of each other member, which is held in memory.
MOST_SHEETS: Final = 384 * 1024 * 1024
MOST_PART: Final = 48 * 1024 * 1024
#: The maximum number of cells in a sheet or its used range. 123,000 offices need 1.6 million.
MOST_CELLS: Final = 2_500_000
#: One merged range needs as much memory as this many cells.
_COST_OF_MERGED: Final = 10
_CHUNK: Final = 4 * 1024 * 1024
#: The maximum number of bytes between two tags. A cell has at most 32,767 characters.
_MOST_TEXT: Final = 1024 * 1024

_OLE: Final = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"
#: The archive member that identifies each ZIP-based file type.
_PACKED: Final = {
    "xl/workbook.xml": "xlsx",
    "xl/workbook.bin": "xlsb",
    "content.xml": "ods",
    "word/document.xml": "Word",
    "ppt/presentation.xml": "PowerPoint",
}
_SHEETS: Final = "xl/worksheets/"
#: These patterns match the column of any cell, and the column and row of a non-empty cell.
_BEGIN: Final = b'c r="'
_CELL: Final = re.compile(rb'c r="([A-Z]+)\d')
_FILLED: Final = re.compile(rb'c r="([A-Z]+)(\d+)"[^>]*(?<!/)>')
_HIDDEN_ROW: Final = re.compile(rb'<row\b[^>]* hidden="(?:1|true)"')

Rows = list[tuple[int, list[str]]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Workbook:
    """The visible content of a workbook, as numbered rows of text cells."""

    kind: str  #: ``xlsx``, ``xls``, ``ods`` or ``xlsb``
    sheets: list[tuple[str, Rows]]  #: name and rows of the visible sheets
    hidden_rows: int = 0  #: rows hidden by a filter or a user; known only for ``xlsx``


def is_workbook(data: bytes) -> bool:
    """Return whether a file may be a workbook, raising an error for other non-text formats.

    Raises:
        AxisError: ``table.other-file``: the file has another format, which the error names.
    """
    if kind := kind_of(data):
        raise AxisError("table.other-file", kind=kind)
    return data.startswith((b"PK", _OLE))


def read_sheets(data: bytes) -> Workbook:
    """Read the visible sheets of a workbook.

    Raises:
        AxisError: ``table.other-file``: the file is not a workbook or is password-protected.
        AxisError: ``table.too-large`` or ``table.empty-rows``: the workbook exceeds a limit.
    """
    if data.startswith(_OLE):
        if "EncryptedPackage".encode("utf-16-le") in data:
            raise AxisError("table.other-file", kind="Excel + password")
        return Workbook(kind="xls", sheets=_read_apart(data, "Word / Excel 97-2003"))
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            names = set(archive.namelist())
            kind = next((kind for name, kind in _PACKED.items() if name in names), "ZIP")
            if kind in ("ods", "xlsb"):
                other = "OpenDocument" if kind == "ods" else kind
                return Workbook(kind=kind, sheets=_read_apart(data, other))
            if kind != "xlsx":
                raise AxisError("table.other-file", kind=kind)
            hidden = _check_sizes(archive)
        from python_calamine import CalamineError

        from axis.formats.sheets import read_visible

        try:
            sheets = [(name, list(rows)) for name, rows in read_visible(data)]
            return Workbook(kind=kind, sheets=sheets, hidden_rows=hidden)
        except CalamineError as error:
            raise AxisError("table.other-file", kind="ZIP") from error
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError) as error:
        raise AxisError("table.other-file", kind="ZIP") from error


def _read_apart(data: bytes, fallback_kind: str) -> list[tuple[str, Rows]]:
    """Read a workbook of unknown uncompressed size in a subprocess with resource limits."""
    from axis.formats import sheets

    process = subprocess.run(
        [sys.executable, "-I", sheets.__file__], input=data, capture_output=True, check=False
    )
    if process.returncode in (sheets.NO_WORKBOOK, sheets.LOCKED):
        kind = fallback_kind if process.returncode == sheets.NO_WORKBOOK else "Excel + password"
        raise AxisError("table.other-file", kind=kind)
    if process.returncode:
        raise AxisError("table.too-large", limit=f"{sheets.MOST_MEMORY >> 20} MB")
    found: list[tuple[str, Rows]] = []
    for line in process.stdout.splitlines():
        match json.loads(line):
            case str(name):
                found.append((name, []))
            case number, cells:
                found[-1][1].append((number, cells))
    return found


def _check_sizes(archive: zipfile.ZipFile) -> int:
    """Check the size limits of an xlsx archive and return the number of hidden rows.

    The declared sizes are sufficient, because no member is extracted beyond its declared size.
    """
    sizes = {part.filename: part.file_size for part in archive.infolist()}
    sheets = [name for name in sizes if name.startswith(_SHEETS)]
    largest = max(size for name, size in sizes.items() if name not in sheets)
    if sum(sizes[name] for name in sheets) > MOST_SHEETS or largest > MOST_PART:
        limit = MOST_PART if largest > MOST_PART else MOST_SHEETS
        raise AxisError("table.too-large", limit=f"{limit >> 20} MB")
    all_hidden = 0
    for name in sheets:
        is_wide, hidden = _look_over(_pieces(archive, name))
        all_hidden += hidden
        if is_wide:
            _check_span(_pieces(archive, name))
    return all_hidden


def _pieces(archive: zipfile.ZipFile, name: str) -> Iterator[bytes]:
    """Yield an archive member in chunks that end before an XML tag."""
    rest = b""
    with archive.open(name) as part:
        while chunk := part.read(_CHUNK):
            text, sign, rest = (rest + chunk).rpartition(b"<")
            if len(rest) > _MOST_TEXT:
                raise AxisError("table.too-large", limit=f"{_MOST_TEXT >> 20} MB")
            rest = (sign + rest)[:1000]
            yield text


def _look_over(chunks: Iterator[bytes]) -> tuple[bool, int]:
    """Return whether a sheet's range exceeds the cell limit, and its number of hidden rows.

    The range includes empty cells.

    Raises:
        AxisError: ``table.empty-rows``: there are too many to read them quickly.
    """
    columns: set[bytes] = set()
    count = last = hidden = 0
    for text in chunks:
        if b' hidden="' in text:
            hidden += len(_HIDDEN_ROW.findall(text))
        if found := re.match(rb"[A-Z]+(\d+)", text[text.rfind(_BEGIN) + len(_BEGIN) :][:20]):
            last = max(last, int(found[1]))
        count += text.count(_BEGIN) + _COST_OF_MERGED * text.count(b"mergeCell ")
        if count > MOST_CELLS:
            raise _empty_rows(last)
        columns.update(_CELL.findall(text))
    return max(map(_column, columns), default=0) * last > MOST_CELLS, hidden


def _check_span(chunks: Iterator[bytes]) -> None:
    """Refuse a sheet whose non-empty cells span a range too large to hold in memory."""
    width, last = 0, 0
    for text in chunks:
        filled = _FILLED.findall(text)
        width = max(width, *map(_column, {column for column, _ in filled}), 0)
        last = max(last, *map(int, {row for _, row in filled}), 0)
        if width * last > MOST_CELLS:
            raise _empty_rows(last)


def _empty_rows(last: int) -> AxisError:
    return AxisError("table.empty-rows", cells=f"{MOST_CELLS:,}", row=last)


def _column(letters: bytes) -> int:
    number = 0
    for letter in letters:
        number = number * 26 + letter - 64
    return number
