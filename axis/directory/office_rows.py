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

from axis.directory.codes import scheme_of
from axis.directory.column_names import OFFICE_COLUMNS, choose
from axis.directory.values import ALWAYS, FOREVER, Kind, Level, Scheme, State, micros, parse_moment
from axis.formats.problems import Line, Problems
from axis.formats.reading import Table, read_table

REQUIRED: Final = ("code", "name", "level")
OPTIONAL: Final = (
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
_WITHOUT_ZERO: Final = re.compile(r"[2-9]\d{8,9}")
_MAX_CODE: Final = 64  # width of the database column; QĐ 20/2020 allows 35


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeRow:
    """A parsed row of an imported list of offices."""

    line: Line
    code: str
    name: str
    level: Level
    kind: Kind
    state: State
    scheme: Scheme
    other_codes: tuple[tuple[Scheme, str], ...]
    parent_code: str
    start: int
    end: int


def office_key(code: str, start: int) -> str:
    """Return the key of a new office: an opaque 80-bit hash that is the same in every import."""
    return hashlib.sha256(f"office|{code}|{start}".encode()).hexdigest()[:20]


def read_offices(data: bytes, problems: Problems) -> tuple[list[OfficeRow], Table]:
    """Parse a list of offices into rows and the source table; add errors to ``problems``."""
    table = read_table(
        data,
        problems,
        required=REQUIRED,
        optional=OPTIONAL,
        names=OFFICE_COLUMNS,
        days=("valid_from", "valid_to"),
    )
    return [row for line in table.lines if (row := _read(line, problems)) is not None], table


def _read(line: Line, problems: Problems) -> OfficeRow | None:
    cells = line.cells
    if not all(cells[name] for name in REQUIRED):
        return None
    before = len(problems)
    level = choose(line, "level", Level, cells["level"], problems)
    usual = Kind.CENTRAL_BODY if level == Level.CENTRAL else Kind.COMMITTEE
    kind = choose(line, "kind", Kind, cells.get("kind") or usual, problems)
    state = choose(line, "state", State, cells.get("state") or State.ACTIVE, problems)
    guessed = scheme_of(cells["code"])
    scheme = choose(line, "scheme", Scheme, cells.get("scheme") or guessed, problems)
    start = _moment(line, "valid_from", ALWAYS, problems)
    end = _moment(line, "valid_to", FOREVER, problems)
    if start >= end:
        problems.at(
            line,
            "valid_to",
            "directory.span-reversed",
            got=cells.get("valid_to", ""),
            start=cells.get("valid_from", ""),
        )
    if (phone := cells.get("phone")) and _WITHOUT_ZERO.fullmatch(phone):
        cells["phone"] = f"0{phone}"
    others = _other_codes(line, problems)
    if len(cells["code"]) > _MAX_CODE:
        problems.at(
            line,
            "code",
            "directory.unknown-value",
            got=cells["code"],
            expected=f"≤ {_MAX_CODE} characters",
        )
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


def _moment(line: Line, column: str, default: int, problems: Problems) -> int:
    got = line.cells.get(column)
    if not got:
        return default
    try:
        return micros(parse_moment(got))
    except ValueError:
        problems.at(line, column, "directory.unknown-value", got=got, expected="2025-07-01")
        return default


def _other_codes(line: Line, problems: Problems) -> tuple[tuple[Scheme, str], ...]:
    codes = []
    for word in line.cells.get("other_codes", "").split():
        name, _, code = word.partition(":")
        if name in list(Scheme) and code:
            codes.append((Scheme(name), code))
        else:
            problems.at(
                line, "other_codes", "directory.unknown-value", got=word, expected="scheme:code"
            )
    return tuple(codes)


def refuse_duplicates(rows: Sequence[OfficeRow], problems: Problems) -> None:
    """Refuse a code that two offices would have at the same time."""
    seen: dict[str, list[OfficeRow]] = {}
    for row in rows:
        for column, code in (("code", row.code), *(("other_codes", c) for _, c in row.other_codes)):
            for other in seen.setdefault(code, []):
                if other.start < row.end and row.start < other.end:
                    problems.at(
                        row.line,
                        column,
                        "directory.duplicate-code",
                        code=code,
                        first_line=other.line.where,
                    )
                    break
            seen[code].append(row)
