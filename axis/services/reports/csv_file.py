"""Render a report as CSV, with the headings and values that programs rely on."""

from __future__ import annotations

import io
from typing import Final

from axis.bilingual import localize
from axis.formats.writing import write_csv
from axis.services.reports.columns import DELIVERY_TIME_COLUMNS, ReportColumn
from axis.services.reports.periods import PeriodKind
from axis.services.reports.scope import ReportGrouping
from axis.services.reports.sheets import ReportCell, ReportRow, ReportSheet

#: Programs find columns by their heading, so these keep the headings of the first release.
_LABEL_HEADINGS: Final = {
    "code": localize("Code", context="CSV heading"),
    "province": localize("Province", context="CSV heading"),
    "type": localize("Type"),
}
_PERIOD_HEADINGS: Final = {
    "documents": localize("Documents", context="CSV heading"),
    "sent_in_time": localize("Sent in time"),
    "strong": localize("Strong"),
    "weak": localize("Weak"),
    "unsigned": localize("Unsigned", context="CSV heading"),
    "sends": localize("Deliveries sent"),
    "came": localize("Came"),
    "in_time": localize("Taken in time"),
    "late": localize("Taken late"),
    "not_taken": localize("Not taken"),
    "refused": localize("Refused", context="CSV heading, by a system"),
    "lapsed": localize("Lapsed"),
    "redirected": localize("Redirected", context="CSV heading"),
    "asked": localize("Asked"),
    "answered_in_time": localize("In time"),
    "answered_late": localize("Late"),
    "awaited": localize("Not due yet"),
    "pdf_unsigned": localize("Unsigned", context="CSV heading, of files"),
}
_DAILY_HEADINGS: Final = {
    "sent": localize("Sent", context="CSV heading"),
    "refused": localize("Refused", context="CSV heading, by the axis"),
    "arose": localize("Arose"),
    "delivered": localize("Delivered", context="CSV heading"),
    "ended": localize("Ended"),
    "left": localize("Left"),
    "in_time": localize("In time", context="CSV heading"),
    "late": localize("Late", context="CSV heading"),
    "awaited": localize("Not due yet"),
    "overdue": localize("Overdue, not received"),
    "why": localize("Why"),
    "owners": localize("Owners"),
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
    return headings.get(key, column.heading).in_language(sheet.lang)


def _list_cells(sheet: ReportSheet, row: ReportRow) -> list[ReportCell]:
    """Return a row's cells, in which a responsible recipient is called the receiver."""
    return [
        str(cell).replace("recipient:", "receiver:") if column.key == "owners" else cell
        for column, cell in zip((*sheet.labels, *sheet.columns), sheet.list_cells(row), strict=True)
    ]
