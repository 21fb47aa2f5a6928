"""Decide which documents are tasks, and determine the state of each task.

A document with a due date is one task for each recipient office, however many packages and
deliveries it takes. All reports and pages that count due dates use :func:`derive_tasks`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from enum import StrEnum
from typing import Final, NamedTuple
from uuid import UUID

from axis import VIETNAM_TIMEZONE
from axis.delivery.replies import is_number_name
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    REGISTERED_STATUSES,
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.envelope.values import BusinessType

COMPLETED_STATUS: Final = "06"
#: Returns the ids of an office and of all its successors.
LineageLookup = Callable[[str], Collection[str]]

_CANCELLING_KINDS: Final = STOPPING_CHANGE_KINDS | {ChangeKind.REPLACE}
_CANCELLED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.REDIRECTED})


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
    """A package of a document that has a due date in at least one of its packages."""

    id: UUID
    document: UUID  #: the id of the document that it is part of
    sender_office: str
    document_id: str | None
    sign: str | None
    subject: str | None
    business_type: int | None
    received_at: datetime
    due_on: date | None  #: None if it is before the date of issue
    names: Sequence[str]  #: the names by which replies can cite it


class TaskDelivery(NamedTuple):
    """A delivery of a :class:`TaskPackage`."""

    id: UUID
    package_id: UUID
    office_id: str
    address: str
    routed_at: datetime
    final_state: DeliveryState | None  #: None if it was still pending


class TaskReply(NamedTuple):
    """A document that cites another one, on its way to one of its recipients."""

    package_id: UUID
    received_at: datetime
    delivery_id: UUID | None
    recipient_id: str | None
    routed_at: datetime | None


class ReportedStatus(NamedTuple):
    """A business status, and the time at which it reached the axis."""

    code: str
    at: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskRecords:
    """The records of some documents, without anything that happened after ``as_of``."""

    as_of: datetime
    packages: Mapping[UUID, TaskPackage]
    deliveries: Sequence[TaskDelivery]
    statuses: Mapping[UUID, Sequence[ReportedStatus]] = field(default_factory=dict)  #: by delivery
    #: by the delivery that they concern, including the deliveries of replies
    requests: Mapping[UUID, Sequence[ChangeRequestRecord]] = field(default_factory=dict)
    #: by the cited name and the replying office
    replies: Mapping[tuple[str, str], Sequence[TaskReply]] = field(default_factory=dict)
    #: by document and office, the updates that added the office
    additions: Mapping[tuple[UUID, str], Sequence[UUID]] = field(default_factory=dict)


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
    records: TaskRecords, lineage_of: LineageLookup, now: datetime
) -> Iterator[OfficeTask]:
    """Yield one task for each document with a due date and each office that is to act on it."""
    for office_id, deliveries in _group_deliveries(records, lineage_of):
        if task := _derive_task(records, office_id, deliveries, lineage_of, now):
            yield task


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


def _group_deliveries(
    records: TaskRecords, lineage_of: LineageLookup
) -> Iterator[tuple[str, list[TaskDelivery]]]:
    """Yield the deliveries that are still in force for each document and office, oldest first.

    If an office has closed, later packages go to its successor but belong to the same task.
    """
    deliveries = sorted(records.deliveries, key=lambda delivery: delivery.routed_at)
    asked = _find_asked_offices(records)
    groups: defaultdict[tuple[UUID, str], list[TaskDelivery]] = defaultdict(list)
    addressees: dict[tuple[UUID, str], str] = {}
    for delivery in deliveries:
        package = records.packages[delivery.package_id]
        requests = records.requests.get(delivery.id, ())
        if (
            package.business_type == BusinessType.RECALL
            or delivery.final_state in _CANCELLED_STATES
            or _is_withdrawn(delivery.routed_at, requests, _CANCELLING_KINDS, records.as_of)
        ):
            continue
        offices = asked.get((package.id, delivery.office_id))
        if offices is None or package.business_type != BusinessType.UPDATE:
            first = addressees.setdefault((package.document, delivery.address), delivery.office_id)
            is_same = first == delivery.office_id or delivery.office_id in lineage_of(first)
            offices = {first if is_same else delivery.office_id}
        for office_id in offices:
            groups[package.document, office_id].append(delivery)
    return ((office_id, group) for (_, office_id), group in groups.items())


def _find_asked_offices(records: TaskRecords) -> dict[tuple[UUID, str], set[str]]:
    """Map each change and its recipient to the offices whose tasks it updates.

    The set is empty if the change only tells the recipient that it has been removed.
    """
    asked: dict[tuple[UUID, str], set[str]] = {}
    for delivery in records.deliveries if records.requests else ():
        for request in records.requests.get(delivery.id, ()):
            offices = asked.setdefault((request.package_id, request.office_id), set())
            if request.kind is ChangeKind.UPDATE and delivery.final_state not in _CANCELLED_STATES:
                offices.add(delivery.office_id)
    return asked


def _is_withdrawn(
    routed_at: datetime,
    requests: Iterable[ChangeRequestRecord],
    kinds: Collection[ChangeKind],
    as_of: datetime,
) -> bool:
    """Return whether a request has withdrawn a delivery, and was neither refused nor overridden.

    The sender overrides a settled request by submitting the package again.
    """
    for request in requests:
        settled_at = request.answered_at or request.asked_at
        is_settled = request.outcome is not ChangeOutcome.PENDING and settled_at <= as_of
        is_void = request.outcome is ChangeOutcome.REFUSED or settled_at < routed_at
        if request.kind in kinds and not (is_settled and is_void):
            return True
    return False


def _derive_task(
    records: TaskRecords,
    office_id: str,
    deliveries: Sequence[TaskDelivery],
    lineage_of: LineageLookup,
    now: datetime,
) -> OfficeTask | None:
    packages = [records.packages[delivery.package_id] for delivery in deliveries]
    first = packages[0]
    added_by = records.additions.get((first.document, office_id), ())
    packages += [records.packages[key] for key in added_by if key in records.packages]
    # The latest package with a due date decides, so an update without one changes nothing.
    dated = [(package.received_at, package.due_on) for package in packages if package.due_on]
    if not dated:
        return None
    _, due_on = max(dated)
    statuses = [status for item in deliveries for status in records.statuses.get(item.id, ())]
    reply = _find_first_reply(records, packages, office_id, lineage_of)
    times = [status.at for status in statuses if status.code == COMPLETED_STATUS]
    completed_at = min([*times, reply.received_at] if reply else times, default=None)
    is_returned = completed_at is None and _is_returned(records, deliveries, statuses)
    return OfficeTask(
        package=first,
        office_id=office_id,
        assigned_at=next(
            (d.routed_at for d in deliveries if records.packages[d.package_id].due_on),
            deliveries[0].routed_at,
        ),
        due_on=due_on,
        state=determine_task_state(
            due_on, completed_at=completed_at, is_returned=is_returned, now=now
        ),
        progress=TaskProgress.REPLIED if reply else _determine_progress(deliveries, statuses),
        completed_at=completed_at,
        reply_id=reply.package_id if reply else None,
    )


def _find_first_reply(
    records: TaskRecords, packages: Sequence[TaskPackage], office_id: str, lineage_of: LineageLookup
) -> TaskReply | None:
    """Return the first reply by an office or its successors that has not been recalled.

    Different offices use the same numbers, so a reply that cites a number and a date counts only if
    it is addressed to the document's sender.
    """
    if not records.replies:
        return None
    replies = [
        reply
        for package in packages
        for name in package.names
        for author in lineage_of(office_id)
        for reply in records.replies.get((name, author), ())
        if reply.received_at >= package.received_at
        and (not is_number_name(name) or reply.recipient_id in lineage_of(package.sender_office))
        and not _is_recalled(records, reply)
    ]
    return min(replies, key=lambda reply: reply.received_at, default=None)


def _is_recalled(records: TaskRecords, reply: TaskReply) -> bool:
    if reply.delivery_id is None or reply.routed_at is None:
        return False
    requests = records.requests.get(reply.delivery_id, ())
    return _is_withdrawn(reply.routed_at, requests, STOPPING_CHANGE_KINDS, records.as_of)


def _is_returned(
    records: TaskRecords, deliveries: Sequence[TaskDelivery], statuses: Sequence[ReportedStatus]
) -> bool:
    """Return whether an office has returned a document, and has not been sent it again since."""
    if all(delivery.final_state is DeliveryState.REFUSED for delivery in deliveries):
        return True
    returned_at = max((at for code, at in statuses if code == REFUSED_STATUS), default=None)
    if returned_at is None or any(code in REGISTERED_STATUSES for code, _ in statuses):
        return False
    return all(
        delivery.routed_at <= returned_at
        or records.packages[delivery.package_id].business_type == BusinessType.UPDATE
        for delivery in deliveries
    )


def _determine_progress(
    deliveries: Sequence[TaskDelivery], statuses: Sequence[ReportedStatus]
) -> TaskProgress:
    """Return the step of the highest status, whatever the order in which the statuses arrived."""
    if statuses:
        return _PROGRESS_BY_STATUS.get(max(statuses).code, TaskProgress.RECEIVED)
    is_received = any(delivery.final_state is DeliveryState.CONFIRMED for delivery in deliveries)
    return TaskProgress.RECEIVED if is_received else TaskProgress.NOT_RECEIVED
