"""Render a report as an A4 PDF file. This module is slow to import."""

from __future__ import annotations

from typing import Final

from axis.formats.cancellation import raise_if_cancelled
from axis.formats.reports.document import (
    BarChart,
    Block,
    Paragraph,
    ReportDocument,
    Table,
    build_heading,
    build_signature_fields,
)
from axis.formats.reports.layout import Strip, append_signature, keep_with_next, paginate
from axis.formats.reports.pdf_canvas import LEFT_MM, WIDTH_MM, PdfStrip, ReportCanvas, TextStyle
from axis.formats.reports.pdf_charts import lay_out_bar_chart, lay_out_column_chart
from axis.formats.reports.pdf_tables import lay_out_table

_TOP_MM: Final = 18.0
_PAGE_HEIGHT_MM: Final = 264.0
_ISSUER_MM: Final = 76.0
_SIGNATURE_SPACE_MM: Final = 22.0
_BOLD: Final = TextStyle(11, "B", "centre")
_PLAIN: Final = TextStyle(10, "", "centre")
_ITALIC: Final = TextStyle(10, "I", "centre")


def render_pdf(document: ReportDocument) -> bytes:
    """Render a report as PDF. The same report always gives the same bytes."""
    canvas = ReportCanvas(document)
    body = _lay_out_heading(canvas, document)
    for number, section in enumerate(document.sections, start=1):
        title = canvas.lay_out_text(f"{number}. {section.title}", TextStyle(11, "B"))
        body += keep_with_next([Strip(4), *title])
        for block in section.blocks:
            body += _lay_out_block(canvas, block, document)
    strips = append_signature(body, [Strip(7), _lay_out_signatures(canvas, document)])
    for number, page in enumerate(paginate(strips, _PAGE_HEIGHT_MM)):
        raise_if_cancelled()
        if number:
            canvas.add_page()
        y = _TOP_MM
        for strip in page:
            if strip.draw is not None:
                strip.draw(y)
            y += strip.height
    return bytes(canvas.output())


def _lay_out_heading(canvas: ReportCanvas, document: ReportDocument) -> list[PdfStrip]:
    heading = build_heading(document)
    right, right_width = LEFT_MM + _ISSUER_MM + 3, WIDTH_MM - _ISSUER_MM - 3
    issuer = canvas.wrap(heading.issuer, _ISSUER_MM, _BOLD)
    place = canvas.wrap(heading.place_and_date, right_width, _ITALIC)
    names_height = max(len(issuer), 2) * _BOLD.line_height + 3

    def draw(y: float) -> None:
        motto_width = canvas.measure(heading.motto, _BOLD)
        for x, width, names, rule, below, style in (
            (LEFT_MM, _ISSUER_MM, issuer, _ISSUER_MM / 3, [heading.number], _PLAIN),
            (right, right_width, [heading.country, heading.motto], motto_width, place, _ITALIC),
        ):
            canvas.draw_lines(names, x, y, width, _BOLD)
            level = y + len(names) * _BOLD.line_height + 0.7
            canvas.draw_rule(x + (width - rule) / 2, level, x + (width + rule) / 2, level)
            canvas.draw_lines(below, x, y + names_height, width, style)

    return [
        Strip(names_height + len(place) * _ITALIC.line_height + 5, draw),
        *canvas.lay_out_text(heading.kind, _BOLD._replace(size_pt=14)),
        *canvas.lay_out_text(document.subject, _BOLD._replace(size_pt=12)),
        *(strip for line in document.subtitles for strip in canvas.lay_out_text(line, _ITALIC)),
    ]


def _lay_out_block(canvas: ReportCanvas, block: Block, document: ReportDocument) -> list[PdfStrip]:
    if isinstance(block, Paragraph):
        lines = canvas.lay_out_text(block.text, TextStyle(8 if block.is_note else 10))
        return [*keep_with_next([Strip(0.7 if block.is_note else 1.5), *lines[:-1]]), *lines[-1:]]
    if isinstance(block, Table):
        return [Strip(1.5, keeps_with_next=True), *lay_out_table(canvas, block, document)]
    title = canvas.lay_out_text(block.title, _PLAIN._replace(emphasis="B"))
    chart = (
        lay_out_bar_chart(canvas, block, document.lang)
        if isinstance(block, BarChart)
        else lay_out_column_chart(canvas, block, document.lang)
    )
    return [*keep_with_next([Strip(4), *title, Strip(1.5)]), chart]


def _lay_out_signatures(canvas: ReportCanvas, document: ReportDocument) -> PdfStrip:
    fields, width = build_signature_fields(document), WIDTH_MM / 2
    names = [canvas.wrap(field.name, width - 6, _BOLD) for field in fields]
    name_offset = 2 * _BOLD.line_height + _SIGNATURE_SPACE_MM

    def draw(y: float) -> None:
        for x, field, name in zip((LEFT_MM, LEFT_MM + width), fields, names, strict=True):
            canvas.draw_lines([field.role], x, y, width, _BOLD)
            canvas.draw_lines([field.instruction], x, y + _BOLD.line_height, width, _ITALIC)
            canvas.draw_lines(name, x, y + name_offset, width, _BOLD)

    return Strip(name_offset + max(1, *map(len, names)) * _BOLD.line_height, draw)
