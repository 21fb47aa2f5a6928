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

from axis.settings import PartSettings
from axis.store.bodies import Bodies
from axis.store.bodies.store import remove_unneeded
from axis.store.detached_attachments import (
    end_unneeded,
    ended_parts,
    forget_part,
    forget_upload,
    idle_uploads,
)
from axis.store.engine import transaction

CHUNK: Final = 200


@dataclass(slots=True)
class Collected:
    """The numbers of uploads, attachments and files that a cleanup removed."""

    uploads: int = 0  #: abandoned uploads that were removed
    ended: int = 0  #: expired attachments, to which packages can no longer refer
    removed: int = 0  #: deleted files


def collect(
    engine: sa.Engine,
    bodies: Bodies,
    settings: PartSettings,
    *,
    now: datetime,
    wall: Callable[[], float] = time.time,
) -> Collected:
    """Remove unused detached attachments and abandoned uploads.

    An interrupted cleanup is completed as well.

    Raises:
        DatabaseUnavailableError, BodyStoreFullError: finished steps are kept; call it again.
    """
    result = Collected()
    before = now - timedelta(hours=settings.keep_hours)
    _end_uploads(engine, bodies, result, before)
    # 1. Mark unused attachments as expired, so that no package can refer to them. After a crash the
    #    files still exist, and the next cleanup deletes them.
    while True:
        with transaction(engine) as connection:
            expired = end_unneeded(connection, before=before, now=now, limit=CHUNK)
        result.ended += expired
        if expired < CHUNK:
            break
    _remove(engine, bodies, result, wall)
    return result


def _end_uploads(engine: sa.Engine, bodies: Bodies, result: Collected, before: datetime) -> None:
    while True:
        with transaction(engine) as connection:
            idle = idle_uploads(connection, before=before, limit=CHUNK)
        for upload_id in idle:
            # Delete the file first. After a crash the row still exists, so the next run retries.
            bodies.uploads.remove(upload_id)
            with transaction(engine) as connection:
                forget_upload(connection, upload_id)
        result.uploads += len(idle)
        if len(idle) < CHUNK:
            return


def _remove(engine: sa.Engine, bodies: Bodies, result: Collected, wall: Callable[[], float]) -> None:
    last: tuple[str, bytes] | None = None
    while True:
        with transaction(engine) as connection:
            expired = ended_parts(connection, after=last, limit=CHUNK)
        if not expired:
            return
        for system_id, digest, needed in expired:
            # 2. Delete the file, unless another attachment or a package has the same bytes. After a
            #    crash the row still exists, so this step is repeated.
            if not needed:
                if not remove_unneeded(bodies, digest, wall):
                    continue  # too new; a later clean-up tries again
                result.removed += 1
            # 3. Delete the row.
            with transaction(engine) as connection:
                forget_part(connection, system_id, digest)
        last = expired[-1][:2]
