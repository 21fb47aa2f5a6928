"""Read the sheets of an Excel or LibreOffice workbook as text rows, with size limits."""

from __future__ import annotations

import io
import json
import re
import subprocess
import tempfile
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError
from axis.formats.file_types import detect_file_type
from axis.formats.isolation import build_isolated_command
from axis.formats.table_limits import MAX_CELLS, check_cell_lengths, check_table_size

#: The maximum uncompressed size of all sheets, and of each other member, which is held in memory.
MAX_SHEETS_BYTES: Final = 384 * 1024 * 1024
MAX_MEMBER_BYTES: Final = 48 * 1024 * 1024
#: One merged range needs as much memory as this many cells.
_MERGED_RANGE_COST: Final = 10
_CHUNK_BYTES: Final = 4 * 1024 * 1024
#: The maximum number of bytes between two tags. A cell has at most 32,767 characters.
_MAX_TEXT_BYTES: Final = 1024 * 1024

_OLE_MAGIC: Final = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"
WORKBOOK_MAGIC: Final = (b"PK", _OLE_MAGIC)
#: The archive member that identifies each ZIP-based file type.
_ZIP_TYPE_BY_MEMBER: Final = {
    "xl/workbook.xml": "xlsx",
    "xl/workbook.bin": "xlsb",
    "content.xml": "ods",
    "word/document.xml": "Word",
    "ppt/presentation.xml": "PowerPoint",
}
_SHEETS_FOLDER: Final = "xl/worksheets/"
#: These patterns match the column of any cell, and the column and row of a non-empty cell.
_CELL_START: Final = b'c r="'
_CELL: Final = re.compile(rb'c r="([A-Z]+)\d')
_FILLED_CELL: Final = re.compile(rb'c r="([A-Z]+)(\d+)"[^>]*(?<!/)>')
_HIDDEN_ROW: Final = re.compile(rb'<row\b[^>]* hidden="(?:1|true)"')

SheetRows = list[tuple[int, list[str]]]


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkbookContent:
    """The visible content of a workbook, as numbered rows of text cells."""

    kind: str  #: ``xlsx``, ``xls``, ``ods`` or ``xlsb``
    sheets: list[tuple[str, SheetRows]]  #: name and rows of the visible sheets
    hidden_rows: int = 0  #: rows hidden by a filter or a user; known only for ``xlsx``


def is_workbook(data: bytes) -> bool:
    """Return whether a file may be a spreadsheet workbook.

    Raises:
        AxisError: ``table.other-file``: the file has another format, which the error names.
    """
    if kind := detect_file_type(data):
        raise AxisError("table.other-file", kind=kind)
    return data.startswith(WORKBOOK_MAGIC)


def read_workbook(data: bytes) -> WorkbookContent:
    """Read the visible sheets of a workbook.

    Raises:
        AxisError: ``table.other-file``: the file is not a workbook or is password-protected.
        AxisError: ``table.too-large`` or ``table.empty-rows``: the workbook exceeds a limit.
    """
    if data.startswith(_OLE_MAGIC):
        if "EncryptedPackage".encode("utf-16-le") in data:
            raise AxisError("table.other-file", kind="password-protected Excel workbook")
        return WorkbookContent(kind="xls", sheets=_read_in_subprocess(data, "Word / Excel 97-2003"))
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            names = set(archive.namelist())
            kind = next(
                (kind for name, kind in _ZIP_TYPE_BY_MEMBER.items() if name in names), "ZIP"
            )
            if kind in ("ods", "xlsb"):
                other = "OpenDocument" if kind == "ods" else kind
                return WorkbookContent(kind=kind, sheets=_read_in_subprocess(data, other))
            if kind != "xlsx":
                raise AxisError("table.other-file", kind=kind)
            hidden = _check_sizes(archive)
        sheets = _read_in_subprocess(data, "ZIP")
        return WorkbookContent(kind=kind, sheets=sheets, hidden_rows=hidden)
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError) as error:
        raise AxisError("table.other-file", kind="ZIP") from error


