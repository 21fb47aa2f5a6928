"""Get, close and correct weekly and monthly reports.

A closed report never changes automatically. A correction is a new revision that a user makes with a
stated reason. Earlier revisions are kept.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TypeVar

import msgspec
import sqlalchemy as sa

from axis.delivery.workdays import VIETNAM, Workdays
from axis.errors import AxisError
from axis.services.reports.daily import DayReport
from axis.services.reports.figures import Report, Rows, deadlines, make_report, mornings
from axis.services.reports.periods import Period
from axis.store import reports as figures
from axis.store.attachments import count_signature_statuses
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.reports import ClosedReport, add_closed, closed_report
from axis.structs import ready

R = TypeVar("R", Report, DayReport)


def take(
    engine: sa.Engine,
    period: Period,
    *,
    now: datetime,
    express: timedelta,
    days: Workdays,
) -> Report:
    """Return the report of a week or month, computing it if the period is not closed yet.

    Raises:
        AxisError: ``report.period-in-future``: the period has not begun.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if now <= period.begin:
        raise AxisError(
            "report.period-in-future", period=period.key, begins=f"{period.first:%d/%m/%Y}"
        )
    stored = closed(engine, period.key, Report)
    return stored or count(engine, period, now=now, express=express, days=days)


def count(
    engine: sa.Engine,
    period: Period,
    *,
    now: datetime,
    express: timedelta,
    days: Workdays,
    newest_directory: bool = False,
) -> Report:
    """Compute the report of a period as of its closing time, or as of now if that is earlier.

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
        version = None if newest_directory else figures.version_at(connection, as_of)
        directory = load_directory(connection, version=version)
    with transaction(engine) as connection:
        rows = Rows(
            written=figures.written(
                connection, begin=begin, end=end, as_of=as_of, mornings=mornings(period, days)
            ),
            sent=figures.sent(connection, begin=begin, end=end, as_of=as_of),
            carried=figures.carried(
                connection,
                begin=begin,
                end=end,
                as_of=as_of,
                express=express,
                due=deadlines(period, days),
            ),
            asked=figures.deadlines(connection, first=period.first, last=period.last, as_of=as_of),
            answers=figures.answers(connection, first=period.first, last=period.last, as_of=as_of),
            pdf_files=count_signature_statuses(connection, begin=begin, end=min(end, as_of)),
        )
    return make_report(rows, period, directory, as_of=as_of, now=now, days=days)


def close(
    engine: sa.Engine, period: Period, *, now: datetime, express: timedelta, days: Workdays
) -> Report:
    """Close a week or month by computing and storing its report, and return the report.

    Raises:
        AxisError: ``report.period-open``: the period is not due for closing yet.
        DatabaseUnavailableError: the report may not have been stored; a retry stores the same data.
    """
    _refuse_open(period, now, days)
    return keep(engine, count(engine, period, now=now, express=express, days=days))


def closed(engine: sa.Engine, period: str, kind: type[R]) -> R | None:
    """Return the latest revision of the closed report of a period, or None."""
    with transaction(engine) as connection:
        stored = closed_report(connection, period)
    return msgspec.json.decode(stored.content, type=ready(kind)) if stored else None


def keep(engine: sa.Engine, report: R) -> R:
    """Store the first revision of a closed report, or return it if another process already has."""
    report.revision = 1
    with transaction(engine) as connection:
        is_first = add_closed(connection, _kept(report))
    stored = report if is_first else closed(engine, report.period, type(report))
    assert stored is not None  # noqa: S101  closed reports are never deleted
    return stored


def correct(
    engine: sa.Engine,
    period: Period,
    *,
    now: datetime,
    express: timedelta,
    who: str,
    why: str,
    days: Workdays,
) -> Report:
    """Recompute a closed report as a new revision, using the current directory and calendar.

    Later deliveries and answers are not included, because the report was correct without them.

    Raises:
        AxisError: ``report.period-open``: the period is not closed.
    """
    _refuse_open(period, now, days)
    report = count(engine, period, now=now, express=express, days=days, newest_directory=True)
    report.why = why
    with transaction(engine) as connection:
        stored = closed_report(connection, period.key)
        if stored is None:
            raise AxisError(
                "report.period-open", period=period.key, closes=_local(period.closes_at(days))
            )
        report.revision = stored.revision + 1
        add_closed(connection, _kept(report, who=who))
    return report


def recount(
    engine: sa.Engine, period: Period, *, now: datetime, express: timedelta, days: Workdays
) -> tuple[Report, Report]:
    """Return the closed report of a period and a preview of its correction.

    Raises:
        AxisError: ``report.period-open``: the period is not closed.
    """
    _refuse_open(period, now, days)
    before = closed(engine, period.key, Report)
    if before is None:
        raise AxisError(
            "report.period-open", period=period.key, closes=_local(period.closes_at(days))
        )
    after = count(engine, period, now=now, express=express, days=days, newest_directory=True)
    return before, after


def _refuse_open(period: Period, now: datetime, days: Workdays) -> None:
    closes = period.closes_at(days)
    if now < closes:
        raise AxisError("report.period-open", period=period.key, closes=_local(closes))


def _kept(report: Report | DayReport, *, who: str | None = None) -> ClosedReport:
    return ClosedReport(
        period=report.period,
        revision=report.revision,
        made_at=report.made_at,
        content=msgspec.json.encode(report),
        who=who,
        why=report.why,
    )


def _local(at: datetime) -> str:
    return f"{at.astimezone(VIETNAM):%H:%M %d/%m/%Y}"
