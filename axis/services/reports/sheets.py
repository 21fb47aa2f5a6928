"""Convert a report to tables that all file formats share."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import Lang
from axis.formats.reports.document import format_value
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.columns import (
    COLUMN_GROUPS,
    DAILY_COLUMNS,
    DELIVERY_TIME_COLUMNS,
    LABEL_COLUMNS,
    LEVEL_NAMES,
    MESSAGE_TYPE_COLUMN,
    RECEIPT_COLUMNS,
    RECEIVED_COLUMNS,
    ColumnGroup,
    ReportColumn,
)
from axis.services.reports.daily import (
    DAILY_COUNT_FIELDS,
    DailyReport,
    DailyReportLine,
    DailyTally,
)
from axis.services.reports.figures import PeriodReport
from axis.services.reports.periods import ReportingPeriod
from axis.services.reports.presentation import name_province_group
from axis.services.reports.scope import LineT, ReportGrouping, ReportScope, group_report_lines
from axis.services.reports.tally import REPORTED_PERCENTILES, PeriodTally
from axis.services.reports.wording import (
    build_subtitle_lines,
    describe_open_cause,
    describe_owner,
    format_closure_remark,
    format_report_title,
    summarize_day,
)

ReportCell = str | int | float | None

_TOTAL_LABEL: Final = localize("Total")
#: Texts for offices without a province, in both languages.
_NO_PROVINCE_LABEL: Final = localize("Central")
_DURATION_COLUMNS: Final = frozenset(column.key for column in DELIVERY_TIME_COLUMNS.columns)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportRow:
    """A data row or the total row of a report table."""

    labels: dict[str, str]
    values: dict[str, ReportCell]
    facts: dict[str, object] = field(default_factory=dict)  #: machine-readable values
    province_id: str = ""  #: set in the rows of offices and provinces


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportChart:
    """A bar chart in a report, with a title and labelled values."""

    title: str = ""
    bars: Sequence[tuple[str, int]] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportSheet:
    """A report in tabular form, ready to be written to a file."""

    lang: Lang
    title: str
    period: ReportingPeriod
    by: ReportGrouping
    subtitles: list[str]  #: the period, the scope and the time of the figures
    under: list[str]  #: the lines below the title on a terminal
    facts: dict[str, str | int | bool]  #: the same values in machine-readable form
    made_at: datetime
    labels: Sequence[ReportColumn]
    parts: Sequence[ColumnGroup]
    rows: list[ReportRow]
    total: ReportRow
    provinces: Sequence[ReportRow] = ()  #: the totals of each province
    types: Sequence[ReportRow] = ()  #: the totals of each message type, in daily reports
    notes: list[str] = field(default_factory=list)
    chart: ReportChart = field(default_factory=ReportChart)

    @property
    def columns(self) -> list[ReportColumn]:
        """All data columns of the report, without the label columns."""
        return [column for part in self.parts for column in part.columns]

    def list_cells(self, row: ReportRow) -> list[ReportCell]:
        """Return the labels and values of a row, in the order of the columns."""
        labels: list[ReportCell] = [row.labels.get(column.key, "") for column in self.labels]
        return labels + [row.values.get(column.key) for column in self.columns]


def build_period_sheet(
    report: PeriodReport,
    period: ReportingPeriod,
    *,
    scope: ReportScope,
    by: ReportGrouping,
    lang: Lang,
) -> ReportSheet:
    """Convert a weekly or monthly report to tables."""
    get_values = partial(get_tally_values, has_receipts=report.has_receipts)
    groups = [
        (place, PeriodTally.sum(line.tally for line in lines))
        for place, lines in group_report_lines(report.lines, scope, by)
    ]
    if scope.office_id and not groups and scope.place is not None:
        groups = [(scope.place, PeriodTally())]
    total = get_values(PeriodTally.sum(tally for _, tally in groups))
    sheet = _build_sheet(
        report,
        period,
        [
            ReportRow(
                labels=_build_row_labels(place, by, lang),
                values=get_values(tally),
                facts=_build_row_facts(place, by),
                province_id=place.province_id,
            )
            for place, tally in groups
        ],
        total,
        scope=scope,
        by=by,
        lang=lang,
        parts=COLUMN_GROUPS,
    )
    bars = [
        (column.title(lang), count)
        for column in RECEIVED_COLUMNS.columns[2:]  # skip the total and its urgent subset
        if isinstance(count := total[column.key], int) and count
    ]
    title = localize("Incoming deliveries by outcome").in_language(lang)
    provinces = _sum_provinces(
        report.lines,
        scope,
        lambda lines: get_values(PeriodTally.sum(line.tally for line in lines)),
        lang,
    )
    return replace(sheet, provinces=provinces, chart=ReportChart(title=title, bars=bars))


def build_daily_sheet(
    report: DailyReport,
    period: ReportingPeriod,
    *,
    scope: ReportScope,
    by: ReportGrouping,
    lang: Lang,
) -> ReportSheet:
    """Convert a daily report to a table, with one row per group and message type."""
    rows, total, by_type = [], DailyTally(), dict[str, DailyTally]()
    for place, lines in group_report_lines(report.lines, scope, by):
        days: dict[str, DailyTally] = {}
        for line in lines:
            days.setdefault(line.type, DailyTally()).add(line.tally)
        for name, day in sorted(days.items()):
            total.add(day)
            by_type.setdefault(name, DailyTally()).add(day)
            labels = _build_row_labels(place, by, lang) | {
                MESSAGE_TYPE_COLUMN.key: get_report_type_name(report, name, lang)
            }
            facts = _build_row_facts(place, by) | {
                "type": name,
                "why": day.why,
                "owners": day.owners,
            }
            values = _get_daily_values(day, lang)
            rows.append(
                ReportRow(labels=labels, values=values, facts=facts, province_id=place.province_id)
            )
    sheet = _build_sheet(
        report,
        period,
        rows,
        _get_daily_values(total, lang),
        scope=scope,
        by=by,
        lang=lang,
        parts=(_select_daily_columns(report),),
    )
    sums = [
        summarize_day(
            get_report_type_name(report, name, lang), day, lang, has_overdue=report.has_overdue
        )
        for name, day in by_type.items()
    ]
    under = sheet.under if by is ReportGrouping.TYPE else [*sheet.under, *sorted(sums)]
    causes = sorted(total.why.items(), key=lambda item: (-item[1], item[0]))
    chart = ReportChart(
        title=localize("Outstanding items by cause").in_language(lang),
        bars=[(describe_open_cause(name, lang), count) for name, count in causes],
    )
    types = [
        ReportRow(
            labels={MESSAGE_TYPE_COLUMN.key: get_report_type_name(report, name, lang)},
            values=_get_daily_values(day, lang),
            facts={"type": name},
        )
        for name, day in sorted(by_type.items())
    ]
    provinces = _sum_provinces(
        report.lines, scope, lambda lines: _get_daily_values(_sum_days(lines), lang), lang
    )
    columns = (*sheet.labels, MESSAGE_TYPE_COLUMN)
    return replace(
        sheet, labels=columns, under=under, chart=chart, provinces=provinces, types=types
    )


def _sum_days(lines: Sequence[DailyReportLine]) -> DailyTally:
    total = DailyTally()
    for line in lines:
        total.add(line.tally)
    return total


def _sum_provinces(
    lines: Sequence[LineT],
    scope: ReportScope,
    add_up: Callable[[list[LineT]], dict[str, ReportCell]],
    lang: Lang,
) -> list[ReportRow]:
    """Return one row for each province. A report on one office has that office's name instead."""
    rows = []
    for place, group in group_report_lines(lines, scope, ReportGrouping.PROVINCE):
        name = name_province_group([line.place for line in group], lang)
        labels = {"name": place.name if scope.office_id else name}
        rows.append(ReportRow(labels=labels, values=add_up(group), province_id=place.province_id))
    return rows


