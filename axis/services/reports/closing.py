"""Get, close and correct weekly and monthly reports.

A closed report never changes automatically. A correction is a new revision that a user makes with a
stated reason. Earlier revisions are kept.
"""

from __future__ import annotations

from collections import Counter
from datetime import datetime, timedelta
from typing import TypeVar

import msgspec
import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError
from axis.services.offices.locations import make_lineage_lookup
from axis.services.reports.daily import DailyReport
from axis.services.reports.figures import (
    AggregatedReportRows,
    PeriodReport,
    build_period_report,
    compute_sending_deadlines,
    list_delivery_deadlines,
)
from axis.services.reports.periods import ReportingPeriod
from axis.services.reports.receipts import load_receipt_compliance
from axis.services.reports.task_loading import iter_tasks
from axis.store import reports
from axis.store.attachments import count_signature_statuses
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.reports import ClosedReport, insert_closed_report, select_closed_report
from axis.store.tasks import TaskFilter
from axis.structs import prepare_struct_type

ReportT = TypeVar("ReportT", PeriodReport, DailyReport)


def get_period_report(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    express: timedelta,
    days: WorkdayCalendar,
) -> PeriodReport:
    """Return a weekly or monthly report, computing it if the period is still open.

    Raises:
        AxisError: ``report.period-in-future``: the period has not begun.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if now <= period.begin:
        raise AxisError(
            "report.period-in-future", period=period.key, begins=f"{period.first:%d/%m/%Y}"
        )
    stored = find_closed_report(engine, period.key, PeriodReport)
    return stored or compute_period_report(engine, period, now=now, express=express, days=days)


def compute_period_report(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    express: timedelta,
    days: WorkdayCalendar,
    newest_directory: bool = False,
) -> PeriodReport:
    """Compute a weekly or monthly report from the data known when the period closed.

    If the period is still open, the current data is used.

    Args:
        engine: the database.
        period: a week or a month that has begun.
        now: the current time.
        express: the deadline for urgent deliveries.
        days: the working days.
        newest_directory: use the current directory instead of the version known at that time.
    """
    as_of = min(now, period.closes_at(days))
    begin, end = period.begin, period.end
    with transaction(engine) as connection:
        version = None if newest_directory else reports.find_directory_version_at(connection, as_of)
        directory = load_directory(connection, version=version)
        due = TaskFilter(due_from=period.first, due_until=period.last)
        found = iter_tasks(connection, due, as_of=as_of, lineage_of=make_lineage_lookup(directory))
        tasks = Counter((task.office_id, task.state) for task in found)
    with transaction(engine) as connection:
        rows = AggregatedReportRows(
            written=reports.count_sent_documents(
                connection,
                begin=begin,
                end=end,
                as_of=as_of,
                mornings=compute_sending_deadlines(period, days),
            ),
            sent=reports.count_sent_deliveries(connection, begin=begin, end=end, as_of=as_of),
            carried=reports.count_delivery_outcomes(
                connection,
                begin=begin,
                end=end,
                as_of=as_of,
                express=express,
                due=list_delivery_deadlines(period, days),
            ),
            tasks=tasks,
            receipts=load_receipt_compliance(
                connection, begin=begin, end=end, as_of=as_of, days=days
            ),
            pdf_files=count_signature_statuses(connection, begin=begin, end=min(end, as_of)),
        )
    return build_period_report(rows, period, directory, as_of=as_of, now=now, days=days)


def close_period(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    express: timedelta,
    days: WorkdayCalendar,
) -> PeriodReport:
    """Close a week or month and return its final, stored report.

    Raises:
        AxisError: ``report.period-open``: the period is not due for closing yet.
        DatabaseUnavailableError: the report may not have been stored; a retry stores the same data.
    """
    _require_period_closed(period, now, days)
    return store_first_revision(
        engine, compute_period_report(engine, period, now=now, express=express, days=days)
    )


def find_closed_report(engine: sa.Engine, period: str, kind: type[ReportT]) -> ReportT | None:
    """Return the latest stored report for a closed period, or None."""
    with transaction(engine) as connection:
        stored = select_closed_report(connection, period)
    return msgspec.json.decode(stored.content, type=prepare_struct_type(kind)) if stored else None


def store_first_revision(engine: sa.Engine, report: ReportT) -> ReportT:
    """Store the first revision of a closed report.

    If another process has already stored it, that revision is returned instead.
    """
    report.revision = 1
    with transaction(engine) as connection:
        is_first = insert_closed_report(connection, _to_closed_report(report))
    stored = report if is_first else find_closed_report(engine, report.period, type(report))
    assert stored is not None  # noqa: S101  closed reports are never deleted
    return stored


def correct_closed_report(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    express: timedelta,
    who: str,
    why: str,
    days: WorkdayCalendar,
) -> PeriodReport:
    """Recompute a closed report as a new revision, using the current directory and calendar.

    Later deliveries and answers are not included, because the report was correct without them.

    Raises:
        AxisError: ``report.period-open``: the period is not closed.
    """
    _require_period_closed(period, now, days)
    report = compute_period_report(
        engine, period, now=now, express=express, days=days, newest_directory=True
    )
    report.why = why
    with transaction(engine) as connection:
        stored = select_closed_report(connection, period.key)
        if stored is None:
            raise AxisError(
                "report.period-open",
                period=period.key,
                closes=_format_local_time(period.closes_at(days)),
            )
        report.revision = stored.revision + 1
        while not insert_closed_report(connection, _to_closed_report(report, who=who)):
            report.revision += 1  # a simultaneous correction has taken this number
    return report


def preview_correction(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    express: timedelta,
    days: WorkdayCalendar,
) -> tuple[PeriodReport, PeriodReport]:
    """Return a closed report together with a preview of its corrected version.

    Raises:
        AxisError: ``report.period-open``: the period is not closed.
    """
    _require_period_closed(period, now, days)
    before = find_closed_report(engine, period.key, PeriodReport)
    if before is None:
        raise AxisError(
            "report.period-open",
            period=period.key,
            closes=_format_local_time(period.closes_at(days)),
        )
    after = compute_period_report(
        engine, period, now=now, express=express, days=days, newest_directory=True
    )
    return before, after


def _require_period_closed(period: ReportingPeriod, now: datetime, days: WorkdayCalendar) -> None:
    closes = period.closes_at(days)
    if now < closes:
        raise AxisError("report.period-open", period=period.key, closes=_format_local_time(closes))


def _to_closed_report(
    report: PeriodReport | DailyReport, *, who: str | None = None
) -> ClosedReport:
    return ClosedReport(
        period=report.period,
        revision=report.revision,
        made_at=report.made_at,
        content=msgspec.json.encode(report),
        who=who,
        why=report.why,
    )


def _format_local_time(at: datetime) -> str:
    return f"{at.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}"
