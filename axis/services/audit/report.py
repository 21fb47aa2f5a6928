"""Arrange the audit report for readers: the summary by province first, then the details."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.states import FINAL_STATES, DeliveryState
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
from axis.services.audit.labels import describe_value
from axis.services.reports.columns import DAILY_COLUMNS_BY_KEY
from axis.services.reports.locations import OfficeSnapshot
from axis.services.reports.presentation import (
    PROVINCE_HEADING,
    PROVINCE_SUMMARY_TITLE,
    build_key_figures,
    capitalize_first,
    choose_text,
    describe_scope,
    name_province_group,
)
from axis.services.reports.scope import ReportGrouping, ReportScope, group_report_lines
from axis.services.search.trace.summary import DELIVERY_STATE_LABELS
from axis.store.audit_statistics import AuditStatistics, OfficeAuditCounts

#: A longer period is charted by month, and then by year.
_MAX_CHART_COLUMNS: Final = 92
_TITLE: Final = ("Báo cáo kiểm toán", "Audit report")
_SUBJECT: Final = (
    "Số liệu kiểm toán Trục liên thông văn bản",
    "Audit figures of the document interconnection axis",
)
_ACCEPTED, _REFUSED = ("Tiếp nhận", "Accepted"), ("Từ chối", "Refused")
_PACKAGES, _DELIVERIES = ("Số gói tin", "Packages"), ("Số lượt", "Deliveries")
_UNKNOWN_SENDER: Final = ("Không xác định được nơi gửi", "Unidentified senders")
_OFFICE_HEADINGS: Final = (
    ("Gói tin được tiếp nhận", "Packages accepted"),
    ("Gói tin bị từ chối", "Packages refused"),
    *(
        (DAILY_COLUMNS_BY_KEY[key].vi, DAILY_COLUMNS_BY_KEY[key].en)
        for key in ("arose", "delivered", "left", "ended")
    ),
)
_SUMMARY_NOTE: Final = (
    (
        "Gói tin mọi loại được tính cho nơi gửi. Lượt đến chỉ gồm văn bản, như trong báo cáo tuần; "
        "không gồm gói tin trạng thái và lượt đã chuyển hướng. Kết thúc khác gồm các lượt bị thu "
        "hồi, bị từ chối, quá hạn chuyển phát hoặc bị hủy."
    ),
    (
        "Packages of all types are counted for their sender. As in the weekly report, incoming "
        "deliveries are those of documents, without statuses and redirected deliveries. A delivery "
        "has ended otherwise if it was recalled, refused or cancelled, or if it expired."
    ),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerSummary:
    """How many entries of one year's log are signed, witnessed and timestamped."""

    year: int
    signed: int = 0
    witnessed: int = 0
    timestamped: int = 0
    root: bytes | None = None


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
    period = (f"Từ ngày {begin} đến ngày {end}", f"From {begin} to {end}")
    time = (f"Số liệu tính đến {as_of} (giờ Việt Nam).", f"Figures as of {as_of} (Vietnam time).")
    details = [*_build_count_sections(report, lang), _build_ledger_section(report.ledger, lang)]
    return ReportDocument(
        lang=lang,
        letterhead=letterhead,
        issued_at=report.made_at,
        title=f"{choose_text(_TITLE, lang)} {begin} – {end}",
        subject=choose_text(_SUBJECT, lang),
        subtitles=[
            choose_text(period, lang),
            *describe_scope(report.scope, lang),
            choose_text(time, lang),
        ],
        sections=[*_build_key_figures(report, lang), _build_summary(report, lang), *details],
        data_sheets=_build_data_sheets(report, details, lang),
    )


def _build_key_figures(report: AuditReport, lang: Lang) -> list[Section]:
    headings = (choose_text(heading, lang) for heading in _OFFICE_HEADINGS)
    figures = zip(headings, _sum_counts(report.lines), strict=True)
    return [build_key_figures(figures, lang)] if report.lines else []


def _build_summary(report: AuditReport, lang: Lang) -> Section:
    title = choose_text(PROVINCE_SUMMARY_TITLE, lang)
    if not report.lines:
        return Section(title=title, blocks=[_describe_no_figures(lang)])
    known = [line for line in report.lines if line.place.office_id]
    groups = [
        (name_province_group([line.place for line in lines], lang), lines)
        for _, lines in group_report_lines(known, ReportScope(), ReportGrouping.PROVINCE)
    ]
    if unknown := [line for line in report.lines if not line.place.office_id]:
        groups.append((choose_text(_UNKNOWN_SENDER, lang), unknown))
    table = Table(
        label_heading=choose_text(PROVINCE_HEADING, lang),
        headings=[choose_text(heading, lang) for heading in _OFFICE_HEADINGS],
        rows=[TableRow(label=name, values=_sum_counts(lines)) for name, lines in groups],
        total=_sum_counts(report.lines),
    )
    note = Paragraph(choose_text(_SUMMARY_NOTE, lang), is_note=True)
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
    pattern, title = "%d/%m", ("Số gói tin theo ngày", "Packages per day")
    if len(span) > _MAX_CHART_COLUMNS * 30:
        pattern, title = "%Y", ("Số gói tin theo năm", "Packages per year")
    elif len(span) > _MAX_CHART_COLUMNS:
        pattern, title = "%m/%Y", ("Số gói tin theo tháng", "Packages per month")
    columns: dict[str, tuple[int, int]] = {}
    for day in span:
        label, (accepted, refused) = day.strftime(pattern), days.get(day, (0, 0))
        before = columns.get(label, (0, 0))
        columns[label] = (before[0] + accepted, before[1] + refused)
    series = (choose_text(_ACCEPTED, lang), choose_text(_REFUSED, lang))
    return [ColumnChart(title=choose_text(title, lang), series=series, columns=[*columns.items()])]


