"""Render a report deterministically as JSON Lines, CSV, HTML, XLSX or PDF."""

from __future__ import annotations

import io
from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import cache
from typing import Any, Final

import msgspec

from axis.formats.writing import add_bar_chart, create_workbook, write_csv, write_sheet
from axis.services.reports.pdf import render_report_pdf
from axis.services.reports.sheets import ReportCell, ReportRow, ReportSheet, format_cell

#: Programs find CSV columns by their heading, so these keep the headings of the first release.
_CSV_HEADINGS: Final = {
    "Incoming": "Came",
    "Received on time": "Taken in time",
    "Received late": "Taken late",
    "Not received": "Not taken",
    "Expired": "Lapsed",
    "With due date": "Asked",
    "New": "Arose",
    "Remaining": "Left",
    "Causes": "Why",
    "Responsible": "Owners",
}


class ReportFormat(StrEnum):
    """The file format of a report."""

    JSON = "json"
    CSV = "csv"
    HTML = "html"
    PDF = "pdf"
    XLSX = "xlsx"


def render_report(sheet: ReportSheet, form: ReportFormat) -> bytes:
    """Render a report in the given file format.

    Raises:
        AxisError: ``report.too-long-for-pdf``: the report is too long for a PDF.
    """
    return _RENDERERS[form](sheet)


def sheet_to_dicts(sheet: ReportSheet) -> list[dict[str, Any]]:
    """Convert the data rows of a report to dictionaries with stable keys.

    The total row is omitted.
    """
    return [{**sheet.facts, **row.values, **row.facts} for row in sheet.rows]


def _render_json(sheet: ReportSheet) -> bytes:
    return b"".join(msgspec.json.encode(row) + b"\n" for row in sheet_to_dicts(sheet))


def _render_csv(sheet: ReportSheet) -> bytes:
    """Render a report as UTF-8 CSV with a byte order mark.

    Spreadsheet programs need the mark to read Vietnamese text correctly.
    """
    text = io.StringIO(newline="")
    titles = [column.title(sheet.lang) for column in (*sheet.labels, *sheet.columns)]
    titles = [_CSV_HEADINGS.get(title, title) for title in titles]
    write_csv(text, [titles, *(_get_row_cells(sheet, row) for row in (*sheet.rows, sheet.total))])
    return text.getvalue().encode("utf-8-sig", "replace")


def _render_xlsx(sheet: ReportSheet) -> bytes:
    """Render a report as an XLSX workbook with a data sheet and a column legend."""
    file = io.BytesIO()
    vi = sheet.lang == "vi"
    with create_workbook(file) as book:
        book.set_properties({"title": sheet.title, "created": sheet.as_of.replace(tzinfo=None)})
        write_sheet(
            book,
            "Số liệu" if vi else "Figures",
            [column.title(sheet.lang) for column in (*sheet.labels, *sheet.columns)],
            [_get_row_cells(sheet, row) for row in (*sheet.rows, sheet.total)],
            above=(sheet.title, *sheet.under, *sheet.notes),
            fixed=len(sheet.labels),
            has_total=True,
        )
        name = "Giải thích" if vi else "Columns"
        page = write_sheet(
            book,
            name,
            ["Cột", "Ý nghĩa"] if vi else ["Column", "Meaning"],
            [(column.title(sheet.lang), column.about(sheet.lang)) for column in sheet.columns],
        )
        if sheet.chart.bars:
            add_bar_chart(
                book, page, name, sheet.chart.title, sheet.chart.bars, below=len(sheet.columns)
            )
    return file.getvalue()


def _render_html(sheet: ReportSheet) -> bytes:
    """Render a report as an HTML page without scripts or external resources."""
    page: str = _load_template().render(
        sheet=sheet, shown=lambda column, value: format_cell(column, value, sheet.lang)
    )
    return page.encode("utf-8", "replace")


@cache
def _load_template() -> Any:
    from jinja2 import Environment, PackageLoader, StrictUndefined

    return Environment(
        loader=PackageLoader("axis.services.reports"), autoescape=True, undefined=StrictUndefined
    ).get_template("report.html")


def _get_row_cells(sheet: ReportSheet, row: ReportRow) -> list[ReportCell]:
    labels: list[ReportCell] = [row.labels.get(column.key, "") for column in sheet.labels]
    return labels + [row.values.get(column.key) for column in sheet.columns]


_RENDERERS: Final[Mapping[ReportFormat, Callable[[ReportSheet], bytes]]] = {
    ReportFormat.JSON: _render_json,
    ReportFormat.CSV: _render_csv,
    ReportFormat.HTML: _render_html,
    ReportFormat.PDF: render_report_pdf,
    ReportFormat.XLSX: _render_xlsx,
}
