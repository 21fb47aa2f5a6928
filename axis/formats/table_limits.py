"""The limits of a table file, in any format. A list of 123,000 offices needs half of each."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import islice
from typing import Final

from axis.errors import AxisError, ErrorLocation

MAX_CELL_CHARS: Final = 4096
MAX_TEXT_CHARS: Final = 40_000_000
MAX_ROWS: Final = 250_000  #: that are not empty
#: The empty cells in a filled row count too, and in a workbook all within a sheet's used range.
MAX_CELLS: Final = 2_500_000
_LIMITS: Final = {"rows": MAX_ROWS, "chars": MAX_TEXT_CHARS, "cells": MAX_CELLS}
_LIMITS.update(columns=16_384, codes=500_000)  # Excel has as many columns

#: Too long for a cell, whichever separator the file has, and even if it is in quotation marks.
_LONG_RUN: Final = re.compile(rf"[^,;|\t\r\n]{{{MAX_CELL_CHARS + 3}}}")
_NEXT_LONG_RUN: Final = re.compile(rf"[,;|\t\r\n]{_LONG_RUN.pattern}")
_FILLED_LINE: Final = re.compile(r"[^,;|\s\ufeff][^\r\n]*")


def check_table_size(**sizes: int) -> None:
    """Refuse too many rows, columns, cells, chars or codes (``table.too-much``)."""
    for name, size in sizes.items():
        if size > _LIMITS[name]:
            limits = {key: f"{limit:,}" for key, limit in _LIMITS.items()}
            raise AxisError("table.too-much", place=None, **limits)


def check_cell_lengths(number: int, cells: Sequence[str]) -> None:
    """Refuse a row with a cell that is too long (``table.long-cell``), or with endless cells."""
    check_table_size(columns=len(cells))
    if max(map(len, cells), default=0) > MAX_CELL_CHARS:
        column = next(at for at, cell in enumerate(cells, 1) if len(cell) > MAX_CELL_CHARS)
        raise _build_long_cell_error(ErrorLocation(line=number, column=column))


def check_text_size(text: str) -> int:
    """Refuse a text file that exceeds a limit, or return the end of its last filled line."""
    check_table_size(chars=len(text))
    ends = [0, *(line.end() for line in islice(_FILLED_LINE.finditer(text), MAX_ROWS + 1))]
    breaks = max(text.count(sign, 0, ends[-1]) for sign in "\r\n")
    check_table_size(rows=max(len(ends) - 1, breaks // 2))  # each row may follow an empty one
    # Half of the separators of cells and codes may be part of a text.
    check_table_size(cells=max(text.count(sign, 0, ends[-1]) for sign in ",;|\t:") // 2)
    if run := _LONG_RUN.match(text) or _NEXT_LONG_RUN.search(text, 0, ends[-1]):
        raise _build_long_cell_error(ErrorLocation(line=text.count("\n", 0, run.end()) + 1))
    return ends[-1]


def _build_long_cell_error(place: ErrorLocation) -> AxisError:
    return AxisError("table.long-cell", place=place, limit=f"{MAX_CELL_CHARS:,}")
