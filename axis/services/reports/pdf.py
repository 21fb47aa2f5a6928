"""Render a report as a PDF file."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from axis.errors import AxisError
from axis.services.reports.columns import ColumnGroup, ReportColumn
from axis.services.reports.sheets import ReportRow, ReportSheet, format_cell

if TYPE_CHECKING:
    from axis.formats.pdf import ReportPdf

_TITLE_PT, _HEADING_PT, _TEXT_PT, _CELL_PT = 15, 11, 9, 7
_LINE_MM: Final = 4.0
#: Relative column widths; remarks about offices appear only in the other formats.
_COLUMN_WIDTHS: Final = {
    "code": 7,  # wide enough for a code such as 000.00.00.H41 on one line
    "name": 11,
    "level": 4,
    "province": 6,
    "type": 8,
    "why": 12,
    "owners": 8,
}
_OMITTED_COLUMNS: Final = frozenset({"remark", "level"})
_NUMBER_COLUMN_WIDTH: Final = 3
_MAX_ROWS: Final = 1000


def render_report_pdf(sheet: ReportSheet) -> bytes:
    """Render a report as an A4 landscape PDF with a chart and one table per column group.

    Raises:
        AxisError: ``report.too-long-for-pdf``: the PDF would have hundreds of pages and take
            minutes to render.
    """
    from axis.formats.pdf import ReportPdf

    if len(sheet.rows) > _MAX_ROWS:
        raise AxisError("report.too-long-for-pdf", rows=len(sheet.rows), most=_MAX_ROWS)
    pdf = ReportPdf(sheet.title, lang=sheet.lang, made_at=sheet.as_of, orientation="landscape")
    pdf.add_paragraph(sheet.title, _TITLE_PT, bold=True)
    for line in sheet.under:
        pdf.add_paragraph(line, _TEXT_PT)
    for line in sheet.notes:
        pdf.add_paragraph(line, _TEXT_PT, bold=True)
    if sheet.chart.bars:
        pdf.ln(_LINE_MM)
        pdf.add_paragraph(sheet.chart.title, _HEADING_PT, bold=True)
        pdf.draw_bar_chart(sheet.chart.bars, _TEXT_PT)
    for part in sheet.parts:
        _draw_column_group(pdf, sheet, part)
    return bytes(pdf.output())


def _draw_column_group(pdf: ReportPdf, sheet: ReportSheet, part: ColumnGroup) -> None:
    from axis.formats.pdf import FONT

    if pdf.will_page_break(8 * _LINE_MM):
        pdf.add_page()
    pdf.ln(_LINE_MM)
    pdf.add_paragraph(part.title(sheet.lang), _HEADING_PT, bold=True)
    only = len(sheet.labels) == 1
    labels = [column for column in sheet.labels if only or column.key not in _OMITTED_COLUMNS]
    columns = [*labels, *part.columns]
    aligned = [
        "LEFT" if column in labels or column.key in _COLUMN_WIDTHS else "RIGHT"
        for column in columns
    ]
    pdf.set_font(FONT, size=_CELL_PT)
    with pdf.table(
        borders_layout="HORIZONTAL_LINES",
        col_widths=tuple(
            _COLUMN_WIDTHS.get(column.key, _NUMBER_COLUMN_WIDTH) for column in columns
        ),
        line_height=_LINE_MM,
        padding=(0.3, 1),
        text_align=tuple(aligned),
    ) as table:
        table.row([column.title(sheet.lang) for column in columns])
        for row in sheet.rows:
            table.row(_format_cells(sheet, row, labels, part.columns))
        pdf.set_font(FONT, style="B", size=_CELL_PT)
        table.row(_format_cells(sheet, sheet.total, labels, part.columns))
        pdf.set_font(FONT, size=_CELL_PT)
    for column in part.columns:
        if pdf.will_page_break(_LINE_MM):
            pdf.add_page()
        pdf.add_paragraph(f"{column.title(sheet.lang)}: {column.about(sheet.lang)}", _CELL_PT)


def _format_cells(
    sheet: ReportSheet,
    row: ReportRow,
    labels: Sequence[ReportColumn],
    columns: Sequence[ReportColumn],
) -> list[str]:
    return [row.labels.get(column.key, "") for column in labels] + [
        format_cell(column, row.values.get(column.key), sheet.lang) for column in columns
    ]
