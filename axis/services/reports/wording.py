"""Word the titles, causes and remarks of a period report in Vietnamese and English."""

from __future__ import annotations

from datetime import date
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, untranslated
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.errors import FaultCategory, Lang, Refusal
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.daily import (
    UNANSWERED_CAUSE,
    DailyReport,
    DailyTally,
)
from axis.services.reports.figures import PeriodReport
from axis.services.reports.periods import PeriodKind, ReportingPeriod
from axis.services.reports.presentation import describe_scope
from axis.services.reports.scope import ReportScope

_REPORT_TITLES: Final = {
    PeriodKind.DAILY: BilingualText(vi="Báo cáo ngày", en="Daily report"),
    PeriodKind.WEEKLY: BilingualText(vi="Báo cáo tuần", en="Weekly report"),
    PeriodKind.MONTHLY: BilingualText(vi="Báo cáo tháng", en="Monthly report"),
}
_WAITING_CAUSE_TEXTS: Final = {
    "waits-routed": BilingualText(
        vi="chờ hệ thống của nơi nhận tải về", en="waiting for the recipient's system"
    ),
    "waits-fetched": BilingualText(vi="đã tải về, chưa xác nhận", en="fetched but not confirmed"),
    "waits-held": BilingualText(vi="đang tạm giữ", en="held"),
    "waits-parked": BilingualText(vi="đang tạm dừng", en="parked"),
    UNANSWERED_CAUSE: BilingualText(vi="đã nhận, chưa trả lời", en="received but not answered"),
}
_OWNER_LABELS: Final = {
    "axis": BilingualText(vi="Trục", en="axis"),
    "operator": BilingualText(vi="đơn vị vận hành Trục", en="operator"),
    "receiver": BilingualText(vi="nơi nhận", en="recipient"),
    "sender": BilingualText(vi="nơi gửi", en="sender"),
    "nobody": BilingualText(vi="không có", en="nobody"),
}


def format_report_title(period: ReportingPeriod, lang: Lang) -> str:
    """Return the short title of a report, such as ``Báo cáo tuần 2026-W46``."""
    name = _format_date(period.first) if period.kind is PeriodKind.DAILY else period.key
    return f"{_REPORT_TITLES[period.kind].in_language(lang)} {name}"


def describe_owner(name: str, lang: Lang) -> str:
    """Return the name of the party that must take the next step."""
    return _OWNER_LABELS.get(name, untranslated(name)).in_language(lang)


def build_subtitle_lines(
    report: PeriodReport | DailyReport, period: ReportingPeriod, scope: ReportScope, lang: Lang
) -> list[str]:
    """Return the subtitle lines that state a report's dates, its scope and whether it is final."""
    lines = [_format_date_range(period, lang), *describe_scope(scope, lang)]
    as_of = f"{report.as_of.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}"
    final = BilingualText(
        vi=f"Số liệu tính đến {as_of} (giờ Việt Nam).", en=f"Figures as of {as_of} (Vietnam time)."
    )
    provisional = BilingualText(
        vi=f"Số liệu TẠM TÍNH đến {as_of} (giờ Việt Nam). Kỳ báo cáo chưa chốt số liệu.",
        en=f"PROVISIONAL figures as of {as_of} (Vietnam time). The reporting period has not "
        "been closed yet.",
    )
    lines.append((final if report.closed else provisional).in_language(lang))
    if report.revision > 1:
        number, why = report.revision - 1, report.why
        lines.append(
            BilingualText(
                vi=f"Bản đính chính số {number}: {why}", en=f"Correction {number}: {why}"
            ).in_language(lang)
        )
    return lines


def summarize_day(name: str, day: DailyTally, lang: Lang, *, has_overdue: bool) -> str:
    """Return one sentence with the day's figures for a message type."""
    left = day.left + day.backlog
    if lang == "vi":
        overdue = f", trong đó quá hạn chưa nhận {day.overdue}" if has_overdue else ""
        awaited = f", chờ đến 17:00 {day.awaited}" if day.awaited else ""
        return (
            f"{name}: lượt đến {day.arose}, đã nhận {day.delivered}, còn lại {left}{overdue}; "
            f"đến hạn trong ngày {day.due}, đúng hạn {day.in_time}, trễ hạn {day.late}{awaited}."
        )
    overdue = f", of which {day.overdue} overdue" if has_overdue else ""
    awaited = f", {day.awaited} open until 17:00" if day.awaited else ""
    return (
        f"{name}: {day.arose} incoming, {day.delivered} received, {left} outstanding{overdue}; "
        f"{day.due} due during the day, {day.in_time} on time, {day.late} missed{awaited}."
    )


def describe_open_cause(name: str, lang: Lang) -> str:
    """Return the text that explains why a message is unfinished or was refused."""
    known = DELIVERY_CAUSES.get(name)
    if known:
        return known.get_text(lang)
    if name in _WAITING_CAUSE_TEXTS:
        return _WAITING_CAUSE_TEXTS[name].in_language(lang)
    reason = Refusal(code=name, fault=FaultCategory.INPUT).title(lang)
    return BilingualText(
        vi=f"Trục từ chối: {reason}", en=f"refused by the axis: {reason}"
    ).in_language(lang)


def format_closure_remark(place: OfficeSnapshot, lang: Lang) -> str:
    """Return when an office closed and which offices succeeded it, or an empty text."""
    if place.ended_on is None:
        return ""
    day = f"{place.ended_on:%d/%m/%Y}"
    successors = ", ".join(place.successors)
    if lang == "vi":
        return f"chấm dứt hoạt động ngày {day}" + (
            f"; cơ quan kế thừa: {successors}" if successors else ""
        )
    return f"closed on {day}" + (f"; succeeded by {successors}" if successors else "")


def _format_date_range(period: ReportingPeriod, lang: Lang) -> str:
    first, last = _format_date(period.first), _format_date(period.last)
    if period.kind is PeriodKind.DAILY:
        before = _format_date(period.begin.date())
        if lang == "vi":
            return f"Từ 17:00 ngày {before} đến 17:00 ngày {first}"
        return f"From 17:00 on {before} to 17:00 on {first}"
    return f"Từ ngày {first} đến ngày {last}" if lang == "vi" else f"From {first} to {last}"


def _format_date(day: date) -> str:
    return f"{day:%d/%m/%Y}"
