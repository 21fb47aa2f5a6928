"""Read a table from CSV, tab-separated text or a workbook in any common encoding.

The header row may have a title above it. Column names are matched in any letter case, also in
Vietnamese, with or without diacritics. Other columns, headings, notes and empty rows are skipped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any, Final

from axis.errors import AxisError, ErrorLocation, Refusal
from axis.formats.bounded import read_file
from axis.formats.days import has_month_first, is_ambiguous_date, normalize_date
from axis.formats.isolation import run_isolated
from axis.formats.lines import (
    ColumnRequirements,
    TableHeader,
    build_wrong_columns_error,
    read_table_rows,
)
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.sources import RowSource, open_table_file
from axis.formats.spelling import clean_up_text, fold_diacritics
from axis.formats.table_limits import check_table_size
from axis.formats.workbooks import WORKBOOK_MAGIC
from axis.formats.zipped import MAX_EXTRACTED_BYTES

#: The number of leading rows that are searched for the header.
_MAX_HEADER_SEARCH_ROWS: Final = 40
#: The prefixes of the lock files that office programs create for an open file.
_LOCK_FILE_PREFIXES: Final = ("~$", ".~lock.")
#: A text file up to this size is parsed faster than a process starts.
_MAX_INLINE_BYTES: Final = 4096
#: A remark in a column's name.
_BRACKETS: Final = re.compile(r"\([^()]*\)")
#: Longer cells are not the name of any column.
_MAX_COLUMN_NAME_CHARS: Final = 400


@dataclass(frozen=True, slots=True, kw_only=True)
class ParsedTable:
    """A parsed table with its rows, encoding, column names and warnings."""

    lines: Sequence[TableLine] = ()
    encoding: str = ""  #: such as UTF-8, or ``xlsx``, ``xls`` or ``ods`` for a workbook
    columns: Mapping[str, str] = field(default_factory=dict)  #: column → its name in the file
    remarks: tuple[Refusal, ...] = ()  #: warnings about converted or skipped content


def read_table_file(path: Path) -> bytes:
    """Return the bytes of a table file, refusing an oversized file without loading it.

    Raises:
        AxisError: ``table.too-large``: the file is over the limit.
        AxisError: ``table.not-opened``: the operating system cannot open the file.
        AxisError: ``table.lock-file``: the file is the lock file of an office program.
    """
    if path.name.startswith(_LOCK_FILE_PREFIXES):
        raise AxisError("table.lock-file", file=path.name)
    try:
        return read_file(path, MAX_EXTRACTED_BYTES)
    except AxisError as error:
        raise AxisError("table.too-large", limit=f"{MAX_EXTRACTED_BYTES >> 20} MB") from error
    except OSError as error:
        raise AxisError("table.not-opened", file=path.name, reason=error.strerror) from error


def read_uploaded_table(data: bytes, problems: TableErrorCollector, **columns: Any) -> ParsedTable:
    """Call :func:`read_table` in a process with limited memory and time."""
    if len(data) <= _MAX_INLINE_BYTES and not data.startswith(WORKBOOK_MAGIC):
        return read_table(data, problems, **columns)
    try:
        table, found = run_isolated(partial(_read_with_errors, data, columns))
    except AxisError as error:
        problems.add(error)
        return ParsedTable()
    problems.extend(found)
    return table


def _read_with_errors(
    data: bytes, columns: Mapping[str, Any]
) -> tuple[ParsedTable, TableErrorCollector]:
    problems = TableErrorCollector()
    return read_table(data, problems, **columns), problems


def read_table(
    data: bytes,
    problems: TableErrorCollector,
    *,
    required: Sequence[str] = (),
    one_of: Sequence[str] = (),
    optional: Sequence[str] = (),
    filled: Sequence[str] | None = None,
    names: Mapping[str, str] | None = None,
    days: Sequence[str] = (),
    code_list: str = "",
) -> ParsedTable:
    """Parse a table file and add any errors to ``problems``.

    Args:
        data: the bytes of the file.
        problems: collects all errors of the file.
        required: the columns that must be present.
        one_of: columns of which at least one must be present, and filled in every row.
        optional: the other columns that are read.
        filled: the columns that may not be empty; by default all required ones.
        names: the Vietnamese names of the columns; several names are separated by ``;``.
        days: the date columns, whose cells are normalised to ``2025-07-01``.
        code_list: the column whose cells list codes as ``scheme:code``.
    """
    known = {fold_diacritics(column): column for column in (*required, *one_of, *optional)}
    for column, words in (names or {}).items():
        known |= {fold_diacritics(word): column for word in words.split(";")}
    needed = ColumnRequirements(
        required=required, filled=required if filled is None else filled, one_of=one_of
    )
    try:
        opened = open_table_file(data)
        chosen = _select_sources(opened.sources, known, needed)
    except AxisError as error:
        problems.add(error)
        return ParsedTable()
    _, first = chosen[0]
    if not first.is_complete:
        problems.add(_build_header_error(first, needed, names or {}))
        return ParsedTable()
    lines: list[TableLine] = []
    remarks = [*opened.remarks, *_report_skipped_sheets(opened.sources, chosen)]
    columns: dict[str, str] = {}
    for source, header in chosen:
        sheet = source.sheet if len(chosen) > 1 else ""
        try:
            # This quick pass refuses a file over a limit before its rows are examined.
            at, cells, codes = header.places.get(code_list, -1), 0, 0
            for row in (row for _, row in source.rows() if any(row)):
                cells, codes = cells + len(row), codes + "".join(row[at : at + 1]).count(":")
                check_table_size(cells=cells, codes=codes)
            more, notes = read_table_rows(source, header, problems, needed=needed, sheet=sheet)
        except AxisError as error:
            problems.add(error)
            return ParsedTable()
        lines += more
        remarks += [*source.letters.remarks(), *_report_unused_columns(header), *notes]
        columns = {column: header.cells[at] for column, at in header.places.items()} | columns
    if len(chosen) > 1:
        for line in lines:
            line.cells.update(dict.fromkeys(columns.keys() - line.cells.keys(), ""))
    if not lines:
        remarks.append(AxisError("table.no-lines").refusal)
    _normalize_date_columns(lines, [column for column in days if column in columns], problems)
    return ParsedTable(
        lines=lines, encoding=opened.encoding, columns=columns, remarks=tuple(remarks)
    )


def _build_header_error(
    header: TableHeader, needed: ColumnRequirements, names: Mapping[str, str]
) -> AxisError:
    """Return the error for a header with missing or duplicate columns."""
    place = ErrorLocation(line=header.number)
    if header.same:
        exact = "table.same-column"
        return AxisError("directory.wrong-columns", place=place, problem=exact, columns=header.same)
    missing = [column for column in needed.required if column not in header.places]
    expected = [_format_column_name(column, names) for column in missing]
    if needed.one_of and header.places.keys().isdisjoint(needed.one_of):
        expected.append(" / ".join(needed.one_of))
    return build_wrong_columns_error(place, expected, ", ".join(filter(None, header.cells)) or "–")


def _format_column_name(column: str, names: Mapping[str, str]) -> str:
    """Format a column name with its Vietnamese label, as in ``code (mã)``."""
    name = names.get(column, "").split(";")[0]
    return f"{column} ({name})" if name else column


def _report_unused_columns(header: TableHeader) -> list[Refusal]:
    """Return a warning that lists the unused columns, if there are any."""
    used = set(header.places.values())
    others = [name for at, name in enumerate(header.cells) if name and at not in used]
    return [AxisError("table.other-columns", columns=", ".join(others)).refusal] if others else []


def _report_skipped_sheets(
    sources: Iterable[RowSource], chosen: Sequence[tuple[RowSource, TableHeader]]
) -> list[Refusal]:
    """Return a warning that says which sheets were read and which were skipped."""
    read = [source.sheet for source, _ in chosen]
    others = [source.sheet for source in sources if source.sheet not in read]
    if (len(read) < 2 and not others) or not read[0]:
        return []
    remark = AxisError("table.sheets", read=", ".join(read), others=", ".join(others) or "–")
    return [remark.refusal]


# --- header detection ---


def _select_sources(
    sources: Sequence[RowSource], known: Mapping[str, str], needed: ColumnRequirements
) -> list[tuple[RowSource, TableHeader]]:
    """Select the sheets, or the CSV separator, whose header has the required columns.

    If there is none, return the source whose header matches the most columns.

    Raises:
        AxisError: ``table.open-quote``: no source can be read.
    """
    found: list[tuple[RowSource, TableHeader]] = []
    chosen: list[tuple[RowSource, TableHeader]] = []
    failure: AxisError | None = None
    for source in sources:
        try:
            rows = [
                row
                for row in islice(source.rows(), _MAX_HEADER_SEARCH_ROWS)
                if any(map(str.strip, row[1]))
            ]
        except AxisError as error:
            # With another separator, the whole row is one long cell.
            if not failure or failure.code != "table.too-much":
                failure = failure if failure and error.code == "table.long-cell" else error
            continue
        headers = [_parse_header(source, *row, known, needed) for row in rows]
        complete = next((header for header in headers if header.is_complete), None)
        if complete:
            chosen.append((source, complete))
            if not source.sheet:
                break
        found += [(source, header) for header in headers]
    if chosen:
        return chosen
    if failure:
        raise failure
    best = max(found, key=lambda pair: len(pair[1].places))
    if best[1].places:
        return [best]
    source, first = found[0]
    return [(source, TableHeader(1, first.cells, {}, is_complete=False))]


def _parse_header(
    source: RowSource,
    number: int,
    cells: Sequence[str],
    known: Mapping[str, str],
    needed: ColumnRequirements,
) -> TableHeader:
    names = [clean_up_text(source.letters.convert(cell)) for cell in cells]
    places: dict[str, int] = {}
    same = ""
    for place, name in enumerate(names):
        column = known.get(fold_diacritics(_BRACKETS.sub("", name[:_MAX_COLUMN_NAME_CHARS])))
        if column is None:
            continue
        if column not in places or (name == column != names[places[column]]):
            places[column] = place
        elif name == column or names[places[column]] != column:
            same = same or f"{names[places[column]]}, {name}"  # duplicate column
    has_all = all(column in places for column in needed.required)
    has_one = not needed.one_of or not places.keys().isdisjoint(needed.one_of)
    return TableHeader(number, names, places, not same and has_all and has_one, same)


# --- dates ---


def _normalize_date_columns(
    lines: Sequence[TableLine], columns: Sequence[str], problems: TableErrorCollector
) -> None:
    """Normalise the values in date columns to the form ``2025-07-01``.

    Two numbers before the year are read as day and month. If any date in a column has the month
    first, the ambiguous dates of that column are reported as errors.
    """
    for column in columns:
        texts = {line.cells[column] for line in lines}
        month_first = any(map(has_month_first, texts))
        days = {text: _normalize_date_cell(text, month_first=month_first) for text in texts}
        for line in lines:
            text = line.cells[column]
            if month_first and is_ambiguous_date(text):
                problems.add_cell_error(line, column, "table.ambiguous-day", got=text)
            line.cells[column] = days[text]


def _normalize_date_cell(text: str, *, month_first: bool) -> str:
    try:
        return normalize_date(text, month_first=month_first and has_month_first(text))
    except ValueError:
        return text  # the caller refuses it if it requires a date
