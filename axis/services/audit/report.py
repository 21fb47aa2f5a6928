"""Arrange the audit report for readers: the summary by province first, then the details."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.errors import FaultCategory, Lang, Refusal
from axis.formats.reports.document import (
    Block,
    ColumnChart,
    DataSheet,
    Letterhead,
    Paragraph,
    ReportDocument,
    Section,
    Table,
    TableRow,
    format_value,
)
from axis.formats.spelling import capitalize_first
from axis.services.audit.labels import describe_value
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.columns import DAILY_COLUMNS_BY_KEY, ReportColumn, find_problem_columns
from axis.services.reports.presentation import (
    PROVINCE_HEADING,
    PROVINCE_SUMMARY_TITLE,
    build_key_figures,
    describe_scope,
    name_province_group,
)
from axis.services.reports.scope import ReportGrouping, ReportScope, group_report_lines
from axis.store.audit_statistics import AuditStatistics, OfficeAuditCounts

#: A longer period is charted by month, and then by year.
_MAX_CHART_COLUMNS: Final = 92
_TITLE: Final = localize("Audit report")
_SUBJECT: Final = localize("Audit figures of the document interconnection axis")
_ACCEPTED, _REFUSED = (
    localize("Accepted"),
    localize("Refused"),
)
_PACKAGES, _DELIVERIES = (
    localize("Packages"),
    localize("Deliveries", context="audit report"),
)
_UNKNOWN_SENDER: Final = localize("Unidentified senders")
_OFFICE_COLUMNS: Final = (
    ReportColumn(key="accepted", heading=localize("Packages accepted")),
    ReportColumn(key="refused", heading=localize("Packages refused"), is_problem=True),
    *(DAILY_COLUMNS_BY_KEY[key] for key in ("arose", "delivered", "left", "ended")),
)
_OFFICE_HEADINGS: Final = [column.heading for column in _OFFICE_COLUMNS]
_SUMMARY_NOTE: Final = localize(
    "Packages of all types are counted for their sender. As in the weekly report, incoming "
    "deliveries are those of documents, without statuses and redirected deliveries. A delivery has "
    "ended otherwise if it was recalled, refused or cancelled, or if it expired."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerSummary:
    """How many entries of one year's log are signed, witnessed and timestamped."""

    year: int
    signed: int = 0
    witnessed: int = 0
    timestamped: int = 0
    root: bytes | None = None
    gaps: tuple[BilingualText, ...] = ()
    log: int = 0  #: the log's number, which differs from the year after a gap


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditReportLine:
    """The counts of one office in the audit report."""

    place: OfficeSnapshot
    counts: OfficeAuditCounts


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditReport:
    """The figures of an audit report."""

    begin: date
    end: date  #: included
    made_at: datetime
    scope: ReportScope
    statistics: AuditStatistics
    lines: Sequence[AuditReportLine]
    ledger: LedgerSummary


def build_audit_document(report: AuditReport, letterhead: Letterhead, lang: Lang) -> ReportDocument:
    """Return the document from which the files of an audit report are rendered."""
    begin, end = f"{report.begin:%d/%m/%Y}", f"{report.end:%d/%m/%Y}"
    as_of = f"{report.made_at.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}"
    period = localize("From {begin} to {end}", begin=begin, end=end)
    time = localize("Figures as of {as_of} (Vietnam time).", as_of=as_of)
    details = [*_build_count_sections(report, lang), _build_ledger_section(report.ledger, lang)]
    return ReportDocument(
        lang=lang,
        letterhead=letterhead,
        issued_at=report.made_at,
        title=f"{_TITLE.in_language(lang)} {begin} – {end}",
        subject=_SUBJECT.in_language(lang),
        subtitles=[
            period.in_language(lang),
            *describe_scope(report.scope, lang),
            time.in_language(lang),
        ],
        sections=[*_build_key_figures(report, lang), _build_summary(report, lang), *details],
        data_sheets=_build_data_sheets(report, details, lang),
    )


def _build_key_figures(report: AuditReport, lang: Lang) -> list[Section]:
    headings = (heading.in_language(lang) for heading in _OFFICE_HEADINGS)
    figures = zip(headings, _sum_counts(report.lines), strict=True)
    return [build_key_figures(figures, lang)] if report.lines else []


