"""Read a table from CSV, tab-separated text or a workbook in any common encoding.

The header row may have a title above it. Column names are matched in any letter case, also in
Vietnamese, with or without diacritics. Other columns, headings, notes and empty rows are skipped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from typing import Final

from axis.errors import AxisError, Place, Refusal
from axis.formats.bounded import read_file
from axis.formats.days import has_month_first, is_ambiguous, read_day
from axis.formats.lines import Header, Needed, read_lines, wrong_columns
from axis.formats.problems import Line, Problems
from axis.formats.sources import Source, open_list
from axis.formats.spelling import fold, tidy
from axis.formats.zipped import MOST_BYTES

#: The number of leading rows that are searched for the header.
_TOP: Final = 40
#: The prefixes of the lock files that office programs create for an open file.
_OPEN: Final = ("~$", ".~lock.")


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """A parsed table with its rows, encoding, column names and warnings."""

    lines: Sequence[Line] = ()
    encoding: str = ""  #: such as UTF-8, or ``xlsx``, ``xls`` or ``ods`` for a workbook
    columns: Mapping[str, str] = field(default_factory=dict)  #: column → its name in the file
    remarks: tuple[Refusal, ...] = ()  #: warnings about converted or skipped content


def load_list(path: Path) -> bytes:
    """Return the bytes of a table file, refusing an oversized file without loading it.

    Raises:
        AxisError: ``table.too-large``: the file is over the limit.
        AxisError: ``table.not-opened``: the operating system cannot open the file.
        AxisError: ``table.lock-file``: the file is the lock file of an office program.
    """
    if path.name.startswith(_OPEN):
        raise AxisError("table.lock-file", file=path.name)
    try:
        return read_file(path, MOST_BYTES)
    except AxisError as error:
        raise AxisError("table.too-large", limit=f"{MOST_BYTES >> 20} MB") from error
    except OSError as error:
        raise AxisError("table.not-opened", file=path.name, reason=error.strerror) from error


def read_table(
    data: bytes,
    problems: Problems,
    *,
    required: Sequence[str] = (),
    one_of: Sequence[str] = (),
    optional: Sequence[str] = (),
    filled: Sequence[str] | None = None,
    names: Mapping[str, str] | None = None,
    days: Sequence[str] = (),
) -> Table:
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
    """
    known = {fold(column): column for column in (*required, *one_of, *optional)}
    for column, words in (names or {}).items():
        known |= {fold(word): column for word in words.split(";")}
    needed = Needed(required=required, filled=required if filled is None else filled, one_of=one_of)
    try:
        opened = open_list(data)
        chosen = _choose(opened.sources, known, needed)
    except AxisError as error:
        problems.add(error)
        return Table()
    _, first = chosen[0]
    if not first.is_complete:
        problems.add(_incomplete(first, needed, names or {}))
        return Table()
    lines: list[Line] = []
    remarks = [*opened.remarks, *_other_sheets(opened.sources, chosen)]
    columns: dict[str, str] = {}
    for source, header in chosen:
        sheet = source.sheet if len(chosen) > 1 else ""
        more, notes = read_lines(source, header, problems, needed=needed, sheet=sheet)
        lines += more
        remarks += [*source.letters.remarks(), *_other_columns(header), *notes]
        columns = {column: header.cells[at] for column, at in header.places.items()} | columns
    if len(chosen) > 1:
        for line in lines:
            line.cells.update(dict.fromkeys(columns.keys() - line.cells.keys(), ""))
    if not lines:
        remarks.append(AxisError("table.no-lines").refusal)
    _read_days(lines, [column for column in days if column in columns], problems)
    return Table(lines=lines, encoding=opened.encoding, columns=columns, remarks=tuple(remarks))


