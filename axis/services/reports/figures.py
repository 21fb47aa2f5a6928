"""Calculate each office's statistics for a week or month from aggregated rows.

``columns.py`` explains each column, and docs/reference/reports.md has the counting rules.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.delivery.tasks.derivation import TaskState
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.snapshot import Directory
from axis.services.offices.locations import OfficeSnapshot, get_office_snapshot
from axis.services.reports.periods import ReportingPeriod
from axis.services.reports.receipts import ReceiptCompliance
from axis.services.reports.tally import PeriodTally
from axis.store.reports import DeliveryOutcomeCount, SentDocumentCount
from axis.trust.attachments import PENDING_STATUS
from axis.trust.values import SignatureWeakness

_SIGNING_DATE_PATTERN: Final = re.compile(r"(\d{4})/(\d{2})/(\d{2})")
_ONE_DAY: Final = timedelta(days=1)
#: Exceeds the longest run of days off, and the longest time that a package waits for its verdict.
_SIGNING_LOOKBACK: Final = timedelta(days=45)
#: Final states of deliveries, and the columns that count them.
_FINAL_STATE_COLUMNS: Final = {
    DeliveryState.RECALLED.value: "recalled",
    DeliveryState.REFUSED.value: "refused",
    DeliveryState.EXPIRED.value: "lapsed",
    DeliveryState.UNDELIVERABLE.value: "lapsed",
    DeliveryState.REDIRECTED.value: "redirected",
}
_TASK_COLUMNS: Final = {
    TaskState.OPEN: "awaited",
    TaskState.OVERDUE: "unanswered",
    TaskState.COMPLETED: "answered_in_time",
    TaskState.COMPLETED_LATE: "answered_late",
    TaskState.RETURNED: "declined",
}
_SIGNATURE_COLUMNS: Final = {
    None: "strong",
    SignatureWeakness.SHA1.value: "weak",
    SignatureWeakness.UNSIGNED.value: "unsigned",
}


class PeriodReportLine(msgspec.Struct, kw_only=True):
    """The statistics of one office in a weekly or monthly report."""

    place: OfficeSnapshot
    tally: PeriodTally


class PeriodReport(msgspec.Struct, kw_only=True):
    """A weekly or monthly report on all offices.

    It does not change once the period is closed.
    """

    period: str
    as_of: datetime  #: the report includes only data known at this time
    made_at: datetime
    closed: bool  #: False: the period or its deadlines are not over yet
    directory_version: int
    lines: list[PeriodReportLine]  #: offices with activity, ordered by code
    revision: int = 0  #: 0: not closed; 1: first closing; from 2 on: corrections
    why: str | None = None  #: reason for the correction
    has_receipts: bool = False  #: False: an earlier release closed it without these figures


@dataclass(frozen=True, slots=True, kw_only=True)
class AggregatedReportRows:
    """The aggregated database rows from which a weekly or monthly report is built."""

    written: Iterable[SentDocumentCount]
    sent: Mapping[str, int]
    carried: Iterable[DeliveryOutcomeCount]
    tasks: Mapping[tuple[str, TaskState], int]  #: by office and state
    receipts: Mapping[str, ReceiptCompliance]
    pdf_files: Iterable[tuple[str, str, int]] = ()  #: sending office, signature status, number


def parse_signing_date(text: str) -> date | None:
    """Return a date of issue that has the format of DocumentId, or None."""
    match = _SIGNING_DATE_PATTERN.fullmatch(text)
    if match is None:
        return None
    try:
        return date(int(match[1]), int(match[2]), int(match[3]))
    except ValueError:
        return None


def list_delivery_deadlines(
    period: ReportingPeriod, days: WorkdayCalendar
) -> list[tuple[datetime, datetime]]:
    """Return the end time and the delivery deadline for each day in a period."""
    limits, day = [], period.first
    while day <= period.last:
        begin = datetime(day.year, day.month, day.day, tzinfo=VIETNAM_TIMEZONE)
        limits.append((begin + _ONE_DAY, days.get_next_noon_deadline(day)))
        day += _ONE_DAY
    return limits


def compute_sending_deadlines(
    period: ReportingPeriod, days: WorkdayCalendar
) -> dict[str, datetime]:
    """Map each signing date that is relevant to a period to its sending deadline.

    The keys are dates in the format of DocumentId. Documents with an earlier date are late, and
    documents with a later date are not.
    """
    limits, day = {}, period.first - _SIGNING_LOOKBACK
    while day <= period.last:
        limits[f"{day:%Y/%m/%d}"] = days.get_next_noon_deadline(day)
        day += _ONE_DAY
    return limits


def compute_office_tallies(
    rows: AggregatedReportRows, period: ReportingPeriod
) -> dict[str, PeriodTally]:
    """Return the report counts of each office, by office id."""
    offices: dict[str, PeriodTally] = {}

    def of(office_id: str) -> PeriodTally:
        return offices.setdefault(office_id, PeriodTally())

    for written in rows.written:
        _count_sent_documents(of(written.office_id), written, period)
    for office_id, count in rows.sent.items():
        of(office_id).sends += count
    for office_id, status, count in rows.pdf_files:
        column = "pdf_indeterminate" if status == PENDING_STATUS else f"pdf_{status}"
        setattr(of(office_id), column, getattr(of(office_id), column) + count)
    for group in rows.carried:
        _count_received_deliveries(of(group.office_id), group)
    for (office_id, state), count in rows.tasks.items():
        of(office_id).asked += count
        setattr(of(office_id), _TASK_COLUMNS[state], count)
    for office_id, receipts in rows.receipts.items():
        of(office_id).receipt_due = receipts.due
        of(office_id).receipt_same_day = receipts.same_day
    return offices


def build_period_report(
    rows: AggregatedReportRows,
    period: ReportingPeriod,
    directory: Directory,
    *,
    as_of: datetime,
    now: datetime,
    days: WorkdayCalendar,
) -> PeriodReport:
    """Build a weekly or monthly report from aggregated database rows."""
    tallies = compute_office_tallies(rows, period)
    last_moment = min(period.end, as_of) - timedelta(microseconds=1)
    lines = [
        PeriodReportLine(
            place=get_office_snapshot(directory, office_id, at=last_moment), tally=tally
        )
        for office_id, tally in tallies.items()
    ]
    lines.sort(key=lambda line: (line.place.code, line.place.name, line.place.office_id))
    return PeriodReport(
        period=period.key,
        as_of=as_of,
        made_at=now,
        closed=as_of >= period.closes_at(days),
        directory_version=directory.version,
        lines=lines,
        has_receipts=True,
    )


def _count_sent_documents(
    tally: PeriodTally, written: SentDocumentCount, period: ReportingPeriod
) -> None:
    tally.documents += written.documents
    tally.changes += written.documents * written.changes
    kind = _SIGNATURE_COLUMNS.get(written.weak, "weak")
    setattr(tally, kind, getattr(tally, kind) + written.documents)
    late = written.late
    if late is None:
        signed = parse_signing_date(written.signed)
        if signed is None:
            tally.undated += written.documents
            return
        late = signed <= period.last
    if late:
        tally.sent_late += written.documents
    else:
        tally.sent_in_time += written.documents


def _count_received_deliveries(tally: PeriodTally, group: DeliveryOutcomeCount) -> None:
    column = _FINAL_STATE_COLUMNS.get(group.outcome, group.outcome)
    setattr(tally, column, getattr(tally, column) + group.deliveries)
    if column == "redirected":
        return
    tally.came += group.deliveries
    tally.express += group.deliveries * (group.lane == PriorityLane.EXPRESS.value)
    if group.bucket is not None:
        lane = tally.times.setdefault(group.lane, {})
        lane[group.bucket] = lane.get(group.bucket, 0) + group.deliveries
