"""Store messages of non-edXML types, their revisions, and the cases of packages.

A case (table ``story``) is identified by a message type and a key, such as the code of a task.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.store.bulk import insert_rows
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.types import MESSAGE, STORY

#: A series of revisions: message type, sending office, key.
RevisionSeries = tuple[str, str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageRecord:
    """The type, version and other metadata of the message in a package."""

    package_id: UUID
    type: str
    version: str
    sender_office: str
    content: bytes  #: SHA-256 of the canonical payload
    step: str | None = None
    order_key: str | None = None
    revision: int | None = None
    due_at: datetime | None = None
    facts: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class MessageRevision:
    """An accepted revision of a message."""

    number: int
    package_id: UUID
    content: bytes


def insert_messages(connection: sa.Connection, messages: Sequence[MessageRecord]) -> None:
    """Insert the message records of accepted packages.

    Raises:
        sqlalchemy.exc.IntegrityError: another process accepted one of the revisions meanwhile; the
            transaction must be rolled back.
    """
    if messages:
        insert_rows(connection, MESSAGE, [asdict(message) for message in messages])


def insert_package_cases(
    connection: sa.Connection, stories: Mapping[UUID, Collection[tuple[str, str]]]
) -> None:
    """Record which cases (groups of related messages) each package belongs to."""
    rows = [
        {"package_id": package_id, "type": name, "key": key}
        for package_id, named in stories.items()
        for name, key in sorted(named)
    ]
    insert_rows(connection, STORY, rows)


def list_revisions(
    connection: sa.Connection, series: Iterable[RevisionSeries]
) -> dict[RevisionSeries, list[MessageRevision]]:
    """Return the accepted revisions of each message series, in order."""
    wanted = set(series)
    c = MESSAGE.c
    query = (
        sa.select(c.type, c.sender_office, c.order_key, c.revision, c.package_id, c.content)
        .where(
            c.order_key.in_({key for _, _, key in wanted}),
            c.type.in_({name for name, _, _ in wanted}),
            c.sender_office.in_({office for _, office, _ in wanted}),
        )
        .order_by(c.revision)
    )
    found: dict[RevisionSeries, list[MessageRevision]] = {}
    for row in connection.execute(query):
        key = (row.type, row.sender_office, row.order_key)
        if key in wanted:
            found.setdefault(key, []).append(
                MessageRevision(row.revision, row.package_id, row.content)
            )
    return found


def find_messages(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, MessageRecord]:
    """Return the message records for the given package IDs.

    Packages without a message record are omitted.
    """
    names = MessageRecord.__slots__
    query = sa.select(*(MESSAGE.c[name] for name in names)).where(
        MESSAGE.c.package_id.in_(package_ids)
    )
    return {
        row.package_id: MessageRecord(**{**row._asdict(), "facts": row.facts or {}})
        for row in connection.execute(query)
    }


def list_package_cases(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, list[tuple[str, str]]]:
    """Return the cases (groups of related messages) that each package belongs to."""
    found: dict[UUID, list[tuple[str, str]]] = {}
    query = sa.select(STORY).where(STORY.c.package_id.in_(package_ids))
    for row in connection.execute(query.order_by(STORY.c.type, STORY.c.key)):
        found.setdefault(row.package_id, []).append((row.type, row.key))
    return found


def list_case_packages(
    connection: sa.Connection, stories: Collection[tuple[str, str]], *, limit: int
) -> list[UUID]:
    """Return the IDs of the packages that belong to any of the given cases."""
    if not stories:
        return []
    either = sa.or_(
        *(sa.and_(STORY.c.key == key, STORY.c.type == name) for name, key in sorted(stories))
    )
    query = sa.select(STORY.c.package_id).where(either).distinct().limit(limit)
    return [row.package_id for row in connection.execute(query)]


def find_cases_by_key(connection: sa.Connection, key: str) -> list[tuple[str, str]]:
    """Return the cases that have a given key, such as a task code."""
    query = sa.select(STORY.c.type, STORY.c.key).where(STORY.c.key == key).distinct()
    return [(row.type, row.key) for row in connection.execute(query.order_by(STORY.c.type))]


@dataclass(frozen=True, slots=True, kw_only=True)
class UndeliveredMessage:
    """A message that has not reached its receiver.

    It is either still in transit, or it was refused and has not been resent.
    """

    type: str
    number: str | None
    revision: int | None
    step: str | None
    sender: str | None
    sender_office: str | None
    recipient: str | None  #: None if it was refused
    since: datetime
    state: str  #: the state of the delivery, or ``refused``
    cause: str | None  #: the cause of the delivery's state, or the refusal's code
    package_id: UUID
    facts: Mapping[str, Any]  #: the facts of the refusal, for its error message


def list_undelivered_messages(
    connection: sa.Connection, name: str, *, refused_since: datetime
) -> Iterator[UndeliveredMessage]:
    """Yield the undelivered messages of a given type.

    Unfinished messages come before refused ones. Both groups are sorted by time, oldest first.

    Args:
        connection: the transaction.
        name: the message type.
        refused_since: messages that were refused earlier are left out.
    """
    unfinished = (
        sa.select(
            MESSAGE.c.revision,
            MESSAGE.c.step,
            MESSAGE.c.order_key,
            PACKAGE.c.sign,
            PACKAGE.c.sender,
            PACKAGE.c.sender_office,
            DELIVERY.c.address,
            DELIVERY.c.routed_at,
            DELIVERY.c.state,
            DELIVERY.c.held_reason,
            PACKAGE.c.id,
        )
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .join(MESSAGE, MESSAGE.c.package_id == PACKAGE.c.id)
        .where(DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES), MESSAGE.c.type == name)
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
    )
    for row in connection.execute(unfinished):
        yield UndeliveredMessage(
            type=name,
            number=row.order_key or row.sign,
            revision=row.revision,
            step=row.step,
            sender=row.sender,
            sender_office=row.sender_office,
            recipient=row.address,
            since=row.routed_at,
            state=row.state,
            cause=row.held_reason,
            package_id=row.id,
            facts={},
        )
    refused = (
        sa.select(PACKAGE)
        .where(
            PACKAGE.c.kind == name,
            PACKAGE.c.accepted.is_(False),
            PACKAGE.c.decided_at >= sa.literal(refused_since, PACKAGE.c.decided_at.type),
            ~_build_resent_filter(),
        )
        .order_by(PACKAGE.c.decided_at, PACKAGE.c.id)
    )
    for row in connection.execute(refused):
        if row.refusal["code"] == "order.revision-known":
            continue  # an accepted message has the same content
        yield UndeliveredMessage(
            type=name,
            number=row.sign,
            revision=row.refusal["facts"].get("revision"),
            step=None,
            sender=row.sender,
            sender_office=row.sender_office,
            recipient=None,
            since=row.decided_at,
            state="refused",
            cause=row.refusal["code"],
            package_id=row.id,
            facts=row.refusal["facts"],
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedPackageCount:
    """The number of refused packages for one sender, message type and error code.

    Packages that were later resent successfully are not counted.
    """

    type: str
    sender: str  #: the sender code in the packages
    code: str  #: the error code of the refusal
    packages: int


def count_refused_packages(
    connection: sa.Connection,
    kinds: Collection[str],
    *,
    since: datetime,
    until: datetime,
    as_of: datetime,
) -> list[RefusedPackageCount]:
    """Count the packages that were refused in a period and never resent successfully.

    Args:
        connection: the transaction.
        kinds: the message types.
        since: start of the period.
        until: end of the period, excluded.
        as_of: packages accepted after this time do not count.
    """
    at = PACKAGE.c.decided_at
    query = sa.select(
        PACKAGE.c.kind, PACKAGE.c.sender, PACKAGE.c.refusal, PACKAGE.c.document_id, PACKAGE.c.sign
    ).where(
        PACKAGE.c.accepted.is_(False),
        at >= sa.literal(since, at.type),
        at < sa.literal(until, at.type),
        PACKAGE.c.kind.in_(kinds),
        ~_build_resent_filter(as_of),
    )
    # A message that was refused several times counts once, with the last reason.
    found: dict[tuple[str, ...], tuple[str, str, str]] = {}
    for number, row in enumerate(connection.execute(query.order_by(at))):
        code, sender = row.refusal["code"], row.sender or ""
        if code != "order.revision-known":  # otherwise an accepted message has the same content
            key = (row.kind, sender, row.document_id or str(number), row.sign)
            found[key] = (row.kind, sender, code)
    return [
        RefusedPackageCount(type=kind, sender=sender, code=code, packages=packages)
        for (kind, sender, code), packages in sorted(Counter(found.values()).items())
    ]


def _build_resent_filter(as_of: datetime | None = None) -> sa.Exists:
    """Build the condition that the message in a refused package was accepted in another package.

    A DocumentId can be reused, so the sender or its system must match too, and any number.
    """
    c, other = PACKAGE.c, PACKAGE.alias("other").c
    return sa.exists().where(
        other.document_id == c.document_id,
        other.kind == c.kind,
        other.accepted,
        sa.or_(other.sender == c.sender, other.system_id == c.system_id),
        sa.or_(other.sign == c.sign, c.sign.is_(None)),
        sa.true() if as_of is None else other.decided_at <= as_of,
    )
