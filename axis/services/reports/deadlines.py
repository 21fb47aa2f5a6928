"""Measure how offices meet the deadlines for sending, receiving and completing documents.

QĐ 28/2018/QĐ-TTg requires sending by the next morning. The sender sets DueDate, the deadline for
completion.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date, datetime, timedelta

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.document import parse_issue_date
from axis.delivery.tasks.derivation import OfficeTask, TaskState
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.delivery.workdays import WorkdayCalendar, compute_delivery_deadline, is_sent_late
from axis.services.offices.locations import make_lineage_lookup
from axis.services.reports.receipts import (
    ReceiptCompliance,
    compute_receipt_share,
    load_receipt_compliance,
)
from axis.services.reports.task_loading import iter_tasks
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.reports import ReportDeliveryRow, list_report_deliveries
from axis.store.tasks import TaskFilter
from axis.store.types import select_type_roles


@dataclass(slots=True)
class DeadlineCompliance:
    """Counts that show how well an office met its deadlines in a period."""

    sent: int = 0  #: deliveries that the office sent
    sent_late: int = 0  #: of these, sent later than the morning after signing
    came: int = 0  #: deliveries to the office
    in_time: int = 0
    late: int = 0
    open_late: int = 0  #: not confirmed, and late
    due: int = 0  #: tasks whose due date has passed, except returned ones
    done: int = 0  #: of these, completed on time or late
    receipt_due: int = 0  #: documents whose receipt was to be reported
    receipt_same_day: int = 0  #: of these, reported on the same day
    receipt_share: int | None = None  #: the same as a percentage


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
        receipts = load_receipt_compliance(connection, begin=since, end=until, as_of=now, days=days)
        yesterday = now.astimezone(VIETNAM_TIMEZONE).date() - timedelta(days=1)
        due = TaskFilter(due_until=yesterday, assigned=(since, until))
        tasks = iter_tasks(connection, due, as_of=now, lineage_of=make_lineage_lookup(directory))
        _add_tasks(counts, tasks)
    _add_receipts(counts, receipts)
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
    """Return the counts about sending and receiving for each office, by office id."""
    offices: dict[str, DeadlineCompliance] = {}
    for line in lines:
        if line.state is DeliveryState.REDIRECTED:  # its replacement is counted
            continue
        sender = offices.setdefault(line.sender_office, DeadlineCompliance())
        sender.sent += 1
        signed = line.issued_on or parse_issue_date(line.document_id)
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
        elif line.has_arrived and line.state not in FINAL_STATES and now >= due:
            receiver.open_late += 1
    return offices


def _add_tasks(offices: dict[str, DeadlineCompliance], tasks: Iterable[OfficeTask]) -> None:
    for task in tasks:
        office = offices.setdefault(task.office_id, DeadlineCompliance())
        office.due += task.state is not TaskState.RETURNED
        office.done += task.completed_at is not None


def _add_receipts(
    offices: dict[str, DeadlineCompliance], receipts: Mapping[str, ReceiptCompliance]
) -> None:
    for office_id, found in receipts.items():
        office = offices.setdefault(office_id, DeadlineCompliance())
        office.receipt_due, office.receipt_same_day = found.due, found.same_day
        office.receipt_share = compute_receipt_share(found.same_day, found.due)
