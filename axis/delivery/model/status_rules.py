"""Define the allowed order and the effects of business statuses (01 … 06, 13, 15, 16).

Business statuses are independent of the transport states. A status never changes a delivery's
state, and a transport step never sets a status. A repeated or late status is recorded and changes
nothing. A status that contradicts an earlier one is refused with an error code (QCVN 102:2016; QĐ
28/2018/QĐ-TTg).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final
from uuid import UUID

from axis.delivery.transport.causes import LinkCause
from axis.delivery.transport.states import UNDELIVERED_STATES, DeliveryState
from axis.errors import AxisError

#: The error code for a status that arrives before the registration (03).
BEFORE_REGISTRATION_ERROR: Final = "status.before-registration"


class StatusEffect(StrEnum):
    """Whether a status report advances a delivery's status or only repeats it."""

    ADVANCE = "advance"  #: this is now the delivery's status
    REPEAT = "repeat"  #: accepted and recorded; nothing changes


StatusRuleResult = StatusEffect | str  #: a string is the code of the refusal

_ADVANCE, _REPEAT = StatusEffect.ADVANCE, StatusEffect.REPEAT
_ALREADY_REGISTERED = "status.registered-before"
_ALREADY_REFUSED = "status.refused-before"

#: The receiver's statuses: (current status, incoming status) → effect.
STATUS_RULES: Final[Mapping[str | None, Mapping[str, StatusRuleResult]]] = {
    None: {
        "01": _ADVANCE,
        "02": _ADVANCE,
        "03": _ADVANCE,
        "04": BEFORE_REGISTRATION_ERROR,
        "05": BEFORE_REGISTRATION_ERROR,
        "06": BEFORE_REGISTRATION_ERROR,
    },
    "01": {
        "01": _REPEAT,
        "02": _ADVANCE,
        "03": _ADVANCE,
        "04": BEFORE_REGISTRATION_ERROR,
        "05": BEFORE_REGISTRATION_ERROR,
        "06": BEFORE_REGISTRATION_ERROR,
    },
    "02": {
        "01": _REPEAT,  # late
        "02": _REPEAT,
        "03": _ALREADY_REFUSED,
        "04": _ALREADY_REFUSED,
        "05": _ALREADY_REFUSED,
        "06": _ALREADY_REFUSED,
    },
    "03": {
        "01": _REPEAT,
        "02": _ALREADY_REGISTERED,
        "03": _REPEAT,
        "04": _ADVANCE,
        "05": _ADVANCE,
        "06": _ADVANCE,
    },
    "04": {
        "01": _REPEAT,
        "02": _ALREADY_REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,  # assigned to another official
        "05": _ADVANCE,
        "06": _ADVANCE,
    },
    "05": {
        "01": _REPEAT,
        "02": _ALREADY_REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,
        "05": _REPEAT,
        "06": _ADVANCE,
    },
    "06": {
        "01": _REPEAT,
        "02": _ALREADY_REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,
        "05": _REPEAT,
        "06": _REPEAT,
    },
}

REFUSED_STATUS: Final = "02"  #: the receiving office refuses a document
#: Statuses of an office that has entered the document into its register.
REGISTERED_STATUSES: Final = frozenset({"03", "04", "05", "06"})

#: Statuses that the document's sender reports; all others come from receivers.
SENDER_STATUSES: Final = frozenset({"13"})

#: The receiver's answers to a recall, an update or a replacement.
ANSWER_STATUSES: Final = frozenset({"15", "16"})


class ChangeOutcome(StrEnum):
    """The outcome of a recall, update or replacement for one receiver."""

    PENDING = "pending"  #: the receiver has the document; its answer (15 or 16) is outstanding
    STOPPED = "stopped"  #: the receiver never got the document, so no answer is expected
    AGREED = "agreed"  #: 15
    REFUSED = "refused"  #: 16
    MOOT = "moot"  #: the delivery had already ended for another reason
    UNKNOWN = "unknown"  #: a restore may have lost the receiver's fetch; it can still answer


#: The outcomes that an answer settles.
UNANSWERED_OUTCOMES: Final = frozenset({ChangeOutcome.PENDING, ChangeOutcome.UNKNOWN})


class ChangeKind(StrEnum):
    """The kind of change that a sender requests from a receiver, such as a recall."""

    RECALL = "recall"  #: a package with BussinessDocType 1
    UPDATE = "update"  #: BussinessDocType 2
    REMOVAL = "removal"  #: an update that takes the receiver off the list
    REPLACE = "replace"  #: BussinessDocType 3
    TAKE_BACK = "take-back"  #: status 13


#: Kinds that stop deliveries which have not been handed over yet.
STOPPING_CHANGE_KINDS: Final = frozenset(
    {ChangeKind.RECALL, ChangeKind.REMOVAL, ChangeKind.TAKE_BACK}
)


#: (outcome of the request so far, incoming answer) → effect.
ANSWER_RULES: Final[Mapping[ChangeOutcome | None, Mapping[str, StatusRuleResult]]] = {
    None: {"15": "status.no-request", "16": "status.no-request"},
    ChangeOutcome.PENDING: {"15": _ADVANCE, "16": _ADVANCE},
    ChangeOutcome.STOPPED: {"15": _REPEAT, "16": _REPEAT},
    ChangeOutcome.AGREED: {"15": _REPEAT, "16": "status.answered-before"},
    ChangeOutcome.REFUSED: {"15": "status.answered-before", "16": _REPEAT},
    ChangeOutcome.MOOT: {"15": _REPEAT, "16": _REPEAT},
    ChangeOutcome.UNKNOWN: {"15": _ADVANCE, "16": _ADVANCE},
}