def _select_daily_columns(report: DailyReport) -> ColumnGroup:
    """Return the daily columns, except for those that the report has no figures for."""
    is_shown = {"awaited": not report.closed, "overdue": report.has_overdue}
    columns = (column for column in DAILY_COLUMNS.columns if is_shown.get(column.key, True))
    return replace(DAILY_COLUMNS, columns=tuple(columns))


def get_report_type_name(report: DailyReport, name: str, lang: Lang) -> str:
    """Return a message type's name as recorded in a daily report."""
    vi, en = report.types.get(name) or (name, name)  # the order in saved reports
    return BilingualText(vi=vi, en=en).in_language(lang)


def get_tally_values(tally: PeriodTally, *, has_receipts: bool = True) -> dict[str, ReportCell]:
    """Return a tally's values, keyed by report column. A value that was not counted is None."""
    omitted = (DELIVERY_TIME_COLUMNS, None if has_receipts else RECEIPT_COLUMNS)
    values: dict[str, ReportCell] = {
        column.key: None if part in omitted else getattr(tally, column.key)
        for part in COLUMN_GROUPS
        for column in part.columns
    }
    for lane in (PriorityLane.NORMAL, PriorityLane.EXPRESS):
        for share in REPORTED_PERCENTILES:
            took = tally.get_percentile(lane.value, share)
            values[f"{lane.value}_{share}"] = None if took is None else round(took, 1)
    return values


