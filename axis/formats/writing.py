"""Write CSV files and Excel workbooks without turning text into formulas or links.

In CSV, text that looks like a formula gets a leading apostrophe, which is removed on reading. The
same applies to text after a semicolon or a line break, because Excel starts a new cell there on
machines whose list separator is a semicolon.
"""

from __future__ import annotations

import codecs
import csv
import io
import math
import re
import textwrap
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime, timedelta
from functools import lru_cache
from itertools import chain, islice
from typing import IO, TYPE_CHECKING, Any, Final, NamedTuple, Protocol

import msgspec

from axis.durable import choose_temporary_parent, open_temporary_folder
from axis.formats.sanitizing import escape_nonprintable, remove_direction_marks

if TYPE_CHECKING:
    from xlsxwriter import Workbook


#: Excel reads a CSV file as UTF-8 only if it starts with this mark.
BYTE_ORDER_MARK: Final = "\ufeff"
#: The width of a column follows the longest text in this many rows, within the limits below.
_WIDTH_SAMPLE_ROWS: Final = 200
_MIN_COLUMN_WIDTH, _MAX_COLUMN_WIDTH = 9, 60
#: The height of a line, and how many characters fit on a printed page.
_LINE_HEIGHT_PT: Final = 15
_PAGE_WIDTH: Final = 190
MAX_ROW_HEIGHT_PT: Final = 409  #: Excel's limit
_MAX_WRAPPED_CHARS: Final = 4000  #: they fill a row of that height
#: Figures that show a problem are red, and also bold for printing in black and white.
PROBLEM_COLOUR: Final = "#B3261E"
PROBLEM_CELL: Final = {"bold": True, "font_color": PROBLEM_COLOUR}
#: The number format for each type of value, and the suffix that shows a :class:`MarkedCell`.
NUMBER_FORMATS: Final = {int: "#,##0", datetime: "dd/mm/yyyy hh:mm:ss", timedelta: "[h]:mm:ss"}
MARK_FORMAT: Final = '" *"'
_WRAPPED_CELL: Final = {"text_wrap": True, "valign": "top", "border": 1, "border_color": "#BFBFBF"}

#: Leading apostrophes match too, so that reading returns exactly the written text.
_FORMULA: Final = re.compile(r"'*[=+\-@\t\r\n＝＋－＠]")
_FORMULA_LOOKAHEAD: Final = r"(?=['\"]*[=+\-@\t＝＋－＠])"
_UNESCAPED_FORMULA: Final = re.compile(f"([;\r\n]){_FORMULA_LOOKAHEAD}")
_ESCAPED_FORMULA: Final = re.compile(f"([;\r\n])'{_FORMULA_LOOKAHEAD}")


class MarkedCell(NamedTuple):
    """A value that a sheet shows with an asterisk, and still sorts and filters as it is."""

    value: object


class _TextWriter(Protocol):
    def write(self, text: str, /) -> object: ...


def write_csv(
    file: _TextWriter, rows: Iterable[Iterable[object]], *, line_end: str = "\r\n"
) -> None:
    """Write rows as CSV, with None as an empty cell."""
    line = io.StringIO(newline="")
    # The writer quotes a CR only if it is in its own line terminator.
    writer = csv.writer(file if line_end == "\r\n" else line)
    for row in rows:
        writer.writerow([_escape_csv_cell(c) if isinstance(c, str) and c else c for c in row])
        if line.tell():
            file.write(line.getvalue().removesuffix("\r\n") + line_end)
            line.seek(0)
            line.truncate()


def write_records(
    file: IO[bytes], rows: Iterable[Mapping[str, object]], names: Sequence[str], *, as_json: bool
) -> None:
    """Write rows to a file as JSON Lines, or as CSV for Excel with the given columns."""
    text = codecs.getwriter("utf-8")(file, "replace")
    if as_json:
        for row in rows:
            text.write(format_json_line(row))
        return
    text.write(BYTE_ORDER_MARK)
    write_csv(text, chain([names], ([format_csv_cell(row[n]) for n in names] for row in rows)))


def format_json_line(value: Mapping[str, object]) -> str:
    """Format a JSON object as one line, with bytes in hexadecimal."""
    return escape_nonprintable(msgspec.json.encode(_to_json_value(value)).decode()) + "\n"


def format_csv_cell(value: object) -> str | float | None:
    """Format a value as in JSON, except that strings are not quoted and None is an empty cell."""
    if value is None or type(value) is str or type(value) is int:  # most cells of a long list
        return value
    plain = msgspec.to_builtins(_to_json_value(value))
    if isinstance(plain, str | int | float) and not isinstance(plain, bool):
        return plain
    return msgspec.json.encode(plain).decode()


def _to_json_value(value: object) -> object:
    match value:
        case bytes():
            return value.hex()
        case Mapping():
            return {key: _to_json_value(item) for key, item in value.items()}
        case list() | tuple():
            return [_to_json_value(item) for item in value]
        case timedelta():
            return str(value).split(".")[0]
        case _:
            return value


