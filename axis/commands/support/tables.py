"""Lay out tables and paragraphs for the width of the terminal, without splitting a word."""

from __future__ import annotations

import os
import re
import shutil
import sys
import textwrap
import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Final

_GAP: Final = "  "
#: A text that is longer than this is wrapped, instead of costing a table its minor columns.
_WIDE_TEXT: Final = 44
#: Text in a narrower column is harder to read than a list of fields.
_NARROW_TEXT: Final = 14
_ZONE: Final = " UTC+7"
#: Telephone numbers, times, durations, sizes and short commands stay on one line.
_UNBREAKABLE: Final = re.compile(
    r"(?<!\S)(?:[+(]?\d[\d().-]{0,14}(?: [\d(][\d().-]{0,9}){1,5}|\d+ d \d+ h|\d+ [kKM]?B)"
    r"(?![^\s,;])|`[^`]{1,50}`"
)
_GLUE: Final = "\0"


@dataclass(frozen=True, slots=True)
class TableLayout:
    """The lines of a table."""

    head: Sequence[str]
    body: Sequence[str]
    dropped: Sequence[int] = ()  #: the indexes of the columns that are left out


@dataclass(frozen=True, slots=True)
class _Column:
    heading: str
    cells: Sequence[str]

    def measure(self) -> tuple[int, int]:
        """Return the width of the longest word, and that of the longest cell."""
        texts = set(self.cells)
        words = (word for text in (self.heading, *texts) for word in _glue(text).split(" "))
        word = max(map(_measure, words))
        return word, max(word, *map(_measure, texts), 0)

    def shorten(self) -> _Column:
        """Move a time zone that all cells repeat to the heading."""
        if not any(self.cells) or not all(cell.endswith(_ZONE) for cell in self.cells if cell):
            return self
        return _Column(f"{self.heading} (UTC+7)", [cell.removesuffix(_ZONE) for cell in self.cells])


def get_output_width(*, err: bool = False) -> int | None:
    """Return the width of the terminal, or None for a file or a pipe.

    ``COLUMNS`` also applies to standard output in a file or a pipe, unless ``LINES`` is set too.
    Libraries such as readline export both to describe the terminal, and scripts inherit them.
    """
    is_set = not err and "COLUMNS" in os.environ and "LINES" not in os.environ
    is_limited = is_set or (sys.stderr if err else sys.stdout).isatty()
    return max(shutil.get_terminal_size().columns, 20) if is_limited else None


def wrap_text(text: str, width: int | None, *, indent: str = "") -> list[str]:
    """Break a line between words. ``indent`` begins each line after the first."""
    if width is None or _measure(text) <= width:
        return [text]
    lines = textwrap.wrap(
        _glue(text), width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )
    return [line.replace(_GLUE, " ") for line in lines]


def lay_out_table(
    headings: Sequence[str],
    rows: Sequence[Sequence[str]],
    width: int | None,
    spare: Sequence[int] = (),
) -> TableLayout:
    """Fit a table into a width.

    Empty columns and then the ``spare`` ones are dropped before any text is wrapped. If the words
    of the other columns do not fit side by side, each row becomes a list of fields.
    """
    columns = [_Column(name, [row[index] for row in rows]) for index, name in enumerate(headings)]
    whole = [max(map(_measure, (column.heading, *column.cells))) for column in columns]
    if width is None or _add_widths(whole) <= width:
        return _draw(columns, whole)
    columns = [column.shorten() for column in columns]
    sizes = [column.measure() for column in columns]
    wanted = [max(word, min(cell, _WIDE_TEXT)) for word, cell in sizes]
    empty = [i for i, column in enumerate(columns) if rows and i and not any(column.cells)]
    kept = _choose_columns(wanted, width, [*empty, *(i for i in spare if i not in empty)])
    widths = [max(sizes[i][0], min(sizes[i][1], _NARROW_TEXT)) for i in kept]
    if _add_widths(widths) > width:
        if any(headings):
            return TableLayout((), list(_iter_fields(columns, width)))
        widths = [sizes[i][0] for i in kept]
    for goals in (
        [sizes[i][1] for i in kept],
        [max(sizes[i][1], _measure(columns[i].heading)) for i in kept],
    ):
        _widen(widths, goals, width - _add_widths(widths))
    table = _draw([columns[i] for i in kept], widths)
    return TableLayout(table.head, table.body, [i for i in spare if i not in kept])


def _choose_columns(widths: Sequence[int], room: int, spare: Sequence[int]) -> list[int]:
    kept = set(range(len(widths))).difference(spare)
    for index in reversed(spare):
        if _add_widths([widths[i] for i in (*kept, index)]) <= room:
            kept.add(index)
    return sorted(kept)


def _widen(widths: list[int], goals: Sequence[int], room: int) -> None:
    """Share out some room, beginning with the columns that lack the least."""
    lacking = sorted(range(len(widths)), key=lambda index: goals[index] - widths[index])
    for done, index in enumerate(lacking):
        more = max(0, min(goals[index] - widths[index], room // (len(lacking) - done)))
        widths[index] += more
        room -= more


def _draw(columns: Sequence[_Column], widths: Sequence[int]) -> TableLayout:
    def iter_lines(cells: Sequence[str]) -> Iterator[str]:
        for parts in zip_longest(*map(wrap_text, cells, widths), fillvalue=""):
            yield _GAP.join(map(_pad, parts, widths)).rstrip()

    headings = [column.heading for column in columns]
    head = [*iter_lines(headings), "─" * _add_widths(widths)] if any(headings) else []
    rows = zip(*(column.cells for column in columns), strict=True)
    return TableLayout(head, [line for row in rows for line in iter_lines(row)])


def _iter_fields(columns: Sequence[_Column], width: int) -> Iterator[str]:
    size = min(max(_measure(column.heading) for column in columns), width // 3)
    for number, row in enumerate(zip(*(column.cells for column in columns), strict=True)):
        yield from [""] if number else ()
        for column, cell in zip(columns, row, strict=True):
            text = f"{_pad(column.heading, size)}{_GAP}{cell}"
            fits = max(map(_measure, _glue(cell).split(" "))) + size + len(_GAP) <= width
            yield from wrap_text(text, width, indent=" " * size * fits + _GAP) if cell else ()


def _glue(text: str) -> str:
    return _UNBREAKABLE.sub(lambda found: found[0].replace(" ", _GLUE), text)


def _pad(text: str, width: int) -> str:
    return text + " " * (width - _measure(text))


def _add_widths(widths: Sequence[int]) -> int:
    return sum(widths) + len(_GAP) * (len(widths) - 1)


def _measure(text: str) -> int:
    """Return the number of terminal cells that a text takes."""
    if text.isascii() or (max(text) < "\u2e80" and unicodedata.is_normalized("NFC", text)):
        return len(text)
    letters = (letter for letter in text if not unicodedata.combining(letter))
    return sum(1 + (unicodedata.east_asian_width(letter) in "WF") for letter in letters)
