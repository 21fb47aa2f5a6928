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
_MAX_COLUMNS: Final = 16_384  #: as in Excel

#: Too long for a cell, whichever separator the file has, and even if it is in quotation marks.
_LONG_RUN: Final = re.compile(rf"(?<![^,;|\t\r\n])[^,;|\t\r\n]{{{MAX_CELL_CHARS + 3}}}")
_FILLED_LINE: Final = re.compile(r"[^,;|\s][^\r\n]*")


def check_table_size(*, rows: int, chars: int, cells: int = 0) -> None:
    """Refuse a table with too many rows, characters or cells (``table.too-much``)."""
    if rows > MAX_ROWS or chars > MAX_TEXT_CHARS or cells > MAX_CELLS:
        limits = {"rows": MAX_ROWS, "chars": MAX_TEXT_CHARS, "cells": MAX_CELLS}
        limits["columns"] = _MAX_COLUMNS
        raise AxisError("table.too-much", place=None, **{k: f"{n:,}" for k, n in limits.items()})


def check_cell_lengths(number: int, cells: Sequence[str]) -> None:
    """Refuse a row with a cell that is too long (``table.long-cell``), or with endless cells."""
    if len(cells) > _MAX_COLUMNS:
        check_table_size(rows=1, chars=0, cells=MAX_CELLS + 1)
    if max(map(len, cells), default=0) > MAX_CELL_CHARS:
        column = next(at for at, cell in enumerate(cells, 1) if len(cell) > MAX_CELL_CHARS)
        raise _build_long_cell_error(ErrorLocation(line=number, column=column))


def check_text_size(text: str) -> None:
    """Refuse a text file that exceeds a limit, before it is split into cells."""
    check_table_size(rows=0, chars=len(text))
    rows = sum(1 for _ in islice(_FILLED_LINE.finditer(text), MAX_ROWS + 1))
    check_table_size(rows=rows, chars=0)
    if run := _LONG_RUN.search(text):
        raise _build_long_cell_error(ErrorLocation(line=text.count("\n", 0, run.start()) + 1))


def _build_long_cell_error(place: ErrorLocation) -> AxisError:
    return AxisError("table.long-cell", place=place, limit=f"{MAX_CELL_CHARS:,}")