def _build_summary(report: AuditReport, lang: Lang) -> Section:
    title = PROVINCE_SUMMARY_TITLE.in_language(lang)
    if not report.lines:
        return Section(title=title, blocks=[_describe_no_figures(lang)])
    known = [line for line in report.lines if line.place.office_id]
    groups = [
        (name_province_group([line.place for line in lines], lang), lines)
        for _, lines in group_report_lines(known, ReportScope(), ReportGrouping.PROVINCE)
    ]
    if unknown := [line for line in report.lines if not line.place.office_id]:
        groups.append((_UNKNOWN_SENDER.in_language(lang), unknown))
    table = Table(
        label_heading=PROVINCE_HEADING.in_language(lang),
        headings=[heading.in_language(lang) for heading in _OFFICE_HEADINGS],
        rows=[TableRow(label=name, values=_sum_counts(lines)) for name, lines in groups],
        total=_sum_counts(report.lines),
        problem_columns=find_problem_columns(_OFFICE_COLUMNS),
    )
    note = Paragraph(_SUMMARY_NOTE.in_language(lang), is_note=True)
    return Section(title=title, blocks=[table, note, *_build_chart(report, lang)])


def _sum_counts(lines: Sequence[AuditReportLine]) -> list[int]:
    """Return the values of the columns in ``_OFFICE_HEADINGS``."""
    states: Counter[str] = Counter()
    for line in lines:
        states.update(line.counts.incoming)
    received = states[DeliveryState.CONFIRMED]
    final = sum(states[state] for state in FINAL_STATES)
    return [
        sum(line.counts.accepted for line in lines),
        sum(line.counts.refused for line in lines),
        *(states.total(), received, states.total() - final, final - received),
    ]


def _build_chart(report: AuditReport, lang: Lang) -> list[ColumnChart]:
    """Return a chart from the first to the last day with packages, including the days between."""
    days = report.statistics.days
    if not days:
        return []
    span = [min(days) + timedelta(days=n) for n in range((max(days) - min(days)).days + 1)]
    pattern, title = "%d/%m", localize("Packages per day")
    if len(span) > _MAX_CHART_COLUMNS * 30:
        pattern, title = "%Y", localize("Packages per year")
    elif len(span) > _MAX_CHART_COLUMNS:
        pattern, title = "%m/%Y", localize("Packages per month")
    columns: dict[str, tuple[int, int]] = {}
    for day in span:
        label, (accepted, refused) = day.strftime(pattern), days.get(day, (0, 0))
        before = columns.get(label, (0, 0))
        columns[label] = (before[0] + accepted, before[1] + refused)
    series = (_ACCEPTED.in_language(lang), _REFUSED.in_language(lang))
    return [ColumnChart(title=title.in_language(lang), series=series, columns=[*columns.items()])]


def _build_count_sections(report: AuditReport, lang: Lang) -> list[Section]:
    statistics = report.statistics

    def build(
        title: BilingualText,
        subject: BilingualText,
        unit: BilingualText,
        counts: Iterable[tuple[str, int]],
    ) -> Section:
        rows = [(capitalize_first(label), count) for label, count in counts]
        table = Table(
            label_heading=subject.in_language(lang),
            headings=[unit.in_language(lang)],
            rows=[TableRow(label=label, values=[count]) for label, count in rows],
            total=[sum(count for _, count in rows)],
        )
        block = table if any(count for _, count in rows) else _describe_no_figures(lang)
        return Section(title=title.in_language(lang), blocks=[block])

    return [
        build(
            localize("Refused packages"),
            localize("Reason"),
            _PACKAGES,
            ((_describe_refusal(code, lang), n) for code, n in statistics.refusals.items()),
        ),
        build(
            localize("Deliveries of all message types by state"),
            localize("State"),
            _DELIVERIES,
            ((_describe_state(name, lang), n) for name, n in statistics.deliveries.items()),
        ),
        build(
            localize("Interrupted deliveries"),
            localize("Cause"),
            _DELIVERIES,
            (
                (DELIVERY_CAUSES[name].get_text(lang) if name in DELIVERY_CAUSES else name, n)
                for name, n in statistics.held.items()
            ),
        ),
        build(
            localize("Sent documents with a due date"),
            localize("Outcome"),
            localize("Documents", context="count"),
            zip(
                (
                    localize("completed on time").in_language(lang),
                    localize("completed late, or not completed by the due date").in_language(lang),
                ),
                (statistics.due_kept, statistics.due_missed),
                strict=True,
            ),
        ),
        build(
            localize("Weak signatures accepted by exception"),
            localize("Weakness"),
            _PACKAGES,
            (
                (describe_value("weak", name, lang) or name, n)
                for name, n in statistics.weak.items()
            ),
        ),
    ]


