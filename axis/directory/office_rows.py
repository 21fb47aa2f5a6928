"""Parse an imported list of offices, in which each row describes one office.

===============  ==================================================================================
``code``         the code by which the office is addressed (required)
``name``         its official name (required)
``level``        central, provincial, district or commune (required)
``parent_code``  a code of the office above it, in the file or in the directory
``kind``         committee, council, ministry, department, central-body, party, enterprise, other
``scheme``       qcvn102, qd20, statistics or other; guessed from the code's form when empty
``other_codes``  further codes, ``scheme:code``, separated by spaces
``state``        active (the default), planned or suspended
``valid_from``   first day, in Vietnam, or a timestamp; empty for no start date
``valid_to``     first day on which the office is closed; empty if it stays open
``email`` ``phone`` ``address``  its contact data
===============  ==================================================================================

``axis.directory.column_names`` lists the Vietnamese names of these columns and values.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from axis.directory.codes import guess_code_scheme
from axis.directory.column_names import OFFICE_COLUMNS, parse_enum_cell
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    CodeScheme,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    parse_timestamp,
    to_micros,
)
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.reading import ParsedTable, read_uploaded_table

REQUIRED_OFFICE_COLUMNS: Final = ("code", "name", "level")
OPTIONAL_OFFICE_COLUMNS: Final = (
    "parent_code",
    "kind",
    "scheme",
    "other_codes",
    "state",
    "valid_from",
    "valid_to",
    "email",
    "phone",
    "address",
)

#: A telephone number whose leading zero was removed by a spreadsheet.
_PHONE_WITHOUT_ZERO: Final = re.compile(r"[2-9]\d{8,9}")
#: The number of offices in one list that may have the same code, one after the other.
MAX_HOLDERS: Final = 50
_MAX_OTHER_CODES: Final = 50
_SCHEMES: Final = frozenset(CodeScheme)


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeRow:
    """A parsed row from an imported office list."""

    line: TableLine
    code: str
    name: str
    level: OfficeLevel
    kind: OfficeKind
    state: OfficeState
    scheme: CodeScheme
    other_codes: tuple[tuple[CodeScheme, str], ...]
    parent_code: str
    start: int
    end: int


def derive_office_id(code: str, start: int) -> str:
    """Derive the id of a new office from its code and start time.

    The id is an opaque 80-bit hash that is the same in every import.
    """
    return hashlib.sha256(f"office|{code}|{start}".encode()).hexdigest()[:20]


def read_office_rows(
    data: bytes, problems: TableErrorCollector
) -> tuple[list[OfficeRow], ParsedTable]:
    """Parse an office list, and return its rows and the source table.

    Errors are added to ``problems``.
    """
    table = read_uploaded_table(
        data,
        problems,
        required=REQUIRED_OFFICE_COLUMNS,
        optional=OPTIONAL_OFFICE_COLUMNS,
        names=OFFICE_COLUMNS,
        days=("valid_from", "valid_to"),
        code_list="other_codes",
    )
    return parse_office_rows(table, problems), table


def parse_office_rows(table: ParsedTable, problems: TableErrorCollector) -> list[OfficeRow]:
    """Return the valid rows of a table of offices. Errors are added to ``problems``."""
    lines = problems.until_full(table.lines)
    return [row for line in lines if (row := _parse_row(line, problems)) is not None]


def _parse_row(line: TableLine, problems: TableErrorCollector) -> OfficeRow | None:
    cells = line.cells
    if not all(cells[name] for name in REQUIRED_OFFICE_COLUMNS):
        return None
    before = len(problems)
    level = parse_enum_cell(line, "level", OfficeLevel, cells["level"], problems)
    usual = OfficeKind.CENTRAL_BODY if level == OfficeLevel.CENTRAL else OfficeKind.COMMITTEE
    kind = parse_enum_cell(line, "kind", OfficeKind, cells.get("kind") or usual, problems)
    state = parse_enum_cell(
        line, "state", OfficeState, cells.get("state") or OfficeState.ACTIVE, problems
    )
    guessed = guess_code_scheme(cells["code"])
    scheme = parse_enum_cell(line, "scheme", CodeScheme, cells.get("scheme") or guessed, problems)
    start = _parse_time_cell(line, "valid_from", MIN_TIMESTAMP, problems)
    end = _parse_time_cell(line, "valid_to", MAX_TIMESTAMP, problems)
    if start >= end:
        problems.add_cell_error(
            line,
            "valid_to",
            "directory.span-reversed",
            got=cells.get("valid_to", ""),
            start=cells.get("valid_from", ""),
        )
    if (phone := cells.get("phone")) and _PHONE_WITHOUT_ZERO.fullmatch(phone):
        cells["phone"] = f"0{phone}"
    others = _parse_other_codes(line, problems)
    if len(problems) > before or not (level and kind and state and scheme):
        return None
    return OfficeRow(
        line=line,
        code=cells["code"],
        name=cells["name"],
        level=level,
        kind=kind,
        state=state,
        scheme=scheme,
        other_codes=others,
        parent_code=cells.get("parent_code", ""),
        start=start,
        end=end,
    )


def _parse_time_cell(
    line: TableLine, column: str, default: int, problems: TableErrorCollector
) -> int:
    got = line.cells.get(column)
    if not got:
        return default
    try:
        return to_micros(parse_timestamp(got))
    except ValueError:
        problems.add_cell_error(
            line, column, "directory.unknown-value", got=got, expected="2025-07-01"
        )
        return default


def _parse_other_codes(
    line: TableLine, problems: TableErrorCollector
) -> tuple[tuple[CodeScheme, str], ...]:
    codes: list[tuple[CodeScheme, str]] = []
    for word in line.cells.get("other_codes", "").split():
        name, _, code = word.partition(":")
        if name not in _SCHEMES or not code or len(codes) == _MAX_OTHER_CODES:
            facts = {"got": word, "expected": f"scheme:code (≤ {_MAX_OTHER_CODES})"}
            problems.add_cell_error(line, "other_codes", "directory.unknown-value", **facts)
            break
        codes.append((CodeScheme(name), code))
    return tuple(codes)


def check_duplicate_codes(rows: Sequence[OfficeRow], problems: TableErrorCollector) -> None:
    """Report an error if two imported offices would have the same code at the same time."""
    seen: dict[str, list[OfficeRow]] = {}
    for row in problems.until_full(rows):
        for column, code in (("code", row.code), *(("other_codes", c) for _, c in row.other_codes)):
            others = seen.setdefault(code, [])
            for other in others:
                if (other.start < row.end and row.start < other.end) or len(others) >= MAX_HOLDERS:
                    problems.add_cell_error(
                        row.line,
                        column,
                        "directory.duplicate-code",
                        code=code,
                        first_line=other.line.where,
                    )
                    break
            seen[code].append(row)
