"""Lay out the tables of a PDF report."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from axis.formats.cancellation import raise_if_cancelled
from axis.formats.reports.document import (
    ReportDocument,
    Table,
    format_value,
    list_table_headings,
    list_table_lines,
)
from axis.formats.reports.layout import Strip, allows_break_after, keep_with_next
from axis.formats.reports.pdf_canvas import LEFT_MM, WIDTH_MM, PdfStrip, ReportCanvas, TextStyle
from axis.formats.writing import PROBLEM_COLOUR

#: A table uses the largest font size that leaves enough room for the labels.
_FONT_SIZES_PT: Final = (8.5, 8, 7.5, 7, 6.5, 6, 5.5, 5)
_MIN_LABEL_MM: Final = 44.0
_PREFERRED_LABEL_MM: Final = 62.0
_PREFERRED_VALUE_MM: Final = 24.0
_MAX_CODE_MM: Final = 26.0
_PADDING_X_MM, _PADDING_Y_MM = 0.9, 0.45
_HEADER_FILL, _GROUP_FILL = "#E4E9EF", "#F3F5F8"
_BORDER_GREY: Final = 130

#: The text, width and style of a cell.
_Cell = tuple[str, float, TextStyle]


def lay_out_table(canvas: ReportCanvas, table: Table, document: ReportDocument) -> list[PdfStrip]:
    """Return the strips of a table, whose header is repeated on every page."""
    headings, lines = list_table_headings(table, document), list_table_lines(table, document)
    texts = [[format_value(cell, document.lang) for cell in line.cells] for line in lines]
    size, widths = _fit_columns(canvas, headings, texts)
    centred = TextStyle(size, "B", "centre")
    header = _lay_out_row(
        canvas, [(*cell, centred) for cell in zip(headings, widths, strict=True)], _HEADER_FILL
    )
    strips = []
    for number, (line, row) in enumerate(zip(lines, texts, strict=True), start=1):
        raise_if_cancelled()
        style = TextStyle(size, "B" if line.is_total else "", "right")
        styles = [style._replace(alignment="centre"), style._replace(alignment="left")]
        styles += [style] * len(table.headings)
        for place in line.problems:
            styles[place] = style._replace(emphasis="B", colour=PROBLEM_COLOUR)
        parts = [_lay_out_row(canvas, list(zip(row, widths, styles, strict=True)))]
        if line.group:
            group = [(line.group, WIDTH_MM, TextStyle(size, "B"))]
            parts.insert(0, _lay_out_row(canvas, group, _GROUP_FILL))
        if line.remark:
            remark = (line.remark, WIDTH_MM - widths[0], TextStyle(size, "I"))
            parts.append(_lay_out_row(canvas, [("", widths[0], style), remark]))
        is_kept = not allows_break_after(number, len(lines))
        strips += [*keep_with_next(parts[:-1]), replace(parts[-1], keeps_with_next=is_kept)]
    return [*keep_with_next([header]), *(replace(strip, header=header) for strip in strips)]


def _fit_columns(
    canvas: ReportCanvas, headings: Sequence[str], rows: Sequence[Sequence[str]]
) -> tuple[float, list[float]]:
    """Return the font size and the column widths with which no figure is wrapped."""
    for size in _FONT_SIZES_PT:
        style = TextStyle(size, "B")
        code, _, *values = (
            max(canvas.measure(text, style) for text in {*heading.split(), *cells})
            + 2.1 * _PADDING_X_MM
            for heading, *cells in zip(headings, *rows, strict=True)
        )
        code = min(code, _MAX_CODE_MM)
        if WIDTH_MM - code - sum(values) >= _MIN_LABEL_MM:
            break
    spare = max(0.0, WIDTH_MM - code - sum(values) - _PREFERRED_LABEL_MM) / len(values)
    values = [max(width, min(width + spare, _PREFERRED_VALUE_MM)) for width in values]
    return size, [code, WIDTH_MM - code - sum(values), *values]


def _lay_out_row(canvas: ReportCanvas, cells: Sequence[_Cell], fill: str = "") -> PdfStrip:
    wrapped = [canvas.wrap(text, width - 2 * _PADDING_X_MM, style) for text, width, style in cells]
    line_height = cells[0][2].line_height
    height = max(map(len, wrapped)) * line_height + 2 * _PADDING_Y_MM

    def draw(y: float) -> None:
        if fill:
            canvas.fill_box(LEFT_MM, y, WIDTH_MM, height, fill)
        x = LEFT_MM
        canvas.set_draw_color(_BORDER_GREY)
        for lines, (_, width, style) in zip(wrapped, cells, strict=True):
            canvas.rect(x, y, width, height)
            top = y + (height - len(lines) * line_height) / 2
            canvas.draw_lines(lines, x + _PADDING_X_MM, top, width - 2 * _PADDING_X_MM, style)
            x += width

    return Strip(height, draw)
