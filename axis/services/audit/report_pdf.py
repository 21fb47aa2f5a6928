"""Render the audit report as a PDF file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import date, datetime
from typing import TYPE_CHECKING, Final

from axis.errors import Lang
from axis.services.audit.report import (
    AuditReportSection,
    build_report_sections,
    format_chart_legend,
    format_report_period,
    get_empty_section_text,
    get_report_heading,
)
from axis.store.audit_statistics import AuditStatistics

if TYPE_CHECKING:
    from axis.formats.pdf import ReportPdf

_TITLE_PT, _SECTION_PT, _TEXT_PT, _DAY_PT = 16, 12, 9, 7
_LINE_MM: Final = 5.0
_PLOT_MM: Final = 40.0
_MAX_BAR_WIDTH_MM: Final = 12.0
#: The width of a date label below the chart.
_DATE_MM: Final = 11.0
#: The widths of the name and value columns, in tables of numbers and in tables of digests.
_NUMBER_COLUMN_WIDTHS: Final = (150, 20)
_DIGEST_COLUMN_WIDTHS: Final = (52, 118)


def render_pdf_report(
    statistics: AuditStatistics,
    *,
    begin: date,
    end: date,
    ledger: Mapping[str, str | int | None],
    made_at: datetime,
    lang: Lang = "vi",
) -> bytes:
    """Render the audit report as PDF for the days from ``begin`` to ``end`` inclusive."""
    from axis.formats.pdf import ReportPdf

    title = f"{get_report_heading(lang)} {begin:%d/%m/%Y} – {end:%d/%m/%Y}"
    pdf = ReportPdf(title, lang=lang, made_at=made_at, margin_mm=20)
    pdf.add_paragraph(get_report_heading(lang), _TITLE_PT, bold=True)
    pdf.add_paragraph(format_report_period(begin, end, lang), _TEXT_PT)
    for section in build_report_sections(statistics, ledger, lang):
        _draw_section(pdf, section, lang)
    return bytes(pdf.output())


def _draw_section(pdf: ReportPdf, section: AuditReportSection, lang: Lang) -> None:
    if pdf.will_page_break(5 * _LINE_MM):
        pdf.add_page()
    pdf.ln(_LINE_MM)
    pdf.add_paragraph(section.title, _SECTION_PT, bold=True)
    rows = [(name, str(value)) for name, value in section.rows if value is not None]
    if rows:
        _draw_table(pdf, rows)
    else:
        pdf.add_paragraph(get_empty_section_text(lang), _TEXT_PT)
    if section.days:
        _draw_chart(pdf, section.days, lang)


def _draw_table(pdf: ReportPdf, rows: Sequence[tuple[str, str]]) -> None:
    from axis.formats.pdf import FONT

    pdf.set_font(FONT, size=_TEXT_PT)
    with pdf.table(
        borders_layout="HORIZONTAL_LINES",
        col_widths=_DIGEST_COLUMN_WIDTHS
        if any(len(value) > 20 for _, value in rows)
        else _NUMBER_COLUMN_WIDTHS,
        first_row_as_headings=False,
        line_height=_LINE_MM,
        text_align=("LEFT", "RIGHT"),
    ) as table:
        for name, value in rows:
            row = table.row()
            row.cell(name)
            row.cell(value)


def _draw_chart(pdf: ReportPdf, days: Mapping[date, tuple[int, int]], lang: Lang) -> None:
    """Draw a stacked bar chart of accepted and rejected packages per day."""
    from axis.formats.pdf import BLUE, FONT, RED

    if pdf.will_page_break(_PLOT_MM + 4 * _LINE_MM):
        pdf.add_page()
    peak = max(sum(pair) for pair in days.values()) or 1
    step = min(pdf.epw / len(days), _MAX_BAR_WIDTH_MM)
    label_interval = max(1, round(_DATE_MM / step))
    baseline = pdf.get_y() + _LINE_MM + _PLOT_MM
    for index, (day, (accepted, refused)) in enumerate(days.items()):
        x, top = pdf.l_margin + index * step, baseline
        for count, colour in ((accepted, BLUE), (refused, RED)):
            height = count * _PLOT_MM / peak
            top -= height
            if count:
                pdf.draw_bar(x, top, step * 0.85, height, colour)
        if index % label_interval == 0:
            pdf.set_font(FONT, size=_DAY_PT)
            pdf.set_xy(x - pdf.c_margin, baseline + 0.5)
            pdf.cell(_DATE_MM, _LINE_MM, f"{day:%d/%m}")
    pdf.set_xy(pdf.l_margin, baseline + _LINE_MM + 1)
    pdf.add_paragraph(format_chart_legend(days, lang), _TEXT_PT)
