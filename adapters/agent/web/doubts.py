"""Find the numbers and dates in a draft that are possible, but probably mistyped."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final

from adapters.agent.register import RegisterEntry
from adapters.agent.spool import SendJob
from adapters.agent.summary import DocumentSummary
from adapters.agent.web.drafts import DraftFields
from adapters.agent.web.request import MailboxRequest
from axis import VIETNAM_TIMEZONE
from axis.formats.spelling import is_same_name

#: Shorter than a year, so that last year's number is noticed in January.
_USUAL_AGE: Final = timedelta(days=300)
_USUAL_ADVANCE: Final = timedelta(days=7)
_USUAL_TERM: Final = timedelta(days=2 * 365)


@dataclass(frozen=True)
class DraftDoubts:
    """The entries of a draft that the clerk should check again."""

    dates: dict[str, date]  #: by the name of the field
    repeated: RegisterEntry | None  #: an earlier entry with the same number

    @property
    def key(self) -> str:
        """A value with which the clerk confirms exactly these doubts. It is empty without any."""
        return " ".join(
            map(str, [*self.dates.values(), *([self.repeated.id] if self.repeated else [])])
        )


def find_doubts(request: MailboxRequest, draft_id: str, fields: DraftFields) -> DraftDoubts:
    """Return the doubts about a draft, without those that were confirmed when it was registered."""
    if fields.action in ("recall", "update"):  # the number and the date cannot be changed
        return DraftDoubts({}, None)
    dates = _list_unusual_dates(fields, fields.booked_on if fields.is_paper else None)
    repeated = _find_repeated_entry(request, draft_id, fields)
    if known := request.register.find(draft_id):
        confirmed = _list_unusual_dates(known.summary, known.at.astimezone(VIETNAM_TIMEZONE).date())
        dates = {name: day for name, day in dates.items() if confirmed.get(name) != day}
        if (known.summary.sign, known.summary.issued_on) == (fields.sign, fields.issued_on):
            repeated = None
    return DraftDoubts(dates, repeated)


def _list_unusual_dates(
    document: DocumentSummary | DraftFields, booked_on: date | None
) -> dict[str, date]:
    """Return a document's doubtful dates by field. Only a document on paper has ``booked_on``."""
    today = datetime.now(VIETNAM_TIMEZONE).date()
    handled_on = booked_on or today
    usual_ranges = {
        "booked_on": (booked_on, today, _USUAL_AGE, timedelta(0)),
        "issued_on": (
            document.issued_on,
            handled_on,
            _USUAL_AGE,
            timedelta(0) if booked_on else _USUAL_ADVANCE,
        ),
        "due_on": (
            document.due_on,
            handled_on,
            _USUAL_AGE if booked_on else timedelta(0),
            _USUAL_TERM,
        ),
    }
    return {
        name: day
        for name, (day, around, before, after) in usual_ranges.items()
        if day and not -before <= day - around <= after
    }


def _find_repeated_entry(
    request: MailboxRequest, draft_id: str, fields: DraftFields
) -> RegisterEntry | None:
    """Return an outgoing document with this number in the same year, or the same incoming one."""
    is_incoming, day = fields.action == "paper-in", fields.issued_on or fields.booked_on
    for entry in request.register.find_same_number("in" if is_incoming else "out", fields.sign):
        other, job = entry.summary, request.spool.find(SendJob, entry.id)
        is_void = job.is_refused if job else entry.paper_state == "cancelled"
        year = other.issued_on.year if other.issued_on else entry.year
        if entry.id == draft_id or is_void or not day or year != day.year:
            continue
        # Different senders use the same numbers.
        is_same = (
            is_same_name(other.sender.name, fields.offices)
            or is_same_name(other.subject, fields.subject)
            or (other.issued_on and other.issued_on == fields.issued_on)
        )
        if is_same or not is_incoming:
            return entry
    return None