def _build_ledger_section(ledger: LedgerSummary, lang: Lang) -> Section:
    rows = (
        (localize("Signed"), ledger.signed),
        (localize("Witnessed"), ledger.witnessed),
        (localize("Timestamped"), ledger.timestamped),
    )
    blocks: list[Block] = [
        Table(
            label_heading=localize("State", context="condition").in_language(lang),
            headings=[localize("Entries").in_language(lang)],
            rows=[TableRow(label=name.in_language(lang), values=[n]) for name, n in rows],
        )
    ]
    blocks += [Paragraph(gap.in_language(lang)) for gap in ledger.gaps]
    if ledger.root is not None:
        size = format_value(ledger.signed, lang)
        name = localize("Root hash of the {size} signed entries", size=size)
        blocks.append(Paragraph(f"{name.in_language(lang)}: {ledger.root.hex()}", is_note=True))
    if ledger.log not in (0, ledger.year):
        scope = localize("These figures cover only log {log}.", log=ledger.log)
        blocks.insert(1, Paragraph(scope.in_language(lang)))
    title = localize("The axis's ledger for {year}", year=ledger.year)
    return Section(title=title.in_language(lang), blocks=blocks)


def _build_data_sheets(
    report: AuditReport, details: Sequence[Section], lang: Lang
) -> list[DataSheet]:
    def translate(*texts: BilingualText) -> list[str]:
        return [text.in_language(lang) for text in texts]

    figures, offices, days = translate(
        localize("Figures"),
        localize("Offices", context="audit report"),
        localize("Days"),
    )
    unknown, total = translate(_UNKNOWN_SENDER, localize("Total"))
    office_rows: list[Sequence[str | int]] = [
        (place.code, place.name or unknown, place.province_name, *_sum_counts(lines))
        for place, lines in group_report_lines(report.lines, ReportScope(), ReportGrouping.OFFICE)
    ]
    return [
        DataSheet(
            name=figures,
            headings=translate(
                localize("Section"),
                localize("Subject", context="audit report"),
                localize("Value"),
            ),
            rows=[
                (section.title, row.label, *row.values)
                for section in details
                for block in section.blocks
                if isinstance(block, Table)
                for row in block.rows
            ],
        ),
        DataSheet(
            name=offices,
            headings=translate(
                localize("Office code"),
                localize("Office"),
                PROVINCE_HEADING,
                *_OFFICE_HEADINGS,
            ),
            rows=[*office_rows, (total, "", "", *_sum_counts(report.lines))],
            fixed=2,
            has_total=True,
            problem_columns=[3 + place for place in find_problem_columns(_OFFICE_COLUMNS)],
        ),
        DataSheet(
            name=days,
            headings=translate(localize("Day"), _ACCEPTED, _REFUSED),
            rows=[(f"{day:%d/%m/%Y}", *pair) for day, pair in report.statistics.days.items()],
            problem_columns=[2],
        ),
    ]


def _describe_no_figures(lang: Lang) -> Paragraph:
    return Paragraph(localize("None.").in_language(lang))


def _describe_refusal(code: str, lang: Lang) -> str:
    title = Refusal(code=code, fault=FaultCategory.INPUT).title(lang)
    return f"{localize('error').in_language(lang)} {code}" if title == code else f"{title} ({code})"


def _describe_state(name: str, lang: Lang) -> str:
    if name not in list(DeliveryState):
        return name
    return DELIVERY_STATE_LABELS[DeliveryState(name)].in_language(lang)
