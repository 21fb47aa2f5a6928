"""Find bodies that can be purged, and record purges and legal holds."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.national.records import CLOSED_HELD_STATES
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.engine import open_pooled_connection
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE, LEGAL_HOLD
from axis.store.tables.detached_attachments import PART
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.tables.peers import PEER_HELD_ITEM


@dataclass(frozen=True, slots=True, kw_only=True)
class PurgeableBody:
    """The digest and size of a package body that is to be purged."""

    package_id: UUID
    digest: bytes
    size_bytes: int


#: Exactly the condition of the partial index, so that both databases use that index.
_NOT_PURGED_CONDITION = sa.text("not package.purged")

_HOLDS: Final = sa.select(LEGAL_HOLD.c.package_id).where(LEGAL_HOLD.c.lifted_at.is_(None))
_HELD_DOCUMENTS: Final = _HOLDS.union(
    sa.select(DOCUMENT_LINK.c.document_id).where(
        DOCUMENT_LINK.c.package_id.in_(_HOLDS), DOCUMENT_LINK.c.is_part
    )
).subquery()
#: A hold on any package keeps its whole document, including the changes that arrive later.
_SELECT_HELD: Final = sa.select(*_HELD_DOCUMENTS.c).union(
    sa.select(DOCUMENT_LINK.c.package_id).where(
        DOCUMENT_LINK.c.document_id.in_(sa.select(*_HELD_DOCUMENTS.c))
    )
)


def list_purgeable_bodies(
    connection: sa.Connection, *, kind: str | None, accepted: bool, before: datetime, limit: int
) -> list[PurgeableBody]:
    """Return the package bodies that can be purged.

    A body can be purged if its package is old enough, finished, not under legal hold, and not held
    by a VXP link.

    Args:
        connection: the transaction.
        kind: the message type; None for packages whose type could not be read.
        accepted: the verdict.
        before: the package was validated, and all its deliveries ended, before this time.
        limit: the maximum number of packages; the oldest come first.
    """
    query = (
        sa.select(PACKAGE.c.id, PACKAGE.c.digest, PACKAGE.c.size_bytes)
        .where(*_build_purgeable_conditions(kind, accepted=accepted, before=before))
        .order_by(PACKAGE.c.decided_at, PACKAGE.c.id)
        .limit(limit)
    )
    return [
        PurgeableBody(package_id=row.id, digest=row.digest, size_bytes=row.size_bytes)
        for row in connection.execute(query)
    ]


def count_purgeable_bodies(
    connection: sa.Connection, *, kind: str | None, accepted: bool, before: datetime
) -> tuple[int, int]:
    """Return the number and total size of the bodies that can be purged."""
    query = sa.select(
        sa.func.count(), sa.func.coalesce(sa.func.sum(PACKAGE.c.size_bytes), 0)
    ).where(*_build_purgeable_conditions(kind, accepted=accepted, before=before))
    count, size_bytes = connection.execute(query).one()
    return int(count), int(size_bytes)


def _build_purgeable_conditions(
    kind: str | None, *, accepted: bool, before: datetime
) -> tuple[sa.ColumnElement[bool], ...]:
    unfinished = sa.exists().where(
        DELIVERY.c.package_id == PACKAGE.c.id, DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES)
    )
    recently_ended = sa.exists().where(
        DELIVERY.c.package_id == PACKAGE.c.id,
        sa.func.coalesce(DELIVERY.c.confirmed_at, DELIVERY.c.ended_at) >= before,
    )
    return (
        PACKAGE.c.decided_at < before,
        PACKAGE.c.accepted.is_(accepted),
        PACKAGE.c.kind == kind if kind is not None else PACKAGE.c.kind.is_(None),
        sa.literal_column(_NOT_PURGED_CONDITION.text, sa.Boolean),
        ~unfinished,
        ~recently_ended,
        sa.func.coalesce(PACKAGE.c.about_package_id, PACKAGE.c.id).not_in(_SELECT_HELD),
        PACKAGE.c.id.not_in(_HOLDS),
        ~sa.exists().where(
            PEER_HELD_ITEM.c.package_id == PACKAGE.c.id,
            PEER_HELD_ITEM.c.state.not_in(CLOSED_HELD_STATES),
        ),
    )


def mark_bodies_purged(
    connection: sa.Connection, bodies: Sequence[PurgeableBody], *, retention: str, at: datetime
) -> None:
    """Mark package bodies as purged so that they are no longer served."""
    if bodies:
        connection.execute(
            sa.update(PACKAGE)
            .where(PACKAGE.c.id.in_([body.package_id for body in bodies]))
            .values(purged=True)
        )
        connection.execute(
            sa.insert(BODY_PURGE),
            [
                {
                    "package_id": body.package_id,
                    "digest": body.digest,
                    "retention": retention,
                    "recorded_at": at,
                }
                for body in bodies
            ],
        )


def list_pending_removals(
    connection: sa.Connection, *, after: UUID | None, limit: int
) -> list[tuple[UUID, bytes, bool]]:
    """Return the purged packages whose files have not been marked as deleted yet.

    Each item also says whether another package or an attachment shares the file.
    """
    other = PACKAGE.alias("other")
    needed = (
        sa.exists()
        .where(other.c.digest == BODY_PURGE.c.digest, other.c.id != BODY_PURGE.c.package_id)
        .where(~sa.exists(sa.text("1 from body_purge b where b.package_id = other.id")))
    )
    # an attachment with the same bytes
    attachment = sa.exists().where(PART.c.digest == BODY_PURGE.c.digest)
    query = (
        sa.select(
            BODY_PURGE.c.package_id, BODY_PURGE.c.digest, sa.or_(needed, attachment).label("needed")
        )
        .where(BODY_PURGE.c.removed_at.is_(None))
        .order_by(BODY_PURGE.c.package_id)
        .limit(limit)
    )
    if after is not None:
        query = query.where(BODY_PURGE.c.package_id > after)
    return [(row.package_id, row.digest, row.needed) for row in connection.execute(query)]


def mark_bodies_removed(
    connection: sa.Connection, package_ids: Sequence[UUID], *, at: datetime
) -> None:
    """Record that the files of purged packages have been deleted."""
    if package_ids:
        connection.execute(
            sa.update(BODY_PURGE)
            .where(BODY_PURGE.c.package_id.in_(package_ids))
            .values(removed_at=at)
        )


def is_body_purged(connection: sa.Connection, package_id: UUID) -> bool:
    """Return whether the body of a package was purged."""
    return bool(filter_purged_packages(connection, [package_id]))


def filter_purged_packages(connection: sa.Connection, package_ids: Collection[UUID]) -> set[UUID]:
    """Return the IDs of the given packages whose bodies were purged."""
    query = sa.select(BODY_PURGE.c.package_id).where(BODY_PURGE.c.package_id.in_(package_ids))
    return set(connection.scalars(query))


def undo_body_purge(connection: sa.Connection, package_ids: Collection[UUID]) -> None:
    """Clear the purge mark from packages whose bodies have been stored again."""
    connection.execute(sa.delete(BODY_PURGE).where(BODY_PURGE.c.package_id.in_(package_ids)))
    connection.execute(sa.update(PACKAGE).where(PACKAGE.c.id.in_(package_ids)).values(purged=False))


def filter_purged_digests(connection: sa.Connection, digests: Collection[bytes]) -> set[bytes]:
    """Return those of the given digests that belong to at least one purged package."""
    query = sa.select(BODY_PURGE.c.digest).where(BODY_PURGE.c.digest.in_(digests))
    return {bytes(digest) for digest in connection.scalars(query)}


def iter_content_digests(engine: sa.Engine, *, is_purged: bool) -> Iterator[bytes]:
    """Yield the digests of the content that is still needed, or of all that has been purged."""
    needed = sa.union(
        sa.select(PACKAGE.c.digest).where(_NOT_PURGED_CONDITION),
        sa.select(PART.c.digest).where(PART.c.ended_at.is_(None)),
    ).subquery()
    query = sa.select(needed)
    purged = sa.select(BODY_PURGE.c.digest).except_(query)
    with open_pooled_connection(engine) as connection:
        connection.execution_options(is_unlocked=True, yield_per=10_000)
        yield from map(bytes, connection.scalars(purged if is_purged else query))


def find_legal_holds(connection: sa.Connection, package_ids: Sequence[UUID]) -> dict[UUID, UUID]:
    """Return the legal hold ID for each of the given packages that is under hold."""
    query = sa.select(LEGAL_HOLD.c.package_id, LEGAL_HOLD.c.id).where(
        LEGAL_HOLD.c.package_id.in_(package_ids), LEGAL_HOLD.c.lifted_at.is_(None)
    )
    return {row.package_id: row.id for row in connection.execute(query)}


def list_held_statuses(connection: sa.Connection, package_ids: Collection[UUID]) -> list[UUID]:
    """Return the statuses about packages that have a legal hold of their own."""
    c = PACKAGE.c
    query = sa.select(c.id).where(c.id.in_(_HOLDS), c.about_package_id.in_(package_ids))
    return list(connection.scalars(query))


def insert_legal_hold(
    connection: sa.Connection, *, hold_id: UUID, package_id: UUID, at: datetime, by: str, why: str
) -> None:
    """Set a legal hold on a package."""
    connection.execute(
        sa.insert(LEGAL_HOLD).values(
            id=hold_id, package_id=package_id, set_at=at, set_by=by, why=why
        )
    )


def mark_legal_hold_lifted(
    connection: sa.Connection, hold_id: UUID, *, at: datetime, by: str
) -> None:
    """Lift a legal hold."""
    connection.execute(
        sa.update(LEGAL_HOLD)
        .where(LEGAL_HOLD.c.id == hold_id, LEGAL_HOLD.c.lifted_at.is_(None))
        .values(lifted_at=at, lifted_by=by)
    )
