"""Track pending packages, which await a verdict or were set aside after a failure."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import zip_longest
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.store.bulk import build_upsert
from axis.store.tables.delivery import PACKAGE, UNJUDGED_PACKAGE

#: After this time, the notice of a package without a verdict is published again. The wait doubles
#: each time, so that a long queue does not grow longer.
REPUBLISH_AFTER: Final = timedelta(minutes=2)
_MAX_BACKOFF_DOUBLINGS: Final = 10

#: After the notice was republished this many times, an older verdict counts as the result.
_RETRIES_BEFORE_OLD_VERDICT: Final = 2

#: A refusal of an earlier submission is not the awaited verdict.
_HAS_VERDICT: Final = sa.exists().where(
    PACKAGE.c.id == UNJUDGED_PACKAGE.c.package_id,
    sa.or_(
        PACKAGE.c.accepted,
        PACKAGE.c.decided_at >= UNJUDGED_PACKAGE.c.received_at,
        UNJUDGED_PACKAGE.c.tries >= _RETRIES_BEFORE_OLD_VERDICT,
    ),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingPackage:
    """A received package that has no verdict yet."""

    notice: IntakeNotice  #: the package's intake notice
    published_at: datetime
    tries: int  #: how often the notice was published again
    cause: str | None  #: the cause of the failure, if the package was set aside
    set_aside_at: datetime | None
    times_set_aside: int

    def is_due(self, now: datetime) -> bool:
        """Return whether the package's intake notice is due to be republished.

        This is never true for a package that was set aside.
        """
        wait = REPUBLISH_AFTER * 2 ** min(self.tries, _MAX_BACKOFF_DOUBLINGS)
        is_too_soon = (
            timedelta(0) <= now - self.published_at < wait
        )  # a future time was written by a wrong clock
        return self.cause is None and not is_too_soon


def insert_pending_packages(
    connection: sa.Connection, notices: Iterable[IntakeNotice], answers: Iterable[str] = ()
) -> None:
    """Record packages as awaiting a verdict, skipping those already recorded.

    Args:
        connection: the transaction.
        notices: the intake notices of the packages.
        answers: one string per package with the data that an API needs to send the verdict to the
            sender. The API deletes the row afterwards (:func:`delete_pending_packages`).
    """
    rows = [
        _notice_to_row(notice) | {"answer": answer}
        for notice, answer in zip_longest(notices, answers, fillvalue=None)
        if notice is not None
    ]
    if rows:
        connection.execute(
            build_upsert(connection, UNJUDGED_PACKAGE).on_conflict_do_nothing(), rows
        )


def mark_packages_set_aside(
    connection: sa.Connection, causes: Iterable[tuple[IntakeNotice, str]], *, at: datetime
) -> None:
    """Mark packages as set aside because the server failed to process them.

    The cause of each failure is stored with the package.
    """
    rows = [
        _notice_to_row(notice) | {"cause": cause[:64], "set_aside_at": at, "times_set_aside": 1}
        for notice, cause in causes
    ]
    if not rows:
        return
    new = build_upsert(connection, UNJUDGED_PACKAGE)
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["package_id"],
            set_={
                "cause": new.excluded.cause,
                "set_aside_at": new.excluded.set_aside_at,
                "times_set_aside": UNJUDGED_PACKAGE.c.times_set_aside + 1,
            },
        ),
        rows,
    )


def delete_validated_pending_rows(connection: sa.Connection) -> None:
    """Remove validated packages from the table of pending packages.

    A row is kept if its verdict still has to be sent to the sender.
    """
    connection.execute(
        sa.delete(UNJUDGED_PACKAGE).where(_HAS_VERDICT, UNJUDGED_PACKAGE.c.answer.is_(None))
    )


def delete_pending_packages(connection: sa.Connection, package_ids: Collection[UUID]) -> None:
    """Remove the given packages from the table of pending packages.

    Call this once their senders have received the verdict.
    """
    connection.execute(
        sa.delete(UNJUDGED_PACKAGE).where(UNJUDGED_PACKAGE.c.package_id.in_(package_ids))
    )


def list_unsent_verdicts(connection: sa.Connection) -> list[str]:
    """Return the stored reply details for verdicts that have not been sent yet.

    An API stores these details so that it can send the verdict to the sender later.
    """
    query = sa.select(UNJUDGED_PACKAGE.c.answer).where(UNJUDGED_PACKAGE.c.answer.is_not(None))
    return [row.answer for row in connection.execute(query)]


def list_pending_packages(
    connection: sa.Connection,
    package_ids: Collection[UUID] | None = None,
    *,
    systems: Collection[str] | None = None,
) -> list[PendingPackage]:
    """Return the pending packages, oldest first, optionally filtered by ID or system."""
    query = (
        sa.select(UNJUDGED_PACKAGE).where(~_HAS_VERDICT).order_by(UNJUDGED_PACKAGE.c.received_at)
    )
    if package_ids is not None:
        query = query.where(UNJUDGED_PACKAGE.c.package_id.in_(package_ids))
    if systems is not None:
        query = query.where(UNJUDGED_PACKAGE.c.system_id.in_(systems))
    return [_row_to_pending_package(row) for row in connection.execute(query)]


def mark_notices_republished(
    connection: sa.Connection, packages: Iterable[PendingPackage], *, at: datetime
) -> None:
    """Record that the intake notices for the given packages were republished.

    The packages are then no longer set aside.
    """
    rows = [
        {
            "key": package.notice.package_id,
            "published_at": at,
            "tries": 0 if package.cause else package.tries + 1,
        }
        for package in packages
    ]
    if rows:
        connection.execute(
            sa.update(UNJUDGED_PACKAGE)
            .where(UNJUDGED_PACKAGE.c.package_id == sa.bindparam("key"))
            .values(
                published_at=sa.bindparam("published_at"),
                tries=sa.bindparam("tries"),
                cause=None,
                set_aside_at=None,
            ),
            rows,
        )


def _notice_to_row(notice: IntakeNotice) -> dict[str, Any]:
    return {
        "package_id": notice.package_id,
        "system_id": notice.system_id,
        "digest": bytes.fromhex(notice.digest),
        "size_bytes": notice.size_bytes,
        "door": notice.door,
        "received_at": notice.received_at,
        "relayed": notice.relayed,
        "forwarded_to": json.dumps(notice.forwarded_to) if notice.forwarded_to else None,
        "stored": notice.stored,
        "published_at": notice.received_at,
        "tries": 0,
        "cause": None,
        "set_aside_at": None,
        "times_set_aside": 0,
        "answer": None,
    }


def _row_to_pending_package(row: sa.Row[Any]) -> PendingPackage:
    return PendingPackage(
        notice=IntakeNotice(
            package_id=row.package_id,
            system_id=row.system_id,
            digest=row.digest.hex(),
            size_bytes=row.size_bytes,
            door=row.door,
            received_at=row.received_at,
            relayed=row.relayed,
            forwarded_to=tuple(json.loads(row.forwarded_to)) if row.forwarded_to else None,
            stored=row.stored,
        ),
        published_at=row.published_at,
        tries=row.tries,
        cause=row.cause,
        set_aside_at=row.set_aside_at,
        times_set_aside=row.times_set_aside,
    )
