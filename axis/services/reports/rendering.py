"""Render a report deterministically as JSON Lines, CSV, HTML, XLSX or PDF."""

from __future__ import annotations

import io
from enum import StrEnum
from typing import Any, Final

import msgspec

from axis.errors import AxisError
from axis.formats.reports.document import Letterhead
from axis.formats.reports.rendering import render_document
from axis.formats.writing import write_csv
from axis.services.reports.documents import build_report_document
from axis.services.reports.sheets import ReportSheet

#: The maximum number of rows in all tables of a PDF file, which is then about 200 pages long.
_MAX_PDF_ROWS: Final = 5000

#: Programs find CSV columns by their heading, so these keep the headings of the first release.
_CSV_HEADINGS: Final = {
    "Incoming": "Came",
    "Received on time": "Taken in time",
    "Received late": "Taken late",
    "Overdue, not received": "Not taken",
    "Expired or cancelled": "Lapsed",
    "Missed the day's deadline": "Late",
    "Open until 17:00": "Not due yet",
    "Hết hạn hoặc bị hủy": "Hết thời hạn lưu",
    "Trễ hạn trong ngày": "Quá hạn",
    "Chờ đến 17:00": "Chưa đến hạn",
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


def render_report(
    sheet: ReportSheet, form: ReportFormat, letterhead: Letterhead | None = None
) -> bytes:
    """Render a report in the given file format.

    Raises:
        AxisError: ``report.too-long-for-pdf``: the report is too long for a PDF.
    """
    if form == ReportFormat.JSON:
        return _render_json(sheet)
    if form == ReportFormat.CSV:
        return _render_csv(sheet)
    most = _MAX_PDF_ROWS // len(sheet.parts)
    if form == ReportFormat.PDF and len(sheet.rows) > most:
        raise AxisError("report.too-long-for-pdf", rows=len(sheet.rows), most=most)
    return render_document(build_report_document(sheet, letterhead or Letterhead()), form)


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
    write_csv(text, [titles, *(sheet.list_cells(row) for row in (*sheet.rows, sheet.total))])
    return text.getvalue().encode("utf-8-sig", "replace")
