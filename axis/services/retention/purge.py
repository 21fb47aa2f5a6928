"""Delete package bodies whose retention period has ended, in crash-safe steps.

First the purge is recorded in the database and the ledger, after which the body is no longer
served. Then the file is deleted, and the deletion is recorded. A crash between two steps leaves a
recorded but incomplete purge, which the next run completes first. Digests, ledger entries and
receipts are kept.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.retention.classes import RetentionRule, build_retention_rules
from axis.settings import RetentionSettings
from axis.store.bodies import BodyStore
from axis.store.bodies.store import remove_unreferenced_body
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.retention import (
    count_purgeable_bodies,
    list_pending_removals,
    list_purgeable_bodies,
    mark_bodies_purged,
    mark_bodies_removed,
)
from axis.store.types import load_type_registry

PURGE_CHUNK_SIZE: Final = 200


@dataclass(slots=True)
class PurgeResult:
    """Counts of the package bodies that a purge marked as purged, deleted or kept."""

    recorded: int = 0
    removed: int = 0  #: deleted files
    kept: int = 0  #: files that another package needs, or that are too new
    size_bytes: int = 0  #: total size of the recorded bodies


def count_expired_bodies(
    engine: sa.Engine, settings: RetentionSettings, *, now: datetime
) -> tuple[tuple[RetentionRule, ...], int, int]:
    """Return the retention rules, with the count and total size of expired package bodies.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        retentions = build_retention_rules(settings, load_type_registry(connection).keeps())
        expired = [
            count_purgeable_bodies(
                connection,
                kind=retention.kind,
                accepted=retention.accepted,
                before=now - timedelta(days=retention.days),
            )
            for retention in retentions
            if retention.days
        ]
    return retentions, sum(count for count, _ in expired), sum(size for _, size in expired)


def purge_expired_bodies(
    engine: sa.Engine,
    bodies: BodyStore,
    sealer: EntrySealer,
    retentions: tuple[RetentionRule, ...],
    *,
    now: datetime,
    wall: Callable[[], float] = time.time,
    progress: Callable[[PurgeResult], None] = lambda _done: None,
) -> PurgeResult:
    """Delete the package bodies whose retention period has ended.

    An interrupted purge is completed first. ``progress`` is called after each chunk of at most
    ``PURGE_CHUNK_SIZE`` bodies.

    Raises:
        DatabaseUnavailableError: finished chunks are kept; call it again for the rest.
    """
    result = PurgeResult()
    _delete_purged_files(engine, bodies, result, now=now, wall=wall, progress=progress)
    for retention in retentions:
        if retention.days:
            while (
                _record_purge_chunk(engine, sealer, retention, result, now=now) == PURGE_CHUNK_SIZE
            ):
                progress(result)
    _delete_purged_files(engine, bodies, result, now=now, wall=wall, progress=progress)
    return result


def _record_purge_chunk(
    engine: sa.Engine,
    sealer: EntrySealer,
    retention: RetentionRule,
    result: PurgeResult,
    *,
    now: datetime,
) -> int:
    # 1. Record the purge. After a crash the files still exist, and the next run deletes them.
    with transaction(engine) as connection:
        bodies = list_purgeable_bodies(
            connection,
            kind=retention.kind,
            accepted=retention.accepted,
            before=now - timedelta(days=retention.days),
            limit=PURGE_CHUNK_SIZE,
        )
        mark_bodies_purged(connection, bodies, retention=retention.name, at=now)
        append_ledger_entries(
            connection,
            [
                sealer.seal(
                    LedgerEntry(
                        event=LedgerEvent.BODY_PURGE,
                        at=now,
                        package_id=body.package_id,
                        body_sha256=body.digest,
                        reason=f"retention-{retention.name}",
                    )
                )
                for body in bodies
            ],
        )
    result.recorded += len(bodies)
    result.size_bytes += sum(body.size_bytes for body in bodies)
    return len(bodies)


def _delete_purged_files(
    engine: sa.Engine,
    bodies: BodyStore,
    result: PurgeResult,
    *,
    now: datetime,
    wall: Callable[[], float],
    progress: Callable[[PurgeResult], None],
) -> None:
    last: UUID | None = None
    while True:
        with transaction(engine) as connection:
            recorded = list_pending_removals(connection, after=last, limit=PURGE_CHUNK_SIZE)
        if not recorded:
            return
        last = recorded[-1][0]
        removed_ids = []
        for package_id, digest, needed in recorded:
            # 2. Delete the file. After a crash this is not recorded yet, and is repeated.
            if needed:
                removed_ids.append(package_id)  # another package has the same bytes, so they stay
                result.kept += 1
            elif remove_unreferenced_body(bodies, digest, wall):
                removed_ids.append(package_id)
                result.removed += 1
            else:
                result.kept += 1
        # 3. Record that the files are deleted.
        with transaction(engine) as connection:
            mark_bodies_removed(connection, removed_ids, at=now)
        progress(result)
