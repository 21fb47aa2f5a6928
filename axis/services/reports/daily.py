"""Count new, delivered, on-time and open messages by type for the 17:00 daily report.

Offices must not have a backlog, so every open message is reported with its cause and the party that
must act. Messages after 17:00 belong to the next day.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from datetime import date, datetime
from typing import Final

import msgspec

from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.formats.cancellation import raise_if_cancelled
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.periods import PeriodKind, get_period_containing
from axis.store.assignments import OfficeAssignment
from axis.store.messages import RefusedPackageCount
from axis.store.reports import ReportDeliveryRow

#: The cause for delivered messages that are late because they were not answered.
UNANSWERED_CAUSE: Final = "not-answered"
#: Withdrawn deliveries, which no longer have a deadline.
_WITHDRAWN_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.REDIRECTED})
DAILY_COUNT_FIELDS: Final = (
    *("sent", "refused", "arose", "delivered", "ended", "left", "backlog"),
    *("due", "in_time", "late", "awaited", "overdue"),
)


class DailyTally(msgspec.Struct, kw_only=True):
    """The daily message counts of an office, a level or a province."""

    sent: int = 0  #: deliveries of the packages that the office sent
    refused: int = 0  #: the office's packages that were refused and not resent
    arose: int = 0  #: deliveries routed to the office on this day, until 17:00
    delivered: int = 0  #: of these, confirmed
    ended: int = 0  #: of these, ended otherwise: recalled, refused, expired or cancelled
    left: int = 0  #: of these, still in progress
    backlog: int = 0  #: open deliveries from earlier days
    due: int = 0  #: deliveries that were due on this day, by the rules of their type
    in_time: int = 0  #: of these, completed in time
    late: int = 0  #: of these, not completed in time
    awaited: int = 0  #: of these, not completed but not yet due
    overdue: int = 0  #: open deliveries, of any day, that are past their delivery deadline
    #: open, refused or late messages by cause
    why: dict[str, int] = msgspec.field(default_factory=dict)
    #: open, refused or late messages by the party that must act
    owners: dict[str, int] = msgspec.field(default_factory=dict)

    def add(self, other: DailyTally) -> None:
        """Add the counts of another daily tally to this tally."""
        for name in DAILY_COUNT_FIELDS:
            setattr(self, name, getattr(self, name) + getattr(other, name))
        for counts, more in ((self.why, other.why), (self.owners, other.owners)):
            for name, number in more.items():
                counts[name] = counts.get(name, 0) + number

    def add_cause(self, cause: str, owner: str, number: int = 1) -> None:
        """Count unfinished messages by reason for the delay and by responsible party."""
        self.why[cause] = self.why.get(cause, 0) + number
        self.owners[owner] = self.owners.get(owner, 0) + number

    @property
    def is_empty(self) -> bool:
        """Whether all of the day's counts are zero."""
        return not any(getattr(self, name) for name in DAILY_COUNT_FIELDS)


class DailyReportLine(msgspec.Struct, kw_only=True):
    """The daily counts of one office for one message type."""

    place: OfficeSnapshot
    type: str
    tally: DailyTally


class DailyReport(msgspec.Struct, kw_only=True):
    """The daily report on all offices.

    It does not change once the day is closed.
    """

    period: str
    as_of: datetime
    made_at: datetime
    closed: bool
    directory_version: int
    lines: list[DailyReportLine]
    #: name of each type: Vietnamese, English
    types: dict[str, tuple[str, str]] = msgspec.field(default_factory=dict)
    has_overdue: bool = False  #: whether ``overdue`` was counted; earlier releases did not
    revision: int = 0
    why: str | None = None


#: Daily tallies by office id and message type.
DailyTallies = dict[tuple[str, str], DailyTally]


def count_daily_deliveries(
    lines: Iterable[ReportDeliveryRow],
    *,
    day: date,
    day_close: Collection[str],
    as_of: datetime | None = None,
    deadlines: DeliveryDeadlines | None = None,
) -> DailyTallies:
    """Count one day's deliveries by office and message type.

    Args:
        lines: the deliveries of the day, and all that are still in progress.
        day: the date in Vietnam.
        day_close: the types whose deliveries are due at 17:00 on the day they were sent.
        as_of: the time of the counts, or None for after 17:00. Before 17:00 no delivery of the day
            is late.
        deadlines: the time limits by which overdue deliveries are counted.
    """
    period = get_period_containing(PeriodKind.DAILY, day)
    days: DailyTallies = {}
    for line in lines:
        raise_if_cancelled()
        if line.state is DeliveryState.REDIRECTED:  # its replacement is counted
            continue
        tally = _get_or_create_tally(days, line.office_id, line.type)
        is_final = line.state in FINAL_STATES
        if period.begin <= line.routed_at < period.end:
            done = line.state is DeliveryState.CONFIRMED
            tally.arose += 1
            tally.delivered += done
            tally.ended += is_final and not done
            tally.left += not is_final
            if line.type in day_close and line.has_arrived and line.state not in _WITHDRAWN_STATES:
                tally.due += 1
                tally.in_time += done
                if as_of is not None and as_of < period.end:
                    tally.awaited += not done
                else:
                    tally.late += not done
            _get_or_create_tally(days, line.sender_office, line.type).sent += 1
        elif not is_final:
            tally.backlog += 1
        if not is_final:
            if deadlines is not None and line.has_arrived:
                due_at = deadlines.compute_deadline(line.lane, line.routed_at)
                tally.overdue += due_at <= (as_of or period.end)
            known = DELIVERY_CAUSES.get(line.cause or "")
            owner = known.owner.value if known else "receiver"
            tally.add_cause(line.cause or f"waits-{line.state.value}", owner)
    return days


def add_due_requests(days: DailyTallies, type_name: str, asked: Iterable[OfficeAssignment]) -> None:
    """Add the requests that are due on a day to its tallies, noting which were answered on time."""
    for request in asked:
        if request.due_at is None or not request.has_arrived or request.state in _WITHDRAWN_STATES:
            continue
        day = _get_or_create_tally(days, request.office_id, type_name)
        day.due += 1
        if request.answered_at is not None and request.answered_at <= request.due_at:
            day.in_time += 1
            continue
        day.late += 1
        if (
            request.answered_at is None and request.state is DeliveryState.CONFIRMED
        ):  # otherwise it is already counted as open
            day.add_cause(UNANSWERED_CAUSE, "receiver")


def add_refused_packages(
    days: DailyTallies, refused: Iterable[RefusedPackageCount], offices: Mapping[str, str]
) -> None:
    """Add refused packages to the daily counts of their senders.

    ``offices`` maps the known office codes to office ids.
    """
    for refusal in refused:
        day = _get_or_create_tally(days, offices.get(refusal.sender, refusal.sender), refusal.type)
        day.refused += refusal.packages
        day.add_cause(refusal.code, "sender", refusal.packages)


def _get_or_create_tally(days: DailyTallies, office_id: str, type_name: str) -> DailyTally:
    return days.setdefault((office_id, type_name), DailyTally())
