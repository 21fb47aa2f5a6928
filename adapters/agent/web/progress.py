"""Derive the states that the pages show from the spool and the registers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, datetime
from typing import Any, Final

from adapters.agent.arrivals import (
    find_answer,
    is_given_back,
    list_agreed_changes,
    list_incoming_changes,
    list_sent_codes,
)
from adapters.agent.register import DocumentRegister, RegisterEntry, ReportedStatus
from adapters.agent.spool import AgentSpool, SendJob
from axis.bilingual import BilingualText
from axis.delivery.document_state import ReceptionState
from axis.delivery.model.status_rules import REGISTERED_STATUSES, ChangeKind, ChangeOutcome
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import OUTCOME_CAUSES, UNKNOWN_RECEPTION_CAUSE
from axis.delivery.transport.states import DeliveryState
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
_STATE_BY_RECEPTION: Final[Mapping[str, str]] = {
    ReceptionState.RECEIVED: "delivered",
    ReceptionState.IN_TRANSIT: "moving",
    ReceptionState.STUCK: "blocked",
    ReceptionState.FAILED: "failed",
    ReceptionState.RETURNED: "02",
    ReceptionState.RECALLED: "recalled",
    ReceptionState.UNKNOWN: "unknown",
}
_STATE_BY_OUTCOME: Final[Mapping[str, str]] = {
    ChangeOutcome.AGREED: "15",
    ChangeOutcome.REFUSED: "16",
}
#: States that are listed before all others.
_PROBLEM_STATES: Final = ("failed", "02", "16", "blocked", "pending", "unknown")
_STATE_AFTER_CHANGE: Final = {"recall": "recalled", "replace": "replaced"}
#: The states of an outgoing recall in which a recipient has yet to answer it.
_UNANSWERED_STATES: Final = {
    "queued",
    "accepted",
    "moving",
    "blocked",
    "delivered",
    "pending",
    "unknown",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientProgress:
    """The state of an outgoing package at one recipient."""

    code: str
    state: str
    name: str = ""  #: as the recipient stated it
    comment: str = ""
    cause: str = ""  #: why the axis holds the delivery, or its outcome at the national axis
    weak: str = ""  #: the weakness of the signature on the recipient's status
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
        if self.entry.is_paper:
            return {"cancelled" if self.entry.paper_state == "cancelled" else "paper": 0}
        if self.job.package_id is None:
            return {"unsent" if self.job.is_refused else "queued": 0}
        own = "failed" if self.job.is_lost else "accepted"
        return Counter(each.state for each in self.recipients) or {own: 0}

    @property
    def doubts(self) -> Mapping[str, BilingualText]:
        """By address, what the link to the national axis could not rule out."""
        found = (each for each in self.job.recipients if each.get("doubt") in DELIVERY_DOUBTS)
        return {each["address"]: DELIVERY_DOUBTS[each["doubt"]] for each in found}


def load_outgoing_progress(spool: AgentSpool, entry: RegisterEntry) -> OutgoingProgress:
    """Return the state at each recipient. For a change, this is the outcome of the request.

    The states are those that the axis has last reported. A status is shown from its own arrival,
    because it carries the recipient's comment.
    """
    if entry.is_paper:
        return OutgoingProgress(entry=entry, job=SendJob(id=entry.id, name=""), recipients=())
    register, job = DocumentRegister(spool), spool.find(SendJob, entry.id)
    assert job is not None  # noqa: S101  an entry is saved together with its job
    recipients, statuses = _list_deliveries(job), register.list_statuses(entry.id)
    related = [(each, register.list_statuses(each.id)) for each in register.list_related(entry.id)]
    arrived = [*(status for _, found in related for status in found), *statuses]
    details = {
        (r.code, r.state): r for r in (*recipients.values(), *map(_describe_status, arrived))
    }
    # A successor reports under its own code.
    foreign = {each.state: each for each in details.values() if each.code not in recipients}
    for code, state in _list_reported_states(spool, entry, job).items():
        if found := details.get((code, state)) or foreign.get(state):
            recipients[code] = replace(found, code=code)
        elif not state.isdigit():
            recipients[code] = RecipientProgress(code=code, state=state)
        elif code not in recipients:
            recipients[code] = RecipientProgress(code=code, state="delivered")

    def is_reported(status: ReportedStatus) -> bool:
        return bool(job.document_state) and status.at.timestamp() < job.tracked_at

    for status in statuses:
        known = recipients.get(status.office)
        if is_reported(status) and (known or not entry.summary.is_change):
            continue
        if status.code is not StatusCode.ARRIVED:
            recipients[status.office] = _describe_status(status)
        elif known is not None and known.state == "moving":
            recipients[status.office] = replace(known, state="delivered", cause="", at=status.at)
    for change, answers in related if entry.is_document else ():
        state = _STATE_AFTER_CHANGE.get(change.summary.action, "")
        for status in answers if state and change.at > entry.at else ():
            if status.code is StatusCode.CHANGE_AGREED and not is_reported(status):
                recipients[status.office] = replace(_describe_status(status), state=str(state))
    order = {state: index for index, state in enumerate(_PROBLEM_STATES)}
    listed = sorted(recipients.values(), key=lambda each: order.get(each.state, len(order)))
    return OutgoingProgress(entry=entry, job=job, recipients=listed)


def _list_reported_states(spool: AgentSpool, entry: RegisterEntry, job: SendJob) -> dict[str, str]:
    """Return by address what the axis has reported about a document, or about a change."""
    states: dict[str, str] = {}
    if not entry.summary.is_change or entry.is_document:
        for recipient in job.document_state:
            states |= dict.fromkeys(recipient["addresses"], _name_reception(recipient))
    if not entry.summary.is_change:
        return states
    targets = (spool.find(SendJob, t.id) for t in DocumentRegister(spool).list_targets(entry.id))
    deliveries = _list_deliveries(job)
    for source in sorted(filter(None, (job, *targets)), key=lambda each: each.tracked_at):
        for recipient in source.document_state:
            for request in recipient["requests"]:
                if request["package_id"] != job.package_id:
                    continue
                outcome = _STATE_BY_OUTCOME.get(request["outcome"], request["outcome"])
                for code in recipient["addresses"]:
                    is_on_its_way = code in deliveries and deliveries[code].state != "delivered"
                    is_further = states.get(code) in REGISTERED_STATUSES  # with the replacement
                    if not is_further and not (outcome == "pending" and is_on_its_way):
                        states[code] = outcome
    return states


def _name_reception(recipient: Mapping[str, Any]) -> str:
    if recipient["reception"] != ReceptionState.RECEIVED:
        return _STATE_BY_RECEPTION.get(recipient["reception"], "unknown")
    for request in recipient["requests"]:
        is_agreed = request["outcome"] == ChangeOutcome.AGREED and not request["withdrawn"]
        if request["kind"] == ChangeKind.REPLACE and is_agreed:
            return "replaced"
    code = recipient["status_code"]
    return code if code in REGISTERED_STATUSES else "delivered"


def _list_deliveries(job: SendJob) -> dict[str, RecipientProgress]:
    current = (each for each in job.recipients if each["state"] != DeliveryState.REDIRECTED)
    return {each["address"]: _describe_delivery(each) for each in current}


def _describe_delivery(delivery: Mapping[str, Any]) -> RecipientProgress:
    confirmed_at = delivery.get("confirmed_at")
    state = _STATE_BY_DELIVERY.get(delivery["state"], "moving")
    cause = delivery.get("reason") or ""
    state = "unknown" if cause == UNKNOWN_RECEPTION_CAUSE else state
    return RecipientProgress(
        code=delivery["address"],
        state=state,
        comment=delivery.get("why") or "",
        cause=cause if state in _PROBLEM_STATES or cause in OUTCOME_CAUSES else "",
        at=datetime.fromisoformat(confirmed_at) if confirmed_at else None,
    )


def _describe_status(status: ReportedStatus) -> RecipientProgress:
    return RecipientProgress(
        code=status.office,
        state=status.code.value,
        name=status.office_name,
        comment=status.comment,
        weak=status.weak,
        at=status.at,
    )


def derive_recall_state(spool: AgentSpool, entry: RegisterEntry) -> str:
    """Return ``recall-pending``, ``recalled`` (if outgoing, from all recipients) or nothing."""
    followers = DocumentRegister(spool).list_followers(entry.id)
    recalls = [e for e in followers if e.direction == entry.direction and e.is_withdrawal]
    if entry.direction == "out":
        if any(_UNANSWERED_STATES & set(load_outgoing_progress(spool, r).counts) for r in recalls):
            return "recall-pending"
        is_gone = recalls and set(load_outgoing_progress(spool, entry).counts) == {"recalled"}
        return "recalled" if is_gone else ""
    answers = [(each, find_answer(spool, each)) for each in recalls]
    if any(answer and answer.code is StatusCode.CHANGE_AGREED for _, answer in answers):
        return "recalled"
    is_settled = all(answer or each.next_arrival for each, answer in answers)
    return "" if is_settled or _is_returned(spool, entry) else "recall-pending"


def _is_returned(spool: AgentSpool, entry: RegisterEntry) -> bool:
    """Return whether the office has refused a document, and so owes no answer about it."""
    codes = list_sent_codes(spool, entry)
    return StatusCode.REFUSED in codes and REGISTERED_STATUSES.isdisjoint(codes)


def get_incoming_state(spool: AgentSpool, entry: RegisterEntry) -> str:
    """Return the state of an incoming document."""
    if entry.is_paper:
        return entry.paper_state
    codes = [code for code in list_sent_codes(spool, entry) if code in _SHOWN_CODES]
    if _is_returned(spool, entry):
        return StatusCode.REFUSED.value
    if derive_recall_state(spool, entry) == "recalled":
        return "recalled"
    agreed = list_agreed_changes(spool, entry)
    if any(c.summary.action == "replace" and not is_given_back(spool, c) for c in agreed):
        return "replaced"
    if not entry.is_read:
        return "unread"
    if codes:
        return max(REGISTERED_STATUSES.intersection(codes), default=codes[-1].value)
    if entry.next_arrival:
        return "redelivered"
    if any(change.summary.action == "update" for change in agreed):
        return "updated"
    if entry.is_document:
        return "unregistered"
    if answer := find_answer(spool, entry):
        return answer.code.value
    targets = DocumentRegister(spool).list_targets(entry.id) if entry.is_withdrawal else []
    is_moot = bool(targets) and all(_is_returned(spool, each) for each in targets)
    return "unanswered" if entry.summary.is_change and not is_moot else "read"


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
    if entry.next_arrival or entry.is_paper:
        return []
    sent = set(list_sent_codes(spool, entry))
    answers = [StatusCode.CHANGE_AGREED, StatusCode.CHANGE_REFUSED]
    allowed = answers if entry.summary.is_change and not find_answer(spool, entry) else []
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
