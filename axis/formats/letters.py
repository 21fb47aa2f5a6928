"""Repair table text that uses a legacy font encoding or was decoded incorrectly."""

from __future__ import annotations

import re
from typing import Final

from axis.errors import AxisError, Refusal
from axis.formats.old_fonts import (
    convert_text,
    find_conversion,
    has_foreign_letters,
    has_unicode_letters,
)
from axis.formats.problems import TableErrorCollector, TableLine

#: A file without these markers has no cell that lost characters or its value.
_DATA_LOSS_MARKERS: Final = ("?", "\ufffd", "#", "E+")
#: Question marks in place of letters.
_LOST_CHARACTERS: Final = re.compile(r"\w\?|\?\w|\ufffd")
#: The text that a spreadsheet writes for an error, a too narrow column or a long number.
_LOST_VALUE: Final = re.compile(
    r"##+|#(?:N/A|REF!|VALUE!|NAME\?|DIV/0!|NULL!|NUM!)|\d(?:[.,]\d+)?E\+\d+"
)


class LegacyTextConverter:
    """A converter that detects a file's legacy encoding and converts its cells to Unicode.

    Raises:
        AxisError: ``table.misread-letters``: no conversion produces valid text.
    """

    def __init__(self, text: str) -> None:
        self.is_suspect = any(sign in text for sign in _DATA_LOSS_MARKERS)
        self._is_mixed = False
        self._example: tuple[str, str] | None = None
        self.conversion: str | None = None
        if not text.isascii() and has_foreign_letters(text):
            self._is_mixed = has_unicode_letters(text)
            try:  # a row may have cells of both kinds
                self.conversion = find_conversion(
                    re.sub("[,;|]", "\t", text) if self._is_mixed else text
                )
            except ValueError as error:
                raise AxisError("table.misread-letters", got=str(error)[:80]) from error

    def convert(self, cell: str) -> str:
        """Convert a cell's text to Unicode.

        In a file with mixed encodings, cells that are already valid are left unchanged.
        """
        if self.conversion is None:
            return cell
        converted = convert_text(cell, self.conversion, is_mixed=self._is_mixed)
        if self._example is None and converted != cell:
            self._example = cell, converted
        return converted

    def check(self, line: TableLine, problems: TableErrorCollector) -> None:
        """Record an error for each cell whose content was corrupted before it was saved.

        Such cells can occur only if ``is_suspect`` is true.
        """
        for column, text in line.cells.items():
            if _LOST_VALUE.fullmatch(text):
                problems.add_cell_error(line, column, "table.lost-value", got=text)
            elif _LOST_CHARACTERS.search(text):
                problems.add_cell_error(line, column, "table.lost-letters", got=text)

    def remarks(self) -> list[Refusal]:
        """Return a warning if any text was converted."""
        if self._example is None or self.conversion is None:
            return []
        got, now = self._example
        remark = AxisError("table.converted", encoding=self.conversion, got=got, converted=now)
        return [remark.refusal]
