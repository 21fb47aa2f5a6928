"""The reference's rules for what ``axis trace``, ``axis stuck`` and the task list show."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date, timedelta
from typing import Final

from adapters.tools.chaos.model.packages import MESSAGES
from adapters.tools.chaos.model.reference.changes import is_recipient
from adapters.tools.chaos.model.reference.documents import (
    find_due_date,
    get_document,
    group_by_recipient,
    list_full_versions,
    list_in_force,
    list_parts,
)
from adapters.tools.chaos.model.reference.ordering import is_covered, list_chains
from adapters.tools.chaos.model.reference.transport import (
    IN_MAILBOX,
    OfficeCopy,
    ReferenceAxis,
    ReferenceRequest,
)
from axis import VIETNAM_TIMEZONE
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import BusinessType, DocumentEnvelope

_FAILURE_PERIOD: Final = timedelta(days=7)
#: The reference dates everything that an event does to the end of the event.
_EVENT_DURATION: Final = timedelta(hours=15)
#: The reference has no calendar. No series of days off is longer than this.
_LONGEST_DEADLINE: Final = timedelta(days=14)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientSummary:
    """What a trace says about one recipient. Packages and offices have their names and codes."""

    office: str
    is_wanted: bool
    reception: str
    version: str | None
    status: str | None
    due_on: date | None
    requests: Sequence[tuple[str, Outcome]]  #: change and outcome


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentSummary:
    """What a trace says about a document."""

    outcome: str
    version: str
    due_on: date | None
    recipients: Sequence[RecipientSummary]


def list_originals(axis: ReferenceAxis) -> list[str]:
    """Return the accepted packages that start a document."""
    return [
        name
        for name in axis.list_accepted()
        if isinstance(message := MESSAGES[name], DocumentEnvelope) and not message.is_change
    ]


def summarize_document(axis: ReferenceAxis, original: str) -> DocumentSummary:
    """Return the current state of a document."""
    parts = list_parts(axis, original)
    in_force, groups = list_in_force(axis, parts), group_by_recipient(axis, parts)
    recipients = [_summarize_recipient(axis, office, copies) for office, copies in groups.items()]
    wanted = [recipient for recipient in recipients if recipient.is_wanted]
    standing = {c.package for c in axis.copies if _is_replacement(c.package) and not c.is_cancelled}
    if not wanted:
        outcome = "recalled"
    elif all(any(name in standing for name, _ in r.requests) for r in wanted):
        outcome = "replaced"
    elif any(c.recalled for r in recipients if not r.is_wanted for c in groups[r.office]):
        outcome = "partly-recalled"
    else:
        outcome = "in-force"
    return DocumentSummary(
        outcome=outcome,
        version=list_full_versions(in_force)[-1],
        due_on=find_due_date(in_force),
        recipients=recipients,
    )


def _is_replacement(package: str) -> bool:
    message = MESSAGES[package]
    return (
        isinstance(message, DocumentEnvelope) and message.business.doc_type is BusinessType.REPLACE
    )


def _summarize_recipient(
    axis: ReferenceAxis, office: str, copies: Sequence[OfficeCopy]
) -> RecipientSummary:
    versions = [copy for copy in copies if get_document(copy.package).manifest] or copies
    wanted = is_recipient(axis, copies)
    status = max((c.status for c in copies if c.status and c.status > "02"), default=None)
    # Status 02 returns every version that was sent before, unless it is about a later update.
    refusals = [
        copy.refused_at or copy.since
        for copy in versions
        if copy.status == "02" and not status and copy.package == versions[0].package
    ]
    versions = [copy for copy in versions if all(copy.since > at for at in refusals)]
    status = status or next((copy.status for copy in versions if copy.status == "01"), None)
    kept = [c for c in versions if c.state is not State.RECALLED and not axis.is_returned(c)]
    received = [copy for copy in kept if copy.state is State.CONFIRMED or copy.status]
    if received:
        reception = "received"
    elif any(copy.state in IN_MAILBOX for copy in kept):
        reception = "in-transit"
    elif any(copy.state in {State.HELD, State.PARKED} for copy in kept):
        reception = "stuck"
    elif refusals and not kept:
        reception, status = "returned", "02"
    else:
        reception = "failed" if kept and (wanted or kept[-1].is_fetched) else "recalled"
    standing = [
        copy.package
        for copy in copies
        if _has_arrived(copy)
        and all(
            request.outcome is Outcome.REFUSED or request.addresses.isdisjoint(copy.addresses)
            for request in axis.list_withdrawals(copy)
        )
    ]
    return RecipientSummary(
        office=office,
        is_wanted=wanted,
        reception=reception,
        version=received[-1].package if received else None,
        status=status,
        due_on=find_due_date(standing),
        requests=[
            (request.change, request.outcome)
            for request in axis.requests
            if request.copy in copies or _is_passed_on(request, copies)
        ],
    )


def _is_passed_on(request: ReferenceRequest, copies: Sequence[OfficeCopy]) -> bool:
    """Return whether a request about a redirected copy has followed it to a recipient."""
    is_open = request.copy.state is State.REDIRECTED and request.outcome is Outcome.PENDING
    return is_open and any(
        (copy.package, copy.office) == (request.copy.package, request.office) for copy in copies
    )


def _has_arrived(copy: OfficeCopy) -> bool:
    """Return whether a copy has reached its office's mailbox."""
    if copy.state is State.EXPIRED and not copy.is_received:
        return copy.system is not None and copy.cause != "expired-parked"
    return copy.is_received or copy.is_fetched or copy.state in IN_MAILBOX | {State.REFUSED}


