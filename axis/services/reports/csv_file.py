"""Render a report as CSV, with the headings and values that programs rely on."""

from __future__ import annotations

import io
from typing import Final

from axis.formats.writing import write_csv
from axis.services.reports.columns import DELIVERY_TIME_COLUMNS, ReportColumn
from axis.services.reports.periods import PeriodKind
from axis.services.reports.presentation import choose_text
from axis.services.reports.scope import ReportGrouping
from axis.services.reports.sheets import ReportCell, ReportRow, ReportSheet

#: Programs find columns by their heading, so these keep the headings of the first release.
_LABEL_HEADINGS: Final = {
    "code": ("Mã", "Code"),
    "province": ("Tỉnh", "Province"),
    "type": ("Loại", "Type"),
}
_PERIOD_HEADINGS: Final = {
    "sent_in_time": ("Gửi đúng hạn", "Sent in time"),
    "strong": ("Ký số mạnh", "Strong"),
    "weak": ("Ký số yếu", "Weak"),
    "unsigned": ("Không ký", "Unsigned"),
    "sends": ("Lượt gửi", "Deliveries sent"),
    "came": ("Lượt đến", "Came"),
    "in_time": ("Nhận đúng hạn", "Taken in time"),
    "late": ("Nhận muộn", "Taken late"),
    "not_taken": ("Quá hạn chưa nhận", "Not taken"),
    "refused": ("Hệ thống từ chối", "Refused"),
    "lapsed": ("Hết thời hạn lưu", "Lapsed"),
    "redirected": ("Chuyển nơi khác", "Redirected"),
    "asked": ("Có hạn trong kỳ", "Asked"),
    "answered_in_time": ("Trả lời đúng hạn", "In time"),
    "answered_late": ("Trả lời muộn", "Late"),
    "awaited": ("Chưa đến hạn", "Not due yet"),
    "pdf_unsigned": ("Chưa ký số", "Unsigned"),
}
_DAILY_HEADINGS: Final = {
    "sent": ("Lượt gửi", "Sent"),
    "refused": ("Trục từ chối", "Refused"),
    "arose": ("Phát sinh", "Arose"),
    "delivered": ("Đã nhận", "Delivered"),
    "ended": ("Kết thúc khác", "Ended"),
    "left": ("Còn lại", "Left"),
    "in_time": ("Đúng hạn", "In time"),
    "late": ("Quá hạn", "Late"),
    "awaited": ("Chưa đến hạn", "Not due yet"),
    "overdue": ("Quá hạn chưa nhận", "Overdue, not received"),
    "why": ("Lý do", "Why"),
    "owners": ("Ai xử lý", "Owners"),
}


def render_csv(sheet: ReportSheet) -> bytes:
    """Render a report as UTF-8 CSV with a byte order mark.

    Spreadsheet programs need the mark to read Vietnamese text correctly.
    """
    text = io.StringIO(newline="")
    headings = [_get_heading(sheet, column) for column in (*sheet.labels, *sheet.columns)]
    write_csv(text, [headings, *(_list_cells(sheet, row) for row in (*sheet.rows, sheet.total))])
    return text.getvalue().encode("utf-8-sig", "replace")


def _get_heading(sheet: ReportSheet, column: ReportColumn) -> str:
    if column in DELIVERY_TIME_COLUMNS.columns:
        return f"{column.title(sheet.lang).split()[0]} {column.key.rpartition('_')[2]}"
    is_daily = sheet.period.kind is PeriodKind.DAILY
    headings = _LABEL_HEADINGS | (_DAILY_HEADINGS if is_daily else _PERIOD_HEADINGS)
    key = "province" if column.key == "name" and sheet.by is ReportGrouping.PROVINCE else column.key
    return choose_text(headings.get(key, (column.vi, column.en)), sheet.lang)


def _list_cells(sheet: ReportSheet, row: ReportRow) -> list[ReportCell]:
    """Return a row's cells, in which a responsible recipient is called the receiver."""
    return [
        str(cell).replace("recipient:", "receiver:") if column.key == "owners" else cell
        for column, cell in zip((*sheet.labels, *sheet.columns), sheet.list_cells(row), strict=True)
    ]
