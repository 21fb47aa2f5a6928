"""Read a list as people save it: CSV, text with tabs or a workbook, in any usual encoding.

The row that names the columns may have a title above it. Its names count in any letter case, in
Vietnamese too, with or without marks. Other columns, headings, notes and empty rows are left out.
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

#: Rows in which the names of the columns are looked for.
_TOP: Final = 40
#: What programs put before the name of a file while it is open.
_OPEN: Final = ("~$", ".~lock.")


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """What was understood of a list."""

    lines: Sequence[Line] = ()
    encoding: str = ""  #: such as UTF-8, or of a workbook ``xlsx``, ``xls`` or ``ods``
    columns: Mapping[str, str] = field(default_factory=dict)  #: column → what the file calls it
    remarks: tuple[Refusal, ...] = ()  #: what was converted or left out


def load_list(path: Path) -> bytes:
    """Return the bytes of a list; a file over the limit does not fill the memory.

    Raises:
        AxisError: ``table.too-large``: the file is over the limit.
        AxisError: ``table.not-opened``: the system refuses to open it.
        AxisError: ``table.lock-file``: it only tells that a program has the list open.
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
    """Return the lines of a list below its column names; errors are added to ``problems``.

    Args:
        data: the bytes of the file.
        problems: gets every reason against the file.
        required: the columns that must be there.
        one_of: columns of which at least one must be there, and filled in every line.
        optional: the other columns that are read.
        filled: the columns that may not be empty; by default all required ones.
        names: what people call the columns in Vietnamese; several names are separated by ``;``.
        days: the columns of days; their cells become ``2025-07-01``.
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
    """Return the error for a list that does not name all columns; it names those that lack."""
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
    """Return a column with what people call it: ``code (mã)``."""
    name = names.get(column, "").split(";")[0]
    return f"{column} ({name})" if name else column


def _other_columns(header: Header) -> list[Refusal]:
    """Return the remark that names the columns that are not used."""
    used = set(header.places.values())
    others = [name for at, name in enumerate(header.cells) if name and at not in used]
    return [AxisError("table.other-columns", columns=", ".join(others)).refusal] if others else []


def _other_sheets(
    sources: Iterable[Source], chosen: Sequence[tuple[Source, Header]]
) -> list[Refusal]:
    """Return the remark that names the sheets that were read and those that were not."""
    read = [source.sheet for source, _ in chosen]
    others = [source.sheet for source in sources if source.sheet not in read]
    if (len(read) < 2 and not others) or not read[0]:
        return []
    remark = AxisError("table.sheets", read=", ".join(read), others=", ".join(others) or "–")
    return [remark.refusal]


# --- the names of the columns ---


def _choose(
    sources: Sequence[Source], known: Mapping[str, str], needed: Needed
) -> list[tuple[Source, Header]]:
    """Return the sheets, or else the first source, that name all columns that must be there.

    If there is none, the result is the source that names most.

    Raises:
        AxisError: ``table.open-quote``: none can be read.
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
            same = same or f"{names[places[column]]}, {name}"  # two columns with one meaning
    has_all = all(column in places for column in needed.required)
    has_one = not needed.one_of or not places.keys().isdisjoint(needed.one_of)
    return Header(number, names, places, not same and has_all and has_one, same)


# --- days ---


def _read_days(lines: Sequence[Line], columns: Sequence[str], problems: Problems) -> None:
    """Turn the cells of these columns into ``2025-07-01``.

    Two numbers before the year are day and month. Only where some day of the file has the month
    first, the order of the others cannot be told.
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
        return text  # whoever needs a day refuses it