def _build_count_sections(report: AuditReport, lang: Lang) -> list[Section]:
    statistics = report.statistics

    def build(
        title: tuple[str, str],
        subject: tuple[str, str],
        unit: tuple[str, str],
        counts: Iterable[tuple[str, int]],
    ) -> Section:
        rows = [(capitalize_first(label), count) for label, count in counts]
        table = Table(
            label_heading=choose_text(subject, lang),
            headings=[choose_text(unit, lang)],
            rows=[TableRow(label=label, values=[count]) for label, count in rows],
            total=[sum(count for _, count in rows)],
        )
        block = table if any(count for _, count in rows) else _describe_no_figures(lang)
        return Section(title=choose_text(title, lang), blocks=[block])

    return [
        build(
            ("Gói tin bị từ chối", "Refused packages"),
            ("Lý do", "Reason"),
            _PACKAGES,
            ((_describe_refusal(code, lang), n) for code, n in statistics.refusals.items()),
        ),
        build(
            (
                "Lượt chuyển phát mọi loại gói tin theo trạng thái",
                "Deliveries of all message types by state",
            ),
            ("Trạng thái", "State"),
            _DELIVERIES,
            ((_describe_state(name, lang), n) for name, n in statistics.deliveries.items()),
        ),
        build(
            ("Lượt chuyển phát bị gián đoạn", "Interrupted deliveries"),
            ("Nguyên nhân", "Cause"),
            _DELIVERIES,
            (
                (DELIVERY_CAUSES[name].get_text(lang) if name in DELIVERY_CAUSES else name, n)
                for name, n in statistics.held.items()
            ),
        ),
        build(
            ("Văn bản gửi đi có hạn xử lý", "Sent documents with a due date"),
            ("Kết quả", "Outcome"),
            ("Số văn bản", "Documents"),
            zip(
                ("hoàn thành đúng hạn", "hoàn thành muộn hoặc quá hạn chưa hoàn thành")
                if lang == "vi"
                else ("completed on time", "completed late, or not completed by the due date"),
                (statistics.due_kept, statistics.due_missed),
                strict=True,
            ),
        ),
        build(
            ("Chữ ký số yếu được chấp nhận theo ngoại lệ", "Weak signatures accepted by exception"),
            ("Điểm yếu", "Weakness"),
            _PACKAGES,
            (
                (describe_value("weak", name, lang) or name, n)
                for name, n in statistics.weak.items()
            ),
        ),
    ]


def _build_ledger_section(ledger: LedgerSummary, lang: Lang) -> Section:
    rows = (
        (("Đã ký", "Signed"), ledger.signed),
        (("Đã được chứng kiến", "Witnessed"), ledger.witnessed),
        (("Có dấu thời gian", "Timestamped"), ledger.timestamped),
    )
    blocks: list[Block] = [
        Table(
            label_heading=choose_text(("Tình trạng", "State"), lang),
            headings=[choose_text(("Số bản ghi", "Entries"), lang)],
            rows=[TableRow(label=choose_text(name, lang), values=[n]) for name, n in rows],
        )
    ]
    if ledger.root is not None:
        size = format_value(ledger.signed, lang)
        name = (f"Mã băm gốc của {size} bản ghi đã ký", f"Root hash of the {size} signed entries")
        blocks.append(Paragraph(f"{choose_text(name, lang)}: {ledger.root.hex()}", is_note=True))
    title = (f"Sổ cái năm {ledger.year} của toàn Trục", f"The axis's ledger for {ledger.year}")
    return Section(title=choose_text(title, lang), blocks=blocks)


def _build_data_sheets(
    report: AuditReport, details: Sequence[Section], lang: Lang
) -> list[DataSheet]:
    def translate(*texts: tuple[str, str]) -> list[str]:
        return [choose_text(text, lang) for text in texts]

    figures, offices, days = translate(
        ("Số liệu", "Figures"), ("Từng cơ quan", "Offices"), ("Từng ngày", "Days")
    )
    unknown, total = translate(_UNKNOWN_SENDER, ("Tổng cộng", "Total"))
    office_rows: list[Sequence[str | int]] = [
        (place.code, place.name or unknown, place.province_name, *_sum_counts(lines))
        for place, lines in group_report_lines(report.lines, ReportScope(), ReportGrouping.OFFICE)
    ]
    return [
        DataSheet(
            name=figures,
            headings=translate(("Phần", "Section"), ("Nội dung", "Subject"), ("Giá trị", "Value")),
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
                ("Mã định danh", "Office code"),
                ("Cơ quan", "Office"),
                PROVINCE_HEADING,
                *_OFFICE_HEADINGS,
            ),
            rows=[*office_rows, (total, "", "", *_sum_counts(report.lines))],
            fixed=2,
            has_total=True,
        ),
        DataSheet(
            name=days,
            headings=translate(("Ngày", "Day"), _ACCEPTED, _REFUSED),
            rows=[(f"{day:%d/%m/%Y}", *pair) for day, pair in report.statistics.days.items()],
        ),
    ]


def _describe_no_figures(lang: Lang) -> Paragraph:
    return Paragraph(choose_text(("Không phát sinh.", "None."), lang))


def _describe_refusal(code: str, lang: Lang) -> str:
    title = Refusal(code=code, fault=FaultCategory.INPUT).title(lang)
    return (
        f"{choose_text(('mã lỗi', 'error'), lang)} {code}" if title == code else f"{title} ({code})"
    )


def _describe_state(name: str, lang: Lang) -> str:
    if name not in list(DeliveryState):
        return name
    return DELIVERY_STATE_LABELS[DeliveryState(name)][lang == "vi"]
