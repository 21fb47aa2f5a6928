"""Render the audit report as an Excel workbook with statistics and a daily chart."""

from __future__ import annotations

import io
from collections.abc import Mapping
from datetime import date, datetime

from axis.errors import Lang
from axis.formats.writing import add_columns_chart, create_workbook, write_sheet
from axis.services.audit.report import (
    build_report_sections,
    format_report_period,
    get_report_heading,
)
from axis.store.audit_statistics import AuditStatistics


def render_xlsx_report(
    statistics: AuditStatistics,
    *,
    begin: date,
    end: date,
    ledger: Mapping[str, str | int | None],
    made_at: datetime,
    lang: Lang = "vi",
) -> bytes:
    """Render the audit report as XLSX for the days from ``begin`` to ``end`` inclusive."""
    vi = lang == "vi"
    rows = [
        (section.title, name, value)
        for section in build_report_sections(statistics, ledger, lang)
        for name, value in section.rows
        if value is not None
    ]
    file = io.BytesIO()
    with create_workbook(file) as book:
        book.set_properties(
            {"title": get_report_heading(lang), "created": made_at.replace(tzinfo=None)}
        )
        write_sheet(
            book,
            "Số liệu" if vi else "Figures",
            ["Phần", "Nội dung", "Giá trị"] if vi else ["Section", "Subject", "Value"],
            rows,
            above=(get_report_heading(lang), format_report_period(begin, end, lang)),
        )
        name = "Từng ngày" if vi else "Days"
        days = write_sheet(
            book,
            name,
            ["Ngày", "Tiếp nhận", "Từ chối"] if vi else ["Day", "Accepted", "Refused"],
            [(f"{day:%d/%m/%Y}", *pair) for day, pair in statistics.days.items()],
        )
        if statistics.days:
            add_columns_chart(
                book, days, name, rows=len(statistics.days), colours=("#2F6FAB", "#B3261E")
            )
    return file.getvalue()
