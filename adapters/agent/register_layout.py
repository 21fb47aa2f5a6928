"""Define the columns and the cover of the registers, following Appendix IV of Decree 30/2020."""

from __future__ import annotations

import textwrap
from dataclasses import dataclass
from datetime import date
from typing import Final, NamedTuple

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.sanitizing import to_single_line
from axis.formats.unicode import normalize_unicode

#: The value of a cell. None leaves the cell blank for handwriting.
RegisterCell = str | int | date | None

_BLANK: Final = "." * 12
#: These limits, in characters, keep the cover on one page.
_MAX_OFFICE_NAME, _MAX_COVER_NUMBER = 250, 50

_LABELS: Final = {
    "incoming": localize("Register of incoming documents"),
    "outgoing": localize("Register of outgoing documents"),
    "cover": localize("Cover"),
    "year": localize("Year: {}"),
    "period": localize("From {} to {}"),
    "numbers": localize("From number {} to number {}"),
    "volume": localize("Volume: {}"),
    "empty": localize("No documents were registered in this period."),
    "continued": localize("(continued)"),
}


class RegisterColumn(NamedTuple):
    """A column of a register. The widths of a register's columns add up to 273 mm."""

    vi: str
    en: str
    width_mm: int
    is_centred: bool = False


def _define_column(
    heading: BilingualText, width_mm: int, is_centred: bool = False
) -> RegisterColumn:
    return RegisterColumn(heading.vi, heading.en, width_mm, is_centred)


class CoverLine(NamedTuple):
    """A centred paragraph on the cover."""

    text: str
    size_pt: int
    space_above_mm: int
    is_bold: bool = False


INCOMING_COLUMNS: Final = (
    _define_column(localize("Date of arrival"), 20, is_centred=True),
    _define_column(localize("Incoming number"), 17, is_centred=True),
    _define_column(localize("Author"), 34),
    _define_column(localize("Document number", context="register"), 29),
    _define_column(localize("Date of issue"), 20, is_centred=True),
    _define_column(localize("Type and subject"), 63),
    _define_column(localize("Receiving unit or person"), 28),
    _define_column(localize("Date forwarded"), 20, is_centred=True),
    _define_column(localize("Signature on receipt"), 18),
    _define_column(localize("Remarks"), 24),
)
OUTGOING_COLUMNS: Final = (
    _define_column(localize("Document number", context="register"), 29),
    _define_column(localize("Date of issue"), 20, is_centred=True),
    _define_column(localize("Type and subject"), 58),
    _define_column(localize("Signer"), 26),
    _define_column(localize("Recipients", context="register"), 44),
    _define_column(localize("Holder of the file copy"), 21),
    _define_column(localize("Copies"), 13, is_centred=True),
    _define_column(localize("Date sent"), 20, is_centred=True),
    _define_column(localize("Signature on receipt"), 18),
    _define_column(localize("Remarks"), 24),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterLayout:
    """The parts of a register that are the same in every file format, without its rows."""

    title_key: str
    columns: tuple[RegisterColumn, ...]
    number_column: int  #: the index of the column whose first and last values are on the cover
    office_name: str
    first_day: date
    last_day: date
    lang: Lang

    def format_label(self, key: str, *values: object) -> str:
        """Return a fixed text in the register's language."""
        return _LABELS[key].in_language(self.lang).format(*values)

    @property
    def title(self) -> str:
        """The name of the register."""
        return self.format_label(self.title_key)

    @property
    def period(self) -> str:
        """The sentence that states the first and the last day."""
        return self.format_label("period", format_cell(self.first_day), format_cell(self.last_day))

    @property
    def footer(self) -> str:
        """The text at the bottom of each page. It contains no text from users."""
        return f"{self.title}. {self.period}"

    @property
    def headings(self) -> list[str]:
        """The headings of the columns."""
        return [getattr(column, self.lang) for column in self.columns]

    def build_cover(self, first: RegisterCell, last: RegisterCell) -> list[CoverLine]:
        """Return the cover, given the numbers of the first and the last document.

        The parent office and the volume number are left blank for handwriting.
        """
        years = "–".join(map(str, sorted({self.first_day.year, self.last_day.year})))
        numbers = [_shorten(format_cell(number), _MAX_COVER_NUMBER) for number in (first, last)]
        return [
            CoverLine(_BLANK * 5, 14, 10),
            CoverLine(_shorten(self.office_name.upper(), _MAX_OFFICE_NAME), 14, 2, is_bold=True),
            CoverLine(self.title.upper(), 26, 34, is_bold=True),
            CoverLine(self.format_label("year", years), 14, 6),
            CoverLine(self.period, 14, 14),
            CoverLine(self.format_label("numbers", *numbers), 14, 3),
            CoverLine(self.format_label("volume", _BLANK), 14, 20),
        ]


def format_cell(value: RegisterCell) -> str:
    """Return a value as one line of text without control characters."""
    if value is None:
        return ""
    if isinstance(value, date):
        return f"{value.day:02}/{value.month:02}/{value.year:04}"
    if isinstance(value, int):
        return f"{value:02}"
    return normalize_unicode("NFC", to_single_line(value)).strip()


def _shorten(text: str, limit: int) -> str:
    lines = textwrap.wrap(format_cell(text), limit, max_lines=1, placeholder="…")
    return lines[0] if lines else _BLANK
