"""Render a report as an Excel workbook: a printable first sheet, followed by data sheets."""

from __future__ import annotations

import io
import textwrap
from collections.abc import Mapping, Sequence
from datetime import UTC
from typing import Any, Final, NamedTuple

from axis.bilingual import localize
from axis.formats.reports.document import (
    BarChart,
    Block,
    ColumnChart,
    DataSheet,
    Paragraph,
    ReportDocument,
    Table,
    TableValue,
    build_heading,
    build_signature_fields,
    format_value,
    list_table_headings,
    list_table_lines,
)
from axis.formats.reports.layout import (
    Strip,
    allows_break_after,
    append_signature,
    keep_with_next,
    paginate,
)
from axis.formats.reports.xlsx_charts import FONT, ChartWriter
from axis.formats.writing import MAX_ROW_HEIGHT_PT, PROBLEM_CELL, create_workbook, write_sheet

#: A strip is one row of the sheet. Its height is in points, and it is drawn at a row number.
_Row = Strip[int]
_Style = Mapping[str, object]

_NUMBER_PX, _LABEL_PX, _VALUE_PX = 44, 270, 78
_MIN_VALUE_COLUMNS: Final = 8
_MAX_DATA_COLUMN_WIDTH: Final = 56
_LINE_PT: Final = 15
#: The printable area of an A4 page, less a reserve for differences between programs.
_PAGE_WIDTH_PT, _PAGE_HEIGHT_PT = 500, 700
_PT_PER_PX: Final = 0.75

_TEXT: Final[_Style] = {"font_name": FONT, "font_size": 11, "text_wrap": True, "valign": "vcenter"}
_CENTRED: Final[_Style] = {**_TEXT, "align": "center", "font_size": 12}
_BOLD: Final[_Style] = {**_CENTRED, "bold": True, "valign": "top"}
_ITALIC: Final[_Style] = {**_CENTRED, "italic": True}
_CELL: Final[_Style] = {**_TEXT, "border": 1, "border_color": "#828282", "num_format": "#,##0"}
_HEADER: Final[_Style] = {**_CELL, "bold": True, "align": "center", "bg_color": "#E4E9EF"}


class _Cell(NamedTuple):
    value: TableValue
    span: int  #: the number of columns
    style: _Style


def render_xlsx(document: ReportDocument) -> bytes:
    """Render a report as XLSX. The same report always gives the same bytes."""
    file = io.BytesIO()
    with create_workbook(file) as book:
        created = document.issued_at.astimezone(UTC).replace(tzinfo=None)
        book.set_properties({"title": document.title, "created": created})
        report_sheet = _ReportSheetWriter(book, document)
        for data in document.data_sheets:
            write_sheet(
                book,
                data.name,
                data.headings,
                data.rows,
                above=(document.title, *document.subtitles),
                fixed=data.fixed,
                has_total=data.has_total,
                widths=_compute_column_widths(data),
                wraps=True,
                problem_columns=data.problem_columns,
            )
        report_sheet.write()
    return file.getvalue()