def _read_in_subprocess(data: bytes, fallback_kind: str) -> list[tuple[str, SheetRows]]:
    """Read a workbook in a subprocess with resource limits. Its cells may share one long text."""
    from axis.formats import sheets

    found: list[tuple[str, SheetRows]] = []
    with tempfile.TemporaryFile() as file:
        file.write(data)
        file.seek(0)
        with subprocess.Popen(
            build_isolated_command(sheets.__name__),
            stdin=file,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as process:
            try:
                found = _collect_sheets(process.stdout or ())
            except AxisError:
                process.kill()
                raise
    if process.returncode in (sheets.EXIT_NOT_A_WORKBOOK, sheets.EXIT_PASSWORD_PROTECTED):
        kind = (
            fallback_kind
            if process.returncode == sheets.EXIT_NOT_A_WORKBOOK
            else "password-protected Excel workbook"
        )
        raise AxisError("table.other-file", kind=kind)
    if process.returncode:
        raise AxisError("table.too-large", limit=f"{sheets.MAX_MEMORY_BYTES >> 20} MB")
    return found


def _collect_sheets(lines: Iterable[bytes]) -> list[tuple[str, SheetRows]]:
    found: list[tuple[str, SheetRows]] = []
    rows = chars = count = 0
    for line in lines:
        match json.loads(line) if line.endswith(b"\n") else None:
            case str(name):
                found.append((name, []))
            case number, cells:
                check_cell_lengths(number, cells)
                rows, chars, count = rows + 1, chars + sum(map(len, cells)), count + len(cells)
                check_table_size(rows=rows, chars=chars, cells=count)
                found[-1][1].append((number, cells))
    return found


def _check_sizes(archive: zipfile.ZipFile) -> int:
    """Check the size limits of an xlsx archive and return the number of hidden rows.

    The declared sizes are sufficient, because no member is extracted beyond its declared size.
    """
    sizes = {part.filename: part.file_size for part in archive.infolist()}
    sheets = [name for name in sizes if name.startswith(_SHEETS_FOLDER)]
    largest = max(size for name, size in sizes.items() if name not in sheets)
    if sum(sizes[name] for name in sheets) > MAX_SHEETS_BYTES or largest > MAX_MEMBER_BYTES:
        limit = MAX_MEMBER_BYTES if largest > MAX_MEMBER_BYTES else MAX_SHEETS_BYTES
        raise AxisError("table.too-large", limit=f"{limit >> 20} MB")
    all_hidden = 0
    for name in sheets:
        is_wide, hidden = _scan_sheet(_iter_xml_chunks(archive, name))
        all_hidden += hidden
        if is_wide:
            _check_used_range(_iter_xml_chunks(archive, name))
    return all_hidden


def _iter_xml_chunks(archive: zipfile.ZipFile, name: str) -> Iterator[bytes]:
    """Yield an XML file from an archive in chunks, without splitting any tag."""
    rest = b""
    with archive.open(name) as part:
        while chunk := part.read(_CHUNK_BYTES):
            text, sign, rest = (rest + chunk).rpartition(b"<")
            if len(rest) > _MAX_TEXT_BYTES:
                raise AxisError("table.too-large", limit=f"{_MAX_TEXT_BYTES >> 20} MB")
            rest = (sign + rest)[:1000]
            yield text


def _scan_sheet(chunks: Iterator[bytes]) -> tuple[bool, int]:
    """Return whether a sheet exceeds the cell limit and how many hidden rows it has.

    The range includes empty cells.

    Raises:
        AxisError: ``table.empty-rows``: there are too many to read them quickly.
    """
    columns: set[bytes] = set()
    count = last = hidden = rows = cells = 0
    for text in chunks:
        if b' hidden="' in text:
            hidden += len(_HIDDEN_ROW.findall(text))
        if found := re.match(
            rb"[A-Z]+(\d+)", text[text.rfind(_CELL_START) + len(_CELL_START) :][:20]
        ):
            last = max(last, int(found[1]))
        rows, cells = rows + text.count(b"</c></row>"), cells + text.count(b"</c>")
        check_table_size(rows=rows, cells=cells)
        starts = max(map(text.count, (_CELL_START, b"<c", b":c/>")))  # the position is optional
        count += starts + _MERGED_RANGE_COST * text.count(b"mergeCell ")
        if count > MAX_CELLS:
            raise _build_empty_rows_error(last)
        columns.update(_CELL.findall(text))
    return max(map(_parse_column_letters, columns), default=0) * last > MAX_CELLS, hidden


def _check_used_range(chunks: Iterator[bytes]) -> None:
    """Raise an error if a sheet's used range is too large to hold in memory."""
    width, last = 0, 0
    for text in chunks:
        filled = _FILLED_CELL.findall(text)
        width = max(width, *map(_parse_column_letters, {column for column, _ in filled}), 0)
        last = max(last, *map(int, {row for _, row in filled}), 0)
        if width * last > MAX_CELLS:
            raise _build_empty_rows_error(last)


def _build_empty_rows_error(last: int) -> AxisError:
    return AxisError("table.empty-rows", cells=f"{MAX_CELLS:,}", row=last)


def _parse_column_letters(letters: bytes) -> int:
    number = 0
    for letter in letters:
        number = number * 26 + letter - 64
    return number
