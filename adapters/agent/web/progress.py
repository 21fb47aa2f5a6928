"""Derive the states that the pages show from the spool and the registers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, datetime
from typing import Any, Final

from adapters.agent.arrivals import (
    is_given_back,
    list_agreed_changes,
    list_incoming_changes,
    list_sent_codes,
)
from adapters.agent.register import DocumentRegister, RegisterEntry, ReportedStatus
from adapters.agent.spool import AgentSpool, SendJob
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import REGISTERED_STATUSES
from axis.envelope.values import StatusCode

_STATE_BY_DELIVERY: Final[Mapping[str, str]] = {
    DeliveryState.HELD: "blocked",
    DeliveryState.PARKED: "blocked",
    DeliveryState.CONFIRMED: "delivered",
    DeliveryState.REFUSED: "failed",
    DeliveryState.EXPIRED: "failed",
    DeliveryState.UNDELIVERABLE: "failed",
    DeliveryState.RECALLED: "recalled",
}
#: States that are listed before all others.
_PROBLEM_STATES: Final = ("failed", "02", "16", "blocked", "pending")
_STATE_AFTER_CHANGE: Final = {"recall": "recalled", "replace": "replaced"}


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientProgress:
    """The state of an outgoing package at one recipient."""

    code: str
    state: str
    name: str = ""  #: as the recipient stated it
    comment: str = ""
    cause: str = ""  #: the code of the reason for which the axis holds the delivery
    at: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingProgress:
    """The state of an outgoing package, with the problems first."""

    entry: RegisterEntry
    job: SendJob
    recipients: Sequence[RecipientProgress]

    @property
    def counts(self) -> Mapping[str, int]:
        """The number of recipients in each state, or the package's own state with a count of 0."""
        if self.job.package_id is None:
            return {"unsent" if self.job.is_refused else "queued": 0}
        return Counter(each.state for each in self.recipients) or {"accepted": 0}


def load_outgoing_progress(spool: AgentSpool, entry: RegisterEntry) -> OutgoingProgress:
    """Return the state at each recipient. For a change, this is the outcome of the request."""
    register, job = DocumentRegister(spool), spool.find(SendJob, entry.id)
    assert job is not None  # noqa: S101  an entry is saved together with its job
    recipients = _list_deliveries(job)
    if entry.summary.is_change and job.package_id is not None:
        for target in register.list_targets(entry.id):
            earlier = _list_deliveries(spool.find(SendJob, target.id) or job)
            recipients |= _list_open_requests(entry, recipients, earlier)
    for status in register.list_statuses(entry.id):
        known = recipients.get(status.office)
        if status.code is not StatusCode.ARRIVED:
            recipients[status.office] = _describe_status(status)
        elif known is not None and known.state == "moving":
            recipients[status.office] = replace(known, state="delivered", at=status.at)
    for change in register.list_followers(entry.id):
        for status in register.list_statuses(change.id) if change.summary.is_change else ():
            if status.code is StatusCode.CHANGE_AGREED and change.summary.action != "update":
                state = _STATE_AFTER_CHANGE[change.summary.action]
                recipients[status.office] = replace(_describe_status(status), state=state)
    order = {state: index for index, state in enumerate(_PROBLEM_STATES)}
    listed = sorted(recipients.values(), key=lambda each: order.get(each.state, len(order)))
    return OutgoingProgress(entry=entry, job=job, recipients=listed)


def _list_deliveries(job: SendJob) -> dict[str, RecipientProgress]:
    current = (each for each in job.recipients if each["state"] != DeliveryState.REDIRECTED)
    return {each["address"]: _describe_delivery(each) for each in current}


def _describe_delivery(delivery: Mapping[str, Any]) -> RecipientProgress:
    confirmed_at = delivery.get("confirmed_at")
    state = _STATE_BY_DELIVERY.get(delivery["state"], "moving")
    return RecipientProgress(
        code=delivery["address"],
        state=state,
        comment=delivery.get("why") or "",
        cause=(delivery.get("reason") or "") if state in _PROBLEM_STATES else "",
        at=datetime.fromisoformat(confirmed_at) if confirmed_at else None,
    )