def _compute_column_widths(data: DataSheet) -> list[int]:
    """Return widths in characters at which no number is hidden, including the totals."""
    widths = []
    for heading, *values in zip(data.headings, *data.rows, strict=True):
        texts = [*heading.split(), *(format_value(value, "en") for value in values)]
        longest = max(len(heading) // 2, *map(len, texts))
        widths.append(min(longest + 4, _MAX_DATA_COLUMN_WIDTH))
    return widths


class _ReportSheetWriter:
    """Writes the heading, the summary sections and the signature block on one sheet."""

    def __init__(self, book: Any, document: ReportDocument) -> None:
        self._book, self._document = book, document
        self._sheet = book.add_worksheet(document.translate(localize("Report")))
        self._charts = ChartWriter(book, document.translate(localize("Chart data")))
        self._sections = [section for section in document.sections if not section.is_detail]
        blocks = (block for section in self._sections for block in section.blocks)
        counts = [len(block.headings) for block in blocks if isinstance(block, Table)]
        self._widths = [_NUMBER_PX, _LABEL_PX] + [_VALUE_PX] * max([_MIN_VALUE_COLUMNS, *counts])

    def write(self) -> None:
        """Write the rows, and set the page breaks for printing on A4."""
        body = self._lay_out_heading()
        for number, section in enumerate(self._sections, start=1):
            style = {**_BOLD, "align": "left"}
            title = self._lay_out_text(f"{number}. {section.title}", style)
            body += keep_with_next([Strip(_LINE_PT), title])
            for block in section.blocks:
                body += self._lay_out_block(block)
        scale = _PAGE_WIDTH_PT / (sum(self._widths) * _PT_PER_PX)
        row, breaks = 0, []
        for page in paginate(
            append_signature(body, self._lay_out_signatures()), _PAGE_HEIGHT_PT / scale
        ):
            for strip in page:
                self._sheet.set_row(row, strip.height)
                if strip.draw is not None:
                    strip.draw(row)
                row += 1
            breaks.append(row)
        for column, width in enumerate(self._widths):
            self._sheet.set_column_pixels(column, column, width)
        self._sheet.hide_gridlines(2)
        self._sheet.set_paper(9)
        self._sheet.set_margins(left=0.7, right=0.5, top=0.7, bottom=0.7)
        self._sheet.fit_to_pages(1, 0)
        self._sheet.set_h_pagebreaks(breaks[:-1])
        self._sheet.print_area(0, 0, row - 1, len(self._widths) - 1)
        self._sheet.set_footer("&R&P/&N")

    def _lay_out_heading(self) -> list[_Row]:
        heading = build_heading(self._document)
        return [
            self._lay_out_pair(heading.issuer, f"{heading.country}\n{heading.motto}", _BOLD),
            self._lay_out_pair(heading.number, heading.place_and_date, _ITALIC),
            Strip(_LINE_PT),
            self._lay_out_text(heading.kind, {**_BOLD, "font_size": 14}),
            self._lay_out_text(self._document.subject, {**_BOLD, "font_size": 13}),
            *(self._lay_out_text(line, _ITALIC) for line in self._document.subtitles),
        ]

    def _lay_out_signatures(self) -> list[_Row]:
        author, signer = build_signature_fields(self._document)
        return [
            Strip(_LINE_PT),
            self._lay_out_pair(author.role, signer.role, _BOLD),
            self._lay_out_pair(author.instruction, signer.instruction, _ITALIC),
            Strip(5 * _LINE_PT),
            self._lay_out_pair(author.name, signer.name, _BOLD),
        ]

    def _lay_out_block(self, block: Block) -> list[_Row]:
        if isinstance(block, Paragraph):
            return [self._lay_out_text(block.text, {**_TEXT, "italic": block.is_note})]
        if isinstance(block, Table):
            return self._lay_out_table(block)
        return self._lay_out_chart(block)

    def _lay_out_table(self, table: Table) -> list[_Row]:
        spans = [1, len(self._widths) - 1 - len(table.headings)] + [1] * len(table.headings)
        headings = zip(list_table_headings(table, self._document), spans, strict=True)
        header = self._lay_out_row([_Cell(text, span, _HEADER) for text, span in headings])
        rows, lines = keep_with_next([header]), list_table_lines(table, self._document)
        for number, line in enumerate(lines, start=1):
            style = {**_CELL, "bold": line.is_total}
            styles = [{**style, "align": "center"}] + [style] * (len(spans) - 1)
            for place in line.problems:
                styles[place] = {**style, **PROBLEM_CELL}
            row = self._lay_out_row(list(map(_Cell, line.cells, spans, styles)))
            rows += [row] if allows_break_after(number, len(lines)) else keep_with_next([row])
        return rows

    def _lay_out_chart(self, block: BarChart | ColumnChart) -> list[_Row]:
        chart, height_px = self._charts.create_chart(block, width_px=sum(self._widths) - 4)
        options = {"description": block.title, "x_offset": 2}
        anchor: _Row = Strip(_LINE_PT, lambda row: self._sheet.insert_chart(row, 0, chart, options))
        blank: _Row = Strip(_LINE_PT)
        covered = [blank] * (int(height_px * _PT_PER_PX / _LINE_PT) - 1)
        return [*keep_with_next([blank, anchor, *covered]), blank]

    def _lay_out_text(self, text: str, style: _Style) -> _Row:
        return self._lay_out_row([_Cell(text, len(self._widths), style)])

    def _lay_out_pair(self, left: str, right: str, style: _Style) -> _Row:
        span = len(self._widths) // 2 - 1
        return self._lay_out_row(
            [_Cell(left, span, style), _Cell(right, len(self._widths) - span, style)]
        )

    def _lay_out_row(self, cells: Sequence[_Cell]) -> _Row:
        """Return a row that is high enough for its texts, which Excel does not do when merging."""
        firsts = [sum(cell.span for cell in cells[:index]) for index in range(len(cells))]

        def draw(row: int) -> None:
            for first, (value, span, style) in zip(firsts, cells, strict=True):
                cell_format = self._book.add_format(style)
                if span > 1:
                    self._sheet.merge_range(row, first, row, first + span - 1, "", cell_format)
                if isinstance(value, str) and value:
                    self._sheet.write_string(row, first, value, cell_format)
                else:
                    self._sheet.write(row, first, value, cell_format)

        heights = (
            _estimate_height(cell, sum(self._widths[first : first + cell.span]))
            for first, cell in zip(firsts, cells, strict=True)
        )
        return Strip(min(max(heights), MAX_ROW_HEIGHT_PT), draw)


def _estimate_height(cell: _Cell, width_px: int) -> float:
    """Return the height in points that the wrapped text of a cell needs."""
    size = float(str(cell.style["font_size"]))
    text = cell.value if isinstance(cell.value, str) else ""
    letter_px = size * (0.95 if text.isupper() else 0.66 if cell.style.get("bold") else 0.6)
    width = max(1, int((width_px - 6) / letter_px))
    lines = sum(len(textwrap.wrap(line, width)) for line in text.splitlines())
    return max(1, lines) * size * 1.25 + 3
