"""Compare the workbook of an audit file with its verified rows, in bounded memory.

Formulas, formats, hidden rows and drawings can all change what a reader sees. The workbook must
therefore have exactly the markup that XlsxWriter writes for these sheets, which also keeps the
reading simple enough for regular expressions.
"""

from __future__ import annotations

import html
import io
import re
import zipfile
from collections.abc import Callable, Collection, Iterator, Sequence
from datetime import datetime, timedelta
from functools import cache, lru_cache
from itertools import zip_longest
from string import ascii_uppercase
from typing import IO, Final, NoReturn, cast

from lxml import etree

from axis.errors import AxisError, Lang
from axis.formats.bounded import SMALL_FILE_BYTES
from axis.formats.sanitizing import remove_direction_marks
from axis.formats.writing import MARK_FORMAT, NUMBER_FORMATS, MarkedCell, compute_row_height
from axis.services.audit.archive.layout import MAX_LINE_BYTES
from axis.services.audit.archive.workbook import Sheet, write_workbook
from axis.services.audit.export_files import find_damaged_entry, refuse_ambiguous_zip

_STYLES: Final = "xl/styles.xml"
_ROW: Final = r'<row r="(\d+)"(?: ht="(\d+)(?:\.\d+)?" customHeight="1")?>'
_DEFAULT_HEIGHT_PT: Final = 15
#: Editions differ in the widths of their times, which need room for a mark.
_WIDTH: Final = re.compile(r'width="(19|22)\.\d+"')
#: Its groups are the style, a number and a text.
_CELL: Final = (
    r'<c r="{}\1"(?: s="(\d+)")?(?:/>|><v>([\d.eE+-]+)</v></c>'
    r'| t="inlineStr"><is><t(?: xml:space="preserve")?>([^<]*)</t></is></c>)'
)
_EXCEL_EPOCH: Final = datetime.fromisoformat("1899-12-30")
_DAY: Final = timedelta(days=1)
_TOLERANCE: Final = 1e-8  #: in days, which is less than a millisecond
_MAX_TEXT_BYTES: Final = 2 * 32_767  #: Excel's limit, in UTF-16
_MAX_NOTES: Final = 200
#: A row for each style that a cell can have.
_SAMPLE_ROWS: Final = [[each, MarkedCell(each)] for each in (0, "x", _EXCEL_EPOCH, _DAY)]


def check_workbook(
    file: IO[bytes],
    path: str,
    list_sheets: Callable[[Lang], Sequence[Sheet]],
    report_wording: Callable[[str], None] | None,
) -> None:
    """Check that a workbook shows exactly these sheets.

    Args:
        file: the workbook.
        path: its name in messages.
        list_sheets: returns the expected sheets in a language.
        report_wording: given only for a file of another edition, whose notes and marks are not
            compared. It gets the name of each sheet whose headings or labels differ.

    Raises:
        AxisError: ``audit.row-mismatch`` or ``audit.workbook-changed``.
    """
    with zipfile.ZipFile(file) as book:
        refuse_ambiguous_zip(book)
        checker = _WorkbookChecker(book, path, report_wording)
        if find_damaged_entry(book):
            checker.refuse()
        sheets = list_sheets("vi")
        if f'name="{sheets[0].name}"' not in checker.read("xl/workbook.xml"):
            sheets = list_sheets("en")
        checker.check(sheets)


