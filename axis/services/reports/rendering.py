"""Render a report deterministically as JSON Lines, CSV, HTML, XLSX or PDF."""

from __future__ import annotations

import io
from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import cache
from typing import Any, Final

import msgspec

from axis.formats.writing import add_bars, new_workbook, write_csv, write_sheet
from axis.services.reports.pdf import write_pdf
from axis.services.reports.sheets import Cell, Row, Sheet, shown


class Form(StrEnum):
    """The file format of a report."""

    JSON = "json"
    CSV = "csv"
    HTML = "html"
    PDF = "pdf"
    XLSX = "xlsx"


def write(sheet: Sheet, form: Form) -> bytes:
    """Render a report in the given file format.

    Raises:
        AxisError: ``report.too-long-for-pdf``: the report is too long for a PDF.
    """
    return _WRITERS[form](sheet)


def objects_of(sheet: Sheet) -> list[dict[str, Any]]:
    """Return each report row, except the total, as a dictionary with stable keys."""
    return [{**sheet.facts, **row.values, **row.facts} for row in sheet.rows]


def _json(sheet: Sheet) -> bytes:
    return b"".join(msgspec.json.encode(row) + b"\n" for row in objects_of(sheet))


def _csv(sheet: Sheet) -> bytes:
    """Render a report as UTF-8 CSV with a byte order mark.

    Spreadsheet programs need the mark to read Vietnamese text correctly.
    """
    text = io.StringIO(newline="")
    titles = [column.title(sheet.lang) for column in (*sheet.labels, *sheet.columns)]
    write_csv(text, [titles, *(_cells(sheet, row) for row in (*sheet.rows, sheet.total))])
    return text.getvalue().encode("utf-8-sig", "replace")


def _xlsx(sheet: Sheet) -> bytes:
    """Render a report as an XLSX workbook with a data sheet and a sheet of column meanings."""
    file = io.BytesIO()
    vi = sheet.lang == "vi"
    with new_workbook(file) as book:
        book.set_properties({"title": sheet.title, "created": sheet.as_of.replace(tzinfo=None)})
        write_sheet(
            book,
            "Số liệu" if vi else "Figures",
            [column.title(sheet.lang) for column in (*sheet.labels, *sheet.columns)],
            [_cells(sheet, row) for row in (*sheet.rows, sheet.total)],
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
            add_bars(
                book, page, name, sheet.chart.title, sheet.chart.bars, below=len(sheet.columns)
            )
    return file.getvalue()


def _html(sheet: Sheet) -> bytes:
    """Render a report as an HTML page without scripts or external resources."""
    page: str = _template().render(
        sheet=sheet, shown=lambda column, value: shown(column, value, sheet.lang)
    )
    return page.encode("utf-8", "replace")


@cache
def _template() -> Any:
    from jinja2 import Environment, PackageLoader, StrictUndefined

    return Environment(
        loader=PackageLoader("axis.services.reports"), autoescape=True, undefined=StrictUndefined
    ).get_template("report.html")


def _cells(sheet: Sheet, row: Row) -> list[Cell]:
    labels: list[Cell] = [row.labels.get(column.key, "") for column in sheet.labels]
    return labels + [row.values.get(column.key) for column in sheet.columns]


_WRITERS: Final[Mapping[Form, Callable[[Sheet], bytes]]] = {
    Form.JSON: _json,
    Form.CSV: _csv,
    Form.HTML: _html,
    Form.PDF: write_pdf,
    Form.XLSX: _xlsx,
}
