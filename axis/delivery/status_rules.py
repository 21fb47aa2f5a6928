"""Define the allowed order and the effects of business statuses (01 … 06, 13, 15, 16).

Business statuses are independent of the transport states. A status never changes a delivery's
state, and a transport step never sets a status. A repeated or late status is recorded and changes
nothing. A status that contradicts an earlier one is refused with an error code (QCVN 102:2016; QĐ
28/2018/QĐ-TTg).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final
from uuid import UUID

from axis.delivery.states import UNDELIVERED, State
from axis.errors import AxisError

#: The error code for a status that arrives before the registration (03).
UNREGISTERED: Final = "status.before-registration"


class Effect(StrEnum):
    """The effect of an incoming business status: it advances or repeats the current one."""

    ADVANCE = "advance"  #: this is now the delivery's status
    REPEAT = "repeat"  #: accepted and recorded; nothing changes


Cell = Effect | str  #: a string is the code of the refusal

_ADVANCE, _REPEAT = Effect.ADVANCE, Effect.REPEAT
_REGISTERED = "status.registered-before"
_REFUSED = "status.refused-before"

#: The receiver's statuses: (current status, incoming status) → effect.
COURSE: Final[Mapping[str | None, Mapping[str, Cell]]] = {
    None: {
        "01": _ADVANCE,
        "02": _ADVANCE,
        "03": _ADVANCE,
        "04": UNREGISTERED,
        "05": UNREGISTERED,
        "06": UNREGISTERED,
    },
    "01": {
        "01": _REPEAT,
        "02": _ADVANCE,
        "03": _ADVANCE,
        "04": UNREGISTERED,
        "05": UNREGISTERED,
        "06": UNREGISTERED,
    },
    "02": {
        "01": _REPEAT,  # late
        "02": _REPEAT,
        "03": _REFUSED,
        "04": _REFUSED,
        "05": _REFUSED,
        "06": _REFUSED,
    },
    "03": {
        "01": _REPEAT,
        "02": _REGISTERED,
        "03": _REPEAT,
        "04": _ADVANCE,
        "05": _ADVANCE,
        "06": _ADVANCE,
    },
    "04": {
        "01": _REPEAT,
        "02": _REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,  # assigned to another official
        "05": _ADVANCE,
        "06": _ADVANCE,
    },
    "05": {
        "01": _REPEAT,
        "02": _REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,
        "05": _REPEAT,
        "06": _ADVANCE,
    },
    "06": {
        "01": _REPEAT,
        "02": _REGISTERED,
        "03": _REPEAT,
        "04": _REPEAT,
        "05": _REPEAT,
        "06": _REPEAT,
    },
}

REFUSED: Final = "02"  #: the receiving office refuses a document
#: Statuses of an office that has entered the document into its register.
REGISTERED: Final = frozenset({"03", "04", "05", "06"})

#: The receiver's answers to a recall, an update or a replacement.
ANSWERS: Final = frozenset({"15", "16"})


class Outcome(StrEnum):
    """The outcome of a recall, update or replacement for one receiver."""

    PENDING = "pending"  #: the receiver has the document; its answer (15 or 16) is outstanding
    STOPPED = "stopped"  #: the receiver never got the document, so no answer is expected
    AGREED = "agreed"  #: 15
    REFUSED = "refused"  #: 16
    MOOT = "moot"  #: the delivery had already ended for another reason


class Kind(StrEnum):
    """The kind of change that a sender requests from a receiver, such as a recall."""

    RECALL = "recall"  #: a package with BussinessDocType 1
    UPDATE = "update"  #: BussinessDocType 2
    REMOVAL = "removal"  #: an update that takes the receiver off the list
    REPLACE = "replace"  #: BussinessDocType 3
    TAKE_BACK = "take-back"  #: status 13


#: Kinds that stop deliveries which have not been handed over yet.
STOPS: Final = frozenset({Kind.RECALL, Kind.REMOVAL, Kind.TAKE_BACK})


#: (outcome of the request so far, incoming answer) → effect.
ANSWERING: Final[Mapping[Outcome | None, Mapping[str, Cell]]] = {
    None: {"15": "status.no-request", "16": "status.no-request"},
    Outcome.PENDING: {"15": _ADVANCE, "16": _ADVANCE},
    Outcome.STOPPED: {"15": _REPEAT, "16": _REPEAT},
    Outcome.AGREED: {"15": _REPEAT, "16": "status.answered-before"},
    Outcome.REFUSED: {"15": "status.answered-before", "16": _REPEAT},
    Outcome.MOOT: {"15": _REPEAT, "16": _REPEAT},
}

#: States in which a receiver cannot have the document, unless it has already reported a status.
NEVER_GIVEN_OUT: Final = frozenset(
    {State.HELD, State.PARKED, State.RECALLED, State.REDIRECTED, State.UNDELIVERABLE}
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A recall, update or replacement, as a request to the receiver of one delivery."""

    package_id: UUID  #: the package that requests the change
    target_package_id: UUID
    delivery_id: UUID  #: the delivery of the target package
    kind: Kind
    outcome: Outcome

    def goes_with(self, other: Request) -> bool:
        """Return whether a receiver's single answer covers both change requests.

        This is the case if both recall the document, or if both come from the same package.
        """
        both_stop = self.kind in STOPS and other.kind in STOPS
        return both_stop or self.package_id == other.package_id


