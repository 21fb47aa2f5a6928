"""Calculate each office's statistics for a week or month from aggregated rows.

``columns.py`` explains each column, and docs/operate/reports.md explains the counting rules.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

import msgspec

from axis.delivery.lanes import Lane
from axis.delivery.states import State
from axis.delivery.workdays import VIETNAM, Workdays
from axis.directory.snapshot import Directory
from axis.services.reports.locations import Place, lineage, place_of
from axis.services.reports.periods import Period
from axis.services.reports.tally import Tally
from axis.store.reports import Carried, DeadlineRow, Written
from axis.trust.attachments import PENDING
from axis.trust.values import Weakness

_DAY: Final = re.compile(r"(\d{4})/(\d{2})/(\d{2})")
_ONE: Final = timedelta(days=1)
#: Exceeds the longest run of days off, and the longest time that a package waits for its verdict.
_LONGEST_REST: Final = timedelta(days=45)
#: Final states of deliveries, and the columns that count them.
_ENDED: Final = {
    State.RECALLED.value: "recalled",
    State.REFUSED.value: "refused",
    State.EXPIRED.value: "lapsed",
    State.UNDELIVERABLE.value: "lapsed",
    State.REDIRECTED.value: "redirected",
}
_SIGNED: Final = {
    None: "strong",
    Weakness.SHA1.value: "weak",
    Weakness.UNSIGNED.value: "unsigned",
}


class Line(msgspec.Struct, kw_only=True):
    """The statistics of one office in a weekly or monthly report."""

    place: Place
    tally: Tally


class Report(msgspec.Struct, kw_only=True):
    """A weekly or monthly report on all offices, which does not change once it is closed."""

    period: str
    as_of: datetime  #: the report includes only data known at this time
    made_at: datetime
    closed: bool  #: False: the period or its deadlines are not over yet
    directory_version: int
    lines: list[Line]  #: offices with activity, ordered by code
    revision: int = 0  #: 0: not closed; 1: first closing; from 2 on: corrections
    why: str | None = None  #: reason for the correction


@dataclass(frozen=True, slots=True, kw_only=True)
class Rows:
    """The aggregated rows of a period from the database."""

    written: Iterable[Written]
    sent: Mapping[str, int]
    carried: Iterable[Carried]
    asked: Iterable[DeadlineRow]
    answers: Mapping[tuple[str, str], datetime]
    pdf_files: Iterable[tuple[str, str, int]] = ()  #: sending office, signature status, number


def signed_on(text: str) -> date | None:
    """Return the signing date from the second part of a DocumentId, or None."""
    match = _DAY.fullmatch(text)
    if match is None:
        return None
    try:
        return date(int(match[1]), int(match[2]), int(match[3]))
    except ValueError:
        return None


def deadlines(period: Period, days: Workdays) -> list[tuple[datetime, datetime]]:
    """Return, for each day of a period, the end of the day and its delivery deadline."""
    limits, day = [], period.first
    while day <= period.last:
        begin = datetime(day.year, day.month, day.day, tzinfo=VIETNAM)
        limits.append((begin + _ONE, days.next_morning(day)))
        day += _ONE
    return limits


def mornings(period: Period, days: Workdays) -> dict[str, datetime]:
    """Return the sending deadline for each signing date that can be on time in a period.

    The keys are dates in the format of DocumentId. Documents with an earlier date are late, and
    documents with a later date are not.
    """
    limits, day = {}, period.first - _LONGEST_REST
    while day <= period.last:
        limits[f"{day:%Y/%m/%d}"] = days.next_morning(day)
        day += _ONE
    return limits


def tally_up(
    rows: Rows, period: Period, *, as_of: datetime, lineage_of: Callable[[str], set[str]]
) -> dict[str, Tally]:
    """Return the report counts of each office, by office id.

    Args:
        rows: the rows of the period.
        period: the period.
        as_of: the time at which the counts are valid.
        lineage_of: returns the ids of an office and its successors.
    """
    offices: dict[str, Tally] = {}

    def of(office_id: str) -> Tally:
        return offices.setdefault(office_id, Tally())

    for written in rows.written:
        _count_written(of(written.office_id), written, period)
    for office_id, count in rows.sent.items():
        of(office_id).sends += count
    for office_id, status, count in rows.pdf_files:
        column = "pdf_indeterminate" if status == PENDING else f"pdf_{status}"
        setattr(of(office_id), column, getattr(of(office_id), column) + count)
    for group in rows.carried:
        _count_carried(of(group.office_id), group)
    for question in rows.asked:
        at = min(
            (
                answered_at
                for answered_at in (
                    question.finished_at,
                    *(
                        rows.answers.get((question.document_id or "", office))
                        for office in (lineage_of(question.office_id) if rows.answers else ())
                    ),
                )
                if answered_at is not None
            ),
            default=None,
        )
        _count_asked(of(question.office_id), question, at, as_of)
    return offices


def make_report(
    rows: Rows,
    period: Period,
    directory: Directory,
    *,
    as_of: datetime,
    now: datetime,
    days: Workdays,
) -> Report:
    """Return the report of a period from its aggregated rows."""
    lineages: dict[str, set[str]] = {}

    def lineage_of(office_id: str) -> set[str]:
        if office_id not in lineages:
            lineages[office_id] = lineage(directory, office_id)
        return lineages[office_id]

    tallies = tally_up(rows, period, as_of=as_of, lineage_of=lineage_of)
    last_moment = min(period.end, as_of) - timedelta(microseconds=1)
    lines = [
        Line(place=place_of(directory, office_id, at=last_moment), tally=tally)
        for office_id, tally in tallies.items()
    ]
    lines.sort(key=lambda line: (line.place.code, line.place.name, line.place.office_id))
    return Report(
        period=period.key,
        as_of=as_of,
        made_at=now,
        closed=as_of >= period.closes_at(days),
        directory_version=directory.version,
        lines=lines,
    )


def _count_written(tally: Tally, written: Written, period: Period) -> None:
    tally.documents += written.documents
    tally.changes += written.documents * written.changes
    kind = _SIGNED.get(written.weak, "weak")
    setattr(tally, kind, getattr(tally, kind) + written.documents)
    late = written.late
    if late is None:
        signed = signed_on(written.signed)
        if signed is None:
            tally.undated += written.documents
            return
        late = signed <= period.last
    if late:
        tally.sent_late += written.documents
    else:
        tally.sent_in_time += written.documents


def _count_carried(tally: Tally, group: Carried) -> None:
    column = _ENDED.get(group.outcome, group.outcome)
    setattr(tally, column, getattr(tally, column) + group.deliveries)
    if column == "redirected":
        return
    tally.came += group.deliveries
    tally.express += group.deliveries * (group.lane == Lane.EXPRESS.value)
    if group.bucket is not None:
        lane = tally.times.setdefault(group.lane, {})
        lane[group.bucket] = lane.get(group.bucket, 0) + group.deliveries


def _count_asked(tally: Tally, question: DeadlineRow, at: datetime | None, as_of: datetime) -> None:
    tally.asked += 1
    if at is not None:
        if at.astimezone(VIETNAM).date() <= question.due_on:
            tally.answered_in_time += 1
        else:
            tally.answered_late += 1
    elif question.declined:
        tally.declined += 1
    elif question.due_on >= as_of.astimezone(VIETNAM).date():
        tally.awaited += 1
    else:
        tally.unanswered += 1
