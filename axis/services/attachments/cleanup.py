"""Remove unused detached attachments and abandoned uploads, in crash-safe steps.

An attachment is kept while an unpurged package of its system refers to it, so a legal hold on the
package also keeps the attachment. An unreferenced attachment is kept for a while, because its
package may still arrive.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.settings import DetachedAttachmentSettings
from axis.store.bodies import BodyStore
from axis.store.bodies.store import remove_unreferenced_body
from axis.store.detached_attachments import (
    delete_expired_attachment,
    delete_upload_record,
    expire_unused_attachments,
    list_expired_attachments,
    list_idle_uploads,
)
from axis.store.engine import transaction

BATCH_SIZE: Final = 200


@dataclass(slots=True)
class AttachmentCleanupResult:
    """Counts of the uploads, attachments and files that a cleanup removed."""

    uploads: int = 0  #: abandoned uploads that were removed
    ended: int = 0  #: expired attachments, to which packages can no longer refer
    removed: int = 0  #: deleted files


def clean_up_attachments(
    engine: sa.Engine,
    bodies: BodyStore,
    settings: DetachedAttachmentSettings,
    *,
    now: datetime,
    wall: Callable[[], float] = time.time,
) -> AttachmentCleanupResult:
    """Delete abandoned uploads and uploaded attachments that no package refers to.

    An interrupted cleanup is completed as well.

    Raises:
        DatabaseUnavailableError, BodyStoreFullError: finished steps are kept; call it again.
    """
    result = AttachmentCleanupResult()
    before = now - timedelta(hours=settings.keep_hours)
    _remove_idle_uploads(engine, bodies, result, before)
    # 1. Mark unused attachments as expired, so that no package can refer to them. After a crash the
    #    files still exist, and the next cleanup deletes them.
    while True:
        with transaction(engine) as connection:
            expired = expire_unused_attachments(
                connection, before=before, now=now, limit=BATCH_SIZE
            )
        result.ended += expired
        if expired < BATCH_SIZE:
            break
    _remove_expired_attachments(engine, bodies, result, wall)
    return result


def _remove_idle_uploads(
    engine: sa.Engine, bodies: BodyStore, result: AttachmentCleanupResult, before: datetime
) -> None:
    while True:
        with transaction(engine) as connection:
            idle = list_idle_uploads(connection, before=before, limit=BATCH_SIZE)
        for upload_id in idle:
            # Delete the file first. After a crash the row still exists, so the next run retries.
            bodies.uploads.remove(upload_id)
            with transaction(engine) as connection:
                delete_upload_record(connection, upload_id)
        result.uploads += len(idle)
        if len(idle) < BATCH_SIZE:
            return


def _remove_expired_attachments(
    engine: sa.Engine, bodies: BodyStore, result: AttachmentCleanupResult, wall: Callable[[], float]
) -> None:
    last: tuple[str, bytes] | None = None
    while True:
        with transaction(engine) as connection:
            expired = list_expired_attachments(connection, after=last, limit=BATCH_SIZE)
        if not expired:
            return
        for system_id, digest, needed in expired:
            # 2. Delete the file, unless another attachment or a package has the same bytes. After a
            #    crash the row still exists, so this step is repeated.
            if not needed:
                if not remove_unreferenced_body(bodies, digest, wall):
                    continue  # too new; a later clean-up tries again
                result.removed += 1
            # 3. Delete the row.
            with transaction(engine) as connection:
                delete_expired_attachment(connection, system_id, digest)
        last = expired[-1][:2]
