"""Query the tasks that messages assign to offices, with their due dates and answers.

The due date comes from the requesting message, or from the latest extension by the same sender. The
rules of the message type define when a task is complete.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.tasks.derivation import COMPLETED_STATUS
from axis.delivery.transport.states import DeliveryState
from axis.envelope.types.rules import MessageTypeRules, RankingRules
from axis.store.directory import find_successors
from axis.store.reports import build_arrival_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.types import MESSAGE, STORY
from axis.store.types import select_type_roles

#: The maximum number of keys in one statement.
_BATCH_SIZE: Final = 1000
_ASSIGNMENT_COLUMNS: Final = (
    DELIVERY.c.id,
    DELIVERY.c.package_id,
    DELIVERY.c.office_id,
    DELIVERY.c.address,
    DELIVERY.c.state,
    DELIVERY.c.routed_at,
    DELIVERY.c.confirmed_at,
    MESSAGE.c.due_at,
    MESSAGE.c.sender_office,
    build_arrival_filter().label("has_arrived"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeAssignment:
    """A task assigned to one office, with its due date and answer."""

    story: str  #: key of the case that the request belongs to
    office_id: str
    address: str
    delivery_id: UUID
    package_id: UUID
    sender_office: str  #: the requesting office
    state: DeliveryState
    asked_at: datetime
    due_at: datetime | None  #: after extensions
    asked_due_at: datetime | None = None  #: before extensions
    answered_at: datetime | None = None  #: the completion time, by the rules of the type
    revision: int | None = None  #: the revision of the last answer
    documents: int = 0  #: documents from this office that belong to the same case
    has_arrived: bool = True  #: whether the request has reached the office's mailbox


def select_assignments(
    connection: sa.Connection,
    rules: MessageTypeRules,
    keys: Collection[str],
    *,
    as_of: datetime | None = None,
) -> list[OfficeAssignment]:
    """Return the task assignments in the given cases, sorted by case and office code.

    Args:
        connection: the transaction.
        rules: the rules of the message type, which must define a ranking (``league``).
        keys: the keys of the cases.
        as_of: ignore everything after this time; None: ignore nothing.
    """
    assert rules.league is not None  # noqa: S101  callers look for one
    wanted, found = sorted(set(keys)), list[OfficeAssignment]()
    for start in range(0, len(wanted), _BATCH_SIZE):
        chunk = _AssignmentReader(
            connection, rules, rules.league, wanted[start : start + _BATCH_SIZE], as_of
        )
        found += chunk.read_assignments()
    return sorted(found, key=lambda request: (request.story, request.address))


def find_due_cases(
    connection: sa.Connection, rules: MessageTypeRules, *, since: datetime, until: datetime
) -> list[str]:
    """Return the keys of the cases that are due after ``since`` and no later than ``until``.

    Due dates may have been extended since; :func:`select_assignments` returns the final ones.
    """
    assert rules.league is not None  # noqa: S101  callers look for one
    at = MESSAGE.c.due_at
    steps = [step for step in (rules.league.ask, rules.league.extend) if step]
    query = (
        sa.select(STORY.c.key)
        .join(MESSAGE, MESSAGE.c.package_id == STORY.c.package_id)
        .where(
            MESSAGE.c.type == rules.type,
            MESSAGE.c.step.in_(steps),
            STORY.c.type == rules.type,
            at > sa.literal(since, at.type),
            at <= sa.literal(until, at.type),
        )
        .distinct()
    )
    return [row.key for row in connection.execute(query)]


def find_recent_cases(
    connection: sa.Connection, rules: MessageTypeRules, *, most: int
) -> list[str]:
    """Return the keys of a message type's most recent cases that contain a request.

    ``most`` is the maximum number of keys.
    """
    assert rules.league is not None  # noqa: S101  callers look for one
    query = (
        sa.select(STORY.c.key, sa.func.max(PACKAGE.c.decided_at).label("last"))
        .join(MESSAGE, MESSAGE.c.package_id == STORY.c.package_id)
        .join(PACKAGE, PACKAGE.c.id == STORY.c.package_id)
        .where(
            MESSAGE.c.type == rules.type,
            MESSAGE.c.step == rules.league.ask,
            STORY.c.type == rules.type,
        )
        .group_by(STORY.c.key)
        .order_by(sa.desc("last"))
        .limit(most)
    )
    return [row.key for row in connection.execute(query)]


def list_due_assignments(
    connection: sa.Connection,
    rules: MessageTypeRules,
    *,
    since: datetime,
    until: datetime,
    as_of: datetime,
) -> list[OfficeAssignment]:
    """Return the assignments that are due after ``since`` and no later than ``until``.

    If the type has no rules for requests and answers, every message with a due date is a request to
    all of its receivers.
    """
    if rules.league is not None:
        keys = find_due_cases(connection, rules, since=since, until=until)
        found = select_assignments(connection, rules, keys, as_of=as_of)
    else:
        found = list(_list_implicit_assignments(connection, rules, since, until, as_of))
    return [
        request
        for request in found
        if request.due_at is not None and since < request.due_at <= until
    ]


class _AssignmentReader:
    """A helper that loads the task assignments for a batch of cases."""

    def __init__(
        self,
        connection: sa.Connection,
        rules: MessageTypeRules,
        ranking: RankingRules,
        keys: Sequence[str],
        as_of: datetime | None,
    ) -> None:
        self._connection = connection
        self._rules = rules
        self._ranking = ranking
        self._case_filter = sa.and_(STORY.c.type == rules.type, STORY.c.key.in_(keys))
        self._as_of = as_of

    def read_assignments(self) -> list[OfficeAssignment]:
        extensions = self._select_extensions()
        answers, documents = self._select_answers(), self._count_documents()
        rows = self._select_requests()
        completed = _find_completion_times(self._connection, rows, self._as_of)
        offices = {row.office_id for row in rows}
        successors = find_successors(self._connection, offices, at=self._as_of)
        found: dict[tuple[str, str], OfficeAssignment] = {}
        for row in rows:  # if an office was asked again, the last request counts
            key = (row.key, row.office_id)
            # The successor of an office that merged answers in its place.
            successor = (row.key, successors.get(row.office_id, row.office_id))
            answer = answers.get(key) or answers.get(successor)
            extended = [
                due
                for at, by, due in (*extensions.get(key, ()), *extensions.get(successor, ()))
                if by == row.sender_office and at >= row.routed_at and due
            ]
            found[key] = OfficeAssignment(
                story=row.key,
                office_id=row.office_id,
                address=row.address,
                delivery_id=row.id,
                package_id=row.package_id,
                sender_office=row.sender_office,
                state=DeliveryState(row.state),
                asked_at=row.routed_at,
                due_at=extended[-1] if extended else row.due_at,
                asked_due_at=row.due_at,
                has_arrived=row.has_arrived,
                answered_at=_get_completion_time(
                    self._rules, row, answer, completed.get(row.id), self._as_of
                ),
                revision=answer[1] if answer else None,
                documents=documents.get(key, 0),
            )
        return list(found.values())

    def _select_requests(self) -> Sequence[Any]:
        query = (
            sa.select(STORY.c.key, *_ASSIGNMENT_COLUMNS)
            .join(MESSAGE, MESSAGE.c.package_id == DELIVERY.c.package_id)
            .join(STORY, STORY.c.package_id == DELIVERY.c.package_id)
            .where(self._case_filter, MESSAGE.c.type == self._rules.type)
            .where(
                MESSAGE.c.step == self._ranking.ask, self._build_time_filter(DELIVERY.c.routed_at)
            )
            .where(DELIVERY.c.state != DeliveryState.REDIRECTED.value)
            .order_by(DELIVERY.c.routed_at)
        )
        return self._connection.execute(query).all()

    def _select_extensions(
        self,
    ) -> dict[tuple[str, str], list[tuple[datetime, str, datetime | None]]]:
        """Return the deadline extensions, keyed by case and office.

        Each has its time, its sender and the new due date.
        """
        found: dict[tuple[str, str], list[tuple[datetime, str, datetime | None]]]
        found = defaultdict(list)
        if self._ranking.extend is None:
            return found
        query = (
            sa.select(
                STORY.c.key,
                DELIVERY.c.office_id,
                DELIVERY.c.routed_at,
                MESSAGE.c.sender_office,
                MESSAGE.c.due_at,
            )
            .join(MESSAGE, MESSAGE.c.package_id == DELIVERY.c.package_id)
            .join(STORY, STORY.c.package_id == DELIVERY.c.package_id)
            .where(self._case_filter, MESSAGE.c.type == self._rules.type)
            .where(
                MESSAGE.c.step == self._ranking.extend,
                self._build_time_filter(DELIVERY.c.routed_at),
            )
            .order_by(DELIVERY.c.routed_at)
        )
        for row in self._connection.execute(query):
            extension = (row.routed_at, row.sender_office, row.due_at)
            found[row.key, row.office_id].append(extension)
        return found

    def _select_answers(self) -> dict[tuple[str, str], tuple[datetime, int | None]]:
        """Return the first answer time and the latest revision number, keyed by case and office."""
        query = (
            sa.select(
                STORY.c.key, PACKAGE.c.sender_office, PACKAGE.c.decided_at, MESSAGE.c.revision
            )
            .join(MESSAGE, MESSAGE.c.package_id == PACKAGE.c.id)
            .join(STORY, STORY.c.package_id == PACKAGE.c.id)
            .where(self._case_filter, MESSAGE.c.type == self._rules.type)
            .where(
                MESSAGE.c.step == self._ranking.answer,
                self._build_time_filter(PACKAGE.c.decided_at),
            )
            .order_by(PACKAGE.c.decided_at)
        )
        found: dict[tuple[str, str], tuple[datetime, int | None]] = {}
        for row in self._connection.execute(query):
            key = (row.key, row.sender_office)
            found[key] = (found.get(key, (row.decided_at,))[0], row.revision)
        return found

    def _count_documents(self) -> dict[tuple[str, str], int]:
        query = (
            sa.select(STORY.c.key, PACKAGE.c.sender_office, sa.func.count().label("number"))
            .join(STORY, STORY.c.package_id == PACKAGE.c.id)
            .where(
                self._case_filter, PACKAGE.c.kind.in_(select_type_roles(self._connection).letters)
            )
            .where(self._build_time_filter(PACKAGE.c.decided_at))
            .group_by(STORY.c.key, PACKAGE.c.sender_office)
        )
        rows = self._connection.execute(query)
        return {(row.key, row.sender_office): row.number for row in rows}

    def _build_time_filter(self, at: sa.Column[datetime]) -> sa.ColumnElement[bool]:
        return sa.true() if self._as_of is None else at <= sa.literal(self._as_of, at.type)


def _list_implicit_assignments(
    connection: sa.Connection,
    rules: MessageTypeRules,
    since: datetime,
    until: datetime,
    as_of: datetime,
) -> Iterator[OfficeAssignment]:
    """Yield one assignment per delivery, for message types that define no answer message."""
    at = MESSAGE.c.due_at
    query = (
        sa.select(*_ASSIGNMENT_COLUMNS)
        .join(MESSAGE, MESSAGE.c.package_id == DELIVERY.c.package_id)
        .where(MESSAGE.c.type == rules.type, at > sa.literal(since, at.type))
        .where(at <= sa.literal(until, at.type), DELIVERY.c.state != DeliveryState.REDIRECTED.value)
        .where(DELIVERY.c.routed_at <= sa.literal(as_of, DELIVERY.c.routed_at.type))
    )
    rows = list(connection.execute(query))
    completed = _find_completion_times(connection, rows, as_of)
    for row in rows:
        yield OfficeAssignment(
            story="",
            office_id=row.office_id,
            address=row.address,
            delivery_id=row.id,
            package_id=row.package_id,
            sender_office=row.sender_office,
            state=DeliveryState(row.state),
            asked_at=row.routed_at,
            due_at=row.due_at,
            asked_due_at=row.due_at,
            has_arrived=row.has_arrived,
            answered_at=_get_completion_time(rules, row, None, completed.get(row.id), as_of),
        )


def _find_completion_times(
    connection: sa.Connection, rows: Sequence[Any], as_of: datetime | None
) -> dict[UUID, datetime]:
    """Map each delivery ID to the time of its first status 06 (completed)."""
    found: dict[UUID, datetime] = {}
    packages = sorted({row.package_id for row in rows})
    at = PACKAGE.c.decided_at
    for start in range(0, len(packages), _BATCH_SIZE):
        query = sa.select(PACKAGE.c.about_delivery_id, sa.func.min(at).label("at")).where(
            PACKAGE.c.about_package_id.in_(packages[start : start + _BATCH_SIZE]),
            PACKAGE.c.status_code == COMPLETED_STATUS,
            PACKAGE.c.accepted,
        )
        if as_of is not None:
            query = query.where(at <= sa.literal(as_of, at.type))
        for row in connection.execute(query.group_by(PACKAGE.c.about_delivery_id)):
            found[row.about_delivery_id] = row.at
    return found


def _get_completion_time(
    rules: MessageTypeRules,
    row: Any,
    answer: tuple[datetime, int | None] | None,
    completed_at: datetime | None,
    as_of: datetime | None,
) -> datetime | None:
    """Return when an assignment was completed according to its message type, or None."""
    answered_at = answer[0] if answer else None
    match rules.deadline.done if rules.deadline else "answered":
        case "confirmed":
            at: datetime | None = row.confirmed_at
            return None if at is None or (as_of is not None and at > as_of) else at
        case "completed":
            known = [
                timestamp for timestamp in (answered_at, completed_at) if timestamp is not None
            ]
            return min(known, default=None)
        case _:
            return answered_at
