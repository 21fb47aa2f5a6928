"""Render a report as CSV, with the headings and values that programs rely on."""

from __future__ import annotations

import io
from typing import Final

from axis.bilingual import BilingualText
from axis.formats.writing import write_csv
from axis.services.reports.columns import DELIVERY_TIME_COLUMNS, ReportColumn
from axis.services.reports.periods import PeriodKind
from axis.services.reports.scope import ReportGrouping
from axis.services.reports.sheets import ReportCell, ReportRow, ReportSheet

#: Programs find columns by their heading, so these keep the headings of the first release.
_LABEL_HEADINGS: Final = {
    "code": BilingualText(vi="Mã", en="Code"),
    "province": BilingualText(vi="Tỉnh", en="Province"),
    "type": BilingualText(vi="Loại", en="Type"),
}
_PERIOD_HEADINGS: Final = {
    "documents": BilingualText(vi="Văn bản gửi", en="Documents"),
    "sent_in_time": BilingualText(vi="Gửi đúng hạn", en="Sent in time"),
    "strong": BilingualText(vi="Ký số mạnh", en="Strong"),
    "weak": BilingualText(vi="Ký số yếu", en="Weak"),
    "unsigned": BilingualText(vi="Không ký", en="Unsigned"),
    "sends": BilingualText(vi="Lượt gửi", en="Deliveries sent"),
    "came": BilingualText(vi="Lượt đến", en="Came"),
    "in_time": BilingualText(vi="Nhận đúng hạn", en="Taken in time"),
    "late": BilingualText(vi="Nhận muộn", en="Taken late"),
    "not_taken": BilingualText(vi="Quá hạn chưa nhận", en="Not taken"),
    "refused": BilingualText(vi="Hệ thống từ chối", en="Refused"),
    "lapsed": BilingualText(vi="Hết thời hạn lưu", en="Lapsed"),
    "redirected": BilingualText(vi="Chuyển nơi khác", en="Redirected"),
    "asked": BilingualText(vi="Có hạn trong kỳ", en="Asked"),
    "answered_in_time": BilingualText(vi="Trả lời đúng hạn", en="In time"),
    "answered_late": BilingualText(vi="Trả lời muộn", en="Late"),
    "awaited": BilingualText(vi="Chưa đến hạn", en="Not due yet"),
    "pdf_unsigned": BilingualText(vi="Chưa ký số", en="Unsigned"),
}
_DAILY_HEADINGS: Final = {
    "sent": BilingualText(vi="Lượt gửi", en="Sent"),
    "refused": BilingualText(vi="Trục từ chối", en="Refused"),
    "arose": BilingualText(vi="Phát sinh", en="Arose"),
    "delivered": BilingualText(vi="Đã nhận", en="Delivered"),
    "ended": BilingualText(vi="Kết thúc khác", en="Ended"),
    "left": BilingualText(vi="Còn lại", en="Left"),
    "in_time": BilingualText(vi="Đúng hạn", en="In time"),
    "late": BilingualText(vi="Quá hạn", en="Late"),
    "awaited": BilingualText(vi="Chưa đến hạn", en="Not due yet"),
    "overdue": BilingualText(vi="Quá hạn chưa nhận", en="Overdue, not received"),
    "why": BilingualText(vi="Lý do", en="Why"),
    "owners": BilingualText(vi="Ai xử lý", en="Owners"),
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
    return headings.get(key, BilingualText(vi=column.vi, en=column.en)).in_language(sheet.lang)


def _list_cells(sheet: ReportSheet, row: ReportRow) -> list[ReportCell]:
    """Return a row's cells, in which a responsible recipient is called the receiver."""
    return [
        str(cell).replace("recipient:", "receiver:") if column.key == "owners" else cell
        for column, cell in zip((*sheet.labels, *sheet.columns), sheet.list_cells(row), strict=True)
    ]