#: States in which a receiver cannot have the document, unless it has already reported a status.
NOT_HANDED_OVER_STATES: Final = frozenset(
    {
        DeliveryState.HELD,
        DeliveryState.PARKED,
        DeliveryState.RECALLED,
        DeliveryState.REDIRECTED,
        DeliveryState.UNDELIVERABLE,
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeRequestRecord:
    """A recall, update or replacement request for one delivery, with its outcome."""

    package_id: UUID  #: the change package or status
    delivery_id: UUID  #: the delivery that the request refers to
    target_package_id: UUID
    office_id: str  #: the office that must answer
    kind: ChangeKind
    outcome: ChangeOutcome
    asked_at: datetime
    answered_at: datetime | None = None
    answer_package_id: UUID | None = None
    #: for a withdrawal, when the sender decided that the office shall have the package after all
    cancelled_at: datetime | None = None


def evaluate_status(
    status_code: str | None,
    *,
    comes: str,
    state: DeliveryState,
    document_id: str,
    reporter: str,
    fetched: bool = False,
    is_national: bool = False,
) -> StatusEffect:
    """Determine how a receiver's status report (codes 01 to 06) affects a delivery.

    Args:
        status_code: the delivery's current status; None before the first one.
        comes: the incoming status, two digits.
        state: the delivery's state; a document that was never handed over has no statuses.
        document_id: for the error message.
        reporter: OrganId, for the error message.
        fetched: whether the receiver's system ever fetched the bytes, whatever the state is now.
        is_national: the status came through the national axis, which enforces no order. Such a
            status is a fact, and the furthest one counts.

    Raises:
        AxisError: the status contradicts an earlier one; the error code identifies the conflict.
    """
    if is_national:
        return _ADVANCE if comes > (status_code or "") else _REPEAT
    if status_code is None and state in NOT_HANDED_OVER_STATES and not fetched:
        raise AxisError(
            "status.never-given",
            document_id=document_id,
            reporter=reporter,
            status=comes,
            state=state.value,
        )
    return _get_effect_or_raise(
        STATUS_RULES[status_code][comes], status_code, comes, document_id, reporter
    )


def is_early_status(result: object) -> bool:
    """Return whether a status was refused only because the registration has not arrived yet."""
    return isinstance(result, AxisError) and result.code == BEFORE_REGISTRATION_ERROR


def evaluate_change_answer(
    requests: Sequence[ChangeRequestRecord], *, comes: str, document_id: str, reporter: str
) -> tuple[StatusEffect, ChangeRequestRecord]:
    """Determine the effect of a receiver's response to a change request.

    The response is status 15 (agree) or 16 (refuse). Return its effect and the request that it
    answers.

    The status answers the latest pending change request, if there is one.

    Args:
        requests: the change requests to this receiver about this document, oldest first.
        comes: the incoming status, 15 or 16.
        document_id: for the error message.
        reporter: OrganId, for the error message.

    Raises:
        AxisError: ``status.no-request``: there is no request to answer.
        AxisError: ``status.answered-before``: the receiver already gave the opposite answer.
    """
    pending = [request for request in requests if request.outcome in UNANSWERED_OUTCOMES]
    same = ChangeOutcome.AGREED if comes == "15" else ChangeOutcome.REFUSED
    known = [
        request
        for request in requests
        if request.outcome in {same, ChangeOutcome.STOPPED, ChangeOutcome.MOOT}
    ]
    candidates = pending or known or list(requests)
    outcome = candidates[-1].outcome if candidates else None
    effect = _get_effect_or_raise(
        ANSWER_RULES[outcome][comes], outcome, comes, document_id, reporter
    )
    return effect, candidates[-1]


def may_have_document(
    state: DeliveryState,
    status_code: str | None,
    *,
    fetched: bool = False,
    cause: str | None = None,
) -> bool:
    """Return whether the receiver may already have obtained the document.

    After a refusal the result is False, because the system has declared that it did not keep the
    document. A failure that the national axis reports is no such declaration.
    """
    if state in {DeliveryState.FETCHED, DeliveryState.CONFIRMED} or status_code is not None:
        return True
    return fetched and (state is not DeliveryState.REFUSED or cause == LinkCause.FAILURE_REPORTED)


def get_initial_outcome(
    kind: ChangeKind,
    state: DeliveryState,
    status_code: str | None,
    *,
    fetched: bool = False,
    cause: str | None = None,
) -> ChangeOutcome:
    """Return the initial outcome of a change request, given the delivery's state."""
    if may_have_document(state, status_code, fetched=fetched, cause=cause):
        return ChangeOutcome.PENDING
    if state in UNDELIVERED_STATES:
        return ChangeOutcome.STOPPED if kind in STOPPING_CHANGE_KINDS else ChangeOutcome.PENDING
    return (
        ChangeOutcome.STOPPED
        if state is DeliveryState.RECALLED and kind in STOPPING_CHANGE_KINDS
        else ChangeOutcome.MOOT
    )


def list_receiver_statuses() -> Collection[str]:
    """Return the status codes (01 to 06) that a receiver can report for a document."""
    return STATUS_RULES[None].keys()


def _get_effect_or_raise(
    cell: StatusRuleResult, before: str | None, incoming: str, document_id: str, reporter: str
) -> StatusEffect:
    if isinstance(cell, StatusEffect):
        return cell
    raise AxisError(
        cell, document_id=document_id, reporter=reporter, status=incoming, before=before
    )