def follow(
    status_code: str | None,
    *,
    comes: str,
    state: State,
    document_id: str,
    reporter: str,
    fetched: bool = False,
) -> Effect:
    """Return the effect of a receiver's business status (01 … 06) on a delivery.

    Args:
        status_code: the delivery's current status; None before the first one.
        comes: the incoming status, two digits.
        state: the delivery's state; a document that was never handed over has no statuses.
        document_id: for the error message.
        reporter: OrganId, for the error message.
        fetched: whether the receiver's system ever fetched the bytes, whatever the state is now.

    Raises:
        AxisError: the status contradicts an earlier one; the error code identifies the conflict.
    """
    if status_code is None and state in NEVER_GIVEN_OUT and not fetched:
        raise AxisError(
            "status.never-given",
            document_id=document_id,
            reporter=reporter,
            status=comes,
            state=state.value,
        )
    return _effect(COURSE[status_code][comes], status_code, comes, document_id, reporter)


def answer(
    requests: Sequence[Request], *, comes: str, document_id: str, reporter: str
) -> tuple[Effect, Request]:
    """Return the effect of status 15 (agree) or 16 (refuse), and the request it answers.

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
    pending = [request for request in requests if request.outcome is Outcome.PENDING]
    same = Outcome.AGREED if comes == "15" else Outcome.REFUSED
    known = [
        request for request in requests if request.outcome in {same, Outcome.STOPPED, Outcome.MOOT}
    ]
    candidates = pending or known or list(requests)
    outcome = candidates[-1].outcome if candidates else None
    effect = _effect(ANSWERING[outcome][comes], outcome, comes, document_id, reporter)
    return effect, candidates[-1]


def may_have(state: State, status_code: str | None, *, fetched: bool = False) -> bool:
    """Return whether a receiver may have a document, given the delivery's state and status.

    After a refusal the result is False, because the system has declared that it did not keep the
    document.
    """
    if state in {State.FETCHED, State.CONFIRMED} or status_code is not None:
        return True
    return fetched and state is not State.REFUSED


def initial_outcome(
    kind: Kind, state: State, status_code: str | None, *, fetched: bool = False
) -> Outcome:
    """Return the initial outcome of a change request, given the delivery's state."""
    if may_have(state, status_code, fetched=fetched):
        return Outcome.PENDING
    if state in UNDELIVERED:
        return Outcome.STOPPED if kind in STOPS else Outcome.PENDING
    return Outcome.STOPPED if state is State.RECALLED and kind in STOPS else Outcome.MOOT


def statuses() -> Collection[str]:
    """Return the status codes that a receiver can report on a document (01 … 06)."""
    return COURSE[None].keys()


def _effect(cell: Cell, before: str | None, incoming: str, document_id: str, reporter: str) -> Effect:
    if isinstance(cell, Effect):
        return cell
    raise AxisError(cell, document_id=document_id, reporter=reporter, status=incoming, before=before)
