"""Acts of reorganisation: read a plan file that merges, splits, renames, moves or closes offices.

A plan is a table with one act per line, applied in the order of the file:

===================  ==============================================================================
``kind``             merge, split, rename, recode, move or close
``from``             the codes before the act, separated by spaces, commas or ``và`` (required)
``to``               merge, split: the successors, separated by ``;`` – ``CODE``, or ``CODE=NAME``
                     to found the office by this act; recode: the new code
``effective``        ``2025-07-01`` (midnight in Vietnam) or an instant (required)
``legal_basis``      such as ``NQ 202/2025/QH15`` (required)
``name``             rename: the new name
``parent``           move: a code of the new parent; founding: of the founded office's parent
``level``            move: the new level; founding: of the founded office
``default``          split: the code of the successor that takes what no other rule takes
``hold``             split: the person who decides about each letter
``subunits``         split: ``NAME=CODE`` separated by ``;``
``document_types``   split: ``TYPE=CODE`` separated by ``;``
``system``           the system that acts for the offices founded
===================  ==============================================================================
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from axis.directory.codes import split_codes
from axis.directory.column_names import PLAN_COLUMNS, choose
from axis.directory.values import Level, SuccessionKind, micros, parse_moment
from axis.errors import Place
from axis.formats.problems import Line, Problems
from axis.formats.reading import Table, read_table

REQUIRED: Final = ("kind", "from", "effective", "legal_basis")
OPTIONAL: Final = (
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
#: Between successors with names: what no name has, or the beginning of ``CODE=``.
_BETWEEN_SUCCESSORS: Final = re.compile(r"\s*;\s*|[\s,]+(?=[^\s,;=]+\s*=)")
_PAIR: Final = re.compile(r"([^=;]+?)\s*=\s*([^\s,;=]+)(?:[\s,;]+|$)")
_WITH_SUCCESSOR: Final = (SuccessionKind.MERGE, SuccessionKind.SPLIT, SuccessionKind.RECODE)
#: Where the new name or parent stands; some write it under ``to``.
_SAID_IN: Final = {SuccessionKind.RENAME: "name", SuccessionKind.MOVE: "parent"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Successor:
    """A successor: an existing office, or, if it has a name, an office that the act founds."""

    code: str
    name: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Act:
    """One act of reorganisation."""

    kind: SuccessionKind
    old: tuple[str, ...]  #: codes in force just before the act
    at: int  #: when it takes effect, microseconds
    legal_basis: str
    new: tuple[Successor, ...] = ()
    name: str = ""
    parent: str = ""
    level: Level | None = None
    default: str = ""
    hold: str = ""
    subunits: Mapping[str, str] = field(default_factory=dict)
    document_types: Mapping[str, str] = field(default_factory=dict)
    system: str = ""
    place: Place | None = None  #: line number in the plan


def read_plan(data: bytes, problems: Problems) -> tuple[list[Act], Table]:
    """Return the acts of a plan, and how it was read; errors are added to ``problems``."""
    table = read_table(
        data,
        problems,
        required=REQUIRED,
        optional=OPTIONAL,
        names=PLAN_COLUMNS,
        days=("effective",),
    )
    return [act for line in table.lines if (act := _read(line, problems)) is not None], table


def parse_successor(word: str) -> Successor:
    """Read ``CODE`` or ``CODE=NAME``."""
    code, _, name = word.partition("=")
    return Successor(code=code.strip(), name=name.strip())


def parse_successors(words: str) -> tuple[Successor, ...]:
    """Read ``H62.1; H62.9=UBND xã Mới``, also with other signs between them."""
    parts = _BETWEEN_SUCCESSORS.split(words) if "=" in words else split_codes(words)
    return tuple(parse_successor(part) for part in parts if part.strip())


def parse_pairs(words: str) -> dict[str, str]:
    """Read ``NAME=CODE; NAME=CODE``, also with other signs between them.

    Raises:
        ValueError: something is no such pair.
    """
    pairs, rest = {}, words.strip(" ,;")
    while rest:
        pair = _PAIR.match(rest)
        if pair is None:
            raise ValueError(rest)
        pairs[pair[1]] = pair[2]
        rest = rest[pair.end() :]
    return pairs


def _read(line: Line, problems: Problems) -> Act | None:
    cells = {**dict.fromkeys(OPTIONAL, ""), **line.cells}
    before = len(problems)
    if not all(cells[name] for name in REQUIRED):
        return None
    kind = choose(line, "kind", SuccessionKind, cells["kind"], problems)
    level = choose(line, "level", Level, cells["level"], problems) if cells["level"] else None
    at = 0
    try:
        at = micros(parse_moment(cells["effective"]))
    except ValueError:
        got = cells["effective"]
        problems.at(line, "effective", "directory.unknown-value", got=got, expected="2025-07-01")
    pairs: dict[str, dict[str, str]] = {}
    for name in ("subunits", "document_types"):
        try:
            pairs[name] = parse_pairs(cells[name])
        except ValueError as error:
            problems.at(line, name, "directory.unknown-value", got=str(error), expected="NAME=CODE")
    if kind in _SAID_IN:
        column = _SAID_IN[kind]
        cells[column] = cells[column] or cells["to"]
        if not cells[column] and not cells["level"]:
            problems.at(line, column, "directory.missing-value")
    elif kind in _WITH_SUCCESSOR and not cells["to"]:
        problems.at(line, "to", "directory.missing-value")
    if len(problems) > before or kind is None:
        return None
    return Act(
        kind=kind,
        old=split_codes(cells["from"]),
        at=at,
        legal_basis=cells["legal_basis"],
        new=parse_successors(cells["to"]) if kind in _WITH_SUCCESSOR else (),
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
