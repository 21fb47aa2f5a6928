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

from axis.delivery.states import State
from axis.envelope.types.rules import League, Rules
from axis.store.directory import successors_of
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.types import MESSAGE, STORY
from axis.store.types import roles

COMPLETED: Final = "06"
#: The maximum number of keys in one statement.
_CHUNK: Final = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """A task assigned to one office, with its due date and answer."""

    story: str  #: key of the case that the request belongs to
    office_id: str
    address: str
    delivery_id: UUID
    package_id: UUID
    sender_office: str  #: the requesting office
    state: State
    asked_at: datetime
    due_at: datetime | None  #: after extensions
    asked_due_at: datetime | None = None  #: before extensions
    answered_at: datetime | None = None  #: the completion time, by the rules of the type
    revision: int | None = None  #: the revision of the last answer
    documents: int = 0  #: documents from this office that belong to the same case


def assignments(
    connection: sa.Connection, rules: Rules, keys: Collection[str], *, as_of: datetime | None = None
) -> list[Assignment]:
    """Return the assignments of the given cases, sorted by case and office code.

    Args:
        connection: the transaction.
        rules: the rules of the message type, which must define a ranking (``league``).
        keys: the keys of the cases.
        as_of: ignore everything after this time; None: ignore nothing.
    """
    assert rules.league is not None  # noqa: S101  callers look for one
    wanted, found = sorted(set(keys)), list[Assignment]()
    for start in range(0, len(wanted), _CHUNK):
        chunk = _Chunk(connection, rules, rules.league, wanted[start : start + _CHUNK], as_of)
        found += chunk.assignments()
    return sorted(found, key=lambda request: (request.story, request.address))