class _WorkbookChecker:
    def __init__(
        self, book: zipfile.ZipFile, path: str, report_wording: Callable[[str], None] | None
    ) -> None:
        self._book, self._path, self._report_wording = book, path, report_wording
        self._formats: dict[str | None, str] = {}  #: the number format of each style
        self._frames: dict[str, str] = {}  #: the markup of each sheet without its rows

    def refuse(self) -> NoReturn:
        raise AxisError("audit.workbook-changed", path=self._path)

    def open(self, name: str) -> IO[bytes]:
        return self._book.open(name) if name in self._book.NameToInfo else self.refuse()

    def read(self, name: str) -> str:
        with self.open(name) as part:
            content = part.read(SMALL_FILE_BYTES)
            return self.refuse() if part.read(1) else content.decode()

    def check(self, sheets: Sequence[Sheet]) -> None:
        # 1. The styles have nothing that a sample lacks, and they say how cells are shown.
        with _write_sample([sheets[0]._replace(rows=_SAMPLE_ROWS)]) as sample:
            self._read_styles(sample.read(_STYLES).decode())
        # 2. The cells equal the rows.
        shapes = [self._check_sheet(number, each) for number, each in enumerate(sheets, start=1)]
        # 3. All other markup equals that of a sample with as many notes and rows.
        lasts = [str(last) for _, last in shapes]
        samples = (
            sheet._replace(notes=["x"] * notes, rows=[])
            for sheet, (notes, _) in zip(sheets, shapes, strict=True)
        )
        with _write_sample(list(samples)) as sample:
            if sorted(sample.namelist()) != sorted(self._book.namelist()):
                self.refuse()
            for name in sample.namelist():
                if name != _STYLES and not name.startswith("docProps/"):
                    expected = _stretch_ranges(name, sample.read(name).decode(), lasts)
                    found = self._frames.get(name) or self.read(name)
                    if self._report_wording:
                        expected, found = (_WIDTH.sub("", each) for each in (expected, found))
                    if expected != found:
                        self.refuse()

    def _read_styles(self, sample: str) -> None:
        def list_tags(xml: str) -> set[str]:
            return set(re.sub(r'(count|Id)="\d+"', "", xml).split("<"))

        if not list_tags(xml := self.read(_STYLES)) <= list_tags(sample):
            self.refuse()
        root, codes = etree.fromstring(xml.encode()), {"0": ""}
        for each in root.iterfind(".//{*}numFmt"):
            if each.get("numFmtId") in codes:
                self.refuse()
            codes[each.get("numFmtId", "")] = each.get("formatCode", "")
        for index, each in enumerate(root.iterfind("{*}cellXfs/{*}xf")):
            self._formats[str(index)] = codes.get(each.get("numFmtId", ""), "unknown")
        self._formats[None] = self._formats["0"]

    def _iter_rows(self, name: str) -> Iterator[str]:
        """Yield the markup of each row without its end tag, and keep the rest as the frame."""
        with io.TextIOWrapper(self.open(name), "utf-8", newline="") as part:
            head, tag, rest = part.read(1 << 16).partition("<sheetData>")
            while True:
                *rows, rest = rest.split("</row>")
                yield from rows
                if len(rest) > MAX_LINE_BYTES:
                    self.refuse()
                if not (chunk := part.read(1 << 20)):
                    break
                rest += chunk
        self._frames[name] = head + tag + rest

    def _check_sheet(self, number: int, sheet: Sheet) -> tuple[int, int]:
        """Return the number of the sheet's notes, and that of its last row."""
        found = self._iter_rows(f"xl/worksheets/sheet{number}.xml")
        notes, markup = self._check_notes(sheet, found)
        last = notes + 2
        unmarked = [(each, each.partition(" (")[0]) for each in sheet.headings]
        headings = self._adopt_wording(sheet, markup, unmarked) or sheet.headings
        self._check_row(sheet, last, markup, headings)
        for markup, row in zip_longest(found, sheet.rows, fillvalue=""):
            last += 1
            cells = self._adopt_total(sheet, markup, row) if number == 1 and row else row
            self._check_row(sheet, last, markup if row else "", cells)
        return notes, last

    def _check_notes(self, sheet: Sheet, found: Iterator[str]) -> tuple[int, str]:
        """Return the number of notes above the table, and the markup of the row after them."""
        count, limit = 0, _MAX_NOTES if self._report_wording else len(sheet.notes)
        while note := _compile_row(1).fullmatch(markup := next(found, "")):
            count += 1
            if note.group(1, 2) != (str(count), None) or count > limit:
                self.refuse()
            if not self._report_wording:
                self._check_row(sheet, count, markup, [sheet.notes[count - 1]])
        if count != limit and not self._report_wording:
            self.refuse()
        return count, markup

    def _adopt_total(self, sheet: Sheet, markup: str, row: Sequence[object]) -> list[object]:
        """Return a total's expected cells. Another edition can reorder equal totals."""
        labels = [label for label, count in sheet.rows if count == row[1]]
        return [*(self._adopt_wording(sheet, markup, [labels]) or row[:1]), row[1]]

    def _adopt_wording(
        self, sheet: Sheet, markup: str, known: Sequence[Collection[object]]
    ) -> list[str]:
        """Return the texts in a row of another edition, and report those that are not known."""
        texts = list(map(html.unescape, re.findall("<t>([^<]*)", markup)))
        if not self._report_wording or len(texts) != len(known):
            return []
        if not all(text in each for text, each in zip(texts, known, strict=True)):
            self._report_wording(sheet.name)
        return texts

    def _check_row(self, sheet: Sheet, number: int, markup: str, cells: Sequence[object]) -> None:
        path = f"{self._path} ({sheet.name})"
        match = _compile_row(len(cells)).fullmatch(markup)
        if markup and not match:
            self.refuse()
        if not match or match[1] != str(number):
            raise AxisError("audit.row-mismatch", path=path, row=number, column="A")
        groups = iter(match.groups()[2:])
        for column, cell, style, figure, text in zip(
            ascii_uppercase, cells, groups, groups, groups, strict=False
        ):
            if not self._shows(cell, self._formats.get(style, "unknown"), figure, text):
                raise AxisError("audit.row-mismatch", path=path, row=number, column=column)
        # A lower row would clip its texts. Earlier editions leave no room for marks.
        values = [each.value if type(each) is MarkedCell else each for each in cells]
        needed = compute_row_height(values, sheet.widths) if len(cells) > 1 else 0
        if int(match[2] or _DEFAULT_HEIGHT_PT) + 1 < needed:  # heights are rounded down
            self.refuse()

    def _shows(self, cell: object, shown: str, figure: str | None, text: str | None) -> bool:
        value = cell.value if isinstance(cell, MarkedCell) else cell
        plain = NUMBER_FORMATS.get(type(value), "")
        expected = plain if value is cell else (plain or "@") + MARK_FORMAT
        if shown not in ((expected, plain) if self._report_wording else (expected,)):
            return False
        if value is None or isinstance(value, str):
            # Workbooks written by version 1.2.0 contain direction marks.
            forms = map(_escape_text, (value, remove_direction_marks(value))) if value else [None]
            return figure is None and text in forms
        since = value - _EXCEL_EPOCH if isinstance(value, datetime) else value
        number = since / _DAY if isinstance(since, timedelta) else cast("int", since)
        return figure is not None and abs(float(figure) - number) < _TOLERANCE


