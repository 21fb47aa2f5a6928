"""Measure whether offices report the receipt of documents on the same day.

Decree 30/2020/NĐ-CP, Article 21(2)(c), requires the recipient to notify the sender on the day of
receipt. Any business status from 01 to 06 is such a notification. The confirmation of a delivery is
not, because the recipient's system gives it to the axis automatically.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from functools import cache

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.store.receipt_reports import ReceiptReportCount, count_receipt_reports

_ONE_DAY = timedelta(days=1)


@dataclass(slots=True)
class ReceiptCompliance:
    """The receipt reports of one office."""

    due: int = 0  #: documents whose receipt was reported, or whose deadline has passed
    same_day: int = 0


def compute_receipt_deadline(arrived_on: date, days: WorkdayCalendar) -> datetime:
    """Return the time before which the receipt of a document must be reported.

    This is the end of the day in Vietnam. After a day off, it is noon on the next working day.
    """
    if days.is_working_day(arrived_on):
        return datetime.combine(arrived_on + _ONE_DAY, time(), VIETNAM_TIMEZONE)
    return days.get_next_noon_deadline(arrived_on)


def compute_receipt_share(same_day: int, due: int) -> int | None:
    """Return the percentage of timely reports, rounded down, or None if none was due."""
    return 100 * same_day // due if due else None


def load_receipt_compliance(
    connection: sa.Connection,
    *,
    begin: datetime,
    end: datetime,
    as_of: datetime,
    days: WorkdayCalendar,
) -> dict[str, ReceiptCompliance]:
    """Return the receipt reports for the documents that arrived in a period, by office id.

    ``begin`` and ``end`` must be midnights in Vietnam.
    """
    end = min(end, as_of)
    last_deadline = days.get_next_noon_deadline(end.astimezone(VIETNAM_TIMEZONE).date())
    counts = count_receipt_reports(
        connection, begin=begin, end=end, as_of=min(as_of, last_deadline)
    )
    return measure_receipt_compliance(counts, as_of=as_of, days=days)


def measure_receipt_compliance(
    counts: Iterable[ReceiptReportCount], *, as_of: datetime, days: WorkdayCalendar
) -> dict[str, ReceiptCompliance]:
    """Return the receipt reports by office id. A document that still has time is not counted."""
    offices: defaultdict[str, ReceiptCompliance] = defaultdict(ReceiptCompliance)
    get_deadline = cache(lambda day: compute_receipt_deadline(day, days))
    for count in counts:
        deadline = get_deadline(count.arrived_on)
        is_on_time = count.reported_by is not None and count.reported_by <= deadline
        if is_on_time or deadline <= as_of:
            offices[count.office_id].due += count.documents
            offices[count.office_id].same_day += count.documents * is_on_time
    return dict(offices)