def _incomplete(header: Header, needed: Needed, names: Mapping[str, str]) -> AxisError:
    """Return the error for a header with missing or duplicate columns."""
    place = Place(line=header.number)
    if header.same:
        exact = "table.same-column"
        return AxisError("directory.wrong-columns", place=place, problem=exact, columns=header.same)
    missing = [column for column in needed.required if column not in header.places]
    expected = [_with_name(column, names) for column in missing]
    if needed.one_of and header.places.keys().isdisjoint(needed.one_of):
        expected.append(" / ".join(needed.one_of))
    return wrong_columns(place, expected, ", ".join(filter(None, header.cells)) or "–")


def _with_name(column: str, names: Mapping[str, str]) -> str:
    """Format a column name with its Vietnamese label, as in ``code (mã)``."""
    name = names.get(column, "").split(";")[0]
    return f"{column} ({name})" if name else column


def _other_columns(header: Header) -> list[Refusal]:
    """Return a warning that lists the unused columns, if there are any."""
    used = set(header.places.values())
    others = [name for at, name in enumerate(header.cells) if name and at not in used]
    return [AxisError("table.other-columns", columns=", ".join(others)).refusal] if others else []


def _other_sheets(
    sources: Iterable[Source], chosen: Sequence[tuple[Source, Header]]
) -> list[Refusal]:
    """Return a warning that lists the sheets that were read and skipped."""
    read = [source.sheet for source, _ in chosen]
    others = [source.sheet for source in sources if source.sheet not in read]
    if (len(read) < 2 and not others) or not read[0]:
        return []
    remark = AxisError("table.sheets", read=", ".join(read), others=", ".join(others) or "–")
    return [remark.refusal]


# --- header detection ---


def _choose(
    sources: Sequence[Source], known: Mapping[str, str], needed: Needed
) -> list[tuple[Source, Header]]:
    """Return all sheets, or the first text source, whose header has the required columns.

    If there is none, return the source whose header matches the most columns.

    Raises:
        AxisError: ``table.open-quote``: no source can be read.
    """
    found: list[tuple[Source, Header]] = []
    chosen: list[tuple[Source, Header]] = []
    failure: AxisError | None = None
    for source in sources:
        try:
            rows = [row for row in islice(source.rows(), _TOP) if any(map(str.strip, row[1]))]
        except AxisError as error:
            failure = error
            continue
        headers = [_header_of(source, *row, known, needed) for row in rows]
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
    return [(source, Header(1, first.cells, {}, is_complete=False))]


def _header_of(
    source: Source, number: int, cells: Sequence[str], known: Mapping[str, str], needed: Needed
) -> Header:
    names = [tidy(source.letters.convert(cell)) for cell in cells]
    places: dict[str, int] = {}
    same = ""
    for place, name in enumerate(names):
        column = known.get(fold(re.sub(r"\(.*?\)", "", name)))
        if column is None:
            continue
        if column not in places or (name == column != names[places[column]]):
            places[column] = place
        elif name == column or names[places[column]] != column:
            same = same or f"{names[places[column]]}, {name}"  # duplicate column
    has_all = all(column in places for column in needed.required)
    has_one = not needed.one_of or not places.keys().isdisjoint(needed.one_of)
    return Header(number, names, places, not same and has_all and has_one, same)


# --- dates ---


def _read_days(lines: Sequence[Line], columns: Sequence[str], problems: Problems) -> None:
    """Normalise the cells of the date columns to the form ``2025-07-01``.

    Two numbers before the year are read as day and month. If any date in a column has the month
    first, the ambiguous dates of that column are reported as errors.
    """
    for column in columns:
        texts = {line.cells[column] for line in lines}
        month_first = any(map(has_month_first, texts))
        days = {text: _day(text, month_first=month_first) for text in texts}
        for line in lines:
            text = line.cells[column]
            if month_first and is_ambiguous(text):
                problems.at(line, column, "table.ambiguous-day", got=text)
            line.cells[column] = days[text]


def _day(text: str, *, month_first: bool) -> str:
    try:
        return read_day(text, month_first=month_first and has_month_first(text))
    except ValueError:
        return text  # the caller refuses it if it requires a date