@contextmanager
def create_workbook(file: str | IO[bytes], *, constant_memory: bool = False) -> Iterator[Workbook]:
    """Yield a new workbook and write it to ``file`` on exit.

    Rows must be written in order. With ``constant_memory``, they wait in a temporary folder
    beside the file.

    Raises:
        OSError: the file or that folder cannot be written.
    """
    import xlsxwriter

    options: dict[str, Any] = {
        "in_memory": not constant_memory,
        "constant_memory": constant_memory,
        "use_zip64": True,
        "strings_to_formulas": False,
        "strings_to_urls": False,
        "strings_to_numbers": False,
        "default_date_format": "yyyy-mm-dd",
    }

    class TextSafeWorksheet(xlsxwriter.worksheet.Worksheet):  # type: ignore[misc]
        # Most texts are repeated in nearby rows.
        _escape_control_characters = staticmethod(
            lru_cache(256)(xlsxwriter.worksheet.Worksheet._escape_control_characters)  # noqa: SLF001
        )

        def _write_string(self, row: int, col: int, string: str, cell_format: Any = None) -> Any:
            string = remove_direction_marks(string)
            # XlsxWriter copies a text of the form <r>…</r> into the file as XML, without escaping.
            looks_rich = string.startswith("<r>") and string.endswith("</r>")
            return super()._write_string(row, col, string + " " * looks_rich, cell_format)

        def set_row(self, row: int, height: float) -> Any:
            if constant_memory:  # XlsxWriter also keeps the heights of rows that it has written
                self.row_info.pop(row - 2, None)
                self.row_sizes.pop(row - 2, None)
            return super().set_row(row, height)

    with ExitStack() as stack:
        if constant_memory:
            parent = choose_temporary_parent(getattr(file, "name", file))
            options["tmpdir"] = stack.enter_context(open_temporary_folder(parent))
        book = xlsxwriter.Workbook(file, options)
        book.worksheet_class = TextSafeWorksheet
        try:
            yield book
            book.close()
        except xlsxwriter.exceptions.FileCreateError as error:
            raise error.args[0] from None
        finally:
            for sheet in book.worksheets() if constant_memory else ():
                with suppress(OSError):
                    sheet._opt_close()  # noqa: SLF001  it leaves files open after an error


def find_problem_cells(values: Sequence[object], problem_columns: Collection[int]) -> set[int]:
    """Return the positions in a row at which a problem column has a count other than zero."""
    return {place for place in problem_columns if isinstance(values[place], int) and values[place]}


def write_sheet(
    book: Workbook,
    name: str,
    headings: Sequence[str],
    rows: Iterable[Sequence[object]],
    *,
    above: Sequence[str] = (),
    fixed: int = 0,
    has_total: bool = False,
    widths: Sequence[int] = (),
    printed: int = 0,
    wraps: bool = False,
    problem_columns: Collection[int] = (),
) -> Any:
    """Add a sheet with a frozen header row, filters and fitted column widths.

    Args:
        book: a workbook from :func:`create_workbook`.
        name: the name of the sheet.
        headings: the column headings.
        rows: text, numbers, naive times, durations or None for an empty cell, each of which
            may be a :class:`MarkedCell`; read only once.
        above: a title and remarks to put above the table, followed by an empty row.
        fixed: the number of frozen columns.
        has_total: whether the last row is a total, which filters exclude.
        widths: the column widths in characters; default: fitted to the first rows.
        printed: the number of columns that are printed, on one page across; default: all.
        wraps: whether long texts continue on further lines, and cells have borders.
        problem_columns: the positions of the columns in which counts are highlighted.
    """
    cell = _WRAPPED_CELL if wraps else {}
    bold = book.add_format({**cell, "bold": True, "text_wrap": True, "valign": "top"})
    right = book.add_format(
        {**cell, "bold": True, "text_wrap": True, "valign": "top", "align": "right"}
    )
    problem = book.add_format({**cell, "num_format": "#,##0", **PROBLEM_CELL})
    usual, marked = _add_value_formats(book, cell, ""), _add_value_formats(book, cell, MARK_FORMAT)
    if not wraps:
        usual |= {str: None, int: usual[int] if has_total else None}
    sheet = book.add_worksheet(name)
    for place, text in enumerate(above):
        title = book.add_format({"bold": True, "font_size": 14}) if place == 0 else None
        sheet.write_string(place, 0, text, title)
    top = len(above) + 1 if above else 0
    ahead = iter(rows)
    first = list(islice(ahead, _WIDTH_SAMPLE_ROWS))
    widths = widths or [
        _compute_column_width(heading, [row[place] for row in first])
        for place, heading in enumerate(headings)
    ]
    for place, (heading, width) in enumerate(zip(headings, widths, strict=True)):
        sheet.set_column(place, place, width)
        is_numeric = bool(first) and isinstance(first[0][place], int | float)
        sheet.write_string(top, place, heading, right if is_numeric else bold)
    sheet.set_row(top, compute_row_height(headings, widths))
    last = top
    for last, row in enumerate(chain(first, ahead), start=top + 1):
        if wraps:  # LibreOffice does not fit the height of these rows
            sheet.set_row(last, compute_row_height(row, widths))
        problems = find_problem_cells(row, problem_columns)
        for place, value in enumerate(row):
            if place in problems:
                sheet.write_number(last, place, value, problem)
            elif type(value) is MarkedCell:
                _write_cell(sheet, last, place, value.value, marked)
            else:
                _write_cell(sheet, last, place, value, usual)
    sheet.freeze_panes(top + 1, fixed)
    sheet.autofilter(top, 0, max(top, last - has_total), len(headings) - 1)
    sheet.repeat_rows(top)
    if has_total and last > top:
        total = {**cell, "num_format": "#,##0", "bold": True, "top": 1}
        sums, problem = book.add_format(total), book.add_format({**total, **PROBLEM_CELL})
        for place in range(len(headings)):
            value = row[place] if place < len(row) else None
            sheet.write(last, place, value, problem if place in problems else sums)
    _set_up_a4_printing(sheet, widths, fixed)
    if printed:
        sheet.print_area(0, 0, last, printed - 1)
        sheet.fit_to_pages(1, 0)
    return sheet


