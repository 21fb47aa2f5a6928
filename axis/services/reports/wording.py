"""Word the titles, causes and remarks of a period report in Vietnamese and English."""

from __future__ import annotations

from datetime import date
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize, untranslated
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
    PeriodKind.DAILY: localize("Daily report"),
    PeriodKind.WEEKLY: localize("Weekly report"),
    PeriodKind.MONTHLY: localize("Monthly report"),
}
_WAITING_CAUSE_TEXTS: Final = {
    "waits-routed": localize("waiting for the recipient's system"),
    "waits-fetched": localize("fetched but not confirmed"),
    "waits-held": localize("held", context="delivery state"),
    "waits-parked": localize("parked", context="delivery state"),
    UNANSWERED_CAUSE: localize("received but not answered"),
}
_OWNER_LABELS: Final = {
    "axis": localize("axis"),
    "operator": localize("operator", context="report"),
    "receiver": localize("recipient"),
    "sender": localize("sender"),
    "nobody": localize("nobody"),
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
    final = localize("Figures as of {as_of} (Vietnam time).", as_of=as_of)
    provisional = localize(
        "PROVISIONAL figures as of {as_of} (Vietnam time). The reporting period has not been "
        "closed yet.",
        as_of=as_of,
    )
    lines.append((final if report.closed else provisional).in_language(lang))
    if report.revision > 1:
        number, why = report.revision - 1, report.why
        lines.append(
            localize("Correction {number}: {why}", number=number, why=why).in_language(lang)
        )
    return lines


def summarize_day(name: str, day: DailyTally, lang: Lang, *, has_overdue: bool) -> str:
    """Return one sentence with the day's figures for a message type."""
    left = day.left + day.backlog
    overdue = localize(", of which {overdue} overdue", overdue=day.overdue) if has_overdue else ""
    awaited = localize(", {awaited} open until 17:00", awaited=day.awaited) if day.awaited else ""
    return localize(
        "{name}: {arose} incoming, {delivered} received, {left} outstanding{overdue}; {due} due "
        "during the day, {in_time} on time, {late} missed{awaited}.",
        name=name,
        arose=day.arose,
        delivered=day.delivered,
        left=left,
        overdue=overdue,
        due=day.due,
        in_time=day.in_time,
        late=day.late,
        awaited=awaited,
    ).in_language(lang)


def describe_open_cause(name: str, lang: Lang) -> str:
    """Return the text that explains why a message is unfinished or was refused."""
    known = DELIVERY_CAUSES.get(name)
    if known:
        return known.get_text(lang)
    if name in _WAITING_CAUSE_TEXTS:
        return _WAITING_CAUSE_TEXTS[name].in_language(lang)
    reason = Refusal(code=name, fault=FaultCategory.INPUT).title(lang)
    return localize("refused by the axis: {reason}", reason=reason).in_language(lang)


def format_closure_remark(place: OfficeSnapshot, lang: Lang) -> str:
    """Return when an office closed and which offices succeeded it, or an empty text."""
    if place.ended_on is None:
        return ""
    day = f"{place.ended_on:%d/%m/%Y}"
    successors = ", ".join(place.successors)
    text = localize("closed on {day}", day=day).in_language(lang)
    if successors:
        text += localize("; succeeded by {successors}", successors=successors).in_language(lang)
    return text


def _format_date_range(period: ReportingPeriod, lang: Lang) -> str:
    first, last = _format_date(period.first), _format_date(period.last)
    if period.kind is PeriodKind.DAILY:
        before = _format_date(period.begin.date())
        text = localize("From 17:00 on {before} to 17:00 on {first}", before=before, first=first)
        return text.in_language(lang)
    return localize("From {first} to {last}", first=first, last=last).in_language(lang)


def _format_date(day: date) -> str:
    return f"{day:%d/%m/%Y}"
