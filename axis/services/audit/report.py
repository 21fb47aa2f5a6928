"""Render the audit report as a single HTML file without scripts or external resources."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from html import escape
from typing import Final, NamedTuple

from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.states import DeliveryState
from axis.errors import FaultCategory, Lang, Refusal
from axis.services.search.trace.summary import DELIVERY_STATE_LABELS
from axis.store.audit_statistics import AuditStatistics
from axis.trust.values import SignatureWeakness

_STYLE: Final = """
body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem;color:#222}
table{border-collapse:collapse;margin:.5rem 0 1.5rem}td,th{padding:.2rem .8rem;text-align:left;
border-bottom:1px solid #ddd}td:last-child{text-align:right;font-variant-numeric:tabular-nums}
code{overflow-wrap:anywhere}h1{font-size:1.5rem}h2{font-size:1.15rem;margin-top:2rem}
svg{width:100%;height:auto}@media print{body{margin:0;max-width:none}}
"""
_BAR_WIDTH: Final = 18  #: width of a day in the plot
_CHART_HEIGHT: Final = 160


class AuditReportSection(NamedTuple):
    """A section of the audit report, independent of the file format."""

    title: str
    rows: Sequence[tuple[str, object]]  #: rows whose value is None are omitted
    #: accepted and refused packages per day, for the plot
    days: Mapping[date, tuple[int, int]] = {}


def get_report_heading(lang: Lang = "vi") -> str:
    """Return the heading of the audit report."""
    if lang == "vi":
        return "Báo cáo kiểm toán Trục liên thông văn bản"
    return "Audit report for the document interconnection axis"


def format_report_period(begin: date, end: date, lang: Lang = "vi") -> str:
    """Format the reporting period for the audit report."""
    if lang == "vi":
        return f"Từ ngày {begin:%d/%m/%Y} đến ngày {end:%d/%m/%Y} (giờ Việt Nam)."
    return f"From {begin:%d/%m/%Y} to {end:%d/%m/%Y} (Vietnam time)."


def format_chart_legend(days: Mapping[date, tuple[int, int]], lang: Lang = "vi") -> str:
    """Return the legend for the packages-per-day chart."""
    peak = max(sum(pair) for pair in days.values())
    if lang == "vi":
        return (
            f"Số gói tin theo ngày: tiếp nhận (màu xanh), từ chối (màu đỏ); cao nhất {peak} gói "
            "tin/ngày"
        )
    return f"Packages per day: accepted (blue) and refused (red); daily peak: {peak}"


def get_empty_section_text(lang: Lang) -> str:
    """Return the placeholder text for an empty report section."""
    return "Không có." if lang == "vi" else "None."


def build_report_sections(
    statistics: AuditStatistics, ledger: Mapping[str, str | int | None], lang: Lang = "vi"
) -> list[AuditReportSection]:
    """Build the sections of the audit report in the given language."""

    def say(vi: str, en: str) -> str:
        return vi if lang == "vi" else en

    accepted = sum(pair[0] for pair in statistics.days.values())
    refused = sum(pair[1] for pair in statistics.days.values())
    packages = [
        (say("Tiếp nhận", "Accepted"), accepted),
        (say("Từ chối", "Refused"), refused),
    ]
    due = [
        (say("Đúng hạn", "On time"), statistics.due_kept),
        (say("Quá hạn", "Late"), statistics.due_missed),
    ]
    return [
        AuditReportSection(say("Sổ cái", "Ledger"), list(ledger.items())),
        AuditReportSection(say("Gói tin", "Packages"), packages, statistics.days),
        AuditReportSection(
            say("Lý do từ chối", "Reasons for refusal"), _build_refusal_rows(statistics, lang)
        ),
        AuditReportSection(say("Thời hạn xử lý", "Deadlines"), due),
        AuditReportSection(
            say("Lượt chuyển phát theo trạng thái", "Deliveries by state"),
            [
                (_get_state_label(name, lang), count)
                for name, count in statistics.deliveries.items()
            ],
        ),
        AuditReportSection(
            say(
                "Lượt chuyển phát bị gián đoạn, theo nguyên nhân", "Interrupted deliveries by cause"
            ),
            [
                (DELIVERY_CAUSES[name].get_text(lang) if name in DELIVERY_CAUSES else name, count)
                for name, count in statistics.held.items()
            ],
        ),
        AuditReportSection(
            say(
                "Chữ ký số yếu được chấp nhận theo ngoại lệ",
                "Weak signatures accepted under an exception",
            ),
            [
                (_WEAKNESS_LABELS.get(name, (name, name))[lang == "en"], n)
                for name, n in statistics.weak.items()
            ],
        ),
    ]


#: The labels of the weaknesses of accepted signatures.
_WEAKNESS_LABELS: Final[Mapping[str, tuple[str, str]]] = {
    SignatureWeakness.SHA1: ("chữ ký số dùng SHA-1", "signed with SHA-1"),
    SignatureWeakness.UNSIGNED: ("không ký số", "not signed"),
    SignatureWeakness.AUTHORITY: (
        "chứng thư số thế hệ thứ nhất (G1)",
        "first-generation (G1) certificate",
    ),
}


def _build_refusal_rows(statistics: AuditStatistics, lang: Lang) -> list[tuple[str, object]]:
    """Build one report row per rejection reason, with its title, error code and count."""
    rows: list[tuple[str, object]] = []
    for code, count in statistics.refusals.items():
        title = Refusal(code=code, fault=FaultCategory.INPUT).title(lang)
        rows.append((code if title == code else f"{title} ({code})", count))
    return rows


def _get_state_label(name: str, lang: Lang) -> str:
    if name not in list(DeliveryState):
        return name
    return DELIVERY_STATE_LABELS[DeliveryState(name)][lang == "vi"]


def render_html_report(
    statistics: AuditStatistics,
    *,
    begin: date,
    end: date,
    ledger: Mapping[str, str | int | None],
    lang: Lang = "vi",
) -> str:
    """Render the audit report as HTML for the days from ``begin`` to ``end`` inclusive."""
    parts = [
        f"<!doctype html><html lang='{lang}'><head><meta charset='utf-8'>",
        (
            f"<title>{get_report_heading(lang)} {begin} – "
            f"{end}</title><style>{_STYLE}</style></head><body>"
        ),
        f"<h1>{get_report_heading(lang)}</h1>",
        f"<p>{format_report_period(begin, end, lang)}</p>",
    ]
    for section in build_report_sections(statistics, ledger, lang):
        table = _render_table(section.rows) or f"<p>{get_empty_section_text(lang)}</p>"
        parts += [f"<h2>{section.title}</h2>", table, _render_chart(section.days, lang)]
    parts.append("</body></html>")
    return "\n".join(part for part in parts if part)


def _render_table(rows: Iterable[tuple[str, object]]) -> str:
    cells = [
        f"<tr><td>{escape(name)}</td><td><code>{escape(str(value))}</code></td></tr>"
        for name, value in rows
        if value is not None
    ]
    return f"<table>{''.join(cells)}</table>" if cells else ""


def _render_chart(days: Mapping[date, tuple[int, int]], lang: Lang) -> str:
    """Render a stacked bar chart of accepted and rejected packages per day."""
    if not days:
        return ""
    peak = max(sum(pair) for pair in days.values()) or 1
    bars = []
    for index, (day, (accepted, refused)) in enumerate(days.items()):
        x = index * _BAR_WIDTH
        good, bad = accepted * _CHART_HEIGHT / peak, refused * _CHART_HEIGHT / peak
        title = f"<title>{day:%d/%m/%Y}: {accepted} / {refused}</title>"
        bars.append(
            f"<g>{title}<rect x='{x}' y='{_CHART_HEIGHT - good:.1f}' width='{_BAR_WIDTH - 3}'"
            f" height='{good:.1f}' fill='#2a6f97'/><rect x='{x}' "
            f"y='{_CHART_HEIGHT - good - bad:.1f}'"
            f" width='{_BAR_WIDTH - 3}' height='{bad:.1f}' fill='#c1121f'/></g>"
        )
    width = len(days) * _BAR_WIDTH
    caption = format_chart_legend(days, lang)
    return (
        f"<figure><svg viewBox='0 0 {max(width, 300)} {_CHART_HEIGHT}' role='img'"
        f" aria-label='{caption}'>{''.join(bars)}</svg><figcaption>{caption}</figcaption>"
        "</figure>"
    )