def _is_replacing(axis: ReferenceAxis, request: ReferenceRequest) -> bool:
    sent = [copy for copy in axis.list_copies(request.change) if copy.office == request.office]
    is_open = _is_replacement(request.change) and request.outcome is not Outcome.REFUSED
    return is_open and (not sent or any(map(_has_arrived, sent)))


def list_tasks(axis: ReferenceAxis, original: str) -> Iterator[tuple[str, date, str]]:
    """Yield the office, due date and state of each task that a document sets."""
    today = axis.now.astimezone(VIETNAM_TIMEZONE).date()
    for office, copies in group_by_recipient(axis, list_parts(axis, original)).items():
        summary = _summarize_recipient(axis, office, copies)
        versions = [copy for copy in copies if get_document(copy.package).manifest] or copies
        withdrawals = [r for r in axis.requests if r.copy is versions[0] and r.is_withdrawal]
        declined = [r.outcome is Outcome.REFUSED for r in withdrawals]
        if (
            summary.due_on is None
            or summary.reception == "recalled"
            or not any(map(_has_arrived, versions))
            or not (summary.is_wanted or declined[-1:] == [True])
            or any(_is_replacing(axis, r) for r in axis.requests if r.copy in copies)
        ):
            continue
        kept = [c for c in versions if c.state is not State.RECALLED and not axis.is_returned(c)]
        is_refused = summary.reception == "failed" and kept[-1].state is State.REFUSED
        if summary.status == "06":
            yield office, summary.due_on, "completed"
        elif summary.reception == "returned" or is_refused:
            yield office, summary.due_on, "returned"
        else:
            yield office, summary.due_on, "overdue" if today > summary.due_on else "open"


def list_stuck(axis: ReferenceAxis) -> Iterator[tuple[OfficeCopy, bool]]:
    """Yield the copies that ``axis stuck`` may list, and whether it must list them."""
    for copy in axis.copies:
        if copy.state in {State.HELD, State.PARKED}:
            yield copy, True
        elif copy.state in IN_MAILBOX and not _is_registered(copy):
            age = axis.now - copy.since
            if copy.is_urgent or copy.is_forwarded or age + _EVENT_DURATION > timedelta(hours=16):
                limit = timedelta(hours=2) if copy.is_urgent else _LONGEST_DEADLINE
                # The time limit restarts if the copy moves behind an earlier version.
                is_first = all(chain[0] is copy for chain in list_chains(axis, copy))
                yield copy, age > limit and is_first
        elif copy.state in {State.REFUSED, State.EXPIRED} and copy.ended_at:
            age = axis.now - copy.ended_at
            withdrawals, siblings = axis.list_withdrawals(copy), axis.list_copies(copy.package)
            # A later original can cancel a recall while the office is still asked about it.
            is_settled = bool(withdrawals and copy.recalled)
            # The office has answered the change, or gets the document under another address.
            is_optional = (
                withdrawals
                or any(r.copy is copy and r.change == copy.package for r in axis.requests)
                or copy.office in axis.directory.successors
                or any(c.office == copy.office and axis.is_alive(c) for c in siblings)
            )
            is_settled = is_settled or (not is_optional and is_covered(axis, copy, or_will_be=True))
            if age < _FAILURE_PERIOD and not is_settled:
                yield copy, not is_optional and age + _EVENT_DURATION < _FAILURE_PERIOD


def _is_registered(copy: OfficeCopy) -> bool:
    return copy.is_fetched and (copy.status or "") >= "03"
