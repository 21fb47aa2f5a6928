"""Render a report deterministically as JSON Lines, CSV, HTML, XLSX or PDF."""

from __future__ import annotations

from enum import StrEnum
from typing import Any, Final

import msgspec

from axis.errors import AxisError
from axis.formats.reports.document import Letterhead
from axis.formats.reports.rendering import render_document
from axis.services.reports.csv_file import render_csv
from axis.services.reports.documents import build_report_document
from axis.services.reports.periods import PeriodKind
from axis.services.reports.sheets import ReportSheet

#: The maximum number of rows in a PDF file, which is then about 200 pages long. A weekly or monthly
#: report prints each row in several tables.
_MAX_DAILY_PDF_ROWS: Final = 5000
_MAX_PERIOD_PDF_ROWS: Final = 1000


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
        return render_csv(sheet)
    most = _MAX_DAILY_PDF_ROWS if sheet.period.kind is PeriodKind.DAILY else _MAX_PERIOD_PDF_ROWS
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
