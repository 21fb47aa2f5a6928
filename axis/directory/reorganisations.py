"""Parse a reorganisation plan that merges, splits, renames, moves or closes offices.

A plan is a table with one reorganisation per line, applied in the order of the file:

===================  ==============================================================================
``kind``             merge, split, rename, recode, move or close
``from``             the previous codes, separated by spaces, commas or ``và`` (required)
``to``               merge, split: the successors, separated by ``;`` – ``CODE``, or ``CODE=NAME``
                     to create the office in this reorganisation; recode: the new code
``effective``        ``2025-07-01`` (midnight in Vietnam) or a timestamp (required)
``legal_basis``      such as ``NQ 202/2025/QH15`` (required)
``name``             rename: the new name
``parent``           move: a code of the new parent; otherwise: the parent of a created office
``level``            move: the new level; otherwise: the level of a created office
``default``          split: the successor that receives documents which match no other rule
``hold``             split: the person who decides about each document
``subunits``         split: ``NAME=CODE`` separated by ``;``
``document_types``   split: ``TYPE=CODE`` separated by ``;``
``system``           the system that acts for the created offices
===================  ==============================================================================
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from axis.directory.codes import split_codes
from axis.directory.column_names import PLAN_COLUMNS, parse_enum_cell
from axis.directory.values import OfficeLevel, SuccessionKind, parse_timestamp, to_micros
from axis.errors import ErrorLocation
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.reading import ParsedTable, read_uploaded_table

REQUIRED_PLAN_COLUMNS: Final = ("kind", "from", "effective", "legal_basis")
OPTIONAL_PLAN_COLUMNS: Final = (
    "to",
    "name",
    "parent",
    "level",
    "default",
    "hold",
    "subunits",
    "document_types",
    "system",
)
#: Separates successors with names: a semicolon, or the space before the next ``CODE=``.
_SUCCESSOR_SEPARATOR: Final = re.compile(r";|(?<![\s,])[\s,]++(?=[^\s,;=]++\s*+=)")
_PAIR_PATTERN: Final = re.compile(r"([^=;]++)=\s*([^\s,;=]+)(?:[\s,;]+|$)")
_KINDS_WITH_SUCCESSOR: Final = (SuccessionKind.MERGE, SuccessionKind.SPLIT, SuccessionKind.RECODE)
#: The column that holds the new name or parent. Some plans put it in ``to`` instead.
_VALUE_COLUMN_BY_KIND: Final = {SuccessionKind.RENAME: "name", SuccessionKind.MOVE: "parent"}


@dataclass(frozen=True, slots=True, kw_only=True)
class SuccessorOffice:
    """A successor office in a reorganisation.

    If a name is given, the office is newly created.
    """

    code: str
    name: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeReorganisation:
    """A single merger, split, rename, code change, move or closure of offices."""

    kind: SuccessionKind
    old: tuple[str, ...]  #: codes that are valid just before the reorganisation
    at: int  #: when it takes effect, microseconds
    legal_basis: str
    new: tuple[SuccessorOffice, ...] = ()
    name: str = ""
    parent: str = ""
    level: OfficeLevel | None = None
    default: str = ""
    hold: str = ""
    subunits: Mapping[str, str] = field(default_factory=dict)
    document_types: Mapping[str, str] = field(default_factory=dict)
    system: str = ""
    place: ErrorLocation | None = None  #: line number in the plan


def read_reorganisation_plan(
    data: bytes, problems: TableErrorCollector
) -> tuple[list[OfficeReorganisation], ParsedTable]:
    """Parse a plan file, and return its reorganisations and the source table.

    Errors are added to ``problems``.
    """
    table = read_uploaded_table(
        data,
        problems,
        required=REQUIRED_PLAN_COLUMNS,
        optional=OPTIONAL_PLAN_COLUMNS,
        names=PLAN_COLUMNS,
        days=("effective",),
    )
    lines = problems.until_full(table.lines)
    return [act for line in lines if (act := _parse_row(line, problems)) is not None], table


def parse_successor(word: str) -> SuccessorOffice:
    """Parse a successor office written as ``CODE`` or ``CODE=NAME``."""
    code, _, name = word.partition("=")
    return SuccessorOffice(code=code.strip(), name=name.strip())


def parse_successors(words: str) -> tuple[SuccessorOffice, ...]:
    """Parse a list of successor offices such as ``H62.1; H62.9=UBND xã Mới``.

    Other separators are accepted too.
    """
    parts = _SUCCESSOR_SEPARATOR.split(words) if "=" in words else split_codes(words)
    return tuple(parse_successor(part) for part in parts if part.strip())


def parse_name_code_pairs(words: str) -> dict[str, str]:
    """Parse ``NAME=CODE`` pairs separated by semicolons, commas or spaces.

    Raises:
        ValueError: part of the text is not a ``NAME=CODE`` pair.
    """
    pairs, text, at = {}, words.strip(" ,;"), 0
    while at < len(text):
        pair = _PAIR_PATTERN.match(text, at)
        if pair is None:
            raise ValueError(text[at:])
        pairs[pair[1].rstrip()], at = pair[2], pair.end()
    return pairs


def _parse_row(line: TableLine, problems: TableErrorCollector) -> OfficeReorganisation | None:
    cells = {**dict.fromkeys(OPTIONAL_PLAN_COLUMNS, ""), **line.cells}
    before = len(problems)
    if not all(cells[name] for name in REQUIRED_PLAN_COLUMNS):
        return None
    kind = parse_enum_cell(line, "kind", SuccessionKind, cells["kind"], problems)
    level = (
        parse_enum_cell(line, "level", OfficeLevel, cells["level"], problems)
        if cells["level"]
        else None
    )
    at = 0
    try:
        at = to_micros(parse_timestamp(cells["effective"]))
    except ValueError:
        got = cells["effective"]
        problems.add_cell_error(
            line, "effective", "directory.unknown-value", got=got, expected="2025-07-01"
        )
    pairs: dict[str, dict[str, str]] = {}
    for name in ("subunits", "document_types"):
        try:
            pairs[name] = parse_name_code_pairs(cells[name])
        except ValueError as error:
            problems.add_cell_error(
                line, name, "directory.unknown-value", got=str(error), expected="NAME=CODE"
            )
    if kind in _VALUE_COLUMN_BY_KIND:
        column = _VALUE_COLUMN_BY_KIND[kind]
        cells[column] = cells[column] or cells["to"]
        if not cells[column] and not cells["level"]:
            problems.add_cell_error(line, column, "directory.missing-value")
    elif kind in _KINDS_WITH_SUCCESSOR and not cells["to"]:
        problems.add_cell_error(line, "to", "directory.missing-value")
    if len(problems) > before or kind is None:
        return None
    return OfficeReorganisation(
        kind=kind,
        old=split_codes(cells["from"]),
        at=at,
        legal_basis=cells["legal_basis"],
        new=parse_successors(cells["to"]) if kind in _KINDS_WITH_SUCCESSOR else (),
        name=cells["name"],
        parent=cells["parent"],
        level=level,
        default=cells["default"],
        hold=cells["hold"],
        subunits=pairs["subunits"],
        document_types=pairs["document_types"],
        system=cells["system"],
        place=line.place("from"),
    )
