"""Reserve bytes for attachments before they are written, so that no system exceeds its share.

What a system has waiting is the sum of its parts that no package refers to and of what its uploads
have reserved. An upload of known size reserves it at the start; others reserve more as they grow.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.settings import PartSettings
from axis.store.detached_attachments import (
    UploadRecord,
    add_upload,
    count_uploads,
    forget_expired_uploads,
    lock_waiting,
    reserve_bytes,
    reserved_bytes,
    waiting_bytes,
)
from axis.store.engine import transaction

#: An upload of unknown size reserves so many bytes ahead.
AHEAD: Final = 16 * 1024 * 1024
#: The upload of a request counts for so long after its process was last heard of.
LEASE: Final = timedelta(minutes=10)
_RENEWED_AFTER_S: Final = LEASE.total_seconds() / 2


class Reservation:
    """The bytes that one upload may take; use it in one task."""

    def __init__(
        self, engine: sa.Engine, upload: UploadRecord, settings: PartSettings, now: datetime
    ) -> None:
        self._engine = engine
        self._upload = upload
        self._settings = settings
        self._now = now
        self._bytes = upload.reserved_bytes
        self._began = self._renewed = time.monotonic()

    async def cover(self, size_bytes: int, *, most: int) -> None:
        """Reserve enough for an upload that grows to ``size_bytes``, and later to ``most``.

        Raises:
            AxisError: ``part.too-many-waiting``: the system has too much waiting.
            DatabaseUnavailableError: cannot tell now.
        """
        is_old = time.monotonic() - self._renewed > _RENEWED_AFTER_S
        if size_bytes > self._bytes or (is_old and self._upload.expires_at is not None):
            wanted = max(self._bytes, min(size_bytes + AHEAD, most))
            self._bytes = await asyncio.to_thread(self._reserve, size_bytes, wanted)
            self._renewed = time.monotonic()

    def _reserve(self, least: int, wanted: int) -> int:
        now = self._now + timedelta(seconds=time.monotonic() - self._began)
        expires_at = now + LEASE if self._upload.expires_at is not None else None
        with transaction(self._engine) as connection:
            granted = _granted(connection, self._upload, self._settings, least, wanted, now)
            reserve_bytes(connection, self._upload.id, granted, expires_at=expires_at)
        return granted


def begin_upload(
    engine: sa.Engine, upload: UploadRecord, settings: PartSettings, now: datetime
) -> UploadRecord:
    """Record an upload and reserve its size, as far as that is known; return it as recorded.

    Raises:
        AxisError: ``part.too-many-waiting``: the system has too much waiting, or too many uploads.
        DatabaseUnavailableError: cannot tell now.
    """
    size_bytes = upload.size_bytes or 0
    with transaction(engine) as connection:
        granted = _granted(connection, upload, settings, max(1, size_bytes), size_bytes, now)
        got = count_uploads(connection, upload.system_id)
        if upload.expires_at is None and got >= settings.uploads:
            raise AxisError(
                "part.too-many-waiting", got=f"{got} uploads", limit=f"{settings.uploads} uploads"
            )
        forget_expired_uploads(connection, upload.system_id, now=now)
        recorded = replace(upload, reserved_bytes=granted)
        add_upload(connection, recorded)
    return recorded


def _granted(
    connection: sa.Connection,
    upload: UploadRecord,
    settings: PartSettings,
    least: int,
    wanted: int,
    now: datetime,
) -> int:
    """Return how many of the wanted bytes an upload may have."""
    lock_waiting(connection, upload.system_id)
    held = waiting_bytes(connection, upload.system_id)
    held += reserved_bytes(connection, upload.system_id, besides=upload.id, now=now)
    if held + least > settings.waiting_bytes:
        raise AxisError(
            "part.too-many-waiting", got=f"{held} B", limit=f"{settings.waiting_bytes} B"
        )
    return min(wanted, settings.waiting_bytes - held)
