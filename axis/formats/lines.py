"""Read the data rows below the header of a table."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError, ErrorLocation, Refusal
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.sources import RowSource
from axis.formats.spelling import clean_up_text
from axis.formats.writing import unescape_csv_cell

#: Printed tables number their columns in the row below the header.
_COLUMN_NUMBER: Final = re.compile(r"\(?\d{1,2}\)?")
#: The start of a totals row, which is recognised even if a row requires only one value.
_TOTALS_ROW: Final = re.compile(r"(?:tổng (?:cộng|số)|cộng|ghi chú|total)\b", re.IGNORECASE)
#: The formula that users write to preserve the leading zeros of a code in CSV.
_TEXT_FORMULA: Final = re.compile(r'="(.*)"', re.DOTALL)


@dataclass(frozen=True, slots=True)
class TableHeader:
    """The header row of a table."""

    number: int
    cells: Sequence[str]
    places: Mapping[str, int]
    is_complete: bool
    same: str = ""  #: two header names that refer to the same column


@dataclass(frozen=True, slots=True, kw_only=True)
class ColumnRequirements:
    """The columns and values that a table must contain."""

    required: Sequence[str]  #: columns that must be present
    filled: Sequence[str]  #: columns that may not be empty
    one_of: Sequence[str]  #: columns of which at least one must be filled


@dataclass(frozen=True, slots=True)
class _IncompleteRow:
    """A table row that lacks a required value and may be a heading or a comment."""

    line: TableLine
    missing: Sequence[str]
    has_number: bool  #: the row has a serial number, like the data rows
    is_sum: bool  #: the row is a total or a remark on the table


def read_table_rows(
    source: RowSource,
    header: TableHeader,
    problems: TableErrorCollector,
    *,
    needed: ColumnRequirements,
    sheet: str = "",
) -> tuple[list[TableLine], list[Refusal]]:
    """Return a table's data rows and a warning for each skipped heading or comment row.

    Args:
        source: the rows.
        header: the header row, below which the data begins.
        problems: collects the errors of all rows.
        needed: the required columns and values.
        sheet: the sheet name for error messages, if several sheets are read.
    """
    letters, places = source.letters, tuple(header.places.values())
    positions = {column: place + 1 for column, place in header.places.items()}
    names = [header.cells[place] for place in places]
    width, expected = len(header.cells), [", ".join(header.cells)[:400]]
    min_width = max((header.places[column] + 1 for column in needed.required), default=0)
    one_of = [column for column in needed.one_of if column in positions]
    lines: list[TableLine] = []
    incomplete: list[_IncompleteRow] = []

    def clean(cell: str) -> str:
        text = cell if cell.isascii() else letters.convert(cell)
        # Only text files escape cells to prevent their interpretation as formulas.
        if not source.sheet and ("'" in text or '="' in text):
            text = _unescape_cell(text)
        return " ".join(text.split()) if text.isascii() else clean_up_text(text)

    for number, cells in problems.until_full(source.rows()):
        if number <= header.number or not any(cells):
            continue
        if len(cells) != width:
            filled_cells = [cell for cell in cells if cell.strip()]
            is_short = len(cells) < min_width and not source.sheet
            is_split = (
                is_short
                and filled_cells
                and not (len(filled_cells) == 1 and _is_prose(filled_cells[0]))
            )
            if is_split or any(map(str.strip, cells[width:])):
                place = ErrorLocation(line=number, column=min(len(cells), width) + 1)
                problems.add(build_wrong_columns_error(place, expected, ", ".join(cells)))
                continue
        texts = [clean(cells[place]) if place < len(cells) else "" for place in places]
        # Printed tables repeat the header on each page.
        if not any(texts) or texts == names or (not lines and _is_column_numbering(texts)):
            continue
        line = TableLine(
            number=number,
            cells=dict(zip(header.places, texts, strict=True)),
            positions=positions,
            sheet=sheet,
        )
        missing = _find_missing_values(line, needed.filled, one_of) if "" in texts else []
        is_sum = texts.count("") == len(texts) - 1 and _TOTALS_ROW.match("".join(texts)) is not None
        if missing or is_sum:
            first = min(place for place, text in zip(places, texts, strict=True) if text)
            has_number = any(cell.strip(" .").isdecimal() for cell in cells[:first])
            incomplete.append(_IncompleteRow(line, missing, has_number, is_sum))
        lines.append(line)
    notes = _find_notes(lines, incomplete, is_wide=len(needed.filled) > 1)
    if notes:
        lines = [line for line in lines if line.number not in notes]
    for each in problems.until_full(incomplete):
        if each.line.number not in notes:
            for column in each.missing:
                problems.add_cell_error(each.line, column, "directory.missing-value")
    if letters.is_suspect:
        for line in problems.until_full(lines):
            letters.check(line, problems)
    return lines, list(notes.values())


def _find_missing_values(
    line: TableLine, filled: Sequence[str], one_of: Sequence[str]
) -> list[str]:
    missing = [column for column in filled if not line.cells[column]]
    has_one = not one_of or any(line.cells[column] for column in one_of)
    return missing if has_one else [*missing, one_of[0]]


def build_wrong_columns_error(place: ErrorLocation, expected: Sequence[str], got: str) -> AxisError:
    """Return the error for a row whose cells do not fit the columns."""
    return AxisError(
        "directory.wrong-columns", place=place, expected=", ".join(expected), got=got[:200]
    )


def _find_notes(
    lines: Sequence[TableLine], incomplete: Sequence[_IncompleteRow], *, is_wide: bool
) -> dict[int, Refusal]:
    """Return a warning for each heading or comment row, keyed by row number.

    These are headings between the rows (``II. Cấp xã``) and text below the table, such as totals,
    remarks and the signer's name. In a table without any complete row, no row counts as a note, so
    its empty cells are reported.
    """
    if not incomplete or len(incomplete) == len(lines):
        return {}
    incomplete_numbers = {each.line.number for each in incomplete}
    last = max(at for at, line in enumerate(lines) if line.number not in incomplete_numbers)
    has_gap = last + 1 < len(lines) and lines[last + 1].number > lines[last].number + 1
    notes = {}
    for each in incomplete:
        line, texts = each.line, [text for text in each.line.cells.values() if text]
        is_below = has_gap and line.number > lines[last].number
        is_note = is_below or (is_wide and len(texts) == 1)
        if each.is_sum or (is_note and not each.has_number and all(map(_is_prose, texts))):
            place, got = ErrorLocation(line=line.number), " – ".join(texts)[:80]
            remark = AxisError("table.note", place=place, line=line.where, got=got)
            notes[line.number] = remark.refusal
    return notes


def _is_prose(text: str) -> bool:
    """Return whether a cell looks like free text rather than a code."""
    return " " in text.strip() or text.rstrip().endswith(":")


def _is_column_numbering(texts: Sequence[str]) -> bool:
    """Return whether a row contains only column numbers, such as (1), (2), (3)."""
    if len(texts) < 2 or not all(map(_COLUMN_NUMBER.fullmatch, texts)):
        return False
    numbers = sorted(int(text.strip("()")) for text in texts)
    return numbers == list(range(numbers[0], numbers[0] + len(numbers)))


def _unescape_cell(text: str) -> str:
    """Remove the escaping that prevents a spreadsheet from reformatting a cell."""
    if "'" in text:
        return unescape_csv_cell(text.strip())
    if text.startswith('="') and (match := _TEXT_FORMULA.fullmatch(text.strip())):
        return match[1]
    return text
