"""Measure how offices meet the deadlines for sending, receiving and completing documents.

QĐ 28/2018/QĐ-TTg requires sending by the next morning. The sender sets DueDate, the deadline for
completion.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.states import FINAL_STATES, DeliveryState
from axis.delivery.workdays import WorkdayCalendar, compute_delivery_deadline, is_sent_late
from axis.services.reports.figures import parse_signing_date
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.reports import ReportDeliveryRow, list_report_deliveries
from axis.store.types import select_type_roles

_SIGNING_DATE_PATTERN: Final = re.compile(r",(\d{4}/\d{2}/\d{2}),")
COMPLETED_STATUS: Final = "06"


@dataclass(slots=True)
class DeadlineCompliance:
    """Counts that show how well an office met its deadlines in a period."""

    sent: int = 0  #: deliveries that the office sent
    sent_late: int = 0  #: of these, sent later than the morning after signing
    came: int = 0  #: deliveries to the office
    in_time: int = 0
    late: int = 0
    open_late: int = 0  #: not confirmed, and late
    due: int = 0  #: documents whose DueDate has passed
    done: int = 0  #: of these, reported as completed (06)


def list_deadline_compliance(
    engine: sa.Engine,
    *,
    first: date,
    last: date,
    now: datetime,
    express: timedelta,
    days: WorkdayCalendar,
) -> list[tuple[str, str | None, DeadlineCompliance]]:
    """List each office's deadline compliance, starting with the most late documents.

    Args:
        engine: the database.
        first: the first day, in Vietnam.
        last: the last day, included.
        now: the current time.
        express: the deadline for urgent deliveries.
        days: the working days.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    since = datetime(first.year, first.month, first.day, tzinfo=VIETNAM_TIMEZONE)
    until = datetime(last.year, last.month, last.day, tzinfo=VIETNAM_TIMEZONE) + timedelta(days=1)
    with transaction(engine) as connection:
        directory = load_directory(connection)
        deliveries = list_report_deliveries(
            connection, since=since, until=until, kinds=select_type_roles(connection).letters
        )
        counts = measure_deadline_compliance(deliveries, now=now, express=express, days=days)
    offices: list[tuple[str, str | None, DeadlineCompliance]] = []
    for office_id, compliance in counts.items():
        office = directory.get_office(office_id, now)
        offices.append(
            (office.code, office.name, compliance) if office else (office_id, None, compliance)
        )
    return sorted(offices, key=lambda row: (-row[2].open_late - row[2].sent_late, row[0]))


def measure_deadline_compliance(
    lines: Iterable[ReportDeliveryRow], *, now: datetime, express: timedelta, days: WorkdayCalendar
) -> dict[str, DeadlineCompliance]:
    """Return the deadline compliance counts of each office, by office id."""
    offices: dict[str, DeadlineCompliance] = {}
    today = now.astimezone(VIETNAM_TIMEZONE).date()
    for line in lines:
        if line.state is DeliveryState.REDIRECTED:  # its replacement is counted
            continue
        sender = offices.setdefault(line.sender_office, DeadlineCompliance())
        sender.sent += 1
        written = _SIGNING_DATE_PATTERN.search(line.document_id or "")
        signed = parse_signing_date(written[1]) if written else None
        if signed is not None and is_sent_late(signed, line.received_at, days=days):
            sender.sent_late += 1
        receiver = offices.setdefault(line.office_id, DeadlineCompliance())
        receiver.came += 1
        due = compute_delivery_deadline(line.lane, line.routed_at, express=express, days=days)
        if line.state is DeliveryState.CONFIRMED and line.confirmed_at is not None:
            if line.confirmed_at <= due:
                receiver.in_time += 1
            else:
                receiver.late += 1
        elif line.state not in FINAL_STATES and now >= due:
            receiver.open_late += 1
        if line.due_on is not None and line.due_on < today:
            receiver.due += 1
            receiver.done += line.status_code == COMPLETED_STATUS
    return offices
