"""The content of an administrative report, independent of the file format.

The heading follows Decree 30/2020/NĐ-CP. The number of the report is left blank, because the
clerk of the issuing body assigns it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final, NamedTuple

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.numbers import convert_separators
from axis.formats.writing import find_problem_cells

TableValue = str | int | float | None

#: The colours of the first and second series of a chart, as in the console.
SERIES_COLOURS: Final = ("#2F6FAB", "#B3261E")
_BLANK: Final = "…………"


@dataclass(frozen=True, slots=True, kw_only=True)
class Letterhead:
    """The body that issues a report, and the people who sign it."""

    issuer: str = ""
    place: str = ""  #: the place of issue, such as Hà Nội
    author: str = ""
    signer: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class TableRow:
    """A labelled row of figures."""

    label: str
    values: Sequence[TableValue]
    code: str = ""
    remark: str = ""  #: printed below the row, in detail sections
    group: str = ""  #: consecutive rows of a group are printed below its name


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """A table whose first column has the rows' codes, or else their numbers."""

    label_heading: str
    headings: Sequence[str]
    rows: Sequence[TableRow]
    total: Sequence[TableValue] = ()
    problem_columns: Collection[int] = ()  #: the positions in ``headings`` that count problems


@dataclass(frozen=True, slots=True, kw_only=True)
class BarChart:
    """A chart with one horizontal bar for each label."""

    title: str
    bars: Sequence[tuple[str, int]]


@dataclass(frozen=True, slots=True, kw_only=True)
class ColumnChart:
    """A chart with one stacked column for each label, such as a day."""

    title: str
    series: tuple[str, str]
    columns: Sequence[tuple[str, tuple[int, int]]]


@dataclass(frozen=True, slots=True)
class Paragraph:
    """Running text, or a note in small type."""

    text: str
    is_note: bool = False


Block = Table | BarChart | ColumnChart | Paragraph


@dataclass(frozen=True, slots=True, kw_only=True)
class Section:
    """A numbered section of a report."""

    title: str
    blocks: Sequence[Block]
    is_detail: bool = False  #: a workbook omits the section, because its data sheets cover it


@dataclass(frozen=True, slots=True, kw_only=True)
class DataSheet:
    """A flat table for sorting and filtering, which only a workbook contains."""

    name: str
    headings: Sequence[str]
    rows: Sequence[Sequence[TableValue]]
    fixed: int = 0  #: the number of frozen columns
    has_total: bool = False
    problem_columns: Collection[int] = ()  #: the positions in ``headings`` that count problems


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportDocument:
    """A report with its heading, sections and signature block."""

    lang: Lang
    letterhead: Letterhead
    issued_at: datetime
    title: str  #: a short name for the footer and the file's properties
    subject: str
    subtitles: Sequence[str]  #: the period, the scope and the time of the figures
    sections: Sequence[Section]
    data_sheets: Sequence[DataSheet] = ()

    def translate(self, text: BilingualText) -> str:
        """Return the text in the language of the report."""
        return text.in_language(self.lang)


class ReportHeading(NamedTuple):
    """The texts above the subject of a report."""

    issuer: str
    number: str
    country: str
    motto: str
    place_and_date: str
    kind: str


class SignatureField(NamedTuple):
    """The texts above and below the space for one signature."""

    role: str
    instruction: str
    name: str


def build_heading(document: ReportDocument) -> ReportHeading:
    """Return the heading of a report, dated in Vietnam time."""
    translate, letterhead = document.translate, document.letterhead
    day = document.issued_at.astimezone(VIETNAM_TIMEZONE)
    short = f"{day:%m}" if day.month < 3 else str(day.month)  # as Decree 30/2020 prescribes
    month = BilingualText(en=f"{day:%m}", vi=short)
    date = translate(localize("{day:%d}/{month}/{year}", day=day, month=month, year=day.year))
    issuer = letterhead.issuer or translate(localize("Operator of the axis"))
    number = translate(localize("No.", context="number of a document"))
    return ReportHeading(
        issuer=issuer.upper(),
        number=f"{number} {_BLANK}/BC-{_BLANK}",
        country=translate(localize("SOCIALIST REPUBLIC OF VIET NAM")),
        motto=translate(localize("Independence - Freedom - Happiness")),
        place_and_date=f"{letterhead.place or _BLANK}, {date}",
        kind=translate(localize("REPORT")),
    )


def build_signature_fields(document: ReportDocument) -> tuple[SignatureField, SignatureField]:
    """Return the fields for the signatures of the author and of the head of the issuing body."""
    translate = document.translate
    return (
        SignatureField(
            translate(localize("PREPARED BY")),
            translate(localize("(Signature and full name)")),
            document.letterhead.author,
        ),
        SignatureField(
            translate(localize("HEAD OF THE ISSUING BODY")),
            translate(localize("(Signature, full name and seal)")),
            document.letterhead.signer,
        ),
    )


class TableLine(NamedTuple):
    """A row of a table as it is printed."""

    cells: Sequence[TableValue]  #: the code or number, the label and the values
    remark: str = ""
    group: str = ""  #: set in the first row of a group
    is_total: bool = False
    problems: Collection[int] = ()  #: the positions of the cells to highlight


def list_table_headings(table: Table, document: ReportDocument) -> list[str]:
    """Return the headings of all columns of a table."""
    has_codes = any(row.code for row in table.rows)
    first = localize("Office code") if has_codes else localize("No.", context="number of a row")
    return [document.translate(first), table.label_heading, *table.headings]


def list_table_lines(table: Table, document: ReportDocument) -> list[TableLine]:
    """Return the rows of a table, followed by the total if there are several rows."""
    has_codes = any(row.code for row in table.rows)
    lines, group = [], ""
    for number, row in enumerate(table.rows, start=1):
        cells = [row.code if has_codes else number, row.label, *row.values]
        lines.append(TableLine(cells, row.remark, row.group if row.group != group else ""))
        group = row.group
    if table.total and len(lines) > 1:
        label = document.translate(localize("Total"))
        lines.append(TableLine(["", label, *table.total], is_total=True))
    columns = [place + 2 for place in table.problem_columns]  # after the code and the label
    return [line._replace(problems=find_problem_cells(line.cells, columns)) for line in lines]


def format_value(value: TableValue, lang: Lang) -> str:
    """Format a value for display, with the language's thousands separator."""
    if isinstance(value, int):
        return convert_separators(f"{value:,}", lang)
    return "" if value is None else str(value)