def _add_value_formats(book: Workbook, cell: Mapping[str, object], suffix: str) -> dict[type, Any]:
    """Return a format for each type of value, which shows ``suffix`` after the value."""
    formats = {str: {"num_format": f"@{suffix}"} if suffix else {}} | {
        kind: {"num_format": code + suffix} | ({} if kind is int else {"align": "center"})
        for kind, code in NUMBER_FORMATS.items()
    }
    return {kind: book.add_format({**cell, **own}) for kind, own in formats.items()}


def _write_cell(
    sheet: Any, row: int, column: int, value: object, formats: Mapping[type, Any]
) -> None:
    if value is None or value == "":
        sheet.write_blank(row, column, None, formats[str])  # without a format, it writes nothing
    elif isinstance(value, datetime):
        sheet.write_datetime(row, column, value, formats[datetime])
    elif isinstance(value, timedelta):
        sheet.write_number(row, column, value / timedelta(days=1), formats[timedelta])
    elif isinstance(value, int | float) and not isinstance(value, bool):
        sheet.write_number(row, column, value, formats[int])
    else:
        sheet.write_string(row, column, str(value), formats[str])


def compute_row_height(row: Sequence[object], widths: Sequence[int]) -> int:
    """Return the height in points that the wrapped texts of a row need."""
    values = [f"{each.value} *" if type(each) is MarkedCell else each for each in row]
    lines = [
        _count_lines(value[:_MAX_WRAPPED_CHARS], width - 2)
        for value, width in zip(values, widths, strict=True)
        if isinstance(value, str) and len(value) > width - 2
    ]
    return min(_LINE_HEIGHT_PT * max([1, *lines]), MAX_ROW_HEIGHT_PT)


@lru_cache(maxsize=4096)
def _count_lines(text: str, width: int) -> int:
    return len(textwrap.wrap(text, width))


def _compute_column_width(heading: str, values: Iterable[object]) -> int:
    """Return a column's width in characters, wide enough for each word in its heading."""
    longest = max((len(str(value or "")) for value in values), default=0)
    word = max((len(word) for word in heading.split()), default=0)
    return min(
        max(longest + 2, len(heading) // 2 + 4, word + 4, _MIN_COLUMN_WIDTH), _MAX_COLUMN_WIDTH
    )


def _set_up_a4_printing(sheet: Any, widths: Sequence[int], fixed: int) -> None:
    """Set up a sheet for printing on A4 landscape, repeating the frozen columns."""
    sheet.set_landscape()
    sheet.set_paper(9)
    kept = sum(widths[:fixed])
    others = max(1, _PAGE_WIDTH - kept)
    sheet.fit_to_pages(max(1, math.ceil((sum(widths) - kept) / others)), 0)
    if fixed:
        sheet.repeat_columns(0, fixed - 1)
    sheet.set_footer("&L&F&R&P/&N")


def unescape_csv_cell(text: str) -> str:
    """Remove the formula escaping from a CSV cell."""
    text = _ESCAPED_FORMULA.sub(r"\1", text)
    return text[1:] if text.startswith("'") and _FORMULA.match(text) else text


def _escape_csv_cell(value: str) -> str:
    if ";" in value or "\n" in value or "\r" in value:
        value = _UNESCAPED_FORMULA.sub(r"\1'", value)
    return f"'{value}" if not value[:1].isalnum() and _FORMULA.match(value) else value
