"""Arrange a daily, weekly or monthly report for readers: the summary first, then the details."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from axis.bilingual import localize
from axis.formats.reports.document import (
    Block,
    DataSheet,
    Letterhead,
    Paragraph,
    ReportDocument,
    Section,
    Table,
    TableRow,
    TableValue,
    format_value,
)
from axis.formats.spelling import capitalize_first
from axis.services.reports.columns import (
    DELIVERY_TIME_COLUMNS,
    RECEIPT_COLUMNS,
    ReportColumn,
    find_problem_columns,
)
from axis.services.reports.periods import PeriodKind
from axis.services.reports.presentation import (
    PROVINCE_HEADING,
    PROVINCE_SUMMARY_TITLE,
    build_bar_chart,
    build_key_figures,
)
from axis.services.reports.scope import ReportGrouping
from axis.services.reports.sheets import ReportRow, ReportSheet, format_cell

#: The columns of the summary by province.
_DAILY_SUMMARY: Final = (
    *("sent", "refused", "arose", "delivered", "ended", "left", "backlog", "overdue"),
)
_PERIOD_SUMMARY: Final = (
    *("documents", "sent_late", "came", "in_time", "late", "not_taken", "asked", "unanswered"),
    "receipt_share",
)
#: The key figures. The report names the province with the highest value of the last one.
_DAILY_KEY_FIGURES: Final = ("arose", "delivered", "left", "refused", "overdue")
_PERIOD_KEY_FIGURES: Final = (
    *("documents", "came", "in_time", "receipt_share", "unanswered", "not_taken"),
)
_NO_TIME_NOTE: Final = localize(
    "A dash (–) means that too few deliveries were confirmed to calculate the time."
)
_NOT_COUNTED_NOTE: Final = localize(
    "Not counted: this period was closed before the axis measured this figure."
)
#: Columns with text, which is printed below the row.
_TEXT_COLUMNS: Final = ("why", "owners")
#: The key and the heading of the label that names a row, for each kind of grouping.
_NAME_COLUMNS: Final = {
    ReportGrouping.OFFICE: ("name", localize("Office")),
    ReportGrouping.PROVINCE: ("name", PROVINCE_HEADING),
    ReportGrouping.LEVEL: ("level", localize("Level")),
    ReportGrouping.TYPE: ("type", localize("Type", context="report column")),
}


def build_report_document(sheet: ReportSheet, letterhead: Letterhead) -> ReportDocument:
    """Return the document from which the HTML, PDF and XLSX files of a report are rendered."""
    is_daily = sheet.period.kind is PeriodKind.DAILY
    sections = [_build_summary(sheet, _DAILY_SUMMARY if is_daily else _PERIOD_SUMMARY)]
    if not sheet.notes:
        keys = _DAILY_KEY_FIGURES if is_daily else _PERIOD_KEY_FIGURES
        sections.insert(0, _build_key_figures(sheet, keys))
        sections += _build_daily_details(sheet) if is_daily else _build_period_details(sheet)
    return ReportDocument(
        lang=sheet.lang,
        letterhead=letterhead,
        issued_at=sheet.made_at,
        title=sheet.title,
        subject=_format_subject(sheet),
        subtitles=sheet.subtitles,
        sections=sections,
        data_sheets=_build_data_sheets(sheet),
    )


def _format_subject(sheet: ReportSheet) -> str:
    first = sheet.period.first
    year, week, _ = first.isocalendar()
    period = {
        PeriodKind.DAILY: localize("on {first:%d/%m/%Y}", first=first),
        PeriodKind.WEEKLY: localize("in week {week} of {year}", week=week, year=year),
        PeriodKind.MONTHLY: localize("in {first:%m/%Y}", first=first),
    }[sheet.period.kind]
    texts = localize("Electronic documents sent and received {period}", period=period)
    return texts.in_language(sheet.lang)


def _build_key_figures(sheet: ReportSheet, keys: Sequence[str]) -> Section:
    titles = {column.key: column.title(sheet.lang) for column in sheet.columns}
    figures = [(titles[key], sheet.total.values[key]) for key in keys if key in titles]
    overdue = [(row.values.get(keys[-1]), row.labels["name"]) for row in sheet.provinces]
    count, name = max((pair for pair in overdue if pair[0]), default=(0, ""))
    if count and len(overdue) > 1:
        heading = localize("Most overdue deliveries").in_language(sheet.lang)
        figures.append((heading, f"{name} ({format_value(count, sheet.lang)})"))
    return build_key_figures(figures, sheet.lang)


def _build_summary(sheet: ReportSheet, keys: Sequence[str]) -> Section:
    title = PROVINCE_SUMMARY_TITLE.in_language(sheet.lang)
    if sheet.notes:
        return Section(title=title, blocks=[Paragraph(note) for note in sheet.notes])
    columns = [column for column in sheet.columns if column.key in keys]
    table = Table(
        label_heading=PROVINCE_HEADING.in_language(sheet.lang),
        headings=[column.title(sheet.lang) for column in columns],
        rows=[
            TableRow(label=row.labels["name"], values=_list_values(sheet, row, columns))
            for row in sheet.provinces
        ],
        total=_list_values(sheet, sheet.total, columns),
        problem_columns=find_problem_columns(columns),
    )
    chart = build_bar_chart(sheet.chart.title, sheet.chart.bars, sheet.lang)
    return Section(title=title, blocks=[table, *chart])


def _build_period_details(sheet: ReportSheet) -> list[Section]:
    """Return one section for each group of columns, without the rows that have no figures."""
    sections = []
    for part in sheet.parts:
        rows = [row for row in sheet.rows if _has_figures(row, part.columns)]
        blocks: list[Block] = [Paragraph(localize("None.").in_language(sheet.lang))]
        if part is RECEIPT_COLUMNS and sheet.total.values["receipt_due"] is None:
            blocks = [Paragraph(_NOT_COUNTED_NOTE.in_language(sheet.lang))]
        elif rows:
            table = _build_table(sheet, sheet.by, rows, sheet.total, part.columns)
            blocks = [table, *_explain_columns(sheet, part.columns)]
            if part is DELIVERY_TIME_COLUMNS:
                blocks.append(Paragraph(_NO_TIME_NOTE.in_language(sheet.lang), is_note=True))
        sections.append(Section(title=part.title(sheet.lang), blocks=blocks, is_detail=True))
    return sections


def _build_daily_details(sheet: ReportSheet) -> list[Section]:
    """Return the totals of the message types, followed by one section for each type."""
    columns = [column for column in sheet.columns if column.key not in _TEXT_COLUMNS]
    by_type = _build_table(sheet, ReportGrouping.TYPE, sheet.types, sheet.total, columns)
    sections = [
        Section(
            title=localize("Summary by type").in_language(sheet.lang),
            blocks=[by_type, *_explain_columns(sheet, columns)],
            is_detail=True,
        )
    ]
    for total in sheet.types if sheet.by is not ReportGrouping.TYPE else ():
        rows = [row for row in sheet.rows if row.facts["type"] == total.facts["type"]]
        details = localize("Details").in_language(sheet.lang)
        title = f"{details}: {total.labels['type']}"
        table = _build_table(sheet, sheet.by, rows, total, columns)
        sections.append(Section(title=title, blocks=[table], is_detail=True))
    return sections


def _build_table(
    sheet: ReportSheet,
    by: ReportGrouping,
    rows: Iterable[ReportRow],
    total: ReportRow,
    columns: Sequence[ReportColumn],
) -> Table:
    """Return a table in which offices are grouped by province."""
    provinces = {row.province_id: row.labels["name"] for row in sheet.provinces}
    is_by_office, is_by_province = by is ReportGrouping.OFFICE, by is ReportGrouping.PROVINCE
    if is_by_office:
        order = {province_id: number for number, province_id in enumerate(provinces)}
        rows = sorted(rows, key=lambda row: order[row.province_id])
    name, heading = _NAME_COLUMNS[by]
    return Table(
        label_heading=heading.in_language(sheet.lang),
        headings=[column.title(sheet.lang) for column in columns],
        rows=[
            TableRow(
                label=provinces[row.province_id] if is_by_province else row.labels[name],
                code=row.labels["code"] if is_by_office else "",
                values=_list_values(sheet, row, columns),
                remark=_format_remark(sheet, row),
                group=provinces[row.province_id] if is_by_office and len(provinces) > 1 else "",
            )
            for row in rows
        ],
        total=_list_values(sheet, total, columns),
        problem_columns=find_problem_columns(columns),
    )


def _has_figures(row: ReportRow, columns: Sequence[ReportColumn]) -> bool:
    # A delivery time of 0.0 seconds is a figure, but a count of 0 is not.
    values = (row.values[column.key] for column in columns)
    return any(value or isinstance(value, float) for value in values)


def _list_values(
    sheet: ReportSheet, row: ReportRow, columns: Sequence[ReportColumn]
) -> list[TableValue]:
    return [
        format_cell(column, row.values[column.key], sheet.lang)
        if column in DELIVERY_TIME_COLUMNS.columns or row.values[column.key] is None
        else row.values[column.key]
        for column in columns
    ]


def _format_remark(sheet: ReportSheet, row: ReportRow) -> str:
    """Return whether an office has closed, and why its deliveries are outstanding."""
    parts = [capitalize_first(row.labels.get("remark", ""))] + [
        f"{column.title(sheet.lang)} – {text}"
        for column in sheet.columns
        if column.key in _TEXT_COLUMNS and (text := row.values[column.key])
    ]
    return " ".join(f"{part}." for part in parts if part)


def _explain_columns(sheet: ReportSheet, columns: Sequence[ReportColumn]) -> list[Paragraph]:
    return [
        Paragraph(f"{column.title(sheet.lang)}: {column.about(sheet.lang)}.", is_note=True)
        for column in columns
    ]


def _build_data_sheets(sheet: ReportSheet) -> list[DataSheet]:
    """Return a sheet with all rows and columns, and a sheet that explains the columns."""
    lang = sheet.lang
    seconds = localize(" (seconds)").in_language(lang)
    headings = [
        column.title(lang) + (seconds if column in DELIVERY_TIME_COLUMNS.columns else "")
        for column in (*sheet.labels, *sheet.columns)
    ]
    return [
        DataSheet(
            name=localize("Figures").in_language(lang),
            headings=headings,
            rows=[sheet.list_cells(row) for row in (*sheet.rows, sheet.total)],
            fixed=min(2, len(sheet.labels)),
            has_total=True,
            problem_columns=find_problem_columns((*sheet.labels, *sheet.columns)),
        ),
        DataSheet(
            name=localize("Columns").in_language(lang),
            headings=[localize("Column").in_language(lang), localize("Meaning").in_language(lang)],
            rows=[(column.title(lang), column.about(lang)) for column in sheet.columns],
        ),
    ]
