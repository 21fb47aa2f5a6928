"""Render a report in one of the formats for readers."""

from __future__ import annotations

from axis.formats.cancellation import raise_if_cancelled
from axis.formats.reports.document import ReportDocument


def render_document(document: ReportDocument, form: str) -> bytes:
    """Render a report as ``html``, ``pdf`` or ``xlsx``, importing only the library for that format.

    Raises:
        ValueError: the format is none of these.
    """
    raise_if_cancelled()
    if form == "html":
        from axis.formats.reports.html import render_html

        return render_html(document)
    if form == "pdf":
        from axis.formats.reports.pdf import render_pdf

        return render_pdf(document)
    if form == "xlsx":
        from axis.formats.reports.xlsx import render_xlsx

        return render_xlsx(document)
    raise ValueError(f"unknown report format: {form}")