def stories_due(
    connection: sa.Connection, rules: Rules, *, since: datetime, until: datetime
) -> list[str]:
    """Return the keys of cases with a due date after ``since``, up to ``until``.

    Due dates may have been extended since; :func:`assignments` returns the final ones.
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


def stories_open(connection: sa.Connection, rules: Rules, *, most: int) -> list[str]:
    """Return the keys of the newest ``most`` cases of a type that contain a request."""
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


def due_between(
    connection: sa.Connection, rules: Rules, *, since: datetime, until: datetime, as_of: datetime
) -> list[Assignment]:
    """Return the assignments that are due after ``since``, up to ``until``.

    If the type has no rules for requests and answers, every message with a due date is a request to
    all of its receivers.
    """
    if rules.league is not None:
        keys = stories_due(connection, rules, since=since, until=until)
        found = assignments(connection, rules, keys, as_of=as_of)
    else:
        found = list(_received(connection, rules, since, until, as_of))
    return [
        request
        for request in found
        if request.due_at is not None and since < request.due_at <= until
    ]


class _Chunk:
    """A reader of the assignments for one batch of cases of a message type."""

    def __init__(
        self,
        connection: sa.Connection,
        rules: Rules,
        ranking: League,
        keys: Sequence[str],
        as_of: datetime | None,
    ) -> None:
        self._connection = connection
        self._rules = rules
        self._league = ranking
        self._here = sa.and_(STORY.c.type == rules.type, STORY.c.key.in_(keys))
        self._as_of = as_of

    def assignments(self) -> list[Assignment]:
        extensions = self._given()
        answers, documents = self._answers(), self._documents()
        rows = self._asks()
        completed = _completed(self._connection, rows, self._as_of)
        offices = {row.office_id for row in rows}
        successors = successors_of(self._connection, offices, at=self._as_of)
        found: dict[tuple[str, str], Assignment] = {}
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
            found[key] = Assignment(
                story=row.key,
                office_id=row.office_id,
                address=row.address,
                delivery_id=row.id,
                package_id=row.package_id,
                sender_office=row.sender_office,
                state=State(row.state),
                asked_at=row.routed_at,
                due_at=extended[-1] if extended else row.due_at,
                asked_due_at=row.due_at,
                answered_at=_done(self._rules, row, answer, completed.get(row.id), self._as_of),
                revision=answer[1] if answer else None,
                documents=documents.get(key, 0),
            )
        return list(found.values())

    def _asks(self) -> Sequence[Any]:
        query = (
            sa.select(
                STORY.c.key,
                DELIVERY.c.id,
                DELIVERY.c.package_id,
                DELIVERY.c.office_id,
                DELIVERY.c.address,
                DELIVERY.c.state,
                DELIVERY.c.routed_at,
                DELIVERY.c.confirmed_at,
                MESSAGE.c.due_at,
                MESSAGE.c.sender_office,
            )
            .join(MESSAGE, MESSAGE.c.package_id == DELIVERY.c.package_id)
            .join(STORY, STORY.c.package_id == DELIVERY.c.package_id)
            .where(self._here, MESSAGE.c.type == self._rules.type)
            .where(MESSAGE.c.step == self._league.ask, self._until(DELIVERY.c.routed_at))
            .where(DELIVERY.c.state != State.REDIRECTED.value)
            .order_by(DELIVERY.c.routed_at)
        )
        return self._connection.execute(query).all()

    def _given(self) -> dict[tuple[str, str], list[tuple[datetime, str, datetime | None]]]:
        """Return the time, sender and new due date of deadline extensions, by case and office."""
        found: dict[tuple[str, str], list[tuple[datetime, str, datetime | None]]]
        found = defaultdict(list)
        if self._league.extend is None:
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
            .where(self._here, MESSAGE.c.type == self._rules.type)
            .where(MESSAGE.c.step == self._league.extend, self._until(DELIVERY.c.routed_at))
            .order_by(DELIVERY.c.routed_at)
        )
        for row in self._connection.execute(query):
            extension = (row.routed_at, row.sender_office, row.due_at)
            found[row.key, row.office_id].append(extension)
        return found

    def _answers(self) -> dict[tuple[str, str], tuple[datetime, int | None]]:
        """Return the time of the first answer and the last revision, by case and office."""
        query = (
            sa.select(
                STORY.c.key, PACKAGE.c.sender_office, PACKAGE.c.decided_at, MESSAGE.c.revision
            )
            .join(MESSAGE, MESSAGE.c.package_id == PACKAGE.c.id)
            .join(STORY, STORY.c.package_id == PACKAGE.c.id)
            .where(self._here, MESSAGE.c.type == self._rules.type)
            .where(MESSAGE.c.step == self._league.answer, self._until(PACKAGE.c.decided_at))
            .order_by(PACKAGE.c.decided_at)
        )
        found: dict[tuple[str, str], tuple[datetime, int | None]] = {}
        for row in self._connection.execute(query):
            key = (row.key, row.sender_office)
            found[key] = (found.get(key, (row.decided_at,))[0], row.revision)
        return found

    def _documents(self) -> dict[tuple[str, str], int]:
        query = (
            sa.select(STORY.c.key, PACKAGE.c.sender_office, sa.func.count().label("number"))
            .join(STORY, STORY.c.package_id == PACKAGE.c.id)
            .where(self._here, PACKAGE.c.kind.in_(roles(self._connection).letters))
            .where(self._until(PACKAGE.c.decided_at))
            .group_by(STORY.c.key, PACKAGE.c.sender_office)
        )
        rows = self._connection.execute(query)
        return {(row.key, row.sender_office): row.number for row in rows}

    def _until(self, at: sa.Column[datetime]) -> sa.ColumnElement[bool]:
        return sa.true() if self._as_of is None else at <= sa.literal(self._as_of, at.type)


def _received(
    connection: sa.Connection, rules: Rules, since: datetime, until: datetime, as_of: datetime
) -> Iterator[Assignment]:
    """Yield assignments for the deliveries of message types that have no answer messages."""
    at = MESSAGE.c.due_at
    query = (
        sa.select(
            DELIVERY.c.id,
            DELIVERY.c.package_id,
            DELIVERY.c.office_id,
            DELIVERY.c.address,
            DELIVERY.c.state,
            DELIVERY.c.routed_at,
            DELIVERY.c.confirmed_at,
            MESSAGE.c.due_at,
            MESSAGE.c.sender_office,
        )
        .join(MESSAGE, MESSAGE.c.package_id == DELIVERY.c.package_id)
        .where(MESSAGE.c.type == rules.type, at > sa.literal(since, at.type))
        .where(at <= sa.literal(until, at.type), DELIVERY.c.state != State.REDIRECTED.value)
        .where(DELIVERY.c.routed_at <= sa.literal(as_of, DELIVERY.c.routed_at.type))
    )
    rows = list(connection.execute(query))
    completed = _completed(connection, rows, as_of)
    for row in rows:
        yield Assignment(
            story="",
            office_id=row.office_id,
            address=row.address,
            delivery_id=row.id,
            package_id=row.package_id,
            sender_office=row.sender_office,
            state=State(row.state),
            asked_at=row.routed_at,
            due_at=row.due_at,
            asked_due_at=row.due_at,
            answered_at=_done(rules, row, None, completed.get(row.id), as_of),
        )


def _completed(
    connection: sa.Connection, rows: Sequence[Any], as_of: datetime | None
) -> dict[UUID, datetime]:
    """Map each delivery ID to the time of its first status 06 (completed)."""
    found: dict[UUID, datetime] = {}
    packages = sorted({row.package_id for row in rows})
    at = PACKAGE.c.decided_at
    for start in range(0, len(packages), _CHUNK):
        query = sa.select(PACKAGE.c.about_delivery_id, sa.func.min(at).label("at")).where(
            PACKAGE.c.about_package_id.in_(packages[start : start + _CHUNK]),
            PACKAGE.c.status_code == COMPLETED,
            PACKAGE.c.accepted,
        )
        if as_of is not None:
            query = query.where(at <= sa.literal(as_of, at.type))
        for row in connection.execute(query.group_by(PACKAGE.c.about_delivery_id)):
            found[row.about_delivery_id] = row.at
    return found


def _done(
    rules: Rules,
    row: Any,
    answer: tuple[datetime, int | None] | None,
    completed_at: datetime | None,
    as_of: datetime | None,
) -> datetime | None:
    """Return the completion time of an assignment under the type's rules, or None."""
    answered_at = answer[0] if answer else None
    match rules.deadline.done if rules.deadline else "answered":
        case "confirmed":
            at: datetime | None = row.confirmed_at
            return None if at is None or (as_of is not None and at > as_of) else at
        case "completed":
            known = [timestamp for timestamp in (answered_at, completed_at) if timestamp is not None]
            return min(known, default=None)
        case _:
            return answered_at