def _describe_status(status: ReportedStatus) -> RecipientProgress:
    return RecipientProgress(
        code=status.office,
        state=status.code.value,
        name=status.office_name,
        comment=status.comment,
        at=status.at,
    )


def _list_open_requests(
    change: RegisterEntry,
    deliveries: Mapping[str, RecipientProgress],
    earlier: Mapping[str, RecipientProgress],
) -> dict[str, RecipientProgress]:
    """Return the outcome of a change at each earlier recipient, before that recipient answers."""
    found = {}
    for code, original in earlier.items():
        own = deliveries.get(code)
        is_addressed = own is not None or any(o.code == code for o in change.summary.recipients)
        if original.state == "recalled" and (is_addressed or change.summary.action == "update"):
            found[code] = RecipientProgress(code=code, state="stopped")
        elif original.state == "failed" and own is None and is_addressed:
            found[code] = RecipientProgress(code=code, state="moot")
        elif own is not None and own.state == "delivered":
            found[code] = replace(own, state="moot" if original.state == "failed" else "pending")
    return found


def get_incoming_state(spool: AgentSpool, entry: RegisterEntry) -> str:
    """Return the state of an incoming document."""
    if not entry.is_read:
        return "unread"
    agreed = list_agreed_changes(spool, entry)
    if any(change.is_withdrawal for change in agreed):
        return "recalled"
    if any(change.summary.action == "replace" for change in agreed):
        return "replaced"
    if codes := [code for code in list_sent_codes(spool, entry) if code in _SHOWN_CODES]:
        return max(REGISTERED_STATUSES.intersection(codes), default=codes[-1].value)
    if entry.next_arrival:
        return "redelivered"
    if agreed:
        return "updated"
    if entry.is_document:
        return "unregistered"
    return "unanswered" if entry.summary.is_change else "read"


def list_updates_in_force(spool: AgentSpool, entry: RegisterEntry) -> list[RegisterEntry]:
    """Return the updates of an incoming document that the office still has, oldest first."""
    return [
        each
        for each in list_incoming_changes(spool, entry)
        if each.summary.action == "update" and not each.is_removal
        if not each.next_arrival and not is_given_back(spool, each)
    ]


def find_due_date(spool: AgentSpool, entry: RegisterEntry) -> date | None:
    """Return the due date of an incoming document, which its updates may have moved."""
    versions = reversed([entry, *list_updates_in_force(spool, entry)])
    return next(filter(None, (each.summary.due_on for each in versions)), None)


_SHOWN_CODES: Final = frozenset(StatusCode) - {StatusCode.ARRIVED, StatusCode.RECALL_REQUESTED}


def list_allowed_statuses(spool: AgentSpool, entry: RegisterEntry) -> list[StatusCode]:
    """Return the statuses that the clerk can report about an incoming document now."""
    if entry.next_arrival:
        return []
    sent = set(list_sent_codes(spool, entry))
    answers = [StatusCode.CHANGE_AGREED, StatusCode.CHANGE_REFUSED]
    allowed = answers if entry.summary.is_change and sent.isdisjoint(answers) else []
    is_closed = get_incoming_state(spool, entry) in ("recalled", "replaced")
    if not entry.is_document or is_closed or StatusCode.REFUSED in sent:
        return allowed
    steps = [
        StatusCode.REGISTERED,
        StatusCode.ASSIGNED,
        StatusCode.PROCESSING,
        StatusCode.COMPLETED,
    ]
    reached = [index for index, code in enumerate(steps) if code in sent]
    if not reached:
        return [*allowed, StatusCode.REGISTERED, StatusCode.REFUSED]
    return allowed + steps[reached[-1] + 1 :]
