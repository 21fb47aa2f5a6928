"""List open messages with their causes, and rank offices by their answers to requests."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import datetime
from enum import StrEnum
from typing import Final

from axis.bilingual import localize, untranslated
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.errors import FaultCategory, Lang, Refusal
from axis.store.assignments import OfficeAssignment
from axis.store.messages import UndeliveredMessage


class AnswerStatus(StrEnum):
    """Whether an office's answer to a request is on time, late, pending or overdue."""

    IN_TIME = "in-time"
    LATE = "late"
    WAITS = "waits"  #: not answered, but not due yet
    MISSING = "missing"  #: not answered, and overdue


#: Causes for messages in progress that are neither held nor parked.
_WAITING_CAUSE_TEXTS: Final = {
    "routed": localize("the recipient's system has not fetched the message"),
    "fetched": localize("the recipient's system has not confirmed receipt"),
}


def build_open_message_row(
    message: UndeliveredMessage, *, lang: Lang, name_of: Callable[[str], str]
) -> dict[str, object]:
    """Build the report row that shows why a message is unfinished and who is responsible."""
    cause = DELIVERY_CAUSES.get(message.cause or "")
    if message.state == "refused":
        refusal = Refusal(code=message.cause or "", fault=FaultCategory.INPUT, facts=message.facts)
        why, owner = refusal.text(lang), "sender"
    elif cause is not None:
        why, owner = cause.get_text(lang), cause.owner.value
    else:
        why, owner = (
            _WAITING_CAUSE_TEXTS.get(message.state, untranslated(message.state)).in_language(lang),
            "receiver",
        )
    return {
        "type": message.type,
        "number": message.number,
        "revision": message.revision,
        "step": message.step,
        "sender": name_of(message.sender) if message.sender else None,
        "recipient": name_of(message.recipient) if message.recipient else None,
        "since": message.since,
        "state": message.state,
        "code": message.cause or f"waits-{message.state}",
        "why": why,
        "owner": owner,
        "package_id": message.package_id,
    }


def get_answer_status(request: OfficeAssignment, *, now: datetime) -> AnswerStatus:
    """Return whether the answer to a request is on time, late, pending or overdue."""
    if request.answered_at is not None:
        late = request.due_at is not None and request.answered_at > request.due_at
        return AnswerStatus.LATE if late else AnswerStatus.IN_TIME
    return (
        AnswerStatus.MISSING
        if request.due_at is not None and now > request.due_at
        else AnswerStatus.WAITS
    )


def rank_offices_by_answer(
    asked: Iterable[OfficeAssignment], *, now: datetime
) -> list[tuple[int | None, OfficeAssignment, AnswerStatus]]:
    """Rank the offices that received a request, earliest answer first.

    Each item is a tuple of rank (or None), request and status. Offices without an answer come last,
    ordered by code, with overdue offices before the others.
    """
    statuses = [(request, get_answer_status(request, now=now)) for request in asked]
    answered = sorted(
        [pair for pair in statuses if pair[0].answered_at is not None],
        key=lambda pair: (pair[1] is AnswerStatus.LATE, pair[0].answered_at, pair[0].address),
    )
    unanswered = sorted(
        [pair for pair in statuses if pair[0].answered_at is None],
        key=lambda pair: (pair[1] is AnswerStatus.WAITS, pair[0].address),
    )
    return [
        *((rank, *pair) for rank, pair in enumerate(answered, 1)),
        *((None, *pair) for pair in unanswered),
    ]