def _write_sample(sheets: Sequence[Sheet]) -> zipfile.ZipFile:
    write_workbook(file := io.BytesIO(), sheets)
    return zipfile.ZipFile(file)


def _stretch_ranges(name: str, xml: str, lasts: Sequence[str]) -> str:
    """Return a part of a sample without its rows, and with ranges that end at the last rows."""
    if number := re.fullmatch(r"xl/worksheets/sheet(\d)\.xml", name):
        xml = re.sub(r"(?s)<row .*</row>", "", xml)
        return re.sub(r'( ref="A\d+:[A-Z])\d+', rf"\g<1>{lasts[int(number[1]) - 1]}", xml)
    pattern = r'(localSheetId="(\d)"[^<]*:\$[A-Z]\$)\d+'
    return re.sub(pattern, lambda match: match[1] + lasts[int(match[2])], xml)


@cache
def _compile_row(width: int) -> re.Pattern[str]:
    return re.compile(_ROW + "".join(map(_CELL.format, ascii_uppercase[:width])), re.ASCII)


@lru_cache(maxsize=256)
def _escape_text(text: str) -> str:
    """Return a text as :func:`axis.formats.writing.create_workbook` stores it."""
    text += " " * (text.startswith("<r>") and text.endswith("</r>"))
    text = text.encode("utf-16-le")[:_MAX_TEXT_BYTES].decode("utf-16-le", "ignore")
    text = re.sub("_x[0-9a-fA-F]{4}_", r"_x005F\g<0>", text)
    text = re.sub("[\0-\x08\x0b-\x1f\ufffe\uffff]", lambda c: f"_x{ord(c[0]):04X}_", text)
    return html.escape(text, quote=False)