def format_report_duration(seconds: float | None, lang: Lang) -> str:
    """Format a duration for display, such as ``2 giờ 05 phút``."""
    if seconds is None:
        return "–"
    minutes = round(seconds / 60)
    days, hours = divmod(minutes // 60, 24)
    if seconds < 60:
        text = localize("{seconds:.0f} s", seconds=seconds)
    elif days:
        text = localize("{days} d {hours} h", days=days, hours=hours)
    elif hours:
        text = localize("{hours} h {minutes:02} min", hours=hours, minutes=minutes % 60)
    else:
        text = localize("{minutes} min", minutes=minutes)
    return text.in_language(lang)


def format_cell(column: ReportColumn, value: ReportCell, lang: Lang) -> str:
    """Format a cell value for display, with thousands separators or as a duration."""
    if column.key in _DURATION_COLUMNS:
        return format_report_duration(value if isinstance(value, int | float) else None, lang)
    return "–" if value is None else format_value(value, lang)


def _build_sheet(
    report: PeriodReport | DailyReport,
    period: ReportingPeriod,
    rows: list[ReportRow],
    total: dict[str, ReportCell],
    *,
    scope: ReportScope,
    by: ReportGrouping,
    lang: Lang,
    parts: Sequence[ColumnGroup],
) -> ReportSheet:
    notes = []
    if not any(row.values.get(key) for row in rows for key in row.values):
        notes.append(
            localize("There were no documents in this reporting period.").in_language(lang)
        )
    first = (*LABEL_COLUMNS[by.value], MESSAGE_TYPE_COLUMN)[0].key
    as_of_utc = report.as_of.astimezone(UTC).isoformat(timespec="milliseconds")
    subtitles = build_subtitle_lines(report, period, scope, lang)
    return ReportSheet(
        lang=lang,
        title=format_report_title(period, lang),
        period=period,
        by=by,
        subtitles=subtitles,
        under=subtitles,
        facts={
            "period": period.key,
            "as_of": as_of_utc.replace("+00:00", "Z"),
            "closed": report.closed,
            "revision": report.revision,
        },
        made_at=report.made_at,
        labels=LABEL_COLUMNS[by.value],
        parts=parts,
        rows=rows,
        total=ReportRow(labels={first: _TOTAL_LABEL.in_language(lang)}, values=total),
        notes=notes,
    )


def _build_row_labels(place: OfficeSnapshot, by: ReportGrouping, lang: Lang) -> dict[str, str]:
    if by is ReportGrouping.TYPE:
        return {}
    level = LEVEL_NAMES.get(place.level, LEVEL_NAMES[""]).in_language(lang)
    if by is ReportGrouping.LEVEL:
        return {"level": level}
    if by is ReportGrouping.PROVINCE:
        if not place.province_id:
            return {"code": "", "name": _NO_PROVINCE_LABEL.in_language(lang)}
        return {"code": place.province, "name": place.province_name}
    return {
        "code": place.code,
        "name": place.name,
        "level": level,
        "province": place.province_name,
        "remark": format_closure_remark(place, lang),
    }


def _build_row_facts(place: OfficeSnapshot, by: ReportGrouping) -> dict[str, object]:
    if by is ReportGrouping.TYPE:
        return {}
    if by is ReportGrouping.LEVEL:
        return {"level": place.level}
    if by is ReportGrouping.PROVINCE:
        return {"code": place.province, "province": place.province_name or "–"}
    return {
        "code": place.code,
        "office": f"{place.code} {place.name}".strip(),
        "level": place.level,
        "province": place.province,
        "ended_on": str(place.ended_on) if place.ended_on else None,
        "heirs": list(place.successors),
    }


def _get_daily_values(day: DailyTally, lang: Lang) -> dict[str, ReportCell]:
    numbers: dict[str, ReportCell] = {name: getattr(day, name) for name in DAILY_COUNT_FIELDS}
    return numbers | {
        "why": _format_counts(day.why, lambda name: describe_open_cause(name, lang)),
        "owners": _format_counts(day.owners, lambda name: describe_owner(name, lang)),
    }


def _format_counts(counts: dict[str, int], name: Callable[[str], str]) -> str:
    return ", ".join(f"{name(key)}: {count}" for key, count in sorted(counts.items()))
