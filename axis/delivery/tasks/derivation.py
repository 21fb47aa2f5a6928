"""Decide which recipients of a document have a task, and determine the state of each task.

A document with a due date is one task for each office that it has reached, however many packages
and deliveries it takes. All reports and pages that count due dates use :func:`derive_tasks`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import date, datetime
from enum import StrEnum
from typing import Final, NamedTuple
from uuid import UUID

from axis import VIETNAM_TIMEZONE
from axis.delivery.document_state import (
    DocumentState,
    ReceptionState,
    RecipientState,
    RequestState,
    has_arrived,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import ChangeKind, ChangeOutcome
from axis.delivery.model.values import Delivery
from axis.delivery.tasks.replies import ReplyIndex, is_returned, is_standing
from axis.delivery.tasks.rewinding import StatusTimes

COMPLETED_STATUS: Final = "06"


class TaskState(StrEnum):
    """The state of a task in relation to its due date."""

    OPEN = "open"  #: not completed, and the due day is not over
    OVERDUE = "overdue"
    COMPLETED = "completed"  #: by the end of the due day
    COMPLETED_LATE = "completed_late"
    RETURNED = "returned"  #: with status 02, or refused by the office's system


UNFINISHED_TASK_STATES: Final = frozenset({TaskState.OPEN, TaskState.OVERDUE})


class TaskProgress(StrEnum):
    """The furthest step that the office is known to have taken."""

    NOT_RECEIVED = "not_received"
    RECEIVED = "received"
    ASSIGNED = "assigned"
    IN_PROGRESS = "in_progress"
    REPORTED_COMPLETE = "reported_complete"
    REPLIED = "replied"


_PROGRESS_BY_STATUS: Final = {
    "04": TaskProgress.ASSIGNED,
    "05": TaskProgress.IN_PROGRESS,
    COMPLETED_STATUS: TaskProgress.REPORTED_COMPLETE,
}


class TaskPackage(NamedTuple):
    """The package by which lists name a task."""

    id: UUID
    document: UUID  #: the id of the document that it is part of
    sender_office: str
    document_id: str | None
    sign: str | None
    subject: str | None
    weak: str | None = None  #: the weakness of its signature


class OfficeTask(NamedTuple):
    """The task that a document gives to one office."""

    package: TaskPackage  #: the first package that the office was sent
    office_id: str
    assigned_at: datetime
    due_on: date
    state: TaskState
    progress: TaskProgress
    completed_at: datetime | None
    reply_id: UUID | None  #: the package of the first reply


def derive_tasks(
    documents: DocumentSet,
    state: DocumentState,
    *,
    times: StatusTimes,
    replies: ReplyIndex,
    now: datetime,
) -> Iterator[OfficeTask]:
    """Yield a task for each recipient that is to act on a document by a due date."""
    for recipient in state.recipients:
        if recipient.due_on is None or not is_standing(state, recipient):
            continue
        if any(map(_is_replacing, recipient.requests)):
            continue
        first = documents.packages[recipient.deliveries[0].package_id]
        reply = replies.find_first(state, recipient.office_id, recipient.restarted_at)
        ends = [reply.sent_at] if reply else []
        if recipient.status_code == COMPLETED_STATUS:
            ends.append(_find_completion_time(recipient, times))
        completed_at = min(ends, default=None)
        yield OfficeTask(
            package=TaskPackage(
                *(first.id, state.document.id, first.sender_office or ""),
                *(first.document_id, first.sign, first.subject, first.weak),
            ),
            office_id=recipient.office_id,
            assigned_at=_find_assignment(documents, recipient).routed_at,
            due_on=recipient.due_on,
            state=determine_task_state(
                recipient.due_on,
                completed_at=completed_at,
                is_returned=is_returned(recipient),
                now=now,
            ),
            progress=TaskProgress.REPLIED if reply else _determine_progress(recipient),
            completed_at=completed_at,
            reply_id=reply.package_id if reply else None,
        )


def determine_task_state(
    due_on: date, *, completed_at: datetime | None, is_returned: bool, now: datetime
) -> TaskState:
    """Return a task's state. A task is due at the end of its due day in Vietnam."""
    is_late = (completed_at or now).astimezone(VIETNAM_TIMEZONE).date() > due_on
    if completed_at is not None:
        return TaskState.COMPLETED_LATE if is_late else TaskState.COMPLETED
    if is_returned:
        return TaskState.RETURNED
    return TaskState.OVERDUE if is_late else TaskState.OPEN


def count_document_outcomes(tasks: Iterable[OfficeTask]) -> tuple[int, int]:
    """Return how many documents were completed on time by all offices, and how many were not.

    Returned tasks are ignored. A document whose outcome is still open is in neither number.
    """
    documents: defaultdict[UUID, set[TaskState]] = defaultdict(set)
    for task in tasks:
        if task.state is not TaskState.RETURNED:
            documents[task.package.document].add(task.state)
    late = {TaskState.OVERDUE, TaskState.COMPLETED_LATE}
    on_time = sum(states == {TaskState.COMPLETED} for states in documents.values())
    return on_time, sum(not late.isdisjoint(states) for states in documents.values())


def _is_replacing(request: RequestState) -> bool:
    """Return whether a request is a replacement that arrived, and was not declined or recalled."""
    is_accepted = request.outcome is not ChangeOutcome.REFUSED and not request.is_withdrawn
    return request.kind is ChangeKind.REPLACE and request.is_delivered and is_accepted


def _find_assignment(documents: DocumentSet, recipient: RecipientState) -> Delivery:
    """Return the first delivery that brought an office a due date."""
    arrived = list(filter(has_arrived, recipient.deliveries))
    return next((d for d in arrived if documents.packages[d.package_id].due_on), arrived[0])


def _find_completion_time(recipient: RecipientState, times: StatusTimes) -> datetime:
    completed = [d for d in recipient.deliveries if d.status_code == COMPLETED_STATUS]
    found = (times.find(d, COMPLETED_STATUS) for d in completed or recipient.deliveries)
    return min(filter(None, found), default=recipient.delivery.routed_at)


def _determine_progress(recipient: RecipientState) -> TaskProgress:
    if recipient.reception not in {ReceptionState.RECEIVED, ReceptionState.RETURNED}:
        return TaskProgress.NOT_RECEIVED
    return _PROGRESS_BY_STATUS.get(recipient.status_code or "", TaskProgress.RECEIVED)
