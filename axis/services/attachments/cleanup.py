"""Removes unused parts and abandoned uploads, in steps that each survive a crash.

A part is kept while a package of its system refers to it and is not purged, so a legal hold on the
package also keeps the part. A part that no package refers to is kept for a while, because the
package may still follow.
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
    """The result of a clean-up."""

    uploads: int = 0  #: abandoned uploads that were removed
    ended: int = 0  #: parts that packages can no longer refer to
    removed: int = 0  #: deleted files


def collect(
    engine: sa.Engine,
    bodies: Bodies,
    settings: PartSettings,
    *,
    now: datetime,
    wall: Callable[[], float] = time.time,
) -> Collected:
    """Complete an interrupted clean-up, then remove unused parts and abandoned uploads.

    Raises:
        DatabaseUnavailableError, BodyStoreFullError: finished steps are kept; call it again.
    """
    done = Collected()
    before = now - timedelta(hours=settings.keep_hours)
    _end_uploads(engine, bodies, done, before)
    # 1. Mark unused parts. From here no package can refer to them; after a crash the files exist,
    #    and the next clean-up deletes them.
    while True:
        with transaction(engine) as connection:
            ended = end_unneeded(connection, before=before, now=now, limit=CHUNK)
        done.ended += ended
        if ended < CHUNK:
            break
    _remove(engine, bodies, done, wall)
    return done


def _end_uploads(engine: sa.Engine, bodies: Bodies, done: Collected, before: datetime) -> None:
    while True:
        with transaction(engine) as connection:
            idle = idle_uploads(connection, before=before, limit=CHUNK)
        for upload_id in idle:
            # The file first: after a crash the row still exists, and the next run repeats this.
            bodies.uploads.remove(upload_id)
            with transaction(engine) as connection:
                forget_upload(connection, upload_id)
        done.uploads += len(idle)
        if len(idle) < CHUNK:
            return


def _remove(engine: sa.Engine, bodies: Bodies, done: Collected, wall: Callable[[], float]) -> None:
    last: tuple[str, bytes] | None = None
    while True:
        with transaction(engine) as connection:
            ended = ended_parts(connection, after=last, limit=CHUNK)
        if not ended:
            return
        for system_id, digest, needed in ended:
            # 2. Delete the file, unless another part or a package has the same bytes. After a crash
            #    the row still exists, and this is repeated.
            if not needed:
                if not remove_unneeded(bodies, digest, wall):
                    continue  # too new; a later clean-up tries again
                done.removed += 1
            # 3. Delete the row.
            with transaction(engine) as connection:
                forget_part(connection, system_id, digest)
        last = ended[-1][:2]
