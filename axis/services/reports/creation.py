"""Create a daily, weekly or monthly report for all offices or for some of them."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import Lang
from axis.formats.reports.document import Letterhead
from axis.services.reports.closing import get_period_report
from axis.services.reports.days import get_daily_report
from axis.services.reports.periods import PeriodKind, ReportingPeriod
from axis.services.reports.presentation import complete_letterhead
from axis.services.reports.rendering import ReportFormat, render_report
from axis.services.reports.scope import ReportGrouping, ReportScope, load_report_scope
from axis.services.reports.sheets import ReportSheet, build_daily_sheet, build_period_sheet
from axis.settings import Settings


def create_period_report(
    engine: sa.Engine,
    settings: Settings,
    period: ReportingPeriod,
    *,
    form: ReportFormat,
    now: datetime,
    lang: Lang = "vi",
    by: ReportGrouping | None = None,
    province: str = "",
    office_ids: Collection[str] | None = None,
    letterhead: Letterhead | None = None,
) -> bytes:
    """Return the file of a daily, weekly or monthly report.

    Args:
        engine: the database.
        settings: the installation's settings.
        period: a day, week or month that has begun.
        form: the file format.
        now: the current time.
        lang: the reader's language.
        by: the rows of the details; default: offices if the report is limited, else provinces.
        province: limits the report to the province with this code.
        office_ids: limits the report to these offices.
        letterhead: overrides the issuing body and the place in the settings.

    Raises:
        AxisError: ``report.period-in-future``, ``report.office-unknown``,
            ``report.not-a-province`` or ``report.too-long-for-pdf``.
    """
    at = min(period.end, now) - timedelta(microseconds=1)
    scope = load_report_scope(engine, at=at, province=province, office_ids=office_ids)
    sheet = load_report_sheet(engine, settings, period, scope=scope, by=by, lang=lang, now=now)
    return render_report(sheet, form, complete_letterhead(settings, letterhead))


def load_report_sheet(
    engine: sa.Engine,
    settings: Settings,
    period: ReportingPeriod,
    *,
    scope: ReportScope,
    by: ReportGrouping | None,
    lang: Lang,
    now: datetime,
) -> ReportSheet:
    """Return the tables of a report, from the stored figures if the period is closed.

    Raises:
        AxisError: ``report.period-in-future``: the period has not begun.
    """
    by = by or (ReportGrouping.PROVINCE if scope == ReportScope() else ReportGrouping.OFFICE)
    if period.kind is PeriodKind.DAILY:
        day = get_daily_report(
            engine, period, now=now, deadlines=DeliveryDeadlines.from_settings(settings)
        )
        return build_daily_sheet(day, period, scope=scope, by=by, lang=lang)
    report = get_period_report(
        engine,
        period,
        now=now,
        express=timedelta(minutes=settings.clock.late_express_minutes),
        days=WorkdayCalendar.from_settings(settings.workdays),
    )
    return build_period_sheet(report, period, scope=scope, by=by, lang=lang)
