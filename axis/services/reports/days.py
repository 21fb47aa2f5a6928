"""Get and close daily reports, which end at 17:00."""

from __future__ import annotations

from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.services.offices.locations import get_office_snapshot
from axis.services.reports.closing import find_closed_report, store_first_revision
from axis.services.reports.daily import (
    DailyReport,
    DailyReportLine,
    DailyTallies,
    add_due_requests,
    add_refused_packages,
    count_daily_deliveries,
)
from axis.services.reports.periods import ReportingPeriod
from axis.store.assignments import list_due_assignments
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.messages import count_refused_packages
from axis.store.reports import find_directory_version_at, list_report_deliveries
from axis.store.types import load_type_registry


def get_daily_report(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    deadlines: DeliveryDeadlines | None = None,
) -> DailyReport:
    """Return a daily report, computing it if the day is still open.

    A computed report is as of 17:00, or as of ``now`` if that is earlier. Without ``deadlines``, it
    does not count overdue deliveries.

    Raises:
        AxisError: ``report.period-in-future``: the day has not begun.
    """
    if now < period.begin:
        raise AxisError(
            "report.period-in-future", period=period.key, begins=f"{period.begin:%H:%M %d/%m/%Y}"
        )
    return find_closed_report(engine, period.key, DailyReport) or _compute_daily_report(
        engine, period, now, deadlines
    )


def close_daily_report(
    engine: sa.Engine,
    period: ReportingPeriod,
    *,
    now: datetime,
    deadlines: DeliveryDeadlines | None = None,
) -> DailyReport:
    """Store and return the final report for a day that has closed at 17:00."""
    return store_first_revision(engine, _compute_daily_report(engine, period, now, deadlines))


def _compute_daily_report(
    engine: sa.Engine, period: ReportingPeriod, now: datetime, deadlines: DeliveryDeadlines | None
) -> DailyReport:
    as_of = min(now, period.end)
    with transaction(engine) as connection:
        directory = load_directory(connection, version=find_directory_version_at(connection, as_of))
        types = load_type_registry(connection)
    with transaction(engine) as connection:
        days = _load_daily_tallies(connection, period, types, directory, as_of, deadlines)
    day_lines = [
        DailyReportLine(
            place=get_office_snapshot(directory, office_id, at=as_of), type=name, tally=day
        )
        for (office_id, name), day in days.items()
        # Deliveries from earlier days that ended during this day produce empty lines.
        if not day.is_empty
    ]
    day_lines.sort(
        key=lambda line: (line.place.code, line.place.name, line.place.office_id, line.type)
    )
    type_names = {line.type: types.ruling(line.type).name for line in day_lines}
    return DailyReport(
        period=period.key,
        as_of=as_of,
        made_at=now,
        closed=now >= period.end,
        directory_version=directory.version,
        lines=day_lines,
        has_overdue=deadlines is not None,
        types={name: (words.vi, words.en) for name, words in sorted(type_names.items())},
    )


def _load_daily_tallies(
    connection: sa.Connection,
    period: ReportingPeriod,
    types: TypeRegistry,
    directory: Directory,
    as_of: datetime,
    deadlines: DeliveryDeadlines | None,
) -> DailyTallies:
    document_types = types.roles.papers
    type_rules = [types.ruling(name) for name in document_types]
    until = min(period.end, as_of + timedelta(microseconds=1))
    # 1. New deliveries, and open ones from earlier days.
    days = count_daily_deliveries(
        list_report_deliveries(
            connection,
            since=period.begin,
            until=until,
            kinds=document_types,
            with_backlog=True,
            as_of=as_of,
        ),
        day=period.first,
        day_close=[
            rules.type
            for rules in type_rules
            if rules.deadline and rules.deadline.by == "day-close"
        ],
        as_of=as_of,
        deadlines=deadlines,
    )
    # 2. Requests whose deadline on this day has passed.
    for rules in type_rules:
        if rules.deadline is not None and rules.deadline.by == "due":
            due = list_due_assignments(
                connection, rules, since=period.begin, until=as_of, as_of=as_of
            )
            add_due_requests(days, rules.type, due)
    # 3. Refused packages, which their sender must send again.
    refused = count_refused_packages(
        connection, document_types, since=period.begin, until=until, as_of=as_of
    )
    offices = {}
    for code in {refusal.sender for refusal in refused}:
        office = directory.find(code, as_of)
        if office is not None:
            offices[code] = office.office_id
    add_refused_packages(days, refused, offices)
    return days
